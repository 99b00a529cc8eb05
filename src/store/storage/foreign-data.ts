// Imports the data directory of a Redis or Valkey server: replays its files, and
// replaces them by a Helios directory. A crash at any point leaves one of the two complete. The old
// files are kept: the directory as appendonlydir.imported, dump.rdb and appendonly.aof in place. A
// log of an older format is replaced in the same way.

import { OperationalError } from '../../base/errors.js';
import { appendTo, type Disk, syncFile } from '../../platform/files/disk.js';
import type { LoggedRecord } from '../base/log-entry.js';
import type { Keyspace } from '../keyspace/keyspace.js';
import { type CommandSink, replayAof } from './aof-reader.js';
import { oldestFormatIn } from './data-format.js';
import {
  type Directives,
  type ForeignData,
  findRedisFiles,
  foreignLog,
  startsWithRdb,
} from './foreign-files.js';
import {
  createSegmentFile,
  type LogStoreOptions,
  SEGMENT_BYTES_MAX,
  type SegmentState,
  type SnapshotPosition,
  writeManifest,
} from './log-store.js';
import { AOF_DIRECTORY, baseName, MANIFEST_NAME } from './manifest.js';
import { readAux } from './rdb/aux-fields.js';
import { loadRdbFile } from './rdb/reader.js';
import { SnapshotSink } from './snapshot-sink.js';

const STAGING_DIRECTORY = `${AOF_DIRECTORY}.new`;
const IMPORTED_DIRECTORY = `${AOF_DIRECTORY}.imported`;
/** A replaced Helios log, until its successor is durably in place. */
const REPLACED_DIRECTORY = `${AOF_DIRECTORY}.old`;

export interface ImportReport {
  readonly keys: number;
  readonly commands: number;
  /** Length of an incomplete command at the end of the last file, which was dropped. */
  readonly cutBytes: number;
}

/**
 * The data of a Redis or Valkey server in the directory; null when there is none. `used`: this node
 * had data here already, so dump.rdb and appendonly.aof were imported earlier.
 */
export async function findForeignData(
  disk: Disk,
  directory: string,
  used: boolean,
  given?: Directives,
): Promise<ForeignData | null> {
  const aof = `${directory}/${AOF_DIRECTORY}`;
  const isLog = await disk.exists(`${aof}/${MANIFEST_NAME}`);
  const log = isLog ? await foreignLog(disk, aof) : null;
  if (isLog && log === null) return null;
  if (!used) return findRedisFiles(disk, directory, given);
  return log === null ? null : { ...log, why: 'it replaced the Helios log' };
}

/**
 * Loads the files into an empty keyspace: RDB parts directly, commands through `sink`. `addLibrary`
 * gets the code of each function library in an RDB part. `now`: ms since 1970. Rejects with E_RDB,
 * E_UNSUPPORTED, E_AOF or DiskError. Changes nothing on disk.
 */
export async function importForeignData(
  disk: Disk,
  data: ForeignData,
  keyspace: Keyspace,
  sink: CommandSink,
  now: number,
  addLibrary: (code: string) => void,
): Promise<ImportReport> {
  // A command in a later file may need a field that has expired since.
  const deadline = data.files.length === 1 ? now : 0;
  let commands = 0;
  let cutBytes = 0;
  for (const path of data.files) {
    const isLast = path === data.files.at(-1);
    let rdbBytes = 0;
    if (path.endsWith('.rdb') || (await startsWithRdb(disk, path))) {
      const loaded = await loadRdbFile(disk, path, keyspace, deadline);
      rdbBytes = loaded.rdbBytes;
      for (const code of loaded.libraries) addLibrary(code);
    }
    if (path.endsWith('.rdb')) continue;
    const file = await disk.open(path, { create: false, readOnly: true });
    try {
      const replayed = await replayAof(file, path, rdbBytes, isLast, sink);
      commands += replayed.commands;
      cutBytes = replayed.cutBytes;
    } finally {
      await file.close();
    }
  }
  return { keys: keyspace.size, commands, cutBytes };
}

/** A new log directory under construction next to the old one. */
export class StagedLogDirectory {
  readonly #options: LogStoreOptions;
  readonly #stagingPath: string;
  readonly sink: SnapshotSink;

  private constructor(options: LogStoreOptions) {
    this.#options = options;
    this.#stagingPath = `${options.directory}/${STAGING_DIRECTORY}`;
    this.sink = new SnapshotSink(options.disk, `${this.#stagingPath}/${baseName(1)}`);
  }

  static async begin(options: LogStoreOptions): Promise<StagedLogDirectory> {
    const adoption = new StagedLogDirectory(options);
    await options.disk.makeDirectory(adoption.#stagingPath);
    return adoption;
  }

  /**
   * Makes the finished snapshot in `sink` the base of a new log that starts after `position`, with
   * `records`. Without a position there is no snapshot. Call openLogStore next.
   */
  async commit(
    position: SnapshotPosition | null,
    records: readonly LoggedRecord[] = [],
  ): Promise<void> {
    const { disk, directory } = this.#options;
    if (position !== null) await this.#checkSnapshot(position);
    const segments = await this.#writeSegments(records);
    await writeManifest(disk, this.#stagingPath, position === null ? 0 : 1, segments);
    await disk.syncDirectory(directory);
    await installStagedLog(disk, directory);
  }

  async #checkSnapshot({ index }: SnapshotPosition): Promise<void> {
    const { aux } = await readAux(this.#options.disk, this.sink.path);
    if (aux.get('helios-index') === String(index)) return;
    throw new OperationalError('E_RDB', `${this.sink.path} has an unexpected log index.`);
  }

  async #writeSegments(records: readonly LoggedRecord[]): Promise<SegmentState[]> {
    const { segmentBytesMax = SEGMENT_BYTES_MAX } = this.#options;
    const segments: SegmentState[] = [];
    let next = 0;
    do {
      const seq = segments.length + 1;
      const pieces: Buffer[] = [];
      for (let bytes = 0; next < records.length && bytes < segmentBytesMax; next++) {
        const piece = records[next]!.bytes;
        pieces.push(piece);
        bytes += piece.length;
      }
      const file = await createSegmentFile(this.#options, this.#stagingPath, seq);
      if (pieces.length > 0) await appendTo(file, [Buffer.concat(pieces)]);
      await syncFile(file);
      await file.close();
      segments.push({ seq, minIndex: 0, maxIndex: 0, bytes: 0 });
    } while (next < records.length);
    return segments;
  }
}

/** Moves a complete staging directory into place. Also runs at startup, in case of a crash. */
export async function installStagedLog(disk: Disk, directory: string): Promise<void> {
  const staging = `${directory}/${STAGING_DIRECTORY}`;
  const replaced = `${directory}/${REPLACED_DIRECTORY}`;
  if (await disk.exists(`${staging}/${MANIFEST_NAME}`)) await swapLog(disk, directory);
  if (await disk.exists(replaced)) await disk.removeDirectory(replaced);
}

async function swapLog(disk: Disk, directory: string): Promise<void> {
  const current = `${directory}/${AOF_DIRECTORY}`;
  if (await disk.exists(current)) {
    const format = await oldestFormatIn(disk, current);
    if (format === null) await disk.rename(current, `${directory}/${IMPORTED_DIRECTORY}`);
    else await disk.rename(current, `${directory}/${REPLACED_DIRECTORY}`);
  }
  await disk.rename(`${directory}/${STAGING_DIRECTORY}`, current);
  await disk.syncDirectory(directory);
}
