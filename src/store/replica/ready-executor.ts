// Executes the core's output, which comes in batches (raft/ready.ts).

import type { LoggedRecord } from '../base/log-entry.js';
import type { Ready } from '../raft/ready.js';
import type { RoleChange } from '../raft/types.js';
import { lostLogError, unsyncedLogError } from './errors.js';
import type { GroupContext } from './group-context.js';
import type { ReplicaObserver } from './observer.js';
import type { ReadPath } from './reads/read-path.js';
import type { ServedSnapshots } from './snapshots/served-snapshots.js';
import type { StateTransfer } from './snapshots/state-transfer.js';
import type { ApplyBackpressure } from './writes/apply-backpressure.js';

export interface ReadyExecutorDeps extends Pick<GroupContext, 'nodeId' | 'core' | 'store'> {
  readonly backpressure: ApplyBackpressure;
  readonly readPath: ReadPath;
  readonly served: ServedSnapshots;
  readonly transfer: StateTransfer;
  readonly observer: ReplicaObserver;
  readonly persist: (ready: Ready<LoggedRecord>) => void;
  readonly onRoleChange: (change: RoleChange) => void;
}

export class ReadyExecutor {
  /** Every message passes through it. */
  readonly backpressure: ApplyBackpressure;
  readonly #deps: ReadyExecutorDeps;

  constructor(deps: ReadyExecutorDeps) {
    this.#deps = deps;
    this.backpressure = deps.backpressure;
  }

  /** Executes each Ready until the core has none left. */
  run(): void {
    const { core, readPath, served, transfer, persist, onRoleChange } = this.#deps;
    readPath.updateLeaseClock();
    for (let ready = core.takeReady(); ready !== null; ready = core.takeReady()) {
      if (ready.fault !== '') this.#onFault(ready.fault);
      if (ready.change !== null) onRoleChange(ready.change);
      for (const message of ready.messages) this.backpressure.send(message);
      persist(ready);
      for (const { id, index } of ready.reads) readPath.answered(id, index);
      // This follows the answers, because they may still be those of the previous leader.
      if (ready.change !== null) readPath.dropUncommittedIndexes();
      for (const peer of ready.sendSnapshotTo) void served.sendTo(peer);
      if (ready.snapshot !== null) transfer.install(ready.snapshot);
    }
  }

  #onFault(fault: string): void {
    const { nodeId, core, store, observer } = this.#deps;
    // Without a sync for each write, a quorum may lose entries in a power failure. The operator has
    // accepted that, so this node rejoins by itself.
    if (store.fsync !== 'every') throw unsyncedLogError(fault, nodeId, store.fsync);
    if (!core.hasDiverged) throw lostLogError(fault, nodeId);
    observer.onDiverged(fault);
  }
}
