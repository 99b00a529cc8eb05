// A node's upkeep of the flush markers: it marks the lists that have entries, and records and logs
// their loss.

import { reasonOf } from '../../base/errors.js';
import { StoreUnavailableError } from '../../client/connection/store.js';
import type { Logger } from '../../observe/logger.js';
import type { Clock } from '../../platform/time/clock.js';
import type { ErasureWatch } from './erasure-watch.js';
import {
  describeLoss,
  FLUSH_ADVICE,
  type FlushMarkers,
  type ListState,
  type MarkedData,
  type MarkedList,
} from './flush-markers.js';

const CHECK_INTERVAL_MS = 5_000;

export class FlushWatch {
  readonly #markers: FlushMarkers;
  readonly #erasures: ErasureWatch;
  readonly #clock: Clock;
  readonly #log: Logger;
  readonly #states = new Map<MarkedList, ListState>();
  /** False for a node that has started after a flush, and therefore lacks the erased records. */
  #hasAllRecords = false;
  #dueAt = 0;
  #loggedError = '';

  constructor(markers: FlushMarkers, erasures: ErasureWatch, clock: Clock, log: Logger) {
    this.#erasures = erasures;
    this.#markers = markers;
    this.#clock = clock;
    this.#log = log;
  }

  get lost(): MarkedData[] {
    const lists = [...this.#states].filter(([, state]) => state === 'lost');
    return [...lists.map(([list]) => list), ...this.#erasures.lost];
  }

  /** `reportsRecords` is true while the node reports lost records by name. Never rejects. */
  async poll(lists: readonly MarkedList[], reportsRecords: boolean): Promise<void> {
    try {
      if (reportsRecords && this.#hasAllRecords) await this.#markers.clear('records');
      if (this.#clock.monotonic() < this.#dueAt) return;
      this.#dueAt = this.#clock.monotonic() + CHECK_INTERVAL_MS;
      await Promise.all([...lists.map((list) => this.#check(list)), this.#checkErasures()]);
      this.#loggedError = '';
    } catch (error) {
      const reason = reasonOf(error);
      if (error instanceof StoreUnavailableError || reason === this.#loggedError) return;
      this.#loggedError = reason;
      this.#log.warn('Failed to check the shared lists for a flush', { reason });
    }
  }

  async #check(list: MarkedList): Promise<void> {
    const markers = this.#markers;
    const before = this.#states.get(list);
    const wasMarked = (before ?? (await markers.state(list))) !== 'unused';
    const isInUse = wasMarked || (await markers.hasEntries(list));
    const state = isInUse ? await markers.mark(list, wasMarked) : 'unused';
    this.#states.set(list, state);
    if (list === 'records' && state !== 'lost') this.#hasAllRecords = true;
    if (state === 'lost' && before !== 'lost') this.#report(list);
  }

  async #checkErasures(): Promise<void> {
    for (const data of await this.#erasures.check()) this.#report(data);
  }

  #report(data: MarkedData): void {
    this.#log.warn('Needs attention', { what: `${describeLoss(data)}. ${FLUSH_ADVICE}` });
  }
}
