// Tells the leader which keys are read on other members. Only the leader chooses keys to evict, and
// reads are not in the log, so it would otherwise evict the keys that the followers' clients use.
//
// Each member counts its reads by key slot, which is equal on all members, and the leader collects
// the counts. They are hints: a batch may be lost, and a slot may have been reused meanwhile.

import { DATABASE_COUNT } from '../../keyspace/keyspace.js';
import type { Server } from '../server.js';
import type { AccessStamps } from './access-stamps.js';

/** The topic of the request, and the start of its answer. */
const READS_REPORT = 'reads ';
/** Bounds a batch to about 200 KB. Frequently read keys are likely to be among the first. */
const BATCH_KEYS_MAX = 16_384;
/** Bounds the leader's work per key. */
const READS_PER_KEY_MAX = 255;
const COLLECT_INTERVAL_MS = 50;
const REPORT_TIMEOUT_MS = 1000;

export class SharedReads {
  readonly #server: Server;
  readonly #stamps: AccessStamps;
  /** The reads since the last batch, by slot * DATABASE_COUNT + database. */
  readonly #counts = new Map<number, number>();
  #nextCollectionAt = 0;

  constructor(server: Server, stamps: AccessStamps) {
    this.#server = server;
    this.#stamps = stamps;
    const { reports } = server.group;
    const otherReport = reports.own;
    reports.own = (topic) => (topic === READS_REPORT ? this.#takeBatch() : otherReport(topic));
  }

  /** Call periodically, and while keys are being evicted. */
  poll(): void {
    const { group, settings, clock } = this.#server;
    const now = clock.monotonic();
    if (now < this.#nextCollectionAt) return;
    this.#nextCollectionAt = now + COLLECT_INTERVAL_MS;
    const { maxmemory, maxmemoryPolicy } = settings.values;
    const isNeeded = maxmemory > 0 && /-l[rf]u$/.test(maxmemoryPolicy);
    const counts = isNeeded && !group.leads;
    group.machine.keyspace.onRead = counts ? this.#countRead : null;
    if (!counts) this.#counts.clear();
    if (isNeeded && group.leads) void this.#collect();
  }

  readonly #countRead = (db: number, slot: number): void => {
    const { isApplying, keyspace } = this.#server.group.machine;
    // The leader applies the same entries itself. CLIENT NO-TOUCH replaces the marker.
    if (isApplying || keyspace.markAccess !== this.#stamps.mark) return;
    const id = slot * DATABASE_COUNT + db;
    const count = this.#counts.get(id) ?? 0;
    if (count > 0 || this.#counts.size < BATCH_KEYS_MAX) this.#counts.set(id, count + 1);
  };

  #takeBatch(): string {
    const numbers: number[] = [];
    for (const [id, count] of this.#counts) numbers.push(id, count);
    this.#counts.clear();
    return READS_REPORT + numbers.join(' ');
  }

  async #collect(): Promise<void> {
    const reports = await this.#server.group.reports.ask(READS_REPORT, REPORT_TIMEOUT_MS);
    for (const report of reports.values()) {
      if (report.startsWith(READS_REPORT))
        this.#stampBatch(report.slice(READS_REPORT.length).split(' '));
    }
  }

  #stampBatch(numbers: readonly string[]): void {
    const { keyspace } = this.#server.group.machine;
    const readsMax = this.#stamps.rules.lfu ? READS_PER_KEY_MAX : 1;
    for (let i = 0; i + 1 < numbers.length; i += 2) {
      const id = Number(numbers[i]);
      const slot = Math.floor(id / DATABASE_COUNT);
      const table = keyspace.databases[id % DATABASE_COUNT]?.table;
      if (table === undefined || slot < 0 || slot >= table.slotCount || !table.isUsed(slot))
        continue;
      for (let left = Math.min(Number(numbers[i + 1]), readsMax); left > 0; left--)
        keyspace.noteAccess(table, slot);
    }
  }
}
