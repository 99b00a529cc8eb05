// Identifies the files of a backup without changing them. They come from Redis, Valkey or a Helios
// node, which may have been running while they were copied.

import { basename, dirname, resolve } from 'node:path';
import { OperationalError } from '../../base/errors.js';
import { type Disk, readStart } from '../../platform/files/disk.js';
import { DiskError } from '../../platform/files/disk-fault.js';
import {
  type ForeignData,
  findRedisFiles,
  foreignLog,
  isOwnBase,
  manifestAmong,
} from './foreign-files.js';
import {
  AOF_DIRECTORY,
  MANIFEST_NAME,
  type Manifest,
  manifestFrom,
  parseManifest,
} from './manifest.js';
import { isRdb } from './rdb/aux-fields.js';
import { readRedisConf } from './redis-conf.js';
import type { LogView } from './ring/log-view.js';

/** The log of a Helios node, or only its base file. */
export interface OwnBackup {
  readonly directory: string;
  readonly files: Pick<Manifest, 'base' | 'incr'>;
  /** For an undo copy: the view of the current log, with which it may share a segment. */
  readonly view?: LogView | undefined;
}

const USAGE_HINT =
  'Expected a data directory, the appendonlydir in it, or an RDB file, of Helios, Redis or Valkey, ' +
  'a redis.conf, or a location with backups';

/** Rejects with E_BACKUP if there is no backup at `path`. */
export async function findBackup(disk: Disk, path: string): Promise<OwnBackup | ForeignData> {
  const names = await listDirectory(disk, path);
  if (names === null) return fileBackup(disk, path);
  const nested = names.includes(AOF_DIRECTORY);
  const directory = nested ? `${path}/${AOF_DIRECTORY}` : path;
  const inside = nested ? await disk.list(directory) : names;
  const manifest = manifestAmong(inside);
  const log = manifest === null ? null : await foreignLog(disk, directory, manifest);
  if (log !== null && !nested) return { ...log, why: '' };
  const isOwn = manifest !== null && log === null;
  const foreign = isOwn ? null : await findRedisFiles(disk, path);
  if (foreign !== null) return foreign;
  const files = await selectLogFiles(disk, directory, inside, isOwn);
  if (files === null) throw noBackupError(path, 'has no such data');
  return { directory, files };
}

/** Null if `path` is a file. */
async function listDirectory(disk: Disk, path: string): Promise<string[] | null> {
  try {
    return await disk.list(path);
  } catch (error) {
    const errno = error instanceof DiskError ? error.errno : '';
    if (errno === 'ENOENT') throw noBackupError(path, 'does not exist');
    if (errno === 'ENOTDIR') return null;
    throw error;
  }
}

/**
 * If a snapshot replaced files while they were copied, the copy may lack some that its manifest
 * lists. The newest base and all segments are then a complete state, or readLog finds a gap.
 */
async function selectLogFiles(
  disk: Disk,
  directory: string,
  names: readonly string[],
  listed: boolean,
): Promise<OwnBackup['files'] | null> {
  if (!listed) return manifestFrom(names);
  const path = `${directory}/${MANIFEST_NAME}`;
  const manifest = parseManifest(await disk.readFile(path), path);
  const wanted = [...(manifest.base === null ? [] : [manifest.base]), ...manifest.incr];
  return wanted.every(({ name }) => names.includes(name)) ? manifest : manifestFrom(names);
}

async function fileBackup(disk: Disk, path: string): Promise<OwnBackup | ForeignData> {
  const start = await readStart(disk, path, 9);
  const mark = start.latin1Slice(0, 5);
  if (mark === '#HELI') throw noBackupError(path, 'is only a part of a log');
  if (path.endsWith('.conf')) return findDataForConfig(disk, path);
  if (!isRdb(start) && !mark.startsWith('*')) {
    throw noBackupError(path, 'is not an RDB file, which begins with REDIS or VALKEY');
  }
  if (!(await isOwnBase(disk, path)))
    return { description: basename(path), files: [path], why: '' };
  const base = { name: basename(path), seq: 1 };
  return { directory: dirname(path), files: { base, incr: [] } };
}

/** Looks for the data files next to a redis.conf, then in its `dir`. */
async function findDataForConfig(disk: Disk, conf: string): Promise<ForeignData> {
  const directives = { ...(await readRedisConf(disk, conf)), by: basename(conf) };
  const beside = dirname(conf);
  const place = directives.dir === undefined ? beside : resolve(beside, directives.dir);
  for (const directory of [beside, place]) {
    const found = await findRedisFiles(disk, directory, directives);
    if (found !== null) return found;
  }
  throw noBackupError(conf, `names data files that are in neither its own directory nor ${place}`);
}

function noBackupError(path: string, why: string): OperationalError {
  return new OperationalError('E_BACKUP', `${path} ${why}. ${USAGE_HINT}.`);
}
