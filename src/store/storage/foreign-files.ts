// Finds the data files that a Redis or Valkey server would load, without changing them. If the
// server would ignore the only data present and start empty, that data is still chosen.

import { basename } from 'node:path';
import { OperationalError } from '../../base/errors.js';
import { type Disk, readStart } from '../../platform/files/disk.js';
import { formatOfSegment } from './data-format.js';
import { AOF_DIRECTORY, MANIFEST_NAME, parseManifest } from './manifest.js';
import { isRdb, readAux } from './rdb/aux-fields.js';
import { CONF_NAMES, type FileDirectives, readRedisConf } from './redis-conf.js';
import { missingFile } from './storage-errors.js';

export interface ForeignData {
  /** Names the files in log messages. */
  readonly description: string;
  readonly files: readonly string[];
  /** Why these files were chosen, such as "redis.conf says appendonly no". */
  readonly why: string;
}

/** File directives and their source: `the command line` or `redis.conf`. */
export interface Directives extends FileDirectives {
  readonly by: string;
}

/**
 * Finds Redis or Valkey files in the directory, or returns null. `given` overrides a redis.conf
 * there. Rejects with E_FOREIGN_DATA if there are several RDB files and none is dump.rdb.
 */
export async function findRedisFiles(
  disk: Disk,
  directory: string,
  given: Directives = { by: '' },
): Promise<ForeignData | null> {
  const names = await disk.list(directory);
  const conf = CONF_NAMES.find((name) => names.includes(name));
  const found = conf === undefined ? {} : await readRedisConf(disk, `${directory}/${conf}`);
  const directives = { ...found, ...given };
  const log = await findAofFiles(disk, directory, directives);
  const name = directives.dbfilename ?? 'dump.rdb';
  const rdb = names.includes(name) ? singleFile(directory, name) : null;
  if (log === null || rdb === null) {
    const isNamed = directives.dbfilename !== undefined;
    const only = log ?? rdb ?? (isNamed ? null : otherRdbFile(directory, names));
    return only === null ? null : { ...only, why: 'there is no other data' };
  }
  if (directives.appendonly !== undefined) {
    const isLog = /^(?:yes|true)$/i.test(directives.appendonly);
    const by = given.appendonly === undefined ? conf : given.by;
    return { ...(isLog ? log : rdb), why: `${by} says appendonly ${isLog ? 'yes' : 'no'}` };
  }
  const changed = Math.max(...(await Promise.all(log.files.map((path) => disk.modifiedAt(path)))));
  const saved = await savedAt(disk, rdb.files[0]!);
  const why =
    saved > changed
      ? `it was saved after the last change of ${log.description}`
      : `it was changed after ${name} was saved`;
  return { ...(saved > changed ? rdb : log), why };
}

type DataFiles = Omit<ForeignData, 'why'>;

/** Finds the append-only files. Unset directives have Redis's defaults. */
async function findAofFiles(
  disk: Disk,
  directory: string,
  { appenddirname = AOF_DIRECTORY, appendfilename }: FileDirectives,
): Promise<DataFiles | null> {
  const log = `${directory}/${appenddirname}`;
  const manifest = await findManifest(disk, log, appendfilename);
  if (manifest !== null) return foreignLog(disk, log, manifest);
  const found = singleFile(directory, appendfilename ?? 'appendonly.aof');
  return (await disk.exists(found.files[0]!)) ? found : null;
}

async function findManifest(disk: Disk, log: string, file?: string): Promise<string | null> {
  return (await disk.exists(log)) ? manifestAmong(await disk.list(log), file) : null;
}

/** Finds the manifest of `file`, or any manifest except a temporary one left by a crash. */
export function manifestAmong(names: readonly string[], file?: string): string | null {
  const isManifest = (name: string): boolean =>
    file === undefined ? /^(?!temp-).*\.manifest$/.test(name) : name === `${file}.manifest`;
  return names.find(isManifest) ?? null;
}

function singleFile(directory: string, name: string): DataFiles {
  return { description: name, files: [`${directory}/${name}`] };
}

/** Finds an RDB file with a custom dbfilename. */
function otherRdbFile(directory: string, names: readonly string[]): DataFiles | null {
  const others = names.filter((name) => /^(?!temp-).*(?<!\.base)\.rdb$/.test(name));
  if (others.length < 2) return others.map((name) => singleFile(directory, name))[0] ?? null;
  throw new OperationalError(
    'E_FOREIGN_DATA',
    `${directory} has several RDB files (${others.slice(0, 3).join(', ')}), and none is dump.rdb. ` +
      'Rename the right file to dump.rdb, or put the redis.conf with its dbfilename there.',
  );
}

/** Prefers the timestamp inside the RDB file, which survives copying. */
async function savedAt(disk: Disk, path: string): Promise<number> {
  const start = await readAux(disk, path).catch(() => null);
  return 1000 * Number(start?.aux.get('ctime') ?? 0) || disk.modifiedAt(path);
}

/** The files that an AOF manifest lists; null if Helios wrote them. */
export async function foreignLog(
  disk: Disk,
  aof: string,
  manifest = MANIFEST_NAME,
): Promise<DataFiles | null> {
  const path = `${aof}/${manifest}`;
  const { base, incr, own } = parseManifest(await disk.readFile(path), path);
  if (own) return null;
  const files: string[] = [];
  for (const { name } of base === null ? incr : [base, ...incr]) {
    const file = `${aof}/${name}`;
    if (!(await disk.exists(file))) throw missingFile(file, path);
    files.push(file);
  }
  if (base !== null && (await isOwnBase(disk, `${aof}/${base.name}`))) return null;
  for (const { name } of incr) if (await isOwnLog(disk, `${aof}/${name}`)) return null;
  return { description: `${basename(aof)}, ${files.length} files`, files };
}

export async function isOwnBase(disk: Disk, path: string): Promise<boolean> {
  if (!(await startsWithRdb(disk, path))) return false;
  return (await readAux(disk, path)).aux.has('helios-index');
}

async function isOwnLog(disk: Disk, path: string): Promise<boolean> {
  return formatOfSegment(await readStart(disk, path, 32)) !== null;
}

export async function startsWithRdb(disk: Disk, path: string): Promise<boolean> {
  return isRdb(await readStart(disk, path, 9));
}
