// An undo copy preserves the snapshot and the log that contain a mass deletion, after a newer
// snapshot has replaced them. It is a directory of hard links, data_dir/undo/INDEX-TIME-BYTES, with
// the layout of appendonlydir. The manifest is written last. Only a restore reads these files.

import type { Disk } from '../../platform/files/disk.js';
import { AOF_DIRECTORY, formatManifest, MANIFEST_NAME, parseManifest } from './manifest.js';

export const UNDO_DIRECTORY = 'undo';

export interface UndoLabel {
  /** The last entry of the snapshot that replaced the files, and its time in Unix ms. */
  readonly index: number;
  readonly time: number;
  readonly deletedBytes: number;
}

export interface UndoCopy extends UndoLabel {
  readonly path: string;
  /** False if a crash or an error interrupted its creation. */
  readonly isComplete: boolean;
}

/** Returns the oldest copy first. */
export async function listUndoCopies(disk: Disk, dataDirectory: string): Promise<UndoCopy[]> {
  const directory = `${dataDirectory}/${UNDO_DIRECTORY}`;
  if (!(await disk.exists(directory))) return [];
  const copies: UndoCopy[] = [];
  for (const name of await disk.list(directory)) {
    if (!/^\d+-\d+-\d+$/.test(name)) continue;
    const [index, time, deletedBytes] = name.split('-').map(Number) as [number, number, number];
    const path = `${directory}/${name}`;
    const isComplete = await disk.exists(`${path}/${MANIFEST_NAME}`);
    copies.push({ index, time, deletedBytes, path, isComplete });
  }
  return copies.sort((a, b) => a.time - b.time || a.index - b.index);
}

/** Links the current snapshot and log, which must not be replaced meanwhile. Returns the path. */
export async function createUndoCopy(
  disk: Disk,
  dataDirectory: string,
  { index, time, deletedBytes }: UndoLabel,
): Promise<string> {
  if (disk.link === undefined) throw new Error('the disk does not support hard links');
  const source = `${dataDirectory}/${AOF_DIRECTORY}`;
  const manifestPath = `${source}/${MANIFEST_NAME}`;
  const { base, incr } = parseManifest(await disk.readFile(manifestPath), manifestPath);
  const directory = `${dataDirectory}/${UNDO_DIRECTORY}`;
  const path = `${directory}/${[index, time, deletedBytes].map(Math.ceil).join('-')}`;
  await disk.removeDirectory(path);
  await disk.makeDirectory(path);
  for (const { name } of base === null ? incr : [base, ...incr]) {
    await disk.link(`${source}/${name}`, `${path}/${name}`);
  }
  await disk.replaceFile(`${path}/${MANIFEST_NAME}`, formatManifest({ base, history: [], incr }));
  await disk.syncDirectory(directory);
  await disk.syncDirectory(dataDirectory);
  return path;
}
