// Opens a data directory and recovers the log: lock, manifest, snapshot position, records. Nothing
// is changed on disk until everything has been read and found valid. Then, in this order:
// directories are synced, the ring is replayed, a torn write at the end is truncated, the log is
// synced, and files left by an interrupted step are deleted. A directory of another program is
// refused unchanged.

import { OperationalError } from '../../base/errors.js';
import { type Disk, type DiskFile, syncFile } from '../../platform/files/disk.js';
import { FAIL_AT_ONCE } from './disk-space.js';
import { findForeignData, installStagedLog } from './foreign-data.js';
import {
  createSegmentFile,
  type LogState,
  LogStore,
  type LogStoreOptions,
  type SegmentState,
  type SnapshotFile,
  writeManifest,
} from './log-store.js';
import {
  AOF_DIRECTORY,
  incrName,
  isOwnName,
  isTemporary,
  MANIFEST_NAME,
  type Manifest,
  parseManifest,
  seqOfIncr,
} from './manifest.js';
import { isWithoutRecords, readLog, type StreamedLog, type TornWrite } from './read-log.js';
import { RING_NAME } from './ring/frame.js';
import { replayRing } from './ring/replay-ring.js';
import { segmentHeader } from './segment.js';
import { detachedRing, missingFile, truncatedLog, unlistedSegment } from './storage-errors.js';

/** All of its records are durable. */
export interface RecoveredLog extends StreamedLog {
  readonly store: LogStore;
  readonly snapshot: SnapshotFile | null;
  /** The torn write that was truncated; it was never acknowledged. */
  readonly cut: TornWrite | null;
  /** The number of commits that were copied from the ring. */
  readonly frames: number;
}

/**
 * Opens the store, or creates it. Rejects with LogCorruptError (E_LOG_CORRUPT) for a damaged log;
 * E_LOCKED, E_MANIFEST, E_LOG_MISSING, E_FORMAT_VERSION; E_FOREIGN_DATA for data of another node or
 * of a Redis server (see foreign-data.ts); E_RDB for a damaged snapshot header; DiskError for
 * anything else.
 */
export async function openLogStore(options: LogStoreOptions): Promise<RecoveredLog> {
  const { disk, directory, space = FAIL_AT_ONCE } = options;
  await disk.makeDirectory(directory);
  const lock = await space.retry(() => disk.lock(`${directory}/helios.lock`));
  try {
    await installStagedLog(disk, directory);
    const foreign = await findForeignData(disk, directory, options.used ?? false);
    if (foreign !== null) {
      throw new OperationalError(
        'E_FOREIGN_DATA',
        `${directory} holds data of a plain Redis or Valkey server (${foreign.description}); ` +
          'it must be imported before the log can be opened.',
      );
    }
    const aof = `${directory}/${AOF_DIRECTORY}`;
    await disk.makeDirectory(aof);
    const fresh = !(await disk.exists(`${aof}/${MANIFEST_NAME}`));
    return await (fresh ? createLog(options, aof, lock) : recoverLog(options, aof, lock));
  } catch (error) {
    await lock.release();
    throw error;
  }
}

async function createLog(
  options: LogStoreOptions,
  aof: string,
  lock: LogState['lock'],
): Promise<RecoveredLog> {
  const { disk, directory } = options;
  await refuseOrphans(options, aof);
  await removeRing(options, aof);
  const file = await createSegmentFile(options, aof, 1);
  await disk.syncDirectory(directory);
  const segments: SegmentState[] = [{ seq: 1, minIndex: 0, maxIndex: 0, bytes: file.size }];
  await writeManifest(disk, aof, 0, segments);
  await disk.syncDirectory(directory);
  const state = {
    aofDirectory: aof,
    snapshot: null,
    baseSeq: 0,
    segments,
    history: [],
    file,
    lastIndex: 0,
    lastTerm: 0,
    lock,
  };
  const store = new LogStore(options, state);
  return { store, snapshot: null, readPrefix: () => [], records: [], cut: null, frames: 0 };
}

/** Without a manifest, only an empty first segment may exist, from an interrupted first start. */
async function refuseOrphans(options: LogStoreOptions, aof: string): Promise<void> {
  const { disk, owner } = options;
  for (const name of await disk.list(aof)) {
    if (!isOwnName(name) || isTemporary(name)) continue;
    const path = `${aof}/${name}`;
    const bytes = name === incrName(1) ? (await disk.readFile(path)).length : Infinity;
    if (bytes > segmentHeader(1, owner).length) {
      throw missingFile(`${aof}/${MANIFEST_NAME}`, `the file ${name} next to it`);
    }
  }
}

async function recoverLog(
  options: LogStoreOptions,
  aof: string,
  lock: LogState['lock'],
): Promise<RecoveredLog> {
  const { disk, space = FAIL_AT_ONCE } = options;
  const manifestPath = `${aof}/${MANIFEST_NAME}`;
  const manifest = parseManifest(await disk.readFile(manifestPath), manifestPath);
  for (const { name } of [...(manifest.base === null ? [] : [manifest.base]), ...manifest.incr]) {
    if (!(await disk.exists(`${aof}/${name}`))) throw missingFile(`${aof}/${name}`, manifestPath);
  }
  const { snapshot, segments, readPrefix, records, lastIndex, cut, view } = await readLog(
    disk,
    aof,
    manifest,
    options.owner,
    options.tailBytes,
  );
  await refuseUnlisted(options, aof, manifest);
  const lacksRing = options.expectsRing && !(await disk.exists(`${aof}/${RING_NAME}`));
  if (view.isDetached || lacksRing) {
    if (options.onDetachedRing === undefined) throw detachedRing(`${aof}/${RING_NAME}`);
    options.onDetachedRing();
  }
  const lastTerm = records.at(-1)?.record.term ?? 0;
  const mismatch = endMismatch(options, lastIndex, lastTerm);
  if (mismatch !== null) {
    if (cut !== null || options.onOtherEnd === undefined) throw mismatch;
    options.onOtherEnd(lastIndex);
  }
  // After a crash, files may exist only in the page cache. Sync them before relying on them.
  await disk.syncDirectory(options.directory);
  await disk.syncDirectory(aof);
  const { overlay } = view;
  if (overlay !== null) await space.retry(() => replayRing(disk, aof, overlay));
  await removeRing(options, aof);
  const history = await findHistorySegments(options, aof, manifest);
  const file = await openLastSegment(options, aof, segments, history, manifest, cut);
  await removeLeftovers(options, aof, manifest);
  const baseSeq = manifest.base?.seq ?? 0;
  const state = {
    aofDirectory: aof,
    snapshot,
    baseSeq,
    segments,
    history,
    file,
    lastIndex,
    lastTerm,
    lock,
  };
  const frames = overlay?.frames.length ?? 0;
  return { store: new LogStore(options, state), snapshot, readPrefix, records, cut, frames };
}

async function removeRing(options: LogStoreOptions, aof: string): Promise<void> {
  if (options.expectsRing) await options.saveRingUse?.(false);
  await options.disk.remove(`${aof}/${RING_NAME}`);
}

function endMismatch(
  { directory, expectedEnd }: LogStoreOptions,
  index: number,
  term: number,
): Error | null {
  if (expectedEnd === undefined) return null;
  const { lastIndex, lastTerm } = expectedEnd;
  if (index !== lastIndex) return truncatedLog(directory, `${index}`, `${lastIndex}`);
  // Truncation revives overwritten entries, which may end at the same index.
  if (term !== 0 && term < lastTerm) {
    return truncatedLog(directory, `${index} of term ${term}`, `${index} of term ${lastTerm}`);
  }
  return null;
}

/**
 * The newest history files that exist and have an index range. Their content is checked only when
 * it is read, because recovery does not need it.
 */
async function findHistorySegments(
  { disk }: LogStoreOptions,
  aof: string,
  manifest: Manifest,
): Promise<SegmentState[]> {
  const kept: SegmentState[] = [];
  for (const { name, seq, first, last } of [...manifest.history].reverse()) {
    const path = `${aof}/${name}`;
    if (name !== incrName(seq) || first === 0 || !(await disk.exists(path))) break;
    const file = await disk.open(path, { create: false });
    kept.unshift({ seq, minIndex: first, maxIndex: last, bytes: file.size });
    await file.close();
  }
  return kept;
}

async function openLastSegment(
  options: LogStoreOptions,
  aof: string,
  segments: SegmentState[],
  history: readonly SegmentState[],
  manifest: Manifest,
  cut: TornWrite | null,
): Promise<DiskFile> {
  const { disk } = options;
  const last = manifest.incr.at(-1);
  if (last === undefined) {
    const file = await createSegmentFile(options, aof, 1);
    segments.push({ seq: 1, minIndex: 0, maxIndex: 0, bytes: file.size });
    await writeManifest(disk, aof, manifest.base?.seq ?? 0, segments, history);
    return file;
  }
  // An empty spare segment may follow the last written segment.
  const written = segments.findLastIndex(({ maxIndex }) => maxIndex > 0);
  for (const { name } of manifest.incr.slice(Math.max(written, 0), -1)) {
    await (await openSynced(disk, `${aof}/${name}`, cut)).close();
  }
  return openSynced(disk, `${aof}/${last.name}`, cut);
}

async function openSynced(disk: Disk, path: string, cut: TornWrite | null): Promise<DiskFile> {
  const file = await disk.open(path, { create: false });
  if (cut?.file === path) await file.truncate(cut.offset);
  await syncFile(file);
  return file;
}

/**
 * A segment newer than all those in the manifest is left by a crash before the manifest was
 * written, and has no records. If it has records, the manifest lost lines: the segment may contain
 * acknowledged writes and must not be deleted.
 */
async function refuseUnlisted(
  options: LogStoreOptions,
  aof: string,
  manifest: Manifest,
): Promise<void> {
  const newest = manifest.incr.at(-1)?.seq ?? 0;
  for (const name of await options.disk.list(aof)) {
    const seq = seqOfIncr(name);
    if (seq === null || seq <= newest) continue;
    if (await isWithoutRecords(options.disk, `${aof}/${name}`)) continue;
    throw unlistedSegment(`${aof}/${name}`, `${aof}/${MANIFEST_NAME}`);
  }
}

/** Deletes files that have our names but are not in the manifest: an interrupted step left them. */
async function removeLeftovers(
  options: LogStoreOptions,
  aof: string,
  manifest: Manifest,
): Promise<void> {
  const { base, history, incr } = manifest;
  const named = new Set([...history, ...incr].map(({ name }) => name));
  if (base !== null) named.add(base.name);
  for (const name of await options.disk.list(aof)) {
    const leftover = isOwnName(name) && !named.has(name);
    if (leftover || isTemporary(name)) await options.disk.remove(`${aof}/${name}`);
  }
}
