// Watches the free disk space, keeps a reserve file, and retries writes that failed because the
// disk was full. Below `freeBytesMin` the disk counts as full: writes that need space are refused
// while some is left, so that deletes, expiry and snapshots, which free space, still work. The
// reserve (data_dir/helios.reserve) is deleted when another program has filled the disk completely.
// Invariants: only a write that is known to have failed is retried (isDiskFull), never a sync; the
// reserve is created again as soon as there is space for it.

import { appendTo, type Disk } from '../../platform/files/disk.js';
import { isDiskFull } from '../../platform/files/disk-fault.js';
import type { Clock, Timer } from '../../platform/time/clock.js';

/** Retries writes that failed because the disk was full. */
export interface DiskFullRetrier {
  /** Retries `step` while the disk is full. A failed `step` must leave nothing behind. */
  retry<T>(step: () => Promise<T>): Promise<T>;
  /** Subtracts bytes that are about to be written from the free space known so far. */
  spend(bytes: number): void;
}

/** Does not retry: a full disk is an error like any other. */
export const FAIL_AT_ONCE: DiskFullRetrier = { retry: (step) => step(), spend: () => {} };

export interface DiskSpaceOptions {
  readonly disk: Disk;
  readonly clock: Clock;
  /** data_dir, which contains the reserve. */
  readonly directory: string;
  /** More directories to watch. They may be on other file systems. */
  readonly others: readonly string[];
  /** Size of the reserve; 0 for none. */
  readonly reserveBytes: number;
  /** The disk counts as full when less is free. With 0, only when a write has failed. */
  readonly freeBytesMin: number;
  readonly notice: (event: string, fields: Readonly<Record<string, unknown>>) => void;
}

const RESERVE_NAME = 'helios.reserve';
const ZERO_CHUNK = Buffer.alloc(1024 * 1024);
const CHECK_INTERVAL_MS = 500;
/** One check is skipped per GB of spare space. Few disks can write 1 GB between two checks. */
const BYTES_PER_CHECK_MAX = 2 ** 30;
const SKIPPED_CHECKS_MAX = 9;
const RETRY_MS = 200;
/** How long the disk counts as full after a failed write, which is more reliable than statfs. */
const FULL_HOLD_MS = 2000;
/** Hysteresis: writes resume once the free space exceeds the limit by this factor. */
const HYSTERESIS_FACTOR = 1.1;

export class DiskSpace implements DiskFullRetrier {
  readonly #options: DiskSpaceOptions;
  readonly #reservePath: string;
  #timer: Timer | null = null;
  #isChecking = false;
  #skippedChecks = 0;
  #freeBytes = Number.POSITIVE_INFINITY;
  #isFull = false;
  #hasReserveFile = false;
  #mayWaitForSpace = false;
  #waitingWrites = 0;
  /** Monotonic time of the last write that failed for lack of space. */
  #lastDiskFullAt = Number.NEGATIVE_INFINITY;

  constructor(options: DiskSpaceOptions) {
    this.#options = options;
    this.#reservePath = `${options.directory}/${RESERVE_NAME}`;
  }

  /** Writes that need more space must be refused. */
  get full(): boolean {
    return this.#isFull;
  }

  /** A write is waiting for space, so nothing can be made durable. */
  get blocked(): boolean {
    return this.#waitingWrites > 0;
  }

  /** Whether a new file of this size may be started. The last free space is kept for deletes. */
  hasRoomFor(bytes: number): boolean {
    return !this.#isFull || (!this.blocked && this.#freeBytes > 2 * bytes);
  }

  /**
   * Free space of the fullest file system: the last measurement minus what was written since.
   * Infinity before the first measurement.
   */
  get freeBytes(): number {
    return this.#freeBytes;
  }

  /** What can be written before the disk counts as full; negative if it already does. */
  get spareBytes(): number {
    return this.#freeBytes - this.#options.freeBytesMin;
  }

  /** Measures the free space now, after files were deleted. */
  refresh(): void {
    if (this.#timer !== null) void this.#poll();
  }

  /**
   * Starts to watch the disk and creates the reserve. Before this call, a write that finds the disk
   * full may use the reserve but does not wait.
   */
  async start(): Promise<void> {
    this.#freeBytes = await this.#measureFreeBytes();
    this.#updateIsFull();
    void this.#poll();
    this.#mayWaitForSpace = true;
    this.#timer = this.#options.clock.every(CHECK_INTERVAL_MS, () => this.#pollIfDue(), 'shared');
  }

  /** Writes that are waiting fail, and later ones do not wait. */
  stop(): void {
    this.#mayWaitForSpace = false;
    this.#timer?.cancel();
    this.#timer = null;
  }

  /** Called per write: a burst between measurements could use up the space kept for deletes. */
  spend(bytes: number): void {
    this.#freeBytes -= bytes;
    const freeBytes = this.#freeBytes;
    if (freeBytes < this.#options.freeBytesMin) this.#setFull(true, { freeBytes });
  }

  async retry<T>(step: () => Promise<T>): Promise<T> {
    let waiting = false;
    try {
      for (;;) {
        try {
          return await step();
        } catch (error) {
          if (!isDiskFull(error)) throw error;
          this.#recordDiskFull(error.path);
          if (await this.#releaseReserve()) continue;
          if (!this.#mayWaitForSpace) throw error;
          if (!waiting) this.#waitingWrites++;
          waiting = true;
          await new Promise<void>((resolve) => this.#options.clock.after(RETRY_MS, resolve));
        }
      }
    } finally {
      if (waiting) this.#waitingWrites--;
    }
  }

  #recordDiskFull(path: string): void {
    this.#lastDiskFullAt = this.#options.clock.monotonic();
    this.#setFull(true, { path });
  }

  #setFull(full: boolean, fields: Readonly<Record<string, unknown>>): void {
    if (full === this.#isFull) return;
    this.#isFull = full;
    const { notice, freeBytesMin } = this.#options;
    if (full)
      notice('Disk is full: writes that need more space are refused', { ...fields, freeBytesMin });
    else notice('Disk has free space again: writes are accepted', fields);
  }

  #pollIfDue(): void {
    const skipsMax = Math.min(this.spareBytes / BYTES_PER_CHECK_MAX, SKIPPED_CHECKS_MAX);
    if (!this.#isFull && ++this.#skippedChecks <= skipsMax) return;
    this.#skippedChecks = 0;
    void this.#poll();
  }

  async #poll(): Promise<void> {
    if (this.#isChecking) return;
    this.#isChecking = true;
    try {
      this.#freeBytes = await this.#measureFreeBytes();
      this.#updateIsFull();
      await this.#restoreReserve();
    } catch (error) {
      this.#options.notice('Cannot measure the free disk space', { error: String(error) });
    } finally {
      this.#isChecking = false;
    }
  }

  async #measureFreeBytes(): Promise<number> {
    const { disk, directory, others } = this.#options;
    let least = Number.POSITIVE_INFINITY;
    for (const path of [directory, ...others]) {
      least = Math.min(least, await disk.freeBytes(path));
    }
    return least;
  }

  #updateIsFull(): void {
    const { clock, freeBytesMin } = this.#options;
    const freeBytes = this.#freeBytes;
    const refused = this.blocked || clock.monotonic() - this.#lastDiskFullAt < FULL_HOLD_MS;
    const limit = this.#isFull ? freeBytesMin * HYSTERESIS_FACTOR : freeBytesMin;
    this.#setFull(refused || freeBytes < limit, { freeBytes });
  }

  /** Returns true when there was a reserve; its space is free now. */
  async #releaseReserve(): Promise<boolean> {
    if (!this.#hasReserveFile && !(await this.#options.disk.exists(this.#reservePath)))
      return false;
    this.#hasReserveFile = false;
    await this.#options.disk.remove(this.#reservePath);
    this.#options.notice('Disk space reserve released', { path: this.#reservePath });
    return true;
  }

  async #restoreReserve(): Promise<void> {
    const { disk, reserveBytes, freeBytesMin } = this.#options;
    if (this.#hasReserveFile || this.#isFull || reserveBytes === 0) return;
    if (this.#freeBytes < freeBytesMin * HYSTERESIS_FACTOR + reserveBytes) return;
    const file = await disk.open(this.#reservePath, { create: true });
    try {
      while (file.size < reserveBytes) {
        await appendTo(file, [ZERO_CHUNK.subarray(0, reserveBytes - file.size)]);
      }
      this.#hasReserveFile = true;
    } finally {
      await file.close();
      if (!this.#hasReserveFile) await disk.remove(this.#reservePath);
    }
  }
}
