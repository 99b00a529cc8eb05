// Indexes and trims the history in short steps. Any number of nodes may do so at once, and a node
// that finds nothing to do writes nothing.

import { script } from '../../client/jobs/lua.js';
import { storeTime } from '../../client/jobs/store.js';
import { COUNTED_MS, EventCounter } from './counts.js';
import { decodeEvents } from './events.js';
import * as lua from './lua/texts.js';
import { buildSegment, decodeSegment, encodeSegment, SEGMENT_EVENTS } from './segments.js';
import {
  advanceId,
  BEFORE_ALL,
  type HistoryCommands,
  type HistoryKeys,
  historyKeys,
  readAfter,
  readFirst,
  readLast,
  timeOf,
} from './streams.js';
import { trimBefore } from './unsent-failures.js';

const addSegments = script('history_index', lua.addSegments);

export const INDEX_STEP_EVENTS = 4 * SEGMENT_EVENTS;
const TRIM_STEP_SEGMENTS = 16;
/** The share of the history that shrink() keeps. */
const SHRINK_FACTOR = 0.75;

export class HistoryUpkeep {
  readonly #store: HistoryCommands;
  readonly #keys: HistoryKeys;
  readonly #namespace: string;

  constructor(store: HistoryCommands, namespace: string) {
    this.#store = store;
    this.#keys = historyKeys(namespace);
    this.#namespace = namespace;
  }

  /** Indexes the next events, in whole segments. True if more may be waiting. */
  async index(): Promise<boolean> {
    const store = this.#store;
    const keys = this.#keys;
    const last = await readLast(store, keys.index);
    const lastId = last?.id ?? BEFORE_ALL;
    const entries = await readAfter(store, keys.events, lastId, INDEX_STEP_EVENTS);
    if (entries.length < SEGMENT_EVENTS) return false;
    const since = timeOf(entries[0]!.id);
    const counter = new EventCounter();
    await counter.load(store, keys, since);
    const segments: string[][] = [];
    let bytes = last === null ? 0 : decodeSegment(last).endBytes;
    for (let end = SEGMENT_EVENTS; end <= entries.length; end += SEGMENT_EVENTS) {
      const covered = entries.slice(end - SEGMENT_EVENTS, end);
      const events = decodeEvents(covered);
      const segment = buildSegment(covered, events, bytes);
      counter.add(events);
      segments.push([segment.lastId, encodeSegment(segment)]);
      bytes = segment.endBytes;
    }
    const args = [
      lastId,
      since - COUNTED_MS,
      segments.length,
      ...segments.flat(),
      ...counter.encode(),
    ];
    const added = await store.script(addSegments, [keys.index, keys.counts], args);
    return added === 1 && entries.length === INDEX_STEP_EVENTS;
  }

  /** The approximate memory of the indexed events and their index. */
  async bytes(): Promise<number> {
    const first = await readFirst(this.#store, this.#keys.index);
    const last = await readLast(this.#store, this.#keys.index);
    if (first === null || last === null) return 0;
    return decodeSegment(last).endBytes - decodeSegment(first).startBytes;
  }

  async trim(maxBytes: number, maxAgeMs: number): Promise<void> {
    const { events, refusals, unmatched } = this.#keys;
    const cutoff = Math.floor((await storeTime(this.#store)) - maxAgeMs);
    const hasExpired = async (key: string): Promise<boolean> => {
      const first = await readFirst(this.#store, key);
      return first !== null && timeOf(first.id) < cutoff;
    };
    await this.#trimSegments(maxBytes, cutoff);
    if (await hasExpired(events)) await this.#trimBefore(`${cutoff}-0`);
    for (const key of [refusals, unmatched]) {
      if (await hasExpired(key)) await this.#store.command('xtrim', key, 'MINID', cutoff);
    }
  }

  /** Deletes the oldest part of the history. False if it was empty. */
  async shrink(): Promise<boolean> {
    const bytes = await this.bytes();
    if (bytes > 0) {
      await this.#trimSegments(bytes * SHRINK_FACTOR, 0);
      return true;
    }
    const oldest = await readAfter(this.#store, this.#keys.events, BEFORE_ALL, SEGMENT_EVENTS);
    if (oldest.length === 0) return false;
    await this.#trimBefore(advanceId(oldest.at(-1)!.id, 1));
    return true;
  }

  async #trimSegments(maxBytes: number, cutoff: number): Promise<void> {
    const last = await readLast(this.#store, this.#keys.index);
    if (last === null) return;
    const keepFrom = decodeSegment(last).endBytes - maxBytes;
    for (;;) {
      const oldest = await readAfter(this.#store, this.#keys.index, BEFORE_ALL, TRIM_STEP_SEGMENTS);
      const excess = oldest
        .map(decodeSegment)
        .filter(({ startBytes, lastId }) => startBytes < keepFrom || timeOf(lastId) < cutoff);
      if (excess.length > 0) await this.#trimBefore(advanceId(excess.at(-1)!.lastId, 1));
      if (excess.length < TRIM_STEP_SEGMENTS) return;
    }
  }

  #trimBefore(id: string): Promise<void> {
    return trimBefore(this.#store, this.#namespace, id);
  }
}
