// The two ends of the drill: numbered messages with incompressible bodies, and a smarthost that
// compares every byte of them.

import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { type AddressInfo, createServer, type Socket } from 'node:net';
import { SmtpClient } from '../../e2e/smtp/client.js';

const LINE_BYTES = 80;
export const MESSAGE_BYTES = 640 * LINE_BYTES;
const DISTINCT_BODIES = 60_000;
const LINES = randomBytes(MESSAGE_BYTES + DISTINCT_BODIES * LINE_BYTES)
  .toString('base64')
  .replace(/.{78}/g, '$&\r\n');
const DATA_END = '\r\n.\r\n';
const CLIENTS = 20;

function bodyOf(number: number): string {
  const start = (number % DISTINCT_BODIES) * LINE_BYTES;
  return LINES.slice(start, start + MESSAGE_BYTES);
}

export class Sender {
  readonly accepted = new Set<number>();
  #nextNumber = 0;

  /** Stops at the first refusal, and returns it. Returns '' if all messages were accepted. */
  async submit(port: number, count: number): Promise<string> {
    const end = this.#nextNumber + count;
    let refusal = '';
    const runClient = async (): Promise<void> => {
      const client = SmtpClient.open(port);
      await client.reply();
      await client.say('EHLO client.test');
      while (refusal === '' && this.#nextNumber < end) {
        const number = this.#nextNumber++;
        const body = `Subject: ${number}\r\n\r\n${bodyOf(number)}`;
        const reply = await client.message({ to: [`${number}@example.net`], body });
        if (reply.startsWith('250')) this.accepted.add(number);
        else refusal = reply || 'the connection closed';
      }
      client.end();
    };
    await Promise.all(Array.from({ length: CLIENTS }, runClient));
    return refusal;
  }
}

export class Smarthost {
  /** While true, each recipient is deferred with a reply that does not pause the destination. */
  defers = true;
  readonly intact = new Set<number>();
  /** Messages that differ from what was sent, including bounces. */
  damaged = 0;
  readonly #server = createServer({ noDelay: true }, (socket) => this.#serve(socket));

  /** Resolves with the port. */
  async listen(): Promise<number> {
    await once(this.#server.listen(0, '127.0.0.1'), 'listening');
    return (this.#server.address() as AddressInfo).port;
  }

  close(): void {
    this.#server.close();
  }

  /** Without PIPELINING, a client sends nothing more until it has the reply. */
  #serve(socket: Socket): void {
    let isInData = false;
    let received = '';
    let number = Number.NaN;
    socket.on('error', () => {});
    socket.write('220 smarthost.test\r\n');
    socket.on('data', (chunk: Buffer) => {
      received += chunk.toString('latin1');
      if (!received.endsWith(isInData ? DATA_END : '\r\n')) return;
      const verb = isInData ? '.' : received.slice(0, 4);
      if (verb === '.') this.#verify(number, received);
      if (verb === 'RCPT') number = Number(/<(\d+)@/.exec(received)?.[1]);
      received = '';
      isInData = verb === 'DATA';
      if (verb === 'QUIT') socket.end('221 Bye\r\n');
      else if (verb === 'RCPT' && this.defers) socket.write('450 4.2.2 Mailbox full\r\n');
      else socket.write(isInData ? '354 Continue\r\n' : '250 Ok\r\n');
    });
  }

  #verify(number: number, data: string): void {
    const body = data.slice(data.indexOf('\r\n\r\n') + 4, -'.\r\n'.length);
    if (body === bodyOf(number)) this.intact.add(number);
    else this.damaged += 1;
  }
}
