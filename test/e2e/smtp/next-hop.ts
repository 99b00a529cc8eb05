// An SMTP server that acts as the next hop. It records messages, or rejects them by a test's rules.

import type { SMTPServerOptions } from 'smtp-server';
import { SmtpReply } from '../../../src/mail/smtp-reply.js';
import {
  type ListeningServer,
  serveSmtp,
  WITHOUT_TLS_OR_LOGIN,
} from '../../harness/smtp-server.js';

export interface Received {
  readonly queueId: string;
  readonly from: string;
  readonly to: readonly string[];
  readonly text: string;
}

export interface Sink extends ListeningServer {
  readonly received: Received[];
  /** Number of deliveries per queue ID. */
  counts(): Map<string, number>;
  /** Resolves when `condition` returns true. It is checked after each message. */
  until(condition: () => boolean): Promise<void>;
}

export interface SinkRules {
  /** `127.0.0.1` and any free port by default. */
  readonly at?: { readonly host: string; readonly port: number };
  /** Refuse a recipient by throwing SmtpReply. */
  readonly rcpt?: (address: string) => void | Promise<void>;
  /** Called before the message is stored. Throw to reject it. */
  readonly data?: (message: Received) => void | Promise<void>;
}

export async function startSink(rules: SinkRules = {}): Promise<Sink> {
  const received: Received[] = [];
  const watchers = new Set<() => void>();
  const options: SMTPServerOptions = {
    ...WITHOUT_TLS_OR_LOGIN,
    lenientAddressParsing: true,
    async onRcptTo(address, _session, done) {
      try {
        await rules.rcpt?.(address.address);
      } catch (error) {
        done(error as Error);
        return;
      }
      done();
    },
    onData(stream, session, done) {
      const chunks: Buffer[] = [];
      stream.on('data', (chunk: Buffer) => chunks.push(chunk));
      stream.on('error', () => undefined);
      stream.on('end', async () => {
        const text = Buffer.concat(chunks).toString('latin1');
        const { mailFrom, rcptTo } = session.envelope;
        const message = {
          queueId: /^X-Helios-Queue-Id: (\S+)/m.exec(text)?.[1] ?? '',
          from: mailFrom === false ? '' : mailFrom.address,
          to: rcptTo.map((one) => one.address),
          text,
        };
        try {
          await rules.data?.(message);
        } catch (error) {
          done(error as Error);
          return;
        }
        received.push(message);
        done(null, 'kept');
        for (const check of watchers) check();
      });
    },
  };
  const { port, close } = await serveSmtp(options, rules.at);
  return {
    port,
    received,
    counts() {
      const counts = new Map<string, number>();
      for (const { queueId } of received) counts.set(queueId, (counts.get(queueId) ?? 0) + 1);
      return counts;
    },
    until(condition) {
      return new Promise((resolve) => {
        const check = (): void => {
          if (!condition()) return;
          watchers.delete(check);
          resolve();
        };
        watchers.add(check);
        check();
      });
    },
    close,
  };
}

export const refuse = (code: number, text: string): never => {
  throw new SmtpReply(code, text);
};
