// Takes this member's snapshots, one at a time, at checkpoints and on demand. A snapshot replaces
// the log only after it has been read back and verified, and only if its digest does not differ
// from the quorum's.
//
// A checkpoint is an empty entry that the leader appends (snapshot-schedule.ts), so that all
// members compare the same state (integrity.ts). BGSAVE needs none, and compares nothing. A
// snapshot pauses between its slices, unless the node is idle, or SAVE, a backup or a member waits
// for it.

import { dirname } from 'node:path';
import { assert } from '../../../base/assert.js';
import { waitUntil } from '../../platform/wait-until.js';
import type { SnapshotMeta } from '../../raft/types.js';
import type { DiskSpace } from '../../storage/disk-space.js';
import { linkDump } from '../../storage/dump-file.js';
import type { SnapshotSink } from '../../storage/snapshot-sink.js';
import type { KeyFile, PersistenceStatus, SnapshotBacklog } from '../group.js';
import type { GroupContext } from '../group-context.js';
import type { Applier } from '../writes/applier.js';
import {
  compactionHelps,
  type DiskUsage,
  isCompactionAtRisk,
  isDiskLow,
  needsUndoSpace,
} from './disk-pressure.js';
import { EntryMemory } from './entry-memory.js';
import type { Integrity } from './integrity.js';
import { writeKeyFile } from './key-file.js';
import type { SnapshotBase } from './snapshot-base.js';
import type { SnapshotSchedule } from './snapshot-schedule.js';
import { SnapshotWalk } from './snapshot-walk.js';
import { UndoRetention } from './undo-retention.js';

export interface SnapshotterDeps
  extends Pick<
    GroupContext,
    'core' | 'machine' | 'store' | 'disk' | 'clock' | 'logger' | 'schedule'
  > {
  readonly base: SnapshotBase;
  readonly integrity: Integrity;
  readonly space: DiskSpace;
  readonly applier: Applier;
  readonly due: SnapshotSchedule;
  /** Number of applied entries kept in memory for slightly lagging members. */
  readonly entriesKept: number;
}

/** The snapshot is obsolete, because another member's data is replacing the local data. */
class SupersededError extends Error {
  constructor(why = "another member's snapshot takes its place") {
    super(why);
  }
}

const NO_DATA_MESSAGE =
  'this node has no data: it is not a member of a cluster yet, or not any more';

/** The log ends with uncommitted entries at shutdown, so no final snapshot can replace it. */
class UncommittedTailError extends Error {}

export class Snapshotter {
  readonly #deps: SnapshotterDeps;
  readonly #entryMemory: EntryMemory;
  readonly #undo: UndoRetention;
  /** The largest mass deletion between the base and the start of the latest snapshot. */
  #deletedBytes = 0;
  /** True if the running snapshot was cancelled. */
  #cancelled = false;
  #running = false;
  /** True if the running snapshot skips its pauses. May be set before it starts writing. */
  #atFullSpeed = false;
  /** The current or most recent attempt. */
  #attempt: Promise<unknown> = Promise.resolve();
  #walk: SnapshotWalk | null = null;
  /** True once the final snapshot before shutdown is requested. No other snapshot may start. */
  #stopping = false;
  #lastSucceeded = true;
  #lastSnapshot = { index: 0, digest: '' };
  #lastDurationMs = 0;
  #failures = 0;
  /** By how much the last snapshot was larger than the keyspace, for example because of scripts. */
  #overheadBytes = 0;
  /** The running snapshot was started for lack of disk space. */
  #compacting = false;

  constructor(deps: SnapshotterDeps) {
    this.#deps = deps;
    this.#entryMemory = new EntryMemory(deps.core, deps.applier, deps.entriesKept);
    this.#undo = new UndoRetention({
      disk: deps.disk,
      clock: deps.clock,
      logger: deps.logger,
      dataDirectory: deps.store.dataDirectory,
      onSpaceFreed: () => deps.space.refresh(),
    });
  }

  get running(): boolean {
    return this.#running;
  }

  get backlog(): SnapshotBacklog | null {
    return this.#walk?.backlog ?? null;
  }

  /** The file of a running snapshot counts as free space, because it is that next snapshot. */
  get isCompactionAtRisk(): boolean {
    const use = this.#diskUse();
    return isCompactionAtRisk({ ...use, spare: use.spare + (this.#walk?.bytes ?? 0) });
  }

  /** True if another file of this size leaves ample space for the log and the next snapshot. */
  canSpare(bytes: number): boolean {
    const use = this.#diskUse();
    const after = { ...use, spare: use.spare - bytes };
    return !this.#deps.space.full && !isDiskLow(after) && !needsUndoSpace(after);
  }

  status(): PersistenceStatus {
    const { store, due } = this.#deps;
    return {
      snapshotRunning: this.#running,
      lastSnapshotAt: due.lastAt,
      lastSnapshotOk: this.#lastSucceeded,
      lastSnapshotMs: this.#lastDurationMs,
      snapshotFailures: this.#failures,
      logBytes: store.logBytes,
      historyBytes: store.historyBytes,
      snapshotBytes: store.snapshot?.bytes ?? 0,
      fsync: store.fsync,
      pendingFsync: store.pendingBytes > 0 ? 1 : 0,
      unsyncedFrom: store.unsyncedFrom,
    };
  }

  /** The digest of the snapshot at `index`; empty unless it was taken since start-up. */
  digestAt(index: number): string {
    return this.#lastSnapshot.index === index ? this.#lastSnapshot.digest : '';
  }

  /** Waits for the snapshot that is being taken, or takes one, at full speed. */
  async renew(): Promise<void> {
    this.hurry();
    if (this.#running) await this.#attempt.catch(() => {});
    else await this.take(true);
  }

  /** Finishes the running snapshot at full speed, because a backup or a member waits for it. */
  hurry(): void {
    this.#atFullSpeed = true;
    this.#walk?.hurry();
  }

  /**
   * Called often. Every member takes a snapshot by itself when its last one failed, its log is too
   * long or has entries below the floor, or its disk space is low. Returns `checkpoint` if this
   * leader must append one, so that every member takes a snapshot.
   */
  takeIfDue(): 'checkpoint' | null {
    const { space, core, base, due, integrity, applier } = this.#deps;
    this.#walk?.keepUp();
    const use = this.#diskUse();
    const isLow = space.full || isDiskLow(use);
    if (isLow) this.#removeHistory();
    const spare = use.spare + (this.#walk?.bytes ?? 0);
    this.#undo.prune(space.full || needsUndoSpace({ ...use, spare }));
    if (this.#running || base.adopting || this.#stopping || integrity.quarantined) return null;
    if (isLow && !space.blocked && (this.#lastSucceeded || due.retryDue) && compactionHelps(use)) {
      this.#compact(use);
      return null;
    }
    if (!this.#hasRoom) return null;
    const hasOlderEntries = this.#lastSucceeded && applier.raisedAt > (base.meta?.index ?? 0);
    if (due.retryDue || due.overdue || hasOlderEntries) this.take(false).catch(() => {});
    else if (core.role === 'leader' && due.due) return 'checkpoint';
    return null;
  }

  /** Trims the in-memory log, except while a rebuild may need to replay it. */
  trimMemory(): void {
    const { base, integrity } = this.#deps;
    if (!base.adopting && !integrity.quarantined) this.#entryMemory.trim(this.#running);
  }

  /**
   * Takes a snapshot on this member only, at full speed if somebody waits for it (`hurried`).
   * Rejects if one is running, if it fails, or if the end of the log is not committed in `limitMs`.
   */
  take(hurried: boolean, limitMs = Number.POSITIVE_INFINITY): Promise<void> {
    const { core, store, base, machine, clock } = this.#deps;
    if (this.#running) return Promise.reject(new Error('Background save already in progress'));
    if (base.adopting) return Promise.reject(new SupersededError());
    if (base.closed || core.lastIndex === 0) return Promise.reject(new Error(NO_DATA_MESSAGE));
    if (this.#deps.applier.isBlocked) return Promise.reject(new Error('mail bodies are missing'));
    if (base.isDeleted) return Promise.reject(new Error('the data directory was deleted'));
    const { generation } = base;
    const ending = this.#stopping;
    const isObsolete = (): boolean => generation !== base.generation || base.closed;
    return this.#startAttempt(hurried, async () => {
      // The snapshot can replace the log up to here.
      const index = await store.rotate();
      const isApplied = (): boolean => machine.appliedIndex >= index;
      await waitUntil(
        clock,
        limitMs,
        () => isApplied() || isObsolete() || ending !== this.#stopping,
      );
      if (isObsolete()) throw new SupersededError();
      if (!isApplied())
        throw new UncommittedTailError(`entry ${index} of the log is not committed yet`);
      return this.#writeAndInstall(this.#beginWalk(), false);
    });
  }

  /** The machine has just applied a checkpoint: the snapshot is taken at exactly this index. */
  takeAtCheckpoint(index: number, isBehind: boolean): void {
    const { base, logger, machine, due } = this.#deps;
    assert(machine.appliedIndex === index, 'a checkpoint is handled before the next entry');
    if (this.#stopping || base.closed) return;
    const reason = this.#reasonToSkipCheckpoint(isBehind);
    if (reason !== null) {
      logger.info('Checkpoint skipped', { index, reason });
      return;
    }
    due.checkpointed();
    this.#startAttempt(false, () => this.#writeAndInstall(this.#beginWalk(), true)).catch(() => {});
  }

  /** Stops the snapshot that is being written; false if there is none. The log is kept. */
  cancel(): boolean {
    if (this.#walk === null || this.#stopping) return false;
    this.#cancelled = true;
    this.#walk.cancel();
    return true;
  }

  /** Exports the keys as an RDB file for a Redis replica, after any running snapshot. */
  async writeKeys(isForValkey: boolean, begun: () => void): Promise<KeyFile> {
    const { base, clock, store, space } = this.#deps;
    const isOver = (): boolean => base.closed || this.#stopping;
    const isFree = (): boolean => !this.#running && !base.adopting;
    // A snapshot can start before this function resumes, so check again after each wait.
    do await waitUntil(clock, Number.POSITIVE_INFINITY, () => isFree() || isOver());
    while (!isFree() && !isOver());
    const throwIfStopping = (): void => {
      if (isOver()) throw new Error('this node is stopping');
    };
    throwIfStopping();
    if (!space.hasRoomFor(store.snapshot?.bytes ?? 0)) throw new Error('the disk is full');
    this.#running = true;
    const attempt = this.#createSink().then((sink) => {
      return writeKeyFile(this.#deps, sink, isForValkey, begun, throwIfStopping);
    });
    this.#attempt = attempt;
    try {
      return await attempt;
    } finally {
      this.#running = false;
    }
  }

  /**
   * Takes the final snapshot before shutdown, if anything has changed. A running snapshot finishes
   * first, at full speed and without comparing digests. Rejects like take().
   */
  async takeLast(limitMs: number): Promise<void> {
    const { machine, store } = this.#deps;
    this.#stopping = true;
    this.hurry();
    this.#deps.integrity.stopWaiting();
    await this.#attempt.catch(() => {});
    if (machine.appliedIndex > (store.snapshot?.index ?? 0)) await this.take(true, limitMs);
  }

  /** Cancels any running snapshot, and waits until its files are closed. */
  async close(): Promise<void> {
    this.#walk?.cancel();
    this.#deps.integrity.stopWaiting();
    await this.#attempt.catch(() => {});
    await this.#undo.idle();
  }

  get #hasRoom(): boolean {
    const { space, store } = this.#deps;
    return space.hasRoomFor(store.snapshot?.bytes ?? store.logBytes);
  }

  #diskUse(): DiskUsage {
    const { space, store, machine } = this.#deps;
    return {
      free: space.freeBytes,
      spare: space.spareBytes,
      log: store.logBytes,
      history: store.historyBytes,
      snapshot: store.snapshot?.bytes ?? 0,
      nextSnapshot: machine.keyspace.totalBytes + this.#overheadBytes,
    };
  }

  #compact({ free, log }: DiskUsage): void {
    const { space, logger } = this.#deps;
    logger.info('Disk space is low; compacting the log', { freeBytes: free, logBytes: log });
    this.#compacting = true;
    const done = (): void => {
      this.#compacting = false;
      space.refresh();
    };
    this.take(space.full).then(done, done);
  }

  #removeHistory(): void {
    const { store, space, logger } = this.#deps;
    const bytes = store.historyBytes;
    if (bytes === 0) return;
    // The log store treats a failure as fatal and reports it itself.
    store.dropHistory().then(
      () => space.refresh(),
      () => {},
    );
    if (space.full) logger.warn('Disk is full; removed the log history', { bytes });
    else logger.info('Disk space is low; removed the log history', { bytes });
  }

  #reasonToSkipCheckpoint(isBehind: boolean): string | null {
    if (this.#running) return 'a snapshot is being written';
    if (isBehind) return 'this member is catching up';
    return this.#hasRoom ? null : 'the disk is full';
  }

  #startAttempt(hurried: boolean, work: () => Promise<SnapshotMeta>): Promise<void> {
    assert(!this.#running, 'one snapshot is taken at a time');
    this.#atFullSpeed = hurried;
    this.#running = true;
    const attempt = this.#runAttempt(work);
    this.#attempt = attempt;
    return attempt;
  }

  async #runAttempt(work: () => Promise<SnapshotMeta>): Promise<void> {
    const { clock, store, logger, base, due } = this.#deps;
    const begun = clock.monotonic();
    const applied = due.mark();
    try {
      const { index, term } = await work();
      // A compaction is local, and must not postpone the checkpoint that the others wait for.
      if (!this.#compacting || !this.#lastSucceeded) due.succeeded(applied);
      this.#lastSucceeded = true;
      this.#lastDurationMs = clock.monotonic() - begun;
      const bytes = store.snapshot?.bytes ?? 0;
      logger.info('Snapshot written', { index, term, bytes, ms: Math.round(this.#lastDurationMs) });
    } catch (error) {
      if (base.closed) throw error;
      if (this.#cancelled) {
        logger.info('Snapshot cancelled; the log is kept');
        throw error;
      }
      if (error instanceof UncommittedTailError) {
        logger.info('Final snapshot skipped: no quorum', { reason: error.message });
        throw error;
      }
      if (error instanceof SupersededError) {
        logger.info('Snapshot skipped', { reason: error.message });
        throw error;
      }
      this.#lastSucceeded = false;
      this.#failures++;
      due.failed();
      logger.error('Snapshot failed; the log is kept', { error: String(error) });
      throw error;
    } finally {
      this.#running = false;
      this.#cancelled = false;
      this.#walk = null;
    }
  }

  async #linkDump(path: string): Promise<void> {
    const { disk, logger } = this.#deps;
    const directory = dirname(dirname(path));
    await linkDump(disk, directory, path).catch((error: unknown) => {
      logger.warn('dump.rdb is not the newest snapshot', { error });
    });
  }

  #createSink(): Promise<SnapshotSink> {
    const { store, space, clock } = this.#deps;
    const isUrgent = (): boolean =>
      this.#stopping || this.#walk?.isOutrun || space.full || isDiskLow(this.#diskUse());
    return store.createSnapshot({ clock, isUrgent });
  }

  #beginWalk(): SnapshotWalk {
    const { core, machine, disk, clock, store, due, base } = this.#deps;
    assert(this.#running && this.#walk === null, 'each snapshot attempt walks the data once');
    assert(!base.adopting, 'no snapshot is taken of data that is being replaced');
    const meta = core.snapshotMeta(machine.appliedIndex);
    const ports = {
      machine,
      disk,
      clock,
      logBytes: () => store.logBytes,
      logBytesMax: due.logBytesMax,
      logGrowthMax: due.logGrowthMax,
    };
    this.#walk = new SnapshotWalk(ports, meta, this.#atFullSpeed);
    return this.#walk;
  }

  /** `compared` is true at a checkpoint, where the members compare digests. */
  async #writeAndInstall(walk: SnapshotWalk, compared: boolean): Promise<SnapshotMeta> {
    const { core, store, clock, base, integrity, schedule } = this.#deps;
    const { meta } = walk;
    const { generation } = base;
    const isObsolete = (): boolean => generation !== base.generation || base.closed;
    const begun = clock.monotonic();
    const { keyspace, time } = this.#deps.machine;
    const dataBytes = keyspace.totalBytes;
    this.#deletedBytes = Math.max(this.#deletedBytes, keyspace.massDeletions.take());
    const sink = await walk.write(() => this.#createSink());
    if (compared && !this.#stopping && !isObsolete()) {
      const walkMs = clock.monotonic() - begun;
      const verdict = await integrity.compare(meta.index, walk.digest, walkMs);
      if (verdict === 'differs') {
        await sink.abort();
        throw new SupersededError('this data is in quarantine');
      }
    }
    await base.change(async () => {
      if (isObsolete()) {
        await sink.abort();
        throw new SupersededError();
      }
      assert(walk.digest !== '', 'a snapshot is verified before it replaces the log');
      if (this.#deletedBytes > 0 && !this.#deps.space.full) {
        await this.#undo.keep({ index: meta.index, time, deletedBytes: this.#deletedBytes });
      }
      await store.replaceBase(meta, sink);
      this.#deletedBytes = 0;
      assert(store.snapshot?.index === meta.index, 'a snapshot is durable before compaction');
      await this.#linkDump(store.snapshot!.path);
      this.#deps.space.refresh();
      base.meta = meta;
      this.#overheadBytes = Math.max(0, store.snapshot!.bytes - dataBytes);
      this.#lastSnapshot = { index: meta.index, digest: walk.digest };
      core.compact(meta, this.#entryMemory.keepFrom(meta.index));
      // A new member gets the snapshot, so it need not know which entry was skipped.
      if (this.#deps.applier.lastSkipped > 0) await store.dropHistory();
    });
    clock.endOfTurn(schedule);
    return meta;
  }
}
