// Passes the ids of messages that operators delete through the store to a node, which writes them
// to its mail log. helios-cli has no mail log of its own.

import { writeEvenIfFull } from '../../client/jobs/full-store.js';
import type { JobStore } from '../../client/jobs/store.js';

type Commands = Pick<JobStore, 'command' | 'script'>;

const PENDING_IDS_MAX = 100_000;
const BATCH_SIZE = 1_000;

export class Removals {
  readonly #store: Commands;
  readonly #key: string;

  constructor(store: Commands, prefix: string) {
    this.#store = store;
    this.#key = `${prefix}removed`;
  }

  async add(ids: readonly string[]): Promise<void> {
    if (ids.length === 0) return;
    for (let at = 0; at < ids.length; at += BATCH_SIZE) {
      await writeEvenIfFull(this.#store, 'RPUSH', this.#key, ...ids.slice(at, at + BATCH_SIZE));
    }
    await this.#store.command('LTRIM', this.#key, -PENDING_IDS_MAX, -1);
  }

  /** Pops the oldest ids, so that only one node logs each. */
  async take(): Promise<readonly string[]> {
    // LPOP would cost a log entry even if the list is empty.
    if (Number(await this.#store.command('EXISTS', this.#key)) === 0) return [];
    const ids = await this.#store.command('LPOP', this.#key, BATCH_SIZE);
    return Array.isArray(ids) ? ids.map(String) : [];
  }
}
