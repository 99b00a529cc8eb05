// Estimates the memory that eviction cannot free. A warm cache holds the data at maxmemory, so only
// this figure shows how much room the queues have left.
//
// A pass over the key tables adds up the evictable keys, and the rest counts as kept. A sample
// therefore cannot miss a backlog that is one large key.

import type { Rng } from '../../base/rng.js';
import type { Database } from '../../keyspace/database.js';
import type { Server } from '../server.js';
import { evictableSlots, evictionScope } from './evictable-keys.js';

/** Visiting this many table slots takes a few milliseconds. */
const SLOTS_PER_TICK = 4_000;
/** A pass samples tables with more slots than this, so that it ends within about 15 s. */
const SLOTS_PER_PASS = 120_000;

export class KeptMemoryEstimator {
  readonly #server: Server;
  readonly #rng: Rng;
  #pass: Iterator<void> | null = null;
  /** The applied index when the last pass began. */
  #measuredIndex = -1;

  constructor(server: Server, rng: Rng) {
    this.#server = server;
    this.#rng = rng;
  }

  tick(): void {
    const { group, instruments } = this.#server;
    const { appliedIndex } = group.machine;
    if (evictionScope(this.#server) === 'none') {
      this.#pass = null;
      this.#measuredIndex = -1;
      instruments.keptBytesMax = Number.POSITIVE_INFINITY;
      return;
    }
    // Until the first pass has ended, a new cache must raise no alarm.
    if (instruments.keptBytesMax === Number.POSITIVE_INFINITY) instruments.keptBytesMax = 0;
    if (this.#pass === null && appliedIndex !== this.#measuredIndex) {
      this.#measuredIndex = appliedIndex;
      this.#pass = this.#measure();
    }
    if (this.#pass?.next().done) this.#pass = null;
  }

  *#measure(): Generator<void> {
    const { group, instruments } = this.#server;
    const { databases, bytes: bytesBefore } = group.machine.keyspace;
    let step = samplingStep(databases);
    let evictableBytes = 0;
    let visited = 0;
    for (const database of databases) {
      let isEvictable = evictableSlots(this.#server, database);
      for (let start = 0; start < database.table.slotCount;) {
        // Applications write their keys in regular patterns, so the sample must not be regular.
        const slot = start + this.#rng.below(step);
        if (slot < database.table.slotCount && isEvictable(slot)) {
          evictableBytes += step * database.table.bytesAt(slot);
        }
        start += step;
        if (++visited % SLOTS_PER_TICK !== 0) continue;
        yield;
        step = samplingStep(databases);
        isEvictable = evictableSlots(this.#server, database);
      }
    }
    // The pass may have missed the keys that a growing cache has added meanwhile.
    const bytes = Math.min(bytesBefore, group.machine.keyspace.bytes);
    instruments.keptBytesMax = Math.max(0, bytes - evictableBytes);
  }
}

/** One slot in this many is visited. The tables can grow during a pass. */
function samplingStep(databases: readonly Database[]): number {
  const slotCount = databases.reduce((sum, { table }) => sum + table.slotCount, 0);
  return Math.max(1, Math.ceil(slotCount / SLOTS_PER_PASS));
}
