// Reads the data file locations from a Redis or Valkey configuration.

import { dirname, resolve } from 'node:path';
import { globMatches } from '../../base/text/glob.js';
import { asciiText, linesOf } from '../../base/text/text-encoding.js';
import type { Disk } from '../../platform/files/disk.js';
import { splitQuoted } from '../base/quoted-words.js';

/** The redis.conf directives that locate data files. */
export interface FileDirectives {
  readonly dir?: string;
  readonly dbfilename?: string;
  readonly appendonly?: string;
  readonly appendfilename?: string;
  readonly appenddirname?: string;
}

const FILE_DIRECTIVES = /^(?:dir|dbfilename|appendonly|appendfilename|appenddirname)$/;
/** The configuration files to look for in a data directory. */
export const CONF_NAMES = ['redis.conf', 'valkey.conf'];

/** Reads the file and its includes, skipping missing or repeated ones. Rejects with DiskError. */
export async function readRedisConf(
  disk: Disk,
  path: string,
  read = new Set<string>(),
): Promise<FileDirectives> {
  const found: Record<string, string> = {};
  read.add(path);
  for (const line of linesOf(asciiText(await disk.readFile(path)))) {
    const [word = '', value = ''] = splitQuoted(line.trim()) ?? [];
    const name = word.toLowerCase();
    if (FILE_DIRECTIVES.test(name)) found[name] = value;
    if (name !== 'include') continue;
    for (const file of await expandInclude(disk, resolve(dirname(path), value))) {
      if (!read.has(file)) Object.assign(found, await readRedisConf(disk, file, read));
    }
  }
  return found;
}

async function expandInclude(disk: Disk, pattern: string): Promise<string[]> {
  const directory = dirname(pattern);
  if (!(await disk.exists(directory))) return [];
  const paths = (await disk.list(directory)).map((name) => `${directory}/${name}`);
  return paths.filter((path) => globMatches(pattern, path)).sort();
}
