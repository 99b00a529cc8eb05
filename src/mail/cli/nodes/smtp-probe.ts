// The SMTP conversation of `smtp test`: EHLO, one MAIL FROM, and QUIT. It never names a recipient.

import { once } from 'node:events';
import { connect, isIPv6, type Socket } from 'node:net';
import { connect as connectTls } from 'node:tls';
import { canonicalIp } from '../../../base/addresses/ip-address.js';
import type { Endpoint } from '../../../config/endpoint.js';
import { Balancers } from '../../address/balancers.js';

export interface SmtpTestTarget extends Endpoint {
  readonly hasImplicitTls: boolean;
  /** The addresses from which the server expects a PROXY protocol header. */
  readonly proxyFrom: readonly string[];
}

export interface ProbeConversation {
  /** The last line of the reply to MAIL FROM. */
  readonly reply: string;
  readonly localAddress: string;
  readonly localPort: number;
}

const PROBE_TIMEOUT_MS = 15_000;
const REPLY_BYTES_MAX = 16_384;

/** Rejects if the conversation does not get as far as MAIL FROM. */
export async function sendProbe(
  target: SmtpTestTarget,
  sender: string,
): Promise<ProbeConversation> {
  let socket = connect(target.port, target.host);
  const late = new Error(`no SMTP reply within ${PROBE_TIMEOUT_MS / 1_000} s`);
  const timer = setTimeout(() => socket.destroy(late), PROBE_TIMEOUT_MS);
  try {
    await once(socket, 'connect');
    const localAddress = canonicalIp(socket.localAddress ?? '');
    const { localPort = 0 } = socket;
    if (new Balancers(target.proxyFrom).sendsHeader(localAddress))
      socket.write(proxyHeader(socket));
    // The conversation carries no credentials, and its result comes through the store.
    if (target.hasImplicitTls) socket = connectTls({ socket, rejectUnauthorized: false });
    const chunks = socket[Symbol.asyncIterator]();
    for (const command of ['EHLO localhost', `MAIL FROM:<${sender}>`]) {
      const previous = await readReply(chunks);
      if (!previous.startsWith('2')) throw new Error(previous);
      socket.write(`${command}\r\n`);
    }
    const reply = await readReply(chunks);
    socket.write('QUIT\r\n');
    await readReply(chunks).catch(() => {});
    return { reply, localAddress, localPort };
  } finally {
    clearTimeout(timer);
    socket.destroy();
  }
}

function proxyHeader({ localAddress = '', remoteAddress, localPort, remotePort }: Socket): string {
  const family = isIPv6(localAddress) ? 'TCP6' : 'TCP4';
  return `PROXY ${family} ${localAddress} ${remoteAddress} ${localPort} ${remotePort}\r\n`;
}

/** Resolves with the last line of the reply, in printable characters. */
async function readReply(chunks: AsyncIterator<Buffer>): Promise<string> {
  for (let text = ''; text.length < REPLY_BYTES_MAX;) {
    const chunk = await chunks.next();
    if (chunk.done) throw new Error('the server closed the connection');
    text += chunk.value.toString('latin1');
    const line = /^(\d{3}(?: .*)?)\r?\n/m.exec(text)?.[1];
    if (line !== undefined) return line.replace(/[^ -~]/g, '?');
    if (!/^\d/.test(text)) break;
  }
  throw new Error('the server does not speak SMTP');
}
