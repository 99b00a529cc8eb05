// Applies committed entries to the machine, for a limited time each turn, so that a long backlog
// does not delay heartbeats.

import { assert } from '../../../base/assert.js';
import { DISCARD_RESULTS, type ResultSink } from '../../machine/machine.js';
import type { GroupContext } from '../group-context.js';
import type { EntryApplier } from './entry-applier.js';
import type { Thrift } from './thrift.js';

/** Bytes of entries taken from the core at a time. */
const FETCH_BYTES = 4 * 2 ** 20;
const SLICE_MS = 8;
/** The data and a snapshot's old values may together take this multiple of the node's capacity. */
const CAPACITY_SHARE_MAX = 5 / 4;
/** The old values may always take this much. */
const SAVED_BYTES_MIN = 64 * 2 ** 20;

export interface ApplierDeps extends Pick<GroupContext, 'core' | 'machine' | 'clock'> {
  readonly entries: EntryApplier;
  readonly sink: ResultSink;
  readonly thrift: Pick<Thrift, 'noteApplyTime'>;
}

export class Applier {
  readonly #deps: ApplierDeps;
  /** Entries up to here are applied for the second time: no client waits for their results. */
  #replayEnd = 0;
  /** Called after a checkpoint is applied and before the next entry is. */
  onCheckpoint: (index: number) => void = () => {};
  /** The amount of data that fits into this node's memory. */
  capacity = Number.POSITIVE_INFINITY;

  constructor(deps: ApplierDeps) {
    this.#deps = deps;
  }

  /** Index of the last entry that the operator had skipped; 0 for none. */
  get lastSkipped(): number {
    return this.#deps.entries.lastSkipped;
  }

  /** Index of the entry that raised older data to the floor; 0 if none was applied. */
  get raisedAt(): number {
    return this.#deps.entries.raisedAt;
  }

  /** True if nothing can be applied until the data is reloaded or replaced. */
  get isBlocked(): boolean {
    return this.#deps.entries.isBlocked;
  }

  /** Call after a rollback. Entries up to `index` are replayed without reporting results. */
  repeatTo(index: number): void {
    // A second rollback can interrupt the replay.
    this.#replayEnd = Math.max(this.#replayEnd, index);
  }

  /** Returns false if the time slice ended with entries remaining. */
  run(): boolean {
    const { core, machine, clock, sink, entries: applier } = this.#deps;
    if (machine.appliedIndex >= core.commitIndex) return true;
    assert(!core.quarantined, 'nothing is applied to quarantined data');
    const startedAt = clock.monotonic();
    const deadline = startedAt + SLICE_MS;
    let now = startedAt;
    while (machine.appliedIndex < core.commitIndex && !this.isBlocked) {
      if (this.#waitsForSnapshot) return false;
      const entries = core.entriesFrom(machine.appliedIndex + 1, FETCH_BYTES);
      // Committed, but not durable here yet: the completed write starts the next turn.
      if (entries.length === 0) return true;
      for (const entry of entries) {
        assert(entry.index <= core.commitIndex, 'only committed entries are applied');
        applier.apply(entry.body, entry.index > this.#replayEnd ? sink : DISCARD_RESULTS);
        assert(machine.appliedIndex === entry.index, 'an entry and its record have the same index');
        if (entry.kind === 'checkpoint') this.onCheckpoint(entry.index);
        now = clock.monotonic();
        if (now > deadline || this.isBlocked || this.#waitsForSnapshot) break;
      }
      core.applied(machine.appliedIndex);
      this.#deps.thrift.noteApplyTime(now - startedAt);
      if (now > deadline) break;
    }
    return machine.appliedIndex >= core.commitIndex;
  }

  /**
   * Backpressure slows only this node's own clients. If the writes of other nodes outrun its
   * snapshot, they wait in the log until the snapshot has freed memory.
   */
  get #waitsForSnapshot(): boolean {
    const { keyspace } = this.#deps.machine;
    const saved = keyspace.observer?.savedBytes ?? 0;
    return saved > SAVED_BYTES_MIN && keyspace.bytes + saved > CAPACITY_SHARE_MAX * this.capacity;
  }
}
