// Stores the log and the newest snapshot of one group in data_dir/appendonlydir, which has the
// layout of a Redis 7 append-only directory: a base RDB (the snapshot), incr segments (the log) and
// a manifest. Records are never changed: a record with an index already used truncates the log
// there. The newest segments before the snapshot are kept as history, up to a size limit, for
// members that are behind. Recovery does not need them, so on a full disk they are deleted first,
// while the manifest may still list them.
// Invariants: a file and its name are synced before the manifest lists it, and it is deleted only
// after the manifest no longer does (except history). So a crash always leaves a complete state,
// and the log is compacted only once the snapshot that replaces it is durable.

import { assert } from '../../base/assert.js';
import { appendTo, type Disk, type DiskFile, syncFile } from '../../platform/files/disk.js';
import { isDiskFull } from '../../platform/files/disk-fault.js';
import type { Clock } from '../../platform/time/clock.js';
import { type DiskFullRetrier, FAIL_AT_ONCE } from './disk-space.js';
import type { LatencySummary } from './latency-window.js';
import type { HistoryFile } from './log-history.js';
import { type DoneCallback, type FsyncPolicy, LogWriter } from './log-writer.js';
import { baseName, formatManifest, incrName, MANIFEST_NAME, type Manifest } from './manifest.js';
import { CommitRing } from './ring/commit-ring.js';
import { RING_NAME } from './ring/frame.js';
import { segmentHeader } from './segment.js';
import { type DiskSharing, SnapshotSink } from './snapshot-sink.js';

export const SEGMENT_BYTES_MAX = 64 * 2 ** 20;

export interface LogStoreOptions {
  readonly disk: Disk;
  readonly clock: Clock;
  /** data_dir; created when absent. */
  readonly directory: string;
  /** UUID of the node. The directory of another node is refused (E_FOREIGN_DATA). */
  readonly owner: string;
  /** This node already had data here; default false. */
  readonly used?: boolean;
  /** Where the log ended at a clean shutdown. A log that ends elsewhere is damaged. */
  readonly expectedEnd?: { readonly lastIndex: number; readonly lastTerm: number } | undefined;
  /** If set, an intact log that ends elsewhere is accepted, and this is called with its end. */
  readonly onOtherEnd?: ((lastIndex: number) => void) | undefined;
  /** True if the last run has recorded that it uses a ring. A missing ring is then detached. */
  readonly expectsRing?: boolean | undefined;
  /** Records that durably: after the ring is created and before its use, and before its removal. */
  readonly saveRingUse?: (usesRing: boolean) => Promise<void>;
  /** If set, a ring that does not connect to the segments is ignored, and this is called. */
  readonly onDetachedRing?: (() => void) | undefined;
  readonly fsync: FsyncPolicy;
  /** A new segment begins when the current one exceeds this size. Default SEGMENT_BYTES_MAX. */
  readonly segmentBytesMax?: number;
  /** Bytes written and synced at a time. Default PIECE_BYTES. */
  readonly pieceBytes?: number | undefined;
  /** Memory for the records that opening the store returns. Default UNAPPLIED_BYTES_MAX. */
  readonly tailBytes?: number | undefined;
  /** Retries writes when the disk is full. Without it, a full disk is fatal. */
  readonly space?: DiskFullRetrier;
  /** Size limit of the history; default 0, no history. */
  readonly historyBytesMax?: number;
  /** Called once if a write or sync fails. No callback runs afterwards; the process must exit. */
  readonly onFatal: (error: Error) => void;
}

/** The last log entry that a snapshot includes. */
export interface SnapshotPosition {
  readonly index: number;
  readonly term: number;
}

export interface SnapshotFile extends SnapshotPosition {
  /** A complete RDB file. Open handles stay readable after a newer snapshot replaces it. */
  readonly path: string;
  readonly bytes: number;
}

export interface AppendItem {
  readonly index: number;
  readonly term?: number;
  readonly bytes: Uint8Array;
  /** A new segment begins after the append that contains this record. */
  readonly endsSegment?: boolean;
  /** The append that contains this record is synced under any fsync policy. */
  readonly mustSync?: boolean;
  /** True if the record has a value of LARGE_VALUE_BYTES (ring/frame-budget.ts). */
  readonly hasLargeValue?: boolean;
}

export interface SegmentState {
  readonly seq: number;
  /** Index of the first record, even if it was truncated later. Absent for history segments. */
  firstIndex?: number;
  /** Lowest and highest index written in it; 0 when empty. */
  minIndex: number;
  maxIndex: number;
  bytes: number;
}

/** The state recovered by log-recovery.ts. */
export interface LogState {
  readonly aofDirectory: string;
  readonly snapshot: SnapshotFile | null;
  readonly baseSeq: number;
  readonly segments: readonly SegmentState[];
  /** Segments before the snapshot, oldest first. */
  readonly history: readonly SegmentState[];
  readonly file: DiskFile;
  readonly lastIndex: number;
  readonly lastTerm: number;
  readonly lock: { release(): Promise<void> };
}

export class LogStore {
  /** The first entry that other members need. It is retained even beyond the history limit. */
  neededFrom: () => number = () => Number.POSITIVE_INFINITY;
  /** The first entry that each running data copy needs; retained like `neededFrom`. */
  readonly copies = new Set<{ readonly from: number }>();
  readonly #options: LogStoreOptions;
  readonly #directory: string;
  readonly #lock: { release(): Promise<void> };
  readonly #diskSpace: DiskFullRetrier;
  readonly #writer: LogWriter;
  readonly #segmentBytesMax: number;
  /** Oldest first; the last one is the newest. */
  #segments: SegmentState[];
  /** Segments before the snapshot, oldest first, without a gap up to #segments. */
  #history: SegmentState[];
  #file: DiskFile;
  #snapshot: SnapshotFile | null;
  #baseSeq: number;
  #lastIndex: number;
  #lastTerm: number;
  /** The segment being written. Later ones in the list wait for their barrier. */
  #currentSeq: number;
  #tempFileCount = 0;
  #progressCount = 0;
  /** The next segment, created and listed in the manifest in advance so that no write waits. */
  #preallocatedFile: Promise<DiskFile | null> = Promise.resolve(null);
  #lastCreatedSeq: number;
  #lastManifestSeq: number;
  /** The latest manifest write, which the next one waits for. */
  #manifestWrite: Promise<unknown> = Promise.resolve();
  #ringCreation: Promise<unknown> = Promise.resolve();
  #isClosing = false;

  /** Use openLogStore. */
  constructor(options: LogStoreOptions, state: LogState) {
    this.#options = options;
    this.#directory = state.aofDirectory;
    this.#lock = state.lock;
    this.#segments = [...state.segments];
    this.#history = [...state.history];
    this.#file = state.file;
    this.#snapshot = state.snapshot;
    this.#baseSeq = state.baseSeq;
    this.#lastIndex = state.lastIndex;
    this.#lastTerm = state.lastTerm;
    this.#currentSeq = state.segments.at(-1)!.seq;
    this.#lastCreatedSeq = this.#currentSeq;
    this.#lastManifestSeq = this.#currentSeq;
    this.#segmentBytesMax = options.segmentBytesMax ?? SEGMENT_BYTES_MAX;
    this.#diskSpace = options.space ?? FAIL_AT_ONCE;
    const { fsync, clock, onFatal, pieceBytes } = options;
    const segment = { seq: this.#currentSeq, file: state.file };
    this.#writer = new LogWriter(segment, fsync, clock, onFatal, this.#diskSpace, pieceBytes);
  }

  get dataDirectory(): string {
    return this.#options.directory;
  }

  /** The newest durable snapshot. */
  get snapshot(): SnapshotFile | null {
    return this.#snapshot;
  }

  /** Index of the last record appended (durable or not); the snapshot's when the log is empty. */
  get lastIndex(): number {
    return this.#lastIndex;
  }

  /** The term at `lastIndex`; 0 if it is unknown. */
  get lastTerm(): number {
    return this.#lastTerm;
  }

  /** Size of all segments except the history. */
  get logBytes(): number {
    return bytesOf(this.#segments);
  }

  get historyBytes(): number {
    return bytesOf(this.#history);
  }

  /** Every segment on disk, history first. */
  get files(): HistoryFile[] {
    const started = this.#segments.filter(({ seq }) => seq <= this.#currentSeq);
    return [...this.#history, ...started].map(({ seq, minIndex, maxIndex, bytes }) => {
      return { path: `${this.#directory}/${incrName(seq)}`, minIndex, maxIndex, bytes };
    });
  }

  get pendingBytes(): number {
    return this.#writer.pendingBytes;
  }

  get unsyncedFrom(): number {
    return this.#writer.unsyncedFrom;
  }

  /** A progress counter for multi-step writes, which tells a slow disk from a stalled one. */
  get steps(): number {
    return this.#progressCount + this.#writer.pieces;
  }

  /** Number of completed flushes. Each step of a multi-step write counts as one. */
  get flushes(): number {
    return this.#writer.flushes + this.steps;
  }

  /** Total time for which writes have blocked the main thread. */
  get blockedMs(): number {
    return this.#writer.blockedMs;
  }

  get syncMs(): number {
    return this.#writer.syncMs;
  }

  get fsyncMicros(): LatencySummary {
    return this.#writer.fsyncMicros;
  }

  get fsync(): FsyncPolicy {
    return this.#writer.policy;
  }

  set fsync(policy: FsyncPolicy) {
    this.#writer.policy = policy;
  }

  /**
   * Queues records in index order. `done` runs once they are as durable as the fsync policy
   * requires, and after the `done` of every earlier append. A first index at or below lastIndex
   * truncates the log from there. With no items, `done` only waits for earlier appends. The bytes
   * must not change after the call.
   */
  append(items: readonly AppendItem[], done: DoneCallback): void {
    const segment = this.#segments[this.#segments.length - 1]!;
    const buffers: Uint8Array[] = new Array(items.length);
    const before = segment.bytes;
    let ends = false;
    let syncs = false;
    let isLarge = false;
    for (let i = 0; i < items.length; i++) {
      const { index, term = 0, bytes, endsSegment, mustSync, hasLargeValue } = items[i]!;
      if (endsSegment === true) ends = true;
      if (mustSync === true) syncs = true;
      if (hasLargeValue === true) isLarge = true;
      const floor = this.#snapshot === null ? 0 : this.#snapshot.index;
      const follows = index <= this.#lastIndex + 1 && index > floor;
      assert(i === 0 ? follows : index === this.#lastIndex + 1, 'records are appended in order');
      this.#lastIndex = index;
      this.#lastTerm = term;
      segment.firstIndex ||= index;
      if (index > segment.maxIndex) segment.maxIndex = index;
      if (segment.minIndex === 0 || index < segment.minIndex) segment.minIndex = index;
      segment.bytes += bytes.length;
      buffers[i] = bytes;
    }
    this.#diskSpace.spend(segment.bytes - before);
    this.#writer.append(buffers, done, items[0]?.index, syncs, isLarge);
    if (ends || segment.bytes >= this.#segmentBytesMax) this.rotate().catch(this.#onFailed);
  }

  /**
   * Starts a new segment after the records appended so far, so that a snapshot at the returned
   * index or later can replace the older segments. Resolves when the new segment is in use.
   */
  async rotate(): Promise<number> {
    const through = this.#lastIndex;
    const seq = this.#segments[this.#segments.length - 1]!.seq + 1;
    const next = emptySegment(seq);
    this.#segments.push(next);
    await this.#barrier(() => this.#startSegment(next));
    return through;
  }

  /** A temporary file for a snapshot, made by this node or received from another member. */
  async createSnapshot(sharing?: DiskSharing): Promise<SnapshotSink> {
    this.#tempFileCount++;
    const path = `${this.#directory}/temp-snapshot-${this.#tempFileCount}.rdb`;
    return new SnapshotSink(this.#options.disk, path, sharing);
  }

  /**
   * Makes a finished snapshot the base. Segments it covers completely become history or are
   * deleted; records after `position` stay. `position` must not be before the current base. One
   * call at a time.
   */
  async replaceBase(position: SnapshotPosition, sink: SnapshotSink): Promise<void> {
    assert(
      position.index >= (this.#snapshot?.index ?? 0),
      'a new base is not older than the current one',
    );
    const { maxIndex } = this.#segments.at(-1)!;
    const covered = maxIndex > 0 && maxIndex <= position.index;
    await Promise.all([
      covered ? this.rotate() : 0,
      this.#fatalOnError(() => this.#renameToBase(sink)),
    ]);
    await this.#commitBase(position, sink, true);
  }

  /**
   * Makes a received snapshot the base and discards the whole log, which starts again after
   * `position`. Records appended before the call are discarded too; append nothing until it
   * resolves.
   */
  async reset(position: SnapshotPosition, sink: SnapshotSink): Promise<void> {
    await Promise.all([this.rotate(), this.#fatalOnError(() => this.#renameToBase(sink))]);
    this.#lastIndex = position.index;
    this.#lastTerm = position.term;
    await this.#commitBase(position, sink, false);
  }

  /**
   * Deletes the history to free disk space. Members that needed it get the snapshot instead. The
   * manifest still lists the files until it is next written, because writing it needs space.
   */
  async dropHistory(): Promise<void> {
    const history = this.#history;
    this.#history = [];
    await this.#fatalOnError(async () => {
      for (const { seq } of history) {
        await this.#options.disk.remove(`${this.#directory}/${incrName(seq)}`);
      }
    });
  }

  /** True if the segment being written was deleted or moved, so that a restart would not find it. */
  async isDeleted(): Promise<boolean> {
    const file = this.#file;
    return (await file.isDeleted?.()) === true && file === this.#file;
  }

  get hasRing(): boolean {
    return this.#writer.ring !== null;
  }

  /** Lets later commits use a ring. After a DiskError, the store continues without one. */
  async createRing(bytes: number): Promise<void> {
    assert(!this.hasRing, 'a ring in use is never replaced');
    if (this.#isClosing) return;
    const created = CommitRing.create(this.#options.disk, this.#directory, bytes);
    const inUse = created.then(async (ring) => {
      await this.#fatalOnError(async () => this.#options.saveRingUse?.(true));
      await this.#useRing(ring);
    });
    this.#ringCreation = inUse.catch(() => {});
    await inUse;
  }

  /** Syncs the segment and gives up the ring if somebody has deleted its file. */
  async dropDeletedRing(): Promise<void> {
    if ((await this.#writer.ring?.file.isDeleted?.()) && !this.#isClosing)
      await this.#useRing(null);
  }

  /** Makes everything durable in the segments, removes the ring and releases the directory. */
  async close(): Promise<void> {
    this.#isClosing = true;
    await this.#ringCreation;
    await this.#writer.close();
    // On a full or deleted volume the ring stays, which is harmless.
    await this.#removeRing().catch(() => {});
    await this.#file.close();
    await (await this.#preallocatedFile)?.close();
    await this.#lock.release();
  }

  /** Releases the directory after a fatal error, without writing. */
  async abandon(): Promise<void> {
    await this.#lock.release();
  }

  readonly #onFailed = (error: unknown): void => {
    this.#writer.fail(error instanceof Error ? error : new Error(String(error)));
  };

  async #fatalOnError(step: () => Promise<void>): Promise<void> {
    try {
      await step();
    } catch (error) {
      this.#onFailed(error);
      throw error;
    }
  }

  #barrier(step: () => Promise<void>): Promise<void> {
    return this.#writer.barrier(() => this.#fatalOnError(step));
  }

  async #removeRing(): Promise<void> {
    await this.#writer.ring?.file.close();
    if (this.hasRing) await this.#options.saveRingUse?.(false);
    await this.#options.disk.remove(`${this.#directory}/${RING_NAME}`);
  }

  #useRing(ring: CommitRing | null): Promise<void> {
    return this.#barrier(async () => {
      await this.#writer.ring?.file.close();
      if (ring === null) await this.#options.saveRingUse?.(false);
      this.#writer.ring = ring;
    });
  }

  /** Directs writes to the file of a segment that is already in the list. */
  async #startSegment(segment: SegmentState): Promise<void> {
    const { seq } = segment;
    const file =
      (await this.#preallocatedFile) ?? (await this.#diskSpace.retry(() => this.#makeSegment(seq)));
    this.#progressCount++;
    if (this.#lastManifestSeq < seq) await this.#writeManifest(this.#diskSpace);
    this.#progressCount++;
    segment.bytes += file.size;
    this.#currentSeq = seq;
    const old = this.#file;
    this.#file = file;
    this.#writer.switchTo({ seq, file });
    await old.close();
    this.#preallocatedFile = this.#preallocateSegment(seq + 1);
  }

  async #makeSegment(seq: number): Promise<DiskFile> {
    const file = await createSegmentFile(this.#options, this.#directory, seq);
    this.#lastCreatedSeq = seq;
    return file;
  }

  /** Null if the disk is full; the segment is then created on demand. */
  async #preallocateSegment(seq: number): Promise<DiskFile | null> {
    let file: DiskFile | null = null;
    try {
      file = await this.#makeSegment(seq);
      await this.#writeManifest(FAIL_AT_ONCE);
    } catch (error) {
      if (!isDiskFull(error)) this.#onFailed(error);
    }
    return file;
  }

  /** Renames a finished snapshot to its final name, which no manifest lists yet. */
  async #renameToBase(sink: SnapshotSink): Promise<void> {
    assert(sink.finished, 'a snapshot is complete and synced before it becomes the base');
    const { disk } = this.#options;
    const path = `${this.#directory}/${baseName(this.#baseSeq + 1)}`;
    await this.#diskSpace.retry(() => disk.rename(sink.path, path));
    await disk.syncDirectory(this.#directory);
  }

  /**
   * Writes a manifest with the new base, the segments still needed and the history, then deletes
   * the other files. `continues`: the existing log remains valid after the snapshot.
   */
  async #commitBase(
    position: SnapshotPosition,
    sink: SnapshotSink,
    continues: boolean,
  ): Promise<void> {
    const oldBase = this.#snapshot;
    const obsolete: string[] = [];
    await this.#barrier(async () => {
      const needed = continues ? this.#firstNeededSeq(position.index) : Number.POSITIVE_INFINITY;
      const isKept = (s: SegmentState): boolean => s.seq >= this.#currentSeq || s.seq >= needed;
      const past = [...this.#history, ...this.#segments.filter((s) => !isKept(s))];
      const bytesMax = this.#options.historyBytesMax ?? 0;
      const from = Math.min(this.neededFrom(), ...[...this.copies].map((copy) => copy.from));
      this.#history = continues ? retainedHistory(past, bytesMax, from) : [];
      for (const segment of past) {
        if (this.#history.includes(segment)) continue;
        obsolete.push(`${this.#directory}/${incrName(segment.seq)}`);
      }
      this.#segments = this.#segments.filter(isKept);
      this.#baseSeq++;
      if (position.index >= this.#lastIndex) this.#lastTerm = position.term;
      this.#lastIndex = Math.max(this.#lastIndex, position.index);
    });
    const path = `${this.#directory}/${baseName(this.#baseSeq)}`;
    // Until the manifest is written, the old base and all segments are on disk.
    await this.#fatalOnError(async () => {
      await this.#writeManifest(this.#diskSpace);
      this.#snapshot = { index: position.index, term: position.term, path, bytes: sink.bytes };
      for (const path of obsolete) await this.#options.disk.remove(path);
      if (oldBase !== null) await this.#options.disk.remove(oldBase.path);
    });
  }

  /**
   * The first segment with a record after `index` that no later segment has truncated. A segment
   * with only truncated records is not kept: without the later segment that truncated them, they
   * would become valid again. It is kept if the next one begins after `index` + 1, which recovery
   * would take for a gap.
   */
  #firstNeededSeq(index: number): number {
    let needed = Number.POSITIVE_INFINITY;
    let truncatedFrom = Number.POSITIVE_INFINITY;
    let hasGap = false;
    for (let at = this.#segments.length - 1; at >= 0; at--) {
      const { seq, firstIndex = 0, minIndex, maxIndex } = this.#segments[at]!;
      if (minIndex === 0) continue;
      if (hasGap || seq >= this.#currentSeq || Math.min(maxIndex, truncatedFrom - 1) > index) {
        needed = seq;
        hasGap = firstIndex > index + 1;
      }
      truncatedFrom = Math.min(truncatedFrom, minIndex);
    }
    return needed;
  }

  /** Manifest writes are serialized, and each reads the state when it starts. */
  #writeManifest(space: DiskFullRetrier): Promise<void> {
    const write = async (): Promise<void> => {
      const seq = this.#lastCreatedSeq;
      const listed = this.#segments.filter((segment) => segment.seq <= this.#currentSeq);
      if (seq > this.#currentSeq) listed.push(emptySegment(seq));
      const { disk } = this.#options;
      await writeManifest(disk, this.#directory, this.#baseSeq, listed, this.#history);
      this.#lastManifestSeq = seq;
    };
    const written = this.#manifestWrite.then(() => space.retry(write));
    this.#manifestWrite = written.catch(() => {});
    return written;
  }
}

function emptySegment(seq: number): SegmentState {
  return { seq, minIndex: 0, maxIndex: 0, bytes: 0 };
}

function bytesOf(segments: readonly SegmentState[]): number {
  let bytes = 0;
  for (const segment of segments) bytes += segment.bytes;
  return bytes;
}

/** The newest non-empty segments that fit in `bytesMax`, plus all from entry `neededFrom` on. */
function retainedHistory(
  segments: readonly SegmentState[],
  bytesMax: number,
  neededFrom: number,
): SegmentState[] {
  const kept: SegmentState[] = [];
  let bytes = 0;
  for (let at = segments.length - 1; at >= 0; at--) {
    const segment = segments[at]!;
    bytes += segment.bytes;
    if (bytes > bytesMax && segment.maxIndex < neededFrom) break;
    if (segment.maxIndex > 0) kept.unshift(segment);
  }
  return kept;
}

export function writeManifest(
  disk: Disk,
  directory: string,
  baseSeq: number,
  segments: readonly SegmentState[],
  history: readonly SegmentState[] = [],
): Promise<void> {
  const manifest: Manifest = {
    base: baseSeq === 0 ? null : { name: baseName(baseSeq), seq: baseSeq },
    history: history.map(({ seq, minIndex, maxIndex }) => {
      return { name: incrName(seq), seq, first: minIndex, last: maxIndex };
    }),
    incr: segments.map(({ seq }) => ({ name: incrName(seq), seq })),
  };
  return disk.replaceFile(`${directory}/${MANIFEST_NAME}`, formatManifest(manifest));
}

/** Durably creates a segment with its header line. The manifest does not list it yet. */
export async function createSegmentFile(
  options: LogStoreOptions,
  directory: string,
  seq: number,
): Promise<DiskFile> {
  const path = `${directory}/${incrName(seq)}`;
  const file = await options.disk.open(path, { create: true });
  try {
    if (file.size > 0) await file.truncate(0);
    await appendTo(file, [segmentHeader(seq, options.owner)]);
    await syncFile(file);
    await options.disk.syncDirectory(directory);
    return file;
  } catch (error) {
    await file.close();
    throw error;
  }
}
