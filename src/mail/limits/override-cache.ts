// A node's cache of limit overrides. It stays in use while the store is unavailable.

import { singleFlight } from '../../base/async/single-flight.js';
import { reasonOf } from '../../base/errors.js';
import type { Logger } from '../../observe/logger.js';
import type { Clock, Timer } from '../../platform/time/clock.js';
import type { Override } from '../list-types.js';
import type { Limit } from './limit.js';
import { changedOverrides, type OverrideName, type OverrideStore } from './override-store.js';
import { OverrideTable } from './override-table.js';

const POLL_MS = 1_000;

export class OverrideCache {
  readonly #store: OverrideStore;
  readonly #log: Logger;
  readonly #clock: Clock;
  readonly #onPoll: (() => void) | undefined;
  #timer: Timer | null = null;
  #version: string | null = null;
  /** By the name of the limit, and by target. */
  readonly #overrides = new Map<string, Map<string, Override>>();
  /** By the name of the limit. A reloaded configuration has other rows, and rebuilds the tables. */
  readonly #tables = new Map<string, OverrideTable>();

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
    const overrides = this.#overrides.get(row.name);
    if (!overrides?.size) return row;
    let table = this.#tables.get(row.name);
    if (table?.baseLimit !== row) {
      table = new OverrideTable(row);
      this.#tables.set(row.name, table);
      this.#fill(table, [...overrides.values()]);
    }
    return table.limitFor(who);
  }

  #fill(table: OverrideTable, overrides: readonly Override[]): void {
    const skipped = overrides.filter((override) => !table.set(override));
    if (skipped.length === 0) return;
    const fields = {
      limit: table.baseLimit.name,
      count: skipped.length,
      first: skipped[0]!.target,
    };
    this.#log.warn('Skipping overrides that do not fit their limit', fields);
  }

  async #load(): Promise<void> {
    try {
      const version = await this.#store.version();
      if (version === this.#version) return;
      const changed = changedOverrides(this.#version, version);
      if (changed === null) await this.#loadAll();
      else await this.#loadChanged(changed);
      this.#version = version;
      const count = this.#overrides.values().reduce((sum, { size }) => sum + size, 0);
      this.#log.info('Limit overrides loaded', { count });
    } catch (error) {
      this.#log.debug('Limit overrides not loaded', { reason: reasonOf(error) });
    }
  }

  async #loadAll(): Promise<void> {
    const all = await this.#store.list();
    this.#overrides.clear();
    this.#tables.clear();
    for (const override of all) this.#set(override);
  }

  async #loadChanged(names: readonly OverrideName[]): Promise<void> {
    const found = await this.#store.read(names);
    for (const [at, name] of names.entries()) {
      const override = found[at];
      if (override) this.#set(override);
      else this.#delete(name);
    }
  }

  #set(override: Override): void {
    const { limit, target } = override;
    this.#overrides.getOrInsertComputed(limit, () => new Map()).set(target, override);
    const table = this.#tables.get(limit);
    if (table !== undefined) this.#fill(table, [override]);
  }

  #delete({ limit, target }: OverrideName): void {
    this.#overrides.get(limit)?.delete(target);
    this.#tables.get(limit)?.delete(target);
  }
}
