// A real file system in an image file, which can lose everything that was not synced.

import { execFile } from 'node:child_process';
import { mkdirSync } from 'node:fs';
import { promisify } from 'node:util';

const run = promisify(execFile);

export class Volume {
  readonly #mountPoint: string;
  readonly #image: string;

  constructor(mountPoint: string) {
    this.#mountPoint = mountPoint;
    this.#image = `${mountPoint}.img`;
  }

  async format(fileSystem: string): Promise<void> {
    mkdirSync(this.#mountPoint);
    await run('truncate', ['-s', '2G', this.#image]);
    await run(`mkfs.${fileSystem}`, ['-q', this.#image]);
  }

  async mount(): Promise<void> {
    await run('mount', ['-o', 'loop', this.#image, this.#mountPoint]);
  }

  /**
   * Stops all I/O, on ext4 as on XFS. With `keepsJournal`, file sizes can reach the disk without
   * their data.
   */
  async cutPower(keepsJournal: boolean): Promise<void> {
    await run('xfs_io', ['-x', '-c', keepsJournal ? 'shutdown -f' : 'shutdown', this.#mountPoint]);
  }

  async unmount(): Promise<void> {
    await run('umount', [this.#mountPoint]);
  }
}
