// Applies committed entries to the machine, for a limited time each turn, so that a long backlog
// does not delay heartbeats.

import { assert } from '../../../base/assert.js';
import type { LoggedRecord } from '../../../base/log-entry.js';
import type { Clock } from '../../../platform/clock.js';
import type { Machine, ResultSink } from '../../machine/machine.js';
import type { RaftCore } from '../../raft/core.js';
import type { EntryApplier } from './entry-applier.js';

/** Bytes of entries taken from the core at a time. */
const FETCH_BYTES = 4 * 2 ** 20;
const SLICE_MS = 8;
/** The data and a snapshot's old values may together take this multiple of the node's capacity. */
const CAPACITY_SHARE_MAX = 5 / 4;
/** The old values may always take this much. */
const SAVED_BYTES_MIN = 64 * 2 ** 20;
const NO_RESULTS: ResultSink = { beforeApply: () => {}, applied: () => {} };

export class Applier {
  readonly #core: RaftCore<LoggedRecord>;
  readonly #machine: Machine;
  readonly #entries: EntryApplier;
  readonly #sink: ResultSink;
  readonly #clock: Clock;
  /** Entries up to here are applied for the second time: no client waits for their results. */
  #replayEnd = 0;
  /** Called after a checkpoint is applied and before the next entry is. */
  onCheckpoint: (index: number) => void = () => {};
  /** The amount of data that fits into this node's memory. */
  capacity = Number.POSITIVE_INFINITY;

  constructor(
    core: RaftCore<LoggedRecord>,
    machine: Machine,
    entries: EntryApplier,
    sink: ResultSink,
    clock: Clock,
  ) {
    this.#core = core;
    this.#machine = machine;
    this.#entries = entries;
    this.#sink = sink;
    this.#clock = clock;
  }

  /** Index of the last entry that the operator had skipped; 0 for none. */
  get lastSkipped(): number {
    return this.#entries.lastSkipped;
  }

  /** True if nothing can be applied until the data is reloaded or replaced. */
  get isBlocked(): boolean {
    return this.#entries.isBlocked;
  }

  /** Call after a rollback. Entries up to `index` are replayed without reporting results. */
  repeatTo(index: number): void {
    // A second rollback can interrupt the replay.
    this.#replayEnd = Math.max(this.#replayEnd, index);
  }

  /** Returns false if the time slice ended with entries remaining. */
  run(): boolean {
    const machine = this.#machine;
    if (machine.appliedIndex >= this.#core.commitIndex) return true;
    assert(!this.#core.quarantined, 'nothing is applied to quarantined data');
    const deadline = this.#clock.monotonic() + SLICE_MS;
    while (machine.appliedIndex < this.#core.commitIndex && !this.isBlocked) {
      if (this.#waitsForSnapshot) return false;
      const entries = this.#core.entriesFrom(machine.appliedIndex + 1, FETCH_BYTES);
      // Committed, but not durable here yet: the completed write starts the next turn.
      if (entries.length === 0) return true;
      for (const entry of entries) {
        assert(entry.index <= this.#core.commitIndex, 'only committed entries are applied');
        this.#entries.apply(entry.body, entry.index > this.#replayEnd ? this.#sink : NO_RESULTS);
        assert(machine.appliedIndex === entry.index, 'an entry and its record have the same index');
        if (entry.kind === 'checkpoint') this.onCheckpoint(entry.index);
        if (this.#clock.monotonic() > deadline || this.isBlocked || this.#waitsForSnapshot) break;
      }
      this.#core.applied(machine.appliedIndex);
      if (this.#clock.monotonic() > deadline) break;
    }
    return machine.appliedIndex >= this.#core.commitIndex;
  }

  /**
   * Backpressure slows only this node's own clients. If the writes of other nodes outrun its
   * snapshot, they wait in the log until the snapshot has freed memory.
   */
  get #waitsForSnapshot(): boolean {
    const { keyspace } = this.#machine;
    const saved = keyspace.observer?.savedBytes ?? 0;
    return saved > SAVED_BYTES_MIN && keyspace.bytes + saved > CAPACITY_SHARE_MAX * this.capacity;
  }
}
