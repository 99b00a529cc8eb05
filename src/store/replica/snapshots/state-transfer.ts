// Replaces this member's state with a received snapshot, because the member is too far behind or is
// quarantined (integrity.ts). The snapshot comes loaded and verified (snapshot-loader.ts). It is
// offered to the core, and installed once all earlier disk writes are durable.

import { assert } from '../../../base/assert.js';
import type { Keyspace } from '../../keyspace/keyspace.js';
import type { MachineState } from '../../machine/machine.js';
import type { SnapshotMeta } from '../../raft/types.js';
import type { SnapshotSink } from '../../storage/snapshot-sink.js';
import type { GroupContext } from '../group-context.js';
import type { Applier } from '../writes/applier.js';
import type { DurableStream } from '../writes/durable-stream.js';
import type { Integrity } from './integrity.js';
import type { SnapshotBase } from './snapshot-base.js';
import type { SnapshotSchedule } from './snapshot-schedule.js';

export interface TransferDeps
  extends Pick<
    GroupContext,
    'nodeId' | 'core' | 'machine' | 'store' | 'logger' | 'schedule' | 'fatal'
  > {
  readonly base: SnapshotBase;
  readonly integrity: Integrity;
  readonly applier: Applier;
  readonly durable: DurableStream;
  readonly due: SnapshotSchedule;
  /** The machine has jumped to a later index. */
  readonly onInstalled: () => void;
}

/** A received snapshot, loaded beside the running state. */
interface StagedSnapshot {
  readonly meta: SnapshotMeta;
  readonly sink: SnapshotSink;
  readonly keyspace: Keyspace;
  readonly state: MachineState;
}

export class StateTransfer {
  readonly #deps: TransferDeps;
  #staged: StagedSnapshot | null = null;
  #installing = false;

  constructor(deps: TransferDeps) {
    this.#deps = deps;
  }

  /** The state is being replaced: nothing may be applied. */
  get installing(): boolean {
    return this.#installing;
  }

  /** True while a loaded snapshot waits for the core or for the disk. */
  get isStaged(): boolean {
    return this.#staged !== null;
  }

  /** Discards the staged snapshot if the core did not accept it. */
  dropUnwanted(): void {
    const staged = this.#staged;
    if (staged === null || this.#installing) return;
    this.#staged = null;
    staged.keyspace.discard();
    void staged.sink.abort();
  }

  /** Replaces the state and the log with the staged snapshot, at the core's request. */
  install(meta: SnapshotMeta): void {
    const { core, integrity, onInstalled, store } = this.#deps;
    this.#replaceState(
      meta,
      (sink) => store.reset(meta, sink),
      () => {
        core.snapshotInstalled(meta);
        onInstalled();
        if (integrity.quarantined) integrity.rebuilt(meta.index);
      },
    );
  }

  /** In quarantine: replaces the data; the log stays, and its later entries are applied again. */
  #rebuild(meta: SnapshotMeta): void {
    const { core, machine, applier, integrity, store, onInstalled } = this.#deps;
    assert(core.quarantined, 'only quarantined data is rolled back to a snapshot');
    const before = machine.appliedIndex;
    this.#replaceState(
      meta,
      (sink) => store.replaceBase(meta, sink),
      () => {
        core.rebuilt(meta);
        applier.repeatTo(before);
        if (meta.index > before) onInstalled();
        integrity.rebuilt(Math.max(before, meta.index));
      },
    );
  }

  #replaceState(
    meta: SnapshotMeta,
    makeBase: (sink: SnapshotSink) => Promise<void>,
    done: () => void,
  ): void {
    const { durable, base, schedule, fatal } = this.#deps;
    base.beginAdoption();
    this.#installing = true;
    durable.submit(null, [], () => {
      if (base.closed) return;
      this.#adopt(meta, makeBase).then(() => {
        this.#installing = false;
        done();
        schedule();
      }, fatal);
    });
  }

  /** Makes the staged snapshot the durable base, then the machine's state. */
  async #adopt(meta: SnapshotMeta, makeBase: (sink: SnapshotSink) => Promise<void>): Promise<void> {
    const { machine, logger, base, due, store } = this.#deps;
    const staged = this.#staged;
    if (staged?.meta.index !== meta.index) {
      throw new Error(`snapshot ${meta.index} is not staged`);
    }
    this.#staged = null;
    await base.adopt(async () => {
      await makeBase(staged.sink);
      assert(store.snapshot?.index === meta.index, 'a snapshot is durable before it is loaded');
      machine.keyspace.adopt(staged.keyspace);
      staged.keyspace.discard();
      machine.loadState(staged.state);
      assert(machine.appliedIndex === meta.index, 'the loaded state is at the snapshot index');
      base.meta = meta;
    });
    due.succeeded(due.mark());
    logger.info('Snapshot installed', { index: meta.index, term: meta.term });
  }

  /** Stages the snapshot, and asks the core whether it wants it. */
  offer(staged: StagedSnapshot, from: string, term: number): void {
    const { core, nodeId, base, schedule } = this.#deps;
    const { meta } = staged;
    this.#staged = staged;
    // A local snapshot that is becoming the base may be newer. The quarantine asks again later.
    const isBusy = this.#installing || base.isChanging;
    if (!core.quarantined) {
      core.step({ type: 'snapshot', from, to: nodeId, term, meta });
    } else if (!isBusy && core.rebuildFrom(meta) === 'kept') {
      this.#rebuild(meta);
    }
    schedule();
  }
}
