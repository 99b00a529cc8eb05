// Detects that a flush has erased a shared list, even if no mail node was running.
//
// A flush deletes every key, but not the script cache. A list that is in use therefore has a marker
// script in the cache, and a field in the hash `states`. A marker without its field proves a flush.
// Function libraries would survive too, but the mail nodes' store user may not load them.

import { hasErrorCode, isUnknownCommand } from '../../base/error-replies.js';
import { markerScript } from '../../base/marker-scripts.js';
import { writeEvenIfFull } from '../../client/jobs/full-store.js';
import { type Script, script } from '../../client/jobs/lua.js';
import type { JobStore } from '../../client/jobs/store.js';
import { type ListKeys, listKeys } from './list-keys.js';

export const MARKED_LISTS = ['records', 'suppressions'] as const;
/** `records` are the logins and domains, which share one key. */
export type MarkedList = (typeof MARKED_LISTS)[number];
export type ListState = 'unused' | 'intact' | 'lost';

const LIST_TITLES: Readonly<Record<MarkedList, string>> = {
  records: 'the mail logins and DKIM keys',
  suppressions: 'the suppression list',
};
const TIMEOUT_MS = 10_000;

export const FLUSH_ADVICE =
  'Run helios-cli restore --match with an earlier backup, or helios-cli smtp recover --accept-loss.';

export function describeLoss(list: MarkedList): string {
  return `a flush of the store has erased ${LIST_TITLES[list]}`;
}

export class FlushMarkers {
  readonly #store: JobStore;
  readonly #keys: ListKeys;
  readonly #db: number;

  /** `db` is the database of `store`. All databases share one script cache. */
  constructor(store: JobStore, namespace: string, db: number) {
    this.#store = store;
    this.#keys = listKeys(namespace);
    this.#db = db;
  }

  /** Writes nothing. A user who may not run scripts sees only the losses that are recorded. */
  async state(list: MarkedList): Promise<ListState> {
    const recorded = await this.#recordedState(list);
    if (recorded !== null) return recorded;
    try {
      return (await this.#runMarker(list)) ?? 'lost';
    } catch (error) {
      if (hasErrorCode(error, 'NOPERM')) return 'unused';
      throw error;
    }
  }

  async lostLists(): Promise<MarkedList[]> {
    const states = await Promise.all(MARKED_LISTS.map((list) => this.state(list)));
    return MARKED_LISTS.filter((_, at) => states[at] === 'lost');
  }

  async hasEntries(list: MarkedList): Promise<boolean> {
    const { login, domain, suppressions } = this.#keys;
    const keys = list === 'records' ? [login, domain] : [suppressions];
    return Number(await this.#store.command('exists', ...keys)) > 0;
  }

  /**
   * Marks the list as in use, and records an earlier flush. `wasMarked` is the caller's own
   * evidence, for a store that has lost its script cache too.
   */
  async mark(list: MarkedList, wasMarked = false): Promise<ListState> {
    const found = await this.#runMarker(list);
    if (found !== null && found !== 'unused') return found;
    const { states } = this.#keys;
    const state = found === null || wasMarked ? 'lost' : 'intact';
    await writeEvenIfFull(this.#store, 'hsetnx', states, list, state);
    // EVAL reaches the shard of the key. On Valkey, SCRIPT LOAD protects the marker from eviction.
    const marker = this.#marker(list);
    const recorded = await this.#store.script(marker, [states], [], TIMEOUT_MS);
    await this.#store.command('script', 'load', marker.lua);
    return parseState(recorded) ?? 'lost';
  }

  /** Stops reporting a loss: it is repaired, accepted, or reported record by record. */
  async clear(list: MarkedList): Promise<void> {
    if ((await this.#recordedState(list)) === 'intact') return;
    await writeEvenIfFull(this.#store, 'hset', this.#keys.states, list, 'intact');
  }

  async #recordedState(list: MarkedList): Promise<ListState | null> {
    return parseState(await this.#store.command('hget', this.#keys.states, list));
  }

  /** Resolves with 'unused' if there is no marker, and with null if its field is missing. */
  async #runMarker(list: MarkedList): Promise<ListState | null> {
    const run = (command: string): Promise<unknown> =>
      this.#store.command(command, this.#marker(list).sha, 1, this.#keys.states);
    try {
      // Redis 6.2 lacks EVALSHA_RO.
      const reply = await run('evalsha_ro').catch((error: unknown) =>
        isUnknownCommand(error) ? run('evalsha') : Promise.reject(error),
      );
      return parseState(reply);
    } catch (error) {
      if (hasErrorCode(error, 'NOSCRIPT')) return 'unused';
      throw error;
    }
  }

  #marker(list: MarkedList): Script {
    return script('lists_marker', markerScript(this.#db, this.#keys.states, list));
  }
}

function parseState(reply: unknown): ListState | null {
  if (reply === null) return null;
  return reply === 'intact' ? 'intact' : 'lost';
}
