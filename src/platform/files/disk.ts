// Files and directories. The simulator has an implementation that loses or damages what was not
// synced.
//
// Failures are DiskErrors. The process must exit after a failed write or sync of the log or hard
// state. Only a write to a full disk (isDiskFull) may be truncated and retried.

import fs, { promises as fsp } from 'node:fs';
import { dirname } from 'node:path';
import { promisify } from 'node:util';
import { DiskError } from './disk-fault.js';
import { waitForDisk } from './disk-wait.js';
import { lockFile } from './lock-file.js';
import { makeDirectory } from './make-directory.js';
import { openScratch, type ScratchFile, type Volume, volumeOf } from './scratch-file.js';

export interface DiskFile {
  /** Size in bytes, including data that is written but not synced. */
  readonly size: number;
  /**
   * Appends the buffers in order. Only one append may be pending. `done` may be called before this
   * returns.
   */
  append(buffers: readonly Uint8Array[], done: (error: Error | null) => void): void;
  /** Writes a few blocks into the page cache, synchronously. The file must be open `inPlace`. */
  overwrite(position: number, bytes: Uint8Array): void;
  /** Flushes the completed writes to stable storage with fdatasync. Only one may be pending. */
  sync(done: (error: Error | null) => void): void;
  /** Reads into `room` from `position`. Returns the byte count, which is short only at EOF. */
  read(position: number, room: Buffer): Promise<number>;
  truncate(length: number): Promise<void>;
  /** True if the file is no longer at its path. The simulator does not implement it. */
  isDeleted?(): Promise<boolean>;
  close(): Promise<void>;
}

/** A readable file, either local or in object storage. */
export type FileToRead = Pick<DiskFile, 'size' | 'read' | 'close'>;

/** Opens files that are only read. */
export interface FilesToRead {
  open(path: string, options: { create: false; readOnly: true }): Promise<FileToRead>;
}

export interface Disk {
  /**
   * Opens a file for reading and appending. `create` allows creating it. `readOnly` is for files
   * that this process may not write, such as a backup. `inPlace` allows `overwrite` instead of
   * `append`.
   */
  open(
    path: string,
    options: { create: boolean; readOnly?: boolean; inPlace?: boolean },
  ): Promise<DiskFile>;
  readFile(path: string): Promise<Buffer>;
  /**
   * Writes and syncs a temporary file, renames it to `path` and syncs the directory. `mode`: its
   * permissions, by default those of a new file.
   */
  replaceFile(path: string, bytes: Uint8Array, mode?: number): Promise<void>;
  rename(from: string, to: string): Promise<void>;
  /** Creates a hard link. The simulator does not implement it. */
  link?(path: string, name: string): Promise<void>;
  remove(path: string): Promise<void>;
  /** Deletes a directory recursively, if it exists. */
  removeDirectory(path: string): Promise<void>;
  list(directory: string): Promise<string[]>;
  exists(path: string): Promise<boolean>;
  /** When the file was last written, in ms since 1970. */
  modifiedAt(path: string): Promise<number>;
  makeDirectory(path: string): Promise<void>;
  syncDirectory(path: string): Promise<void>;
  /** Bytes available to an unprivileged process on the file system of this directory. */
  freeBytes(directory: string): Promise<number>;
  volumeOf(directory: string): Volume;
  /** Creates a temporary file on the file system of this directory. */
  openScratch(directory: string): ScratchFile;
  /** Locks `path` for this process. Rejects with E_LOCKED, naming the other process if known. */
  lock(path: string): Promise<{ release(): Promise<void> }>;
}

/** Reads into a new buffer, which is shorter than `length` at the end of the file. */
export async function readBytes(
  file: FileToRead,
  position: number,
  length: number,
): Promise<Buffer> {
  const room = Buffer.allocUnsafe(length);
  return room.subarray(0, await file.read(position, room));
}

/** DiskFile.append as a promise. */
export function appendTo(file: DiskFile, buffers: readonly Uint8Array[]): Promise<void> {
  return new Promise((resolve, reject) => {
    file.append(buffers, (error) => (error === null ? resolve() : reject(error)));
  });
}

/** DiskFile.sync as a promise. */
export function syncFile(file: DiskFile): Promise<void> {
  return new Promise((resolve, reject) => {
    file.sync((error) => (error === null ? resolve() : reject(error)));
  });
}

/** The first bytes of a file, `length` at most. */
export async function readStart(disk: Disk, path: string, length: number): Promise<Buffer> {
  const file = await disk.open(path, { create: false, readOnly: true });
  try {
    return await readBytes(file, 0, length);
  } finally {
    await file.close();
  }
}

/**
 * Up to this size, appends are written synchronously: copying to the page cache takes less time
 * than using the thread pool (measured: 40 us less CPU time, 70 us less latency).
 */
const SYNCHRONOUS_BYTES_MAX = 256 * 1024;

class SystemFile implements DiskFile {
  readonly #fd: number;
  readonly #path: string;
  readonly #inode: number;
  #size: number;

  constructor(fd: number, path: string, { size, ino }: fs.Stats) {
    this.#inode = ino;
    this.#fd = fd;
    this.#path = path;
    this.#size = size;
  }

  get size(): number {
    return this.#size;
  }

  append(buffers: readonly Uint8Array[], done: (error: Error | null) => void): void {
    let expected = 0;
    for (const buffer of buffers) expected += buffer.length;
    const onWritten = (error: Error | null, count: number): void => {
      if (error === null) this.#size += count;
      const cause = error ?? (count < expected ? shortWriteError(count, expected) : null);
      done(cause && new DiskError('write', this.#path, cause));
    };
    // libuv splits a list that is longer than the kernel's limit for one writev.
    if (expected <= SYNCHRONOUS_BYTES_MAX) this.#writeSynchronously(buffers, onWritten);
    else if (buffers.length === 1) fs.write(this.#fd, buffers[0]!, onWritten);
    else fs.writev(this.#fd, buffers, onWritten);
  }

  overwrite(position: number, bytes: Uint8Array): void {
    try {
      const count = waitForDisk(() => fs.writeSync(this.#fd, bytes, 0, bytes.length, position));
      this.#size = Math.max(this.#size, position + count);
      if (count < bytes.length) throw shortWriteError(count, bytes.length);
    } catch (error) {
      throw new DiskError('write', this.#path, error as Error);
    }
  }

  sync(done: (error: Error | null) => void): void {
    fs.fdatasync(this.#fd, (error) => {
      done(error === null ? null : new DiskError('fdatasync', this.#path, error));
    });
  }

  async read(position: number, room: Buffer): Promise<number> {
    let at = 0;
    while (at < room.length) {
      const { bytesRead } = await wrapErrors('read', this.#path, () =>
        promisify(fs.read)(this.#fd, room, at, room.length - at, position + at),
      );
      if (bytesRead === 0) break;
      at += bytesRead;
    }
    return at;
  }

  async truncate(length: number): Promise<void> {
    await wrapErrors('truncate', this.#path, () => promisify(fs.ftruncate)(this.#fd, length));
    this.#size = length;
  }

  async isDeleted(): Promise<boolean> {
    try {
      if ((await fsp.stat(this.#path)).ino === this.#inode) return false;
      // Some network file systems change inode numbers, so compare both at the same time.
      return waitForDisk(() => fs.fstatSync(this.#fd).ino !== fs.statSync(this.#path).ino);
    } catch (error) {
      return (error as NodeJS.ErrnoException).code === 'ENOENT';
    }
  }

  close(): Promise<void> {
    return wrapErrors('close', this.#path, () => promisify(fs.close)(this.#fd));
  }

  #writeSynchronously(
    buffers: readonly Uint8Array[],
    done: (error: Error | null, count: number) => void,
  ): void {
    let count = 0;
    let fault: Error | null = null;
    try {
      count = waitForDisk(() =>
        buffers.length === 1
          ? fs.writeSync(this.#fd, buffers[0]!)
          : fs.writevSync(this.#fd, buffers),
      );
    } catch (error) {
      fault = error as Error;
    }
    done(fault, count);
  }
}

/** A regular file accepts only part of a write if the disk or a quota is full. */
function shortWriteError(count: number, expected: number): Error {
  const error: NodeJS.ErrnoException = new Error(`only ${count} of ${expected} bytes were written`);
  error.code = 'ENOSPC';
  return error;
}

async function wrapErrors<T>(operation: string, path: string, run: () => Promise<T>): Promise<T> {
  try {
    return await run();
  } catch (error) {
    throw new DiskError(operation, path, error as Error);
  }
}

async function syncDirectory(path: string): Promise<void> {
  await using handle = await fsp.open(path, 'r');
  await handle.sync();
}

async function replaceFile(path: string, bytes: Uint8Array, mode?: number): Promise<void> {
  const temporary = `${dirname(path)}/temp-${path.slice(dirname(path).length + 1)}`;
  try {
    await writeSynced(temporary, bytes, mode);
  } catch (error) {
    // Remove the partial file, because the disk may be full.
    await fsp.rm(temporary, { force: true });
    throw error;
  }
  await fsp.rename(temporary, path);
  await syncDirectory(dirname(path));
}

async function writeSynced(path: string, bytes: Uint8Array, mode?: number): Promise<void> {
  await using handle = await fsp.open(path, 'w', mode);
  await handle.writeFile(bytes);
  await handle.sync();
}

/** O_NONBLOCK keeps open() from hanging if the path is a FIFO. */
const READ_ONLY_FLAGS = fs.constants.O_RDONLY | fs.constants.O_NONBLOCK;

export const systemDisk: Disk = {
  open: (path, { create, readOnly = false, inPlace = false }) =>
    wrapErrors('open', path, async () => {
      const { O_RDWR, O_APPEND, O_CREAT } = fs.constants;
      const writeFlags = O_RDWR | (inPlace ? 0 : O_APPEND) | (create ? O_CREAT : 0);
      const flags = readOnly ? READ_ONLY_FLAGS : writeFlags;
      const fd = await promisify(fs.open)(path, flags, 0o640);
      return new SystemFile(
        fd,
        path,
        waitForDisk(() => fs.fstatSync(fd)),
      );
    }),
  readFile: (path) => wrapErrors('read', path, () => fsp.readFile(path)),
  replaceFile: (path, bytes, mode) =>
    wrapErrors('replace', path, () => replaceFile(path, bytes, mode)),
  rename: (from, to) => wrapErrors('rename', from, () => fsp.rename(from, to)),
  link: (path, name) => wrapErrors('link', name, () => fsp.link(path, name)),
  remove: (path) => wrapErrors('remove', path, () => fsp.rm(path, { force: true })),
  removeDirectory: (path) =>
    wrapErrors('remove', path, () => fsp.rm(path, { force: true, recursive: true })),
  list: (directory) => wrapErrors('list', directory, () => fsp.readdir(directory)),
  exists: (path) =>
    wrapErrors('stat', path, async () => {
      try {
        await fsp.stat(path);
        return true;
      } catch (error) {
        if ((error as NodeJS.ErrnoException).code === 'ENOENT') return false;
        throw error;
      }
    }),
  modifiedAt: (path) => wrapErrors('stat', path, async () => (await fsp.stat(path)).mtimeMs),
  makeDirectory: async (path) => makeDirectory(path),
  syncDirectory: (path) => wrapErrors('sync', path, () => syncDirectory(path)),
  freeBytes: (directory) =>
    wrapErrors('statfs', directory, async () => {
      const { bavail, bsize } = await fsp.statfs(directory);
      return bavail * bsize;
    }),
  volumeOf,
  openScratch,
  lock: lockFile,
};
