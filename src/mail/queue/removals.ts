// Messages that operators delete, for the mail log. helios-cli has none, so each goes through the
// store to one of the nodes.

import { writeEvenIfFull } from '../../client/jobs/full-store.js';
import type { JobStore } from '../../client/jobs/store.js';

type Commands = Pick<JobStore, 'command' | 'script'>;

/** Of those that no node has written down yet. */
const KEPT_MAX = 100_000;
const AT_ONCE = 1_000;

export class Removals {
  readonly #store: Commands;
  readonly #key: string;

  /** `prefix` is the start of all keys. */
  constructor(store: Commands, prefix: string) {
    this.#store = store;
    this.#key = `${prefix}removed`;
  }

  async add(ids: readonly string[]): Promise<void> {
    if (ids.length === 0) return;
    for (let at = 0; at < ids.length; at += AT_ONCE) {
      await writeEvenIfFull(this.#store, 'RPUSH', this.#key, ...ids.slice(at, at + AT_ONCE));
    }
    await this.#store.command('LTRIM', this.#key, -KEPT_MAX, -1);
  }

  /** The ids of the oldest ones, which no other node gets. */
  async take(): Promise<readonly string[]> {
    const ids = await this.#store.command('LPOP', this.#key, AT_ONCE);
    return Array.isArray(ids) ? ids.map(String) : [];
  }
}
