// What a configuration of Redis or Valkey says about the files of its data.

import { dirname, resolve } from 'node:path';
import { globMatches } from '../../base/glob.js';
import { asciiText, linesOf } from '../../base/text-encoding.js';
import type { Disk } from '../../platform/disk.js';
import { splitWords } from './manifest.js';

/** The directives about files, by their names there. Those that are not given have defaults. */
export interface FileDirectives {
  readonly dir?: string;
  readonly dbfilename?: string;
  readonly appendonly?: string;
  readonly appendfilename?: string;
  readonly appenddirname?: string;
}

const NAMES = /^(?:dir|dbfilename|appendonly|appendfilename|appenddirname)$/;
/** Names under which it may lie beside the data. */
export const CONF_NAMES = ['redis.conf', 'valkey.conf'];

/**
 * Reads the file, and each once of those that it includes and that are here. Rejects with
 * DiskError.
 */
export async function readRedisConf(
  disk: Disk,
  path: string,
  read = new Set<string>(),
): Promise<FileDirectives> {
  const found: Record<string, string> = {};
  read.add(path);
  for (const line of linesOf(asciiText(await disk.readFile(path)))) {
    const [word = '', value = ''] = splitWords(line.trim()) ?? [];
    const name = word.toLowerCase();
    if (NAMES.test(name)) found[name] = value.replace(/^'(.*)'$/, '$1');
    if (name !== 'include') continue;
    for (const file of await included(disk, resolve(dirname(path), value))) {
      if (!read.has(file)) Object.assign(found, await readRedisConf(disk, file, read));
    }
  }
  return found;
}

async function included(disk: Disk, pattern: string): Promise<string[]> {
  const directory = dirname(pattern);
  if (!(await disk.exists(directory))) return [];
  const paths = (await disk.list(directory)).map((name) => `${directory}/${name}`);
  return paths.filter((path) => globMatches(pattern, path)).sort();
}
