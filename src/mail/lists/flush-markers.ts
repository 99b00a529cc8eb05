// Detects that a flush has erased a shared list or the queue, even if no mail node was running.
//
// A flush deletes every key, but not the script cache. A list that is in use therefore has a marker
// script in the cache, and a field in the hash `states`. A marker without its field proves a flush.
// Function libraries would survive too, but the mail nodes' store user may not load them.

import { hasErrorCode, isUnknownCommand } from '../../base/protocol/error-replies.js';
import { lossMarkerName, markerScript } from '../../base/protocol/marker-scripts.js';
import { writeEvenIfFull } from '../../client/jobs/full-store.js';
import { type Script, script } from '../../client/jobs/lua.js';
import type { JobStore } from '../../client/jobs/store.js';
import { type ListKeys, listKeys } from '../list-keys.js';
import { QueueLayout } from '../queue-layout.js';
import { SETTINGS_NAME } from './settings-record.js';

export const MARKED_LISTS = ['records', 'suppressions', 'settings'] as const;
/** `records` are the logins and domains, which share one key. */
export type MarkedList = (typeof MARKED_LISTS)[number];
/** These count as lost only if they had entries at the flush (erasure-watch.ts). */
export const ERASABLE_DATA = ['overrides', 'queue'] as const;
export type ErasableData = (typeof ERASABLE_DATA)[number];
export type MarkedData = MarkedList | ErasableData;
export type ListState = 'unused' | 'intact' | 'lost';

/** A marker script, and the field of a hash that it reads. */
interface FlushMarker {
  readonly key: string;
  readonly field: string;
}

export interface SavedMarkers {
  field(key: string, name: string): string | null;
  hasScript(sha: string): boolean;
}

const LIST_TITLES: Readonly<Record<MarkedData, string>> = {
  records: 'the mail logins and DKIM keys',
  suppressions: 'the suppression list',
  settings: 'the shared mail settings',
  overrides: 'the rate limit overrides',
  queue: 'the mail queue',
};

export const FLUSH_ADVICE =
  "Run helios-cli smtp recover --from with a backup or, within an hour, a member's data " +
  'directory. Or run helios-cli smtp recover --accept-loss. Erased suppressions stop no mail ' +
  'until they are restored.';

export function describeLoss(list: MarkedData): string {
  return `a flush of the store has erased ${LIST_TITLES[list]}`;
}

export class FlushMarkers {
  readonly #store: JobStore;
  readonly #keys: ListKeys;
  /** Has the form that stores recognize, and the hash tag of the queue, whose shard may differ. */
  readonly #queueStates: string;
  readonly #db: number;

  /** `db` is the database of `store`. All databases share one script cache. */
  constructor(store: JobStore, namespace: string, db: number) {
    this.#store = store;
    this.#keys = listKeys(namespace);
    this.#queueStates = listKeys(new QueueLayout(namespace).prefix).states;
    this.#db = db;
  }

  /** Writes nothing. A user who may not run scripts sees only the losses that are recorded. */
  async state(list: MarkedData): Promise<ListState> {
    return this.#unlessReplaced(list, await this.#markerState(list));
  }

  /** The settings are one record, so any record that is stored after a flush ends their loss. */
  async #unlessReplaced(list: MarkedData, state: ListState): Promise<ListState> {
    const isReplaced = list === 'settings' && state === 'lost' && (await this.hasEntries(list));
    return isReplaced ? 'intact' : state;
  }

  async #markerState(list: MarkedData): Promise<ListState> {
    const marker = this.#lossMarker(list);
    const recorded = await this.#recordedState(marker);
    if (recorded !== null) return recorded;
    try {
      return (await this.#run(marker)) ?? 'lost';
    } catch (error) {
      if (hasErrorCode(error, 'NOPERM')) return 'unused';
      throw error;
    }
  }

  async lostLists(): Promise<MarkedData[]> {
    const all = [...MARKED_LISTS, ...ERASABLE_DATA];
    const states = await Promise.all(all.map((list) => this.state(list)));
    return all.filter((_, at) => states[at] === 'lost');
  }

  async hasEntries(list: MarkedList): Promise<boolean> {
    const { login, domain } = this.#keys;
    const keys = list === 'records' ? [login, domain] : [this.#keys[list]];
    return Number(await this.#store.command('exists', ...keys)) > 0;
  }

  /**
   * Marks the list as in use, and records an earlier flush. `wasMarked` is the caller's own
   * evidence, for a store that has lost its script cache too.
   */
  async mark(list: MarkedList, wasMarked = false): Promise<ListState> {
    return this.#unlessReplaced(list, await this.#mark(this.#lossMarker(list), wasMarked));
  }

  /** Has the store watch the data. True if there was a flush since the last rearm(). */
  async watch(data: ErasableData, wasWatched: boolean): Promise<boolean> {
    const { key } = this.#lossMarker(data);
    return (await this.#mark({ key, field: data }, wasWatched)) === 'lost';
  }

  async rearm(data: ErasableData): Promise<void> {
    await writeEvenIfFull(this.#store, 'hset', this.#lossMarker(data).key, data, 'intact');
  }

  /** Records a loss, unless it has been repaired or accepted since the flush. */
  async noteLoss(data: ErasableData): Promise<void> {
    const { key, field } = this.#lossMarker(data);
    await writeEvenIfFull(this.#store, 'hsetnx', key, field, 'lost');
  }

  async isLossNoted(data: ErasableData): Promise<boolean> {
    return (await this.#recordedState(this.#lossMarker(data))) === 'lost';
  }

  /** Stops reporting a loss: it is repaired, accepted, or reported record by record. */
  async clear(list: MarkedData): Promise<void> {
    const marker = this.#lossMarker(list);
    if ((await this.#recordedState(marker)) === 'intact') return;
    await writeEvenIfFull(this.#store, 'hset', marker.key, marker.field, 'intact');
  }

  /** Like state() === 'lost', for a saved state of the store. */
  wasLostIn(saved: SavedMarkers, list: MarkedData): boolean {
    if (list === 'settings' && saved.field(this.#keys.settings, SETTINGS_NAME) !== null)
      return false;
    const marker = this.#lossMarker(list);
    const recorded = saved.field(marker.key, marker.field);
    if (recorded !== null) return parseState(recorded) === 'lost';
    return saved.hasScript(this.#scriptOf(marker).sha);
  }

  /** True if a saved state records the data as intact. Only a flush removes that record. */
  wasIntactIn(saved: SavedMarkers, list: MarkedData): boolean {
    const { key, field } = this.#lossMarker(list);
    return saved.field(key, field) === 'intact';
  }

  #lossMarker(list: MarkedData): FlushMarker {
    const key = list === 'queue' ? this.#queueStates : this.#keys.states;
    return { key, field: list === 'queue' || list === 'overrides' ? lossMarkerName(list) : list };
  }

  async #mark(marker: FlushMarker, wasMarked: boolean): Promise<ListState> {
    const found = await this.#run(marker);
    if (found !== null && found !== 'unused') return found;
    const state = found === null || wasMarked ? 'lost' : 'intact';
    await writeEvenIfFull(this.#store, 'hsetnx', marker.key, marker.field, state);
    // EVAL reaches the shard of the key. On Valkey, SCRIPT LOAD protects the marker from eviction.
    const source = this.#scriptOf(marker);
    const recorded = await this.#store.script(source, [marker.key], []);
    await this.#store.command('script', 'load', source.lua);
    return parseState(recorded) ?? 'lost';
  }

  async #recordedState({ key, field }: FlushMarker): Promise<ListState | null> {
    return parseState(await this.#store.command('hget', key, field));
  }

  /** Resolves with 'unused' if there is no marker, and with null if its field is missing. */
  async #run(marker: FlushMarker): Promise<ListState | null> {
    const run = (command: string): Promise<unknown> =>
      this.#store.command(command, this.#scriptOf(marker).sha, 1, marker.key);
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

  #scriptOf({ key, field }: FlushMarker): Script {
    return script('lists_marker', markerScript(this.#db, key, field));
  }
}

function parseState(reply: unknown): ListState | null {
  if (reply === null) return null;
  return reply === 'intact' ? 'intact' : 'lost';
}
