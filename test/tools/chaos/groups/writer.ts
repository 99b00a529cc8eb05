// Appends numbers to its own list and records each outcome. It follows MOVED redirects, and retries
// only commands that were definitely not executed.

import { isDefinite } from '../../../harness/definite-errors.js';
import { RespClient, ServerError } from '../../../harness/resp-client.js';
import { sleep } from '../../../harness/waiting.js';

const REPLY_MS_MAX = 8000;
const PAUSE_MS = 20;

export class Writer {
  readonly key: string;
  readonly acknowledged = new Set<number>();
  readonly unknown = new Set<number>();
  moved = 0;
  /** Maximum latency in ms. */
  longestWait = 0;
  readonly #ports: readonly number[];
  #client: RespClient | null = null;
  #port: number;

  constructor(key: string, ports: readonly number[]) {
    this.key = key;
    this.#ports = ports;
    this.#port = ports[0]!;
  }

  async run(isOver: () => boolean, pauseMs = 0): Promise<void> {
    for (let number = 1; !isOver(); number++) {
      const begun = performance.now();
      const isDone = await this.#append(number, isOver);
      if (isDone === null) return;
      (isDone ? this.acknowledged : this.unknown).add(number);
      this.longestWait = Math.max(this.longestWait, performance.now() - begun);
      if (pauseMs > 0) await sleep(pauseMs);
    }
  }

  /** What is wrong with the list; null if nothing is. */
  async check(): Promise<string | null> {
    const list = (await this.#retryUntilDone(['LRANGE', this.key, '0', '-1'])) as readonly string[];
    const numbers = list.map(Number);
    const found = new Set(numbers);
    const lost = [...this.acknowledged].find((number) => !found.has(number));
    if (lost !== undefined) return `${this.key}: ${lost} was acknowledged and is lost`;
    if (found.size < numbers.length) return `${this.key}: a number was appended twice`;
    const strange = numbers.find((n) => !this.acknowledged.has(n) && !this.unknown.has(n));
    if (strange !== undefined) return `${this.key}: ${strange} was rejected but is in the list`;
    // A write with an unknown outcome may be applied late.
    const known = numbers.filter((number) => this.acknowledged.has(number));
    const isOrdered = known.every((number, at) => at === 0 || known[at - 1]! < number);
    return isOrdered ? null : `${this.key}: the numbers are out of order`;
  }

  async #retryUntilDone(command: readonly string[]): Promise<unknown> {
    for (;;) {
      try {
        return await this.#send(command);
      } catch {
        await sleep(PAUSE_MS);
      }
    }
  }

  /** Returns whether the write was acknowledged, or null if the run ended before it was sent. */
  async #append(number: number, isOver: () => boolean): Promise<boolean | null> {
    while (!isOver()) {
      try {
        await this.#send(['RPUSH', this.key, String(number)]);
        return true;
      } catch (error) {
        if (!(error instanceof NotSentError) && !isRefusal(error)) return false;
        await sleep(PAUSE_MS);
      }
    }
    return null;
  }

  async #send(command: readonly string[]): Promise<unknown> {
    if (this.#client?.usable !== true) this.#client = await this.#connect();
    try {
      return await this.#client.call(command);
    } catch (error) {
      const [, port] = /^MOVED \d+ .*:(\d+)$/.exec((error as Error).message) ?? [];
      if (port === undefined) {
        // The next member may answer.
        this.#switchTo(this.#ports[(this.#ports.indexOf(this.#port) + 1) % this.#ports.length]!);
      } else {
        this.moved += 1;
        this.#switchTo(Number(port));
      }
      throw error;
    }
  }

  #switchTo(port: number): void {
    this.#client?.close();
    this.#client = null;
    this.#port = port;
  }

  async #connect(): Promise<RespClient> {
    try {
      return await RespClient.connect('127.0.0.1', this.#port, REPLY_MS_MAX);
    } catch {
      this.#switchTo(this.#ports[Math.floor(Math.random() * this.#ports.length)]!);
      throw new NotSentError();
    }
  }
}

class NotSentError extends Error {}

function isRefusal(error: unknown): boolean {
  if (!(error instanceof ServerError)) return false;
  return isDefinite(error.message) || /^(MOVED|TRYAGAIN) /.test(error.message);
}
