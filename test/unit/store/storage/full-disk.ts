// A real disk in a temporary directory that can simulate being full. As on a real one, a write that
// fails may leave part of its data.

import { type Disk, type DiskFile, systemDisk } from '../../../../src/platform/files/disk.js';
import { DiskError } from '../../../../src/platform/files/disk-fault.js';

export class FullDisk {
  readonly disk: Disk;
  /** Number of writes that will fail because the disk is full. */
  refusals = 0;
  /** Number of writes that have failed because the disk was full. */
  refused = 0;
  freeBytes = 10 ** 12;
  /** When set, the next sync fails with this code. */
  syncFault = '';

  constructor() {
    this.disk = {
      ...systemDisk,
      open: async (path, options) => this.#limited(await systemDisk.open(path, options), path),
      replaceFile: async (path, bytes) => {
        if (this.#refuses()) throw fault('replace', path, 'ENOSPC');
        await systemDisk.replaceFile(path, bytes);
      },
      freeBytes: async () => this.freeBytes,
    };
  }

  #refuses(): boolean {
    if (this.refusals === 0) return false;
    this.refusals--;
    this.refused++;
    return true;
  }

  #limited(file: DiskFile, path: string): DiskFile {
    return {
      get size() {
        return file.size;
      },
      append: (buffers, done) => {
        if (!this.#refuses()) return file.append(buffers, done);
        const whole = Buffer.concat(buffers);
        const part = whole.subarray(0, whole.length >> 1);
        file.append([part], () => done(fault('write', path, 'ENOSPC')));
      },
      sync: (done) => {
        if (this.syncFault === '') return file.sync(done);
        const error = fault('fdatasync', path, this.syncFault);
        this.syncFault = '';
        done(error);
      },
      overwrite: (position, bytes) => file.overwrite(position, bytes),
      read: (position, room) => file.read(position, room),
      truncate: (length) => file.truncate(length),
      close: () => file.close(),
    };
  }
}

function fault(operation: string, path: string, code: string): DiskError {
  return new DiskError(operation, path, Object.assign(new Error(code), { code }));
}
