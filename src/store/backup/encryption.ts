// Writes and reads the data files of a backup, which may be encrypted to public keys in the age
// format. File names and backup.json stay in clear text, so listing and retention need no key.

import { OperationalError } from '../../base/errors.js';
import type { FileToRead } from '../../platform/files/disk.js';
import { AgeError, decryptAge, encryptAge } from '../platform/age/age-thread.js';
import type { StoredBackup } from './catalogue.js';
import { SNAPSHOT, storedName } from './names.js';
import { type BackupKey, type BackupTarget, pathIn, singleChunk } from './target.js';

type ReadableBackup = Pick<StoredBackup, 'place' | 'folder' | 'title' | 'about'>;

export interface BackupFolder {
  readonly place: BackupTarget;
  readonly folder: string;
  /** Public keys. Empty for a backup in clear text. */
  readonly recipients: readonly string[];
}

const READ_BYTES = 2 ** 20;

export function haveSameKeys(a: readonly string[], b: readonly string[]): boolean {
  return a.every((key) => b.includes(key)) && b.every((key) => a.includes(key));
}

/** A view of `place` whose encrypted backups can be read. */
export function withKeys(place: BackupTarget, keys: readonly BackupKey[]): BackupTarget {
  return {
    title: place.title,
    keys: [...(place.keys ?? []), ...keys],
    absence: () => place.absence(),
    folders: () => place.folders(),
    files: (folder) => place.files(folder),
    open: (name) => place.open(name),
    write: (name, bytes, chunks) => place.write(name, bytes, chunks),
    remove: (folder, files) => place.remove(folder, files),
  };
}

/**
 * `name` is that of a file in clear text. Returns the size of the stored file, which `beforeWrite`
 * receives too.
 */
export async function writeDataFile(
  { place, folder, recipients }: BackupFolder,
  name: string,
  bytes: number,
  chunks: AsyncIterable<Uint8Array>,
  beforeWrite?: (storedBytes: number) => Promise<void>,
): Promise<number> {
  const path = pathIn(folder, storedName(name, recipients));
  let storedBytes = 0;
  const write = async (size: number, stored: AsyncIterable<Uint8Array>): Promise<void> => {
    storedBytes = size;
    await beforeWrite?.(size);
    await place.write(path, size, stored);
  };
  if (recipients.length === 0) await write(bytes, chunks);
  else await encryptAge(recipients, { bytes, chunks }, write);
  return storedBytes;
}

/** Null for a backup in clear text. Throws E_BACKUP_KEY if no key of its target fits. */
export function requireKey({ place, title, about }: ReadableBackup): BackupKey | null {
  const { recipients = [] } = about;
  if (recipients.length === 0) return null;
  const { keys = [] } = place;
  const key = keys.find(({ recipient }) => recipients.includes(recipient));
  if (key !== undefined) return key;
  const given = keys.map(({ recipient }) => recipient).join(', ');
  const why = keys.length === 0 ? 'no private key was given' : `the given key is for ${given}`;
  throw new OperationalError(
    'E_BACKUP_KEY',
    `${title} is encrypted to ${recipients.join(', ')}, but ${why}. ` +
      'Pass the file with its private key to --identity.',
  );
}

/** An encrypted snapshot can only be read in order, from its beginning. */
export async function openSnapshot(backup: ReadableBackup): Promise<FileToRead> {
  const { place, folder, about } = backup;
  const key = requireKey(backup);
  if (key === null) return place.open(pathIn(folder, SNAPSHOT));
  const chunks = decryptFile(backup, storedName(SNAPSHOT, about.recipients), key);
  let unread: Uint8Array = new Uint8Array(0);
  let offset = 0;
  const read = async (position: number, room: Buffer): Promise<number> => {
    if (position !== offset) throw new Error(`cannot seek to ${position} in an encrypted file`);
    let done = 0;
    while (done < room.length) {
      if (unread.length === 0) {
        const next = await chunks.next();
        if (next.done) break;
        unread = next.value;
      }
      const piece = unread.subarray(0, room.length - done);
      room.set(piece, done);
      unread = unread.subarray(piece.length);
      done += piece.length;
    }
    offset += done;
    return done;
  };
  const close = async (): Promise<void> => {
    // Reading past the last byte ends the job, so that its thread can be reused.
    if (offset === about.bytes) await chunks.next().catch(() => {});
    await chunks.return();
  };
  return { size: about.bytes, read, close };
}

/** `stored` is the contents of the file `name`, which may be in clear text. */
export async function decryptSegment(
  backup: ReadableBackup,
  name: string,
  stored: Buffer,
): Promise<Buffer> {
  const key = requireKey(backup);
  if (key === null) return stored;
  const copies: Buffer[] = [];
  for await (const chunk of decrypt(`${backup.title}/${name}`, singleChunk(stored), key))
    copies.push(Buffer.from(chunk));
  return Buffer.concat(copies);
}

async function* decryptFile(
  { place, folder, title }: ReadableBackup,
  name: string,
  key: BackupKey,
): AsyncGenerator<Uint8Array, void, void> {
  const file = await place.open(pathIn(folder, name));
  try {
    yield* decrypt(`${title}/${name}`, chunksOf(file), key);
  } finally {
    await file.close();
  }
}

async function* decrypt(
  path: string,
  chunks: AsyncIterable<Uint8Array>,
  { identity }: BackupKey,
): AsyncGenerator<Uint8Array, void, void> {
  try {
    yield* decryptAge(identity, chunks);
  } catch (error) {
    if (!(error instanceof AgeError)) throw error;
    const problem = `${path} is damaged: it cannot be decrypted (${error.message})`;
    throw new OperationalError('E_BACKUP', problem);
  }
}

async function* chunksOf(file: FileToRead): AsyncGenerator<Uint8Array> {
  const room = Buffer.allocUnsafeSlow(Math.min(READ_BYTES, file.size));
  for (let at = 0; at < file.size;) {
    const length = await file.read(at, room);
    if (length === 0) return;
    yield room.subarray(0, length);
    at += length;
  }
}
