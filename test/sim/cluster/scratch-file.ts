// A simulated scratch file. It shares the free space of its disk, and has faults of its own.

import type { ScratchFile } from '../../../src/platform/files/scratch-file.js';

export interface ScratchFaults {
  /** Bytes until the device is full; Infinity for no limit. */
  bytesLeft: number;
  /** `rot` returns wrong bytes without an error. */
  scratchReads: 'work' | 'EIO' | 'rot';
  scratchWrites: 'work' | 'EIO' | 'ENOSPC';
}

export interface ScratchDevice {
  readonly faults: ScratchFaults;
  wait(): Promise<void>;
  error(operation: string, errno: string): Error;
}

export class SimScratchFile implements ScratchFile {
  readonly #device: ScratchDevice;
  #bytes = Buffer.alloc(0);

  constructor(device: ScratchDevice) {
    this.#device = device;
  }

  write(position: number, bytes: Uint8Array): void {
    const { faults, error } = this.#device;
    const growth = Math.max(0, position + bytes.length - this.#bytes.length);
    if (faults.scratchWrites !== 'work' || faults.bytesLeft < growth) {
      // A failed write leaves its range undefined.
      this.#bytes.subarray(position, position + bytes.length).fill(0);
      throw error('write', faults.scratchWrites === 'EIO' ? 'EIO' : 'ENOSPC');
    }
    if (growth > 0) this.truncate(position + bytes.length);
    this.#bytes.set(bytes, position);
  }

  read(position: number, target: Uint8Array): void {
    const { faults, error } = this.#device;
    const end = position + target.length;
    if (faults.scratchReads === 'EIO' || end > this.#bytes.length) throw error('read', 'EIO');
    this.#bytes.copy(target, 0, position, end);
    if (faults.scratchReads === 'rot') target[0]! ^= 1;
  }

  prefetch(): Promise<void> {
    return this.#device.wait();
  }

  truncate(length: number): void {
    this.#device.faults.bytesLeft -= length - this.#bytes.length;
    this.#bytes = Buffer.concat([this.#bytes], length);
  }

  async close(): Promise<void> {
    this.truncate(0);
    await this.#device.wait();
  }
}
