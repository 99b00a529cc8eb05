// The two ends of the drill: numbered messages with incompressible bodies, and a smarthost that
// compares every byte of them.

import { randomBytes } from 'node:crypto';
import { SmtpClient } from '../../e2e/smtp/client.js';
import { CountingSink } from '../bench/counting-sink.js';

const LINE_BYTES = 80;
export const MESSAGE_BYTES = 640 * LINE_BYTES;
const DISTINCT_BODIES = 60_000;
const LINES = randomBytes(MESSAGE_BYTES + DISTINCT_BODIES * LINE_BYTES)
  .toString('base64')
  .replace(/.{78}/g, '$&\r\n');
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
  readonly sink = new CountingSink({
    recipientReply: () => (this.defers ? '450 4.2.2 Mailbox full' : '250 Ok'),
    verify: (recipient, data) => this.#verify(Number(/<(\d+)@/.exec(recipient)?.[1]), data),
  });

  #verify(number: number, data: string): void {
    const body = data.slice(data.indexOf('\r\n\r\n') + 4, -'.\r\n'.length);
    if (body === bodyOf(number)) this.intact.add(number);
    else this.damaged += 1;
  }
}
