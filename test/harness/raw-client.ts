// A TCP client that sends exactly the bytes it is given and returns exactly the bytes it received.

import { connect, type Socket } from 'node:net';

/** Default timeout. A busy machine may need seconds. */
const WAIT_MS_MAX = 30_000;

/** Resolves when `done` does, or after `ms`. */
async function waitAtMost(ms: number, done: Promise<unknown>): Promise<void> {
  let timer: NodeJS.Timeout | undefined;
  const timeout = new Promise<void>((resolve) => {
    timer = setTimeout(resolve, ms);
  });
  await Promise.race([done, timeout]);
  clearTimeout(timer);
}

export class RawClient {
  readonly socket: Socket;
  #received = '';
  #ended = false;
  #waiters: (() => void)[] = [];

  /** `to`: a port on this machine, or a socket that is connected or connecting. */
  constructor(to: number | Socket) {
    this.socket =
      typeof to === 'number' ? connect({ port: to, host: '127.0.0.1', noDelay: true }) : to;
    this.socket.on('data', (chunk: Buffer) => {
      this.#received += chunk.latin1Slice();
      this.#wake();
    });
    this.socket.on('error', () => {});
    this.socket.on('close', () => {
      this.#ended = true;
      this.#wake();
    });
  }

  get received(): string {
    return this.#received;
  }

  get ended(): boolean {
    return this.#ended;
  }

  send(...parts: (string | Buffer)[]): this {
    for (const part of parts) {
      this.socket.write(typeof part === 'string' ? Buffer.from(part, 'latin1') : part);
    }
    return this;
  }

  /** Sends bytes and waits until the kernel accepts them, the connection closes, or a timeout. */
  async deliver(bytes: string | Buffer): Promise<void> {
    if (this.#ended) return;
    const written = new Promise<void>((resolve) => {
      const data = typeof bytes === 'string' ? Buffer.from(bytes, 'latin1') : bytes;
      this.socket.write(data, () => resolve());
    });
    await waitAtMost(WAIT_MS_MAX, Promise.race([written, this.closed()]));
  }

  /** Returns the unread bytes once they match `pattern`. Throws on a timeout or a disconnect. */
  async answer(pattern: RegExp): Promise<string> {
    if (await this.receives(pattern)) return this.#received;
    const cause = this.#ended ? 'the connection closed' : 'the wait timed out';
    throw new Error(
      `expected ${pattern}, but ${cause}: ${JSON.stringify(this.#received.slice(-500))}`,
    );
  }

  /** Whether the unread bytes match `pattern` before a timeout or a disconnect. */
  async receives(pattern: RegExp, ms = WAIT_MS_MAX): Promise<boolean> {
    const seen = this.#until(() => pattern.test(this.#received) || this.#ended);
    await waitAtMost(ms, seen);
    return pattern.test(this.#received);
  }

  /** Whether the server closes the connection within `ms`. */
  async closes(ms = WAIT_MS_MAX): Promise<boolean> {
    await waitAtMost(ms, this.closed());
    return this.#ended;
  }

  /** Sends each command as an inline line, in one write. */
  lines(...lines: string[]): this {
    return this.send(lines.map((line) => `${line}\r\n`).join(''));
  }

  /** Reads `expected.length` characters, and throws if they differ from `expected`. */
  async expect(expected: string): Promise<void> {
    await this.#until(() => this.#received.length >= expected.length || this.#ended);
    const got = this.#received.slice(0, expected.length);
    this.#received = this.#received.slice(expected.length);
    if (got !== expected) {
      throw new Error(
        `expected ${JSON.stringify(expected)}, got ${JSON.stringify(got + this.#received)}`,
      );
    }
  }

  async length(count: number): Promise<void> {
    await this.#until(() => this.#received.length >= count || this.#ended);
  }

  /** Waits until the connection closes. Returns the bytes not read yet. */
  async closed(): Promise<string> {
    await this.#until(() => this.#ended);
    return this.#received;
  }

  destroy(): void {
    this.socket.destroy();
  }

  async #until(done: () => boolean): Promise<void> {
    while (!done()) await new Promise<void>((resolve) => this.#waiters.push(resolve));
  }

  #wake(): void {
    const waiters = this.#waiters;
    this.#waiters = [];
    for (const waiter of waiters) waiter();
  }
}

/** A command as an array of bulk strings. */
export function resp(...args: string[]): string {
  return `*${args.length}\r\n${args.map((arg) => `$${arg.length}\r\n${arg}\r\n`).join('')}`;
}
