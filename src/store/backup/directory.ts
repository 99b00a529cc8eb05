// Backups in a directory. A file is written under a temporary name, synced and renamed.

import { randomUUID } from 'node:crypto';
import { OperationalError } from '../../base/errors.js';
import type { Disk, FileToRead } from '../../platform/files/disk.js';
import { DiskError, isDiskFull } from '../../platform/files/disk-fault.js';
import { SnapshotSink } from '../storage/snapshot-sink.js';
import { DESCRIPTION, isBackupFile, isBackupName, isMarker } from './names.js';
import { mapOverlapped } from './overlap.js';
import { type BackupTarget, pathIn, type StoredFile, truncatedError } from './target.js';
import { findClearTextUpgradeBackups } from './upgrade-backups.js';

const TEMP_FILE_PREFIX = 'temp-';
/** A backup can have thousands of segments, and reading a size takes a file descriptor. */
const OPEN_FILES_MAX = 16;

export class Directory implements BackupTarget {
  readonly title: string;
  readonly #disk: Disk;

  constructor(disk: Disk, path: string) {
    this.#disk = disk;
    this.title = path;
  }

  async absence(): Promise<string> {
    try {
      await this.#disk.list(this.title);
      return '';
    } catch (error) {
      if (!isMissing(error)) throw error;
      return (await this.#disk.exists(this.title)) ? 'is not a directory' : 'does not exist';
    }
  }

  async folders(): Promise<readonly string[]> {
    return (await this.#listDirectory(this.title)).filter(isBackupName);
  }

  async files(folder: string): Promise<readonly StoredFile[]> {
    const names = await this.#listDirectory(this.#resolvePath(folder));
    const files = await mapOverlapped(names.filter(isBackupFile), OPEN_FILES_MAX, async (name) => {
      const bytes = isMarker(name) ? 0 : await this.#fileSize(pathIn(folder, name));
      return bytes === null ? [] : [{ name, bytes }];
    });
    return files.flat();
  }

  clearTextUpgradeBackups(): Promise<readonly string[]> {
    return findClearTextUpgradeBackups(this.title, (folder) =>
      this.#listDirectory(this.#resolvePath(folder)),
    );
  }

  /** Null if another member has just removed the file. */
  async #fileSize(name: string): Promise<number | null> {
    try {
      const file = await this.open(name);
      await file.close();
      return file.size;
    } catch (error) {
      if (isMissing(error)) return null;
      throw error;
    }
  }

  open(name: string): Promise<FileToRead> {
    return this.#disk.open(this.#resolvePath(name), { create: false, readOnly: true });
  }

  async write(name: string, bytes: number, chunks: AsyncIterable<Uint8Array>): Promise<void> {
    const disk = this.#disk;
    const path = this.#resolvePath(name);
    const at = path.lastIndexOf('/');
    const directory = path.slice(0, at);
    // Two members may briefly archive the same segment, and their encrypted files differ.
    const temporary = `${TEMP_FILE_PREFIX}${randomUUID().slice(0, 8)}-${path.slice(at + 1)}`;
    const sink = new SnapshotSink(disk, `${directory}/${temporary}`);
    try {
      await disk.makeDirectory(directory);
      for await (const chunk of chunks) await sink.write([chunk]);
      if (sink.bytes !== bytes) throw truncatedError(sink.bytes, bytes);
      await sink.finish();
      await disk.rename(sink.path, path);
      await disk.syncDirectory(directory);
    } catch (error) {
      await sink.abort().catch(() => {});
      if (!isDiskFull(error)) throw error;
      throw new OperationalError('E_BACKUP_FULL', `the disk of ${this.title} is full`);
    }
  }

  async remove(folder: string): Promise<void> {
    if (!isBackupName(folder)) return;
    // Remove backup.json first, so that a concurrent reader never sees a partial backup.
    await this.#disk.remove(this.#resolvePath(pathIn(folder, DESCRIPTION)));
    await this.#disk.removeDirectory(this.#resolvePath(folder));
  }

  removeFile(name: string): Promise<void> {
    return this.#disk.remove(this.#resolvePath(name));
  }

  #resolvePath(name: string): string {
    return name === '' ? this.title : `${this.title}/${name}`;
  }

  async #listDirectory(directory: string): Promise<readonly string[]> {
    try {
      return await this.#disk.list(directory);
    } catch (error) {
      if (isMissing(error)) return [];
      throw error;
    }
  }
}

function isMissing(error: unknown): boolean {
  return error instanceof DiskError && /^ENO(?:ENT|TDIR)$/.test(error.errno);
}
