// An SMTP server without extensions that counts messages and discards them. It needs little CPU
// time, so it does not limit a benchmark.

import { EventEmitter, once } from 'node:events';
import { type AddressInfo, createServer, type Socket } from 'node:net';

const DATA_END = '\r\n.\r\n';
const WAIT_MS_MAX = 60_000;

export interface SinkChecks {
  /** The reply to RCPT. */
  readonly recipientReply: () => string;
  /** Gets the last RCPT command, and the message with its final dot. */
  readonly verify: (recipient: string, data: string) => void;
}

export class CountingSink {
  messages = 0;
  /** The recipients of all messages that have arrived. */
  recipients = 0;
  /** When the latest message arrived, by performance.now(). */
  latestAt = 0;
  readonly #arrivals = new EventEmitter();
  readonly #server = createServer((socket) => this.#serve(socket));
  readonly #checks: SinkChecks | undefined;

  constructor(checks?: SinkChecks) {
    this.#checks = checks;
  }

  /** Resolves with the port. */
  async listen(): Promise<number> {
    await once(this.#server.listen(0, '127.0.0.1'), 'listening');
    return (this.#server.address() as AddressInfo).port;
  }

  /** Resolves as soon as `count` messages have arrived in total. */
  async received(count: number): Promise<void> {
    const signal = AbortSignal.timeout(WAIT_MS_MAX);
    while (this.messages < count) await once(this.#arrivals, 'message', { signal });
  }

  close(): void {
    this.#server.close();
  }

  /** Without PIPELINING, a client sends nothing more until it has the reply. */
  #serve(socket: Socket): void {
    let isInData = false;
    let received = '';
    let recipient = '';
    let recipients = 0;
    socket.on('error', () => {});
    socket.write('220 sink.test\r\n');
    socket.on('data', (chunk: Buffer) => {
      const discards = isInData && this.#checks === undefined;
      received += (discards ? chunk.subarray(-DATA_END.length) : chunk).toString('latin1');
      if (!received.endsWith(isInData ? DATA_END : '\r\n')) return;
      const command = isInData ? '' : received.trimEnd();
      if (command.startsWith('MAIL')) recipients = 0;
      if (command.startsWith('RCPT')) {
        recipient = command;
        recipients += 1;
      }
      if (isInData) {
        this.#checks?.verify(recipient, received);
        this.messages += 1;
        this.recipients += recipients;
        this.latestAt = performance.now();
        this.#arrivals.emit('message');
      }
      received = '';
      isInData = command === 'DATA';
      if (command === 'QUIT') socket.end('221 Bye\r\n');
      else if (command === recipient && this.#checks)
        socket.write(`${this.#checks.recipientReply()}\r\n`);
      else socket.write(isInData ? '354 Continue\r\n' : '250 Ok\r\n');
    });
  }
}
