// Writes a snapshot to a temporary file, which LogStore then makes the base. Disk errors are not
// fatal, because the log has the same data. Incremental syncs keep the log's own syncs fast.

import { assert } from '../../base/assert.js';
import { appendTo, type Disk, type DiskFile, syncFile } from '../../platform/files/disk.js';
import type { Clock } from '../../platform/time/clock.js';
import { piecesOf } from './pieces.js';

/** For a snapshot that shares the disk with commits. */
export interface DiskSharing {
  readonly clock: Clock;
  /** True while finishing matters more than the latency of commits. */
  readonly isUrgent: () => boolean;
}

export class SnapshotSink {
  readonly path: string;
  readonly #disk: Disk;
  readonly #sharing: DiskSharing | undefined;
  readonly #interval = new SyncInterval();
  #file: DiskFile | null = null;
  #bytes = 0;
  #unsyncedBytes = 0;
  #finished = false;
  #writing = false;

  constructor(disk: Disk, path: string, sharing?: DiskSharing) {
    this.#sharing = sharing;
    this.#disk = disk;
    this.path = path;
  }

  get bytes(): number {
    return this.#bytes;
  }

  /** Everything is written and synced. */
  get finished(): boolean {
    return this.#finished;
  }

  /** Appends chunks; calls must not overlap. After a DiskError, only `abort` is allowed. */
  async write(chunks: readonly Uint8Array[]): Promise<void> {
    assert(!this.#finished && !this.#writing, 'one snapshot write at a time, before finish');
    this.#writing = true;
    const file = await this.#ensureOpen();
    for (const piece of piecesOf(chunks, () => Math.max(1, this.#bytesUntilSync))) {
      await appendTo(file, piece);
      let bytes = 0;
      for (const chunk of piece) bytes += chunk.length;
      this.#bytes += bytes;
      this.#unsyncedBytes += bytes;
      if (this.#bytesUntilSync <= 0) await this.#sync(file);
    }
    this.#writing = false;
  }

  /** Syncs and closes. */
  async finish(): Promise<void> {
    assert(!this.#writing && !this.#finished, 'finish comes after the last write, and once');
    const file = await this.#ensureOpen();
    await this.#sync(file);
    await file.close();
    this.#finished = true;
  }

  /** Deletes the file. If that fails, the next startup deletes it. */
  async abort(): Promise<void> {
    const file = this.#file;
    this.#file = null;
    if (file === null) return;
    if (!this.#finished) await file.close().catch(() => {});
    await this.#disk.remove(this.path).catch(() => {});
  }

  get #bytesUntilSync(): number {
    const isUrgent = this.#sharing?.isUrgent() ?? true;
    return (isUrgent ? INTERVAL_BYTES_MAX : this.#interval.bytes) - this.#unsyncedBytes;
  }

  async #sync(file: DiskFile): Promise<void> {
    const clock = this.#sharing?.clock;
    const begun = clock?.monotonic() ?? 0;
    await syncFile(file);
    if (clock !== undefined) this.#interval.noteSync(clock.monotonic() - begun);
    this.#unsyncedBytes = 0;
  }

  async #ensureOpen(): Promise<DiskFile> {
    if (this.#file !== null) return this.#file;
    const file = await this.#disk.open(this.path, { create: true });
    if (file.size > 0) await file.truncate(0);
    this.#file = file;
    return file;
  }
}

const INTERVAL_BYTES_MAX = 4 * 2 ** 20;
const INTERVAL_BYTES_MIN = 128 * 1024;
/** A sync may take this long, or this many times as long as the shortest one. */
const TARGET_MS_MIN = 20;
const FIXED_COST_FACTOR = 2;
const GROWTH_FACTOR = 1.1;

/**
 * How much of a snapshot is written between two syncs. A commit waits behind such a sync on the
 * device, so it should be short. But each sync also has a fixed cost, which slows the snapshot.
 */
class SyncInterval {
  /** The first sync is small, so that it shows the fixed cost. */
  bytes = INTERVAL_BYTES_MIN;
  #shortestMs = Number.POSITIVE_INFINITY;

  noteSync(ms: number): void {
    this.#shortestMs = Math.min(this.#shortestMs, ms);
    const targetMs = Math.max(TARGET_MS_MIN, FIXED_COST_FACTOR * this.#shortestMs);
    const bytes = Math.round(this.bytes * Math.min(GROWTH_FACTOR, targetMs / ms));
    this.bytes = Math.min(Math.max(bytes, INTERVAL_BYTES_MIN), INTERVAL_BYTES_MAX);
  }
}
