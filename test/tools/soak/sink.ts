// The next hop for all mail. It counts and discards messages, rejects gone.test permanently, defers
// some other mail, and detects truncated messages.

import type { SMTPServerSession } from 'smtp-server';
import { SmtpReply } from '../../../src/mail/smtp-reply.js';
import { serveSmtp, WITHOUT_TLS_OR_LOGIN } from '../../harness/smtp-server.js';
import type { Ledger } from './ledger.js';

export interface Sink {
  readonly port: number;
  /** Messages whose size is not what their header says. */
  readonly damaged: string[];
  bytes: number;
  close(): void;
}

/** The header in which the sender has written the length of the body. */
export const LENGTH_HEADER = 'X-Length';
const DEFERRAL_RATE = 0.02;

export async function startSink(ledger: Ledger): Promise<Sink> {
  const server = await serveSmtp({
    ...WITHOUT_TLS_OR_LOGIN,
    onRcptTo({ address }, _session, done) {
      if (address.endsWith('@gone.test')) done(new SmtpReply(550, '5.1.1 no such user'));
      else if (Math.random() < DEFERRAL_RATE) done(new SmtpReply(450, '4.2.0 later'));
      else done();
    },
    onData(stream, session, done) {
      let head = '';
      let length = 0;
      stream.on('data', (chunk: Buffer) => {
        if (head.length < 16_384) head += chunk.toString('latin1');
        length += chunk.length;
      });
      stream.on('error', () => undefined);
      stream.on('end', () => {
        sink.bytes += length;
        if (!isComplete(head, length)) sink.damaged.push(nameOf(session));
        const queueId = /^X-Helios-Queue-Id: (\S+)/m.exec(head)?.[1] ?? '';
        const { mailFrom } = session.envelope;
        const isBounce = mailFrom === false || mailFrom.address === '';
        ledger.arrive(nameOf(session), queueId, isBounce);
        done(null, 'counted');
      });
    },
  });
  const sink: Sink = { ...server, damaged: [], bytes: 0 };
  return sink;
}

function nameOf({ envelope }: SMTPServerSession): string {
  return (envelope.rcptTo[0]?.address ?? '').split('@')[0] ?? '';
}

function isComplete(head: string, length: number): boolean {
  const end = head.indexOf('\r\n\r\n');
  const expected = new RegExp(`^${LENGTH_HEADER}: (\\d+)`, 'm').exec(head.slice(0, end))?.[1];
  return expected === undefined || length - end - 4 === Number(expected);
}
