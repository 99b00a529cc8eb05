// Replaces this member's state with a received snapshot, because the member is too far behind or is
// quarantined (integrity.ts). The snapshot is fully loaded and verified before it is offered to the
// core, and installed once all earlier disk writes are durable.

import { assert } from '../../../base/assert.js';
import type { Keyspace } from '../../keyspace/keyspace.js';
import type { MachineState } from '../../machine/machine.js';
import { Pacer } from '../../platform/pacer.js';
import type { SnapshotMeta } from '../../raft/types.js';
import type { DiskSpace } from '../../storage/disk-space.js';
import { loadRdb } from '../../storage/rdb/reader.js';
import type { SnapshotSink } from '../../storage/snapshot-sink.js';
import type { Applier } from '../writes/applier.js';
import type { DurableStream } from '../writes/durable-stream.js';
import { parseAux } from './snapshot-aux.js';
import type { SnapshotParts } from './snapshot-base.js';
import { type ReceivedSnapshot, SnapshotReceiver } from './snapshot-receiver.js';
import type { SnapshotSchedule } from './snapshot-schedule.js';
import { SLICE_MS } from './snapshot-walk.js';

export interface TransferParts extends SnapshotParts {
  readonly space: Pick<DiskSpace, 'spareBytes' | 'freeBytes'>;
  readonly applier: Applier;
  readonly durable: DurableStream;
  readonly due: SnapshotSchedule;
  /** The machine has jumped to a later index. */
  readonly onInstalled: () => void;
  /** False if a recovery has separated this node from the member since it last connected. */
  readonly sharesTimeline: (id: string) => boolean;
}

const STOPPING_MESSAGE = 'this node is stopping';

/** A received snapshot, loaded beside the running state. */
interface StagedSnapshot {
  readonly meta: SnapshotMeta;
  readonly sink: SnapshotSink;
  readonly keyspace: Keyspace;
  readonly state: MachineState;
}

export class StateTransfer {
  readonly receiver: SnapshotReceiver;
  readonly #parts: TransferParts;
  #staged: StagedSnapshot | null = null;
  #installing = false;
  #loading = 0;

  constructor(parts: TransferParts) {
    const { clock, core, store, logger, links, applier, space } = parts;
    this.#parts = parts;
    this.receiver = new SnapshotReceiver({
      clock,
      term: () => core.term,
      // A small snapshot may use the space below disk_free_min, because it frees the old files.
      hasRoomFor: (bytes) =>
        !applier.isBlocked || bytes < Math.max(space.spareBytes, space.freeBytes / 2),
      createSink: () => store.createSnapshot(),
      onReceived: (snapshot) => this.#stage(snapshot),
      onFailed: (from, reason) => logger.warn('Snapshot not received', { from, reason }),
      onRefused: (from, reason) =>
        links.refusals.note('snapshot', from, `snapshot from ${from} refused: ${reason}`),
    });
  }

  /** The state is being replaced: nothing may be applied. */
  get installing(): boolean {
    return this.#installing;
  }

  /** True from the start of loading a received snapshot until it is installed or discarded. */
  get isStaging(): boolean {
    return this.#loading > 0 || this.#staged !== null || this.#installing;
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
    const { core, integrity, onInstalled, store } = this.#parts;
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
    const { core, machine, applier, integrity, store, onInstalled } = this.#parts;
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
    const { durable, base, schedule, fatal } = this.#parts;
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
    const { machine, logger, base, due, store } = this.#parts;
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

  /** Loads and verifies a received snapshot. Resolves with an error message, or '' on success. */
  async #stage({ from, begin, sink }: ReceivedSnapshot): Promise<string> {
    const { disk, clock, logger, base, machine } = this.#parts;
    const keyspace = machine.keyspace.createStaging();
    let isStaged = false;
    this.#loading++;
    try {
      const pacer = new Pacer(clock, SLICE_MS);
      const { aux } = await loadRdb(disk, sink.path, keyspace, pacer);
      const { meta, state } = parseAux(aux, machine);
      if (meta.index !== begin.meta.index || meta.term !== begin.meta.term) {
        throw new Error(
          `the snapshot is at ${meta.index}/${meta.term}, but index ${begin.meta.index} was announced`,
        );
      }
      if (base.closed) return STOPPING_MESSAGE;
      if (!this.#parts.sharesTimeline(from)) {
        await sink.abort();
        return 'the cluster was recovered during the transfer';
      }
      if (this.#staged !== null) {
        // The staged one waits until earlier writes are durable, which takes long on a slow disk.
        await sink.abort();
        return 'another snapshot is being installed';
      }
      this.#staged = { meta, sink, keyspace, state };
      isStaged = true;
      this.#offerToCore(from, begin.term, meta);
      return '';
    } catch (error) {
      // A restarted node may own the files by now.
      if (base.closed) return STOPPING_MESSAGE;
      logger.error('Received snapshot is not usable', { from, error: String(error) });
      await sink.abort();
      return String(error);
    } finally {
      this.#loading--;
      if (!isStaged) keyspace.discard();
    }
  }

  /** Asks the core whether it wants the staged snapshot. */
  #offerToCore(from: string, term: number, meta: SnapshotMeta): void {
    const { core, nodeId, base, schedule } = this.#parts;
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
