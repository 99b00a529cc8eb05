// Advances the state machine: applies committed entries, wakes the requests that wait for them, and
// starts snapshots. Nothing is applied while another member's snapshot replaces the data.

import { assert } from '../../base/assert.js';
import type { DirectoryWatch } from './directory-watch.js';
import type { GroupContext } from './group-context.js';
import type { ReplicaObserver } from './observer.js';
import type { Reads } from './reads/reads.js';
import type { Integrity } from './snapshots/integrity.js';
import type { Snapshotter } from './snapshots/snapshotter.js';
import type { StateTransfer } from './snapshots/state-transfer.js';
import type { ValueMaintenance } from './value-maintenance.js';
import type { Applier } from './writes/applier.js';
import type { WritePath } from './writes/write-path.js';

export interface ApplyPathDeps extends Pick<GroupContext, 'core' | 'machine' | 'schedule'> {
  readonly applier: Applier;
  readonly writes: WritePath;
  readonly reads: Reads;
  readonly integrity: Integrity;
  readonly snapshotter: Snapshotter;
  readonly transfer: StateTransfer;
  readonly values: ValueMaintenance;
  readonly directory: DirectoryWatch;
  readonly observer: ReplicaObserver;
}

export class ApplyPath {
  readonly #deps: ApplyPathDeps;

  constructor(deps: ApplyPathDeps) {
    this.#deps = deps;
  }

  /** True if committed entries are not applied yet. */
  get hasBacklog(): boolean {
    return this.#deps.core.commitIndex > this.#deps.machine.appliedIndex;
  }

  /** True while a snapshot is being installed, or quarantined data is waiting for one. */
  get isDataReplaced(): boolean {
    return this.#deps.transfer.installing || this.#deps.core.quarantined;
  }

  /** True while a snapshot is being written, installed or awaited. */
  get isBusyWithSnapshot(): boolean {
    const { snapshotter, transfer, integrity } = this.#deps;
    return snapshotter.running || transfer.installing || integrity.quarantined;
  }

  /** Discards a received snapshot if the core did not accept it. */
  dropUnwantedSnapshot(): void {
    this.#deps.transfer.dropUnwanted();
  }

  /** Applies entries for a limited time. Returns their number. */
  run(): number {
    if (this.isDataReplaced) return 0;
    const { core, machine, applier, writes, reads, integrity, snapshotter, observer } = this.#deps;
    if (applier.isBlocked) {
      this.#deps.values.requestSnapshot();
      return 0;
    }
    const before = machine.appliedIndex;
    writes.timer.committed(core.commitIndex);
    if (core.isAlone) snapshotter.trimMemory();
    if (!applier.run()) this.#deps.schedule();
    const applied = machine.appliedIndex;
    if (integrity.applied(applied)) writes.quarantineEnded();
    if (applied === before) return 0;
    assert(applied <= core.applicableIndex, 'applied entries are committed and durable');
    writes.applied(applied);
    reads.applied(applied);
    observer.onApplied();
    this.#snapshotIfDue();
    return applied - before;
  }

  poll(): void {
    this.#snapshotIfDue();
    this.#deps.snapshotter.trimMemory();
  }

  stop(): void {
    this.#deps.values.stop();
  }

  /** A snapshot would crash a node without a directory, and change the files of a diverged one. */
  #snapshotIfDue(): void {
    const { directory, observer, snapshotter, writes } = this.#deps;
    if (directory.isDeleted || observer.hasDiverged) return;
    if (snapshotter.takeIfDue() === 'checkpoint') writes.proposeCheckpoint();
  }
}
