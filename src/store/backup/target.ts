// Where backups are kept: a directory, or a bucket of an object store. Files in it are whole or not
// there, and each backup has a folder of its own.

import type { FileToRead } from '../../platform/disk.js';

export interface StoredFile {
  readonly name: string;
  readonly bytes: number;
}

export interface BackupTarget {
  /** As an operator names it. */
  readonly title: string;
  /** Why nothing can be in it, as the end of a sentence; empty if something could be. */
  absence(): Promise<string>;
  /** The names of folders in it. Resolves with none if there is no such place. */
  folders(): Promise<readonly string[]>;
  /** The files of a folder; those beside the folders if it is empty. */
  files(folder: string): Promise<readonly StoredFile[]>;
  /** `name`: with the folder. */
  open(name: string): Promise<FileToRead>;
  /**
   * Stores a file of this size. If it rejects, there is no file. A chunk is not used any more when
   * the next one is asked for.
   */
  write(name: string, bytes: number, chunks: AsyncIterable<Uint8Array>): Promise<void>;
  remove(folder: string, files: readonly StoredFile[]): Promise<void>;
  /** Buckets only: aborts the multipart uploads of backups that began before this time (ms). */
  abortUploads?(before: number): Promise<void>;
}

/** Reads a whole file of a place. */
export async function readWhole(place: BackupTarget, name: string): Promise<Buffer> {
  const file = await place.open(name);
  try {
    const room = Buffer.allocUnsafeSlow(file.size);
    return room.subarray(0, await file.read(0, room));
  } finally {
    await file.close();
  }
}

export async function writeWhole(
  place: BackupTarget,
  name: string,
  bytes: Uint8Array,
): Promise<void> {
  async function* chunks(): AsyncGenerator<Uint8Array> {
    yield bytes;
  }
  await place.write(name, bytes.length, chunks());
}

export function pathIn(folder: string, name: string): string {
  return folder === '' ? name : `${folder}/${name}`;
}

export function shortened(found: number, expected: number): Error {
  return new Error(`the data ended after ${found} of ${expected} bytes`);
}
