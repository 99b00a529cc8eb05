// Connections that cause load: each sends the same commands again as soon as it has the replies,
// which it drops unread.

import { createConnection, type Socket } from 'node:net';
import { type Command, encodeCommand } from '../../harness/resp-client.js';

/** The reply to a final marker command shows where the preceding replies end. */
const END = 'end-of-the-reply';
const MARK = `${END}\r\n`;
const ERROR = '-'.charCodeAt(0);

export class LoadClients {
  replies = 0;
  /** The last error reply, even if the server then closed the connection. */
  error = '';
  readonly #sockets: Socket[] = [];
  #waiting: (() => void)[] = [];

  constructor(port: number, size: number, ...commands: readonly Command[]) {
    const request = [...commands, ['PING', END]].map(encodeCommand).join('');
    for (let i = 0; i < size; i++) this.#sockets.push(this.#join(port, request));
  }

  #join(port: number, request: string): Socket {
    const socket = createConnection({ port, host: '127.0.0.1' }, () => socket.write(request));
    let tail = '';
    socket.on('data', (chunk: Buffer) => {
      if (tail === '' && chunk[0] === ERROR)
        this.error = chunk.toString('latin1').split('\r\n')[0]!;
      tail = (tail + chunk.subarray(-MARK.length).toString('latin1')).slice(-MARK.length);
      if (tail !== MARK) return;
      tail = '';
      this.replies++;
      this.#wake();
      // The caller that awaited the reply may have closed the connection.
      setImmediate(() => socket.writable && socket.write(request));
    });
    socket.on('error', () => {});
    socket.on('close', () => this.#wake());
    return socket;
  }

  #wake(): void {
    for (const resolve of this.#waiting.splice(0)) resolve();
  }

  /** Resolves on the next reply on any connection, or when the server closes a connection. */
  reply(): Promise<void> {
    return new Promise((resolve) => this.#waiting.push(resolve));
  }

  close(): void {
    for (const socket of this.#sockets) socket.destroy();
  }
}

/**
 * Sends commands on one connection. Returns how long they took, with their whole replies, and the
 * error if the first reply was one.
 */
export async function send(
  port: number,
  ...commands: readonly Command[]
): Promise<[ms: number, error: string]> {
  const started = performance.now();
  const one = new LoadClients(port, 1, ...commands);
  await one.reply();
  one.close();
  return [Math.round(performance.now() - started), one.error];
}
