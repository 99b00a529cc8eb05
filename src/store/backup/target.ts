// A backup target is a directory or an S3 bucket. Files are written atomically, and each backup has
// its own folder.

import type { FileToRead } from '../../platform/files/disk.js';

export interface StoredFile {
  readonly name: string;
  readonly bytes: number;
}

/** A key pair of age. */
export interface BackupKey {
  /** The private key. */
  readonly identity: string;
  /** The public key. */
  readonly recipient: string;
}

export interface BackupTarget {
  /** The configured path or URL. */
  readonly title: string;
  /** For reading encrypted backups; see withKeys(). Nodes never have any. */
  readonly keys?: readonly BackupKey[];
  /** Why the target is missing, such as "does not exist"; empty if it exists. */
  absence(): Promise<string>;
  /** Lists the backup folders. Empty if the target does not exist. */
  folders(): Promise<readonly string[]>;
  /** Lists the files in `folder`, or at the top level if `folder` is ''. */
  files(folder: string): Promise<readonly StoredFile[]>;
  /** `name` includes the folder. */
  open(name: string): Promise<FileToRead>;
  /** Atomically writes a file. A chunk may be reused once the next one is requested. */
  write(name: string, bytes: number, chunks: AsyncIterable<Uint8Array>): Promise<void>;
  /** Removes backup.json first. Readers rely on that to tell a removal from damage. */
  remove(folder: string, files: readonly StoredFile[]): Promise<void>;
  /** Succeeds if the file is missing. A read-only target lacks this method. */
  removeFile?(name: string): Promise<void>;
  /** The paths of the backups in `before-VERSION` folders that are not encrypted. */
  clearTextUpgradeBackups?(): Promise<readonly string[]>;
  /** Buckets only: aborts the multipart uploads of backups that began before this time (ms). */
  abortUploads?(before: number): Promise<void>;
}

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
  await place.write(name, bytes.length, singleChunk(bytes));
}

export async function* singleChunk(bytes: Uint8Array): AsyncGenerator<Uint8Array> {
  yield bytes;
}

export function pathIn(folder: string, name: string): string {
  return folder === '' ? name : `${folder}/${name}`;
}

export function truncatedError(found: number, expected: number): Error {
  return new Error(`the data ended after ${found} of ${expected} bytes`);
}
