// Watches the syncs that this process asks of the kernel, and rebuilds a directory from them alone.
// The simulator replaces platform/files/disk.ts, so only this shows that real files are synced.

import fs from 'node:fs';
import { join } from 'node:path';
import { onTestFinished, vi } from 'vitest';
import { temporaryDirectory } from './store-fixture.js';

export class SyncedFiles {
  readonly #contentsByInode = new Map<number, Buffer>();
  readonly #inodesByDirectory = new Map<string, [name: string, inode: number][]>();
  /** Open files keep their inode numbers from being reused. */
  readonly #descriptors: number[] = [];

  /** Watches until the current test ends. */
  constructor() {
    const { fdatasync } = fs;
    const { open } = fs.promises;
    vi.spyOn(fs, 'fdatasync').mockImplementation((fd, done) => {
      const complete = this.#beginFileSync(fd);
      fdatasync(fd, (error) => {
        complete();
        done(error);
      });
    });
    vi.spyOn(fs.promises, 'open').mockImplementation(async (path, ...rest) => {
      const handle = await open(path, ...rest);
      const sync = handle.sync.bind(handle);
      handle.sync = () => sync().then(this.#beginSync(String(path)));
      return handle;
    });
    onTestFinished(() => {
      vi.restoreAllMocks();
      for (const fd of this.#descriptors) fs.closeSync(fd);
    });
  }

  /** Returns a new directory with what the worst power cut would leave of `root`/`folder` now. */
  afterPowerCut(root: string, folder = ''): string {
    const copy = temporaryDirectory();
    fs.mkdirSync(join(copy, folder), { recursive: true });
    for (const [name, inode] of this.#inodesByDirectory.get(join(root, folder)) ?? []) {
      fs.writeFileSync(join(copy, folder, name), this.#contentsByInode.get(inode) ?? '');
    }
    return copy;
  }

  /** A sync covers what was written when it began, and counts once the result is called. */
  #beginSync(path: string): () => void {
    if (fs.statSync(path).isFile()) return this.#beginFileSync(this.#open(path));
    const inodes: [string, number][] = [];
    for (const name of fs.readdirSync(path)) {
      // The thread pool may rename a file meanwhile.
      const stats = fs.statSync(join(path, name), { throwIfNoEntry: false });
      if (stats?.isFile()) inodes.push([name, stats.ino]);
    }
    return () => this.#inodesByDirectory.set(path, inodes);
  }

  #beginFileSync(fd: number): () => void {
    const { ino, size } = fs.fstatSync(fd);
    const contents = Buffer.alloc(size);
    fs.readSync(fd, contents, 0, size, 0);
    return () => this.#contentsByInode.set(ino, contents);
  }

  #open(path: string): number {
    const fd = fs.openSync(path, 'r');
    this.#descriptors.push(fd);
    return fd;
  }
}
