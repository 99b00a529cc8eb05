// A node's cache of limit overrides. It stays in use while the store is unavailable.

import { reasonOf } from '../../base/errors.js';
import { singleFlight } from '../../base/single-flight.js';
import type { Logger } from '../../observe/logger.js';
import type { Clock, Timer } from '../../platform/clock.js';
import type { Override } from '../list-types.js';
import type { Limit } from './limit.js';
import type { OverrideStore } from './override-store.js';
import { OverrideTable } from './override-table.js';

const POLL_MS = 1_000;

export class OverrideCache {
  readonly #store: OverrideStore;
  readonly #log: Logger;
  readonly #clock: Clock;
  readonly #onPoll: (() => void) | undefined;
  #timer: Timer | null = null;
  #version: string | null = null;
  #overrides: readonly Override[] = [];
  /** Keyed by object identity, so a configuration reload rebuilds the tables. */
  #tableByLimit = new WeakMap<Limit, OverrideTable>();

  /** `onPoll` lets another poll share this one's wake-up and its round trip to the store. */
  constructor(store: OverrideStore, clock: Clock, log: Logger, onPoll?: () => void) {
    this.#store = store;
    this.#log = log;
    this.#clock = clock;
    this.#onPoll = onPoll;
    this.start();
  }

  start(): void {
    this.#timer ??= this.#clock.every(POLL_MS, () => {
      void this.refresh();
      this.#onPoll?.();
    });
  }

  stop(): void {
    this.#timer?.cancel();
    this.#timer = null;
  }

  /** Reloads the overrides if their version has changed. Never rejects. */
  readonly refresh = singleFlight(() => this.#load());

  /** The limit for a client address, user or domain; null: unlimited. */
  limitFor(row: Limit, who: string): Limit | null {
    if (this.#overrides.length === 0) return row;
    return (this.#tableByLimit.get(row) ?? this.#buildTable(row)).limitFor(who);
  }

  #buildTable(row: Limit): OverrideTable {
    const table = new OverrideTable(
      row,
      this.#overrides.filter(({ limit }) => limit === row.name),
    );
    this.#tableByLimit.set(row, table);
    const { skipped } = table;
    if (skipped.length > 0) {
      const fields = { limit: row.name, count: skipped.length, first: skipped[0] };
      this.#log.warn('Skipping overrides that do not fit their limit', fields);
    }
    return table;
  }

  async #load(): Promise<void> {
    try {
      const version = await this.#store.version();
      if (version === this.#version) return;
      this.#overrides = await this.#store.list();
      this.#version = version;
      this.#tableByLimit = new WeakMap();
      this.#log.info('Limit overrides loaded', { count: this.#overrides.length });
    } catch (error) {
      this.#log.debug('Limit overrides not loaded', { reason: reasonOf(error) });
    }
  }
}
