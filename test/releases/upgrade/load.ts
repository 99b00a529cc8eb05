// Write load during an upgrade. Clients push unique elements to a list, and each acknowledged
// element must appear exactly once at the end.

import { RespClient } from '../../harness/resp-client.js';
import { sleep } from '../../harness/waiting.js';

const TIMEOUT_MS = 10_000;
const PAUSE_MS = 5;

export class WriteLoad {
  readonly #ports: readonly number[];
  readonly #acknowledged: number[][];
  readonly #running: Promise<void>[];
  #isStopped = false;

  /** Starts one writer per port. */
  constructor(ports: readonly number[]) {
    this.#ports = ports;
    this.#acknowledged = ports.map(() => []);
    this.#running = ports.map((_, writer) => this.#write(writer));
  }

  get acknowledged(): number {
    return this.#acknowledged.reduce((sum, { length }) => sum + length, 0);
  }

  async end(): Promise<void> {
    this.#isStopped = true;
    await Promise.all(this.#running);
  }

  /** Describes the lost and duplicated writes. */
  async faults(port: number): Promise<string[]> {
    const client = await RespClient.connect('127.0.0.1', port, TIMEOUT_MS);
    const faults: string[] = [];
    for (const [writer, acknowledged] of this.#acknowledged.entries()) {
      const found = (await client.call(['LRANGE', `written:${writer}`, '0', '-1'])) as string[];
      const stored = new Set(found);
      if (stored.size < found.length) faults.push(`writer ${writer}: applied twice`);
      const lost = acknowledged.filter((value) => !stored.has(String(value)));
      if (lost.length > 0) faults.push(`writer ${writer}: lost ${lost.slice(0, 5).join(' ')}`);
    }
    client.close();
    return faults;
  }

  /** Writes to the writer's own node, or to another node while it is unavailable. */
  async #write(writer: number): Promise<void> {
    let client: RespClient | null = null;
    for (let value = 0, tries = 0; !this.#isStopped; value++) {
      try {
        const port = this.#ports[(writer + tries) % this.#ports.length]!;
        client ??= await RespClient.connect('127.0.0.1', port, TIMEOUT_MS);
        await client.call(['RPUSH', `written:${writer}`, String(value)]);
        this.#acknowledged[writer]!.push(value);
      } catch {
        client?.close();
        client = null;
        tries++;
      }
      await sleep(PAUSE_MS);
    }
    client?.close();
  }
}
