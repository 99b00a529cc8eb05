// Makes what was appended to the current segment durable: with a frame in the commit ring if
// possible, and otherwise with a sync of the segment. A background sync frees the ring's frames.
// Invariants: every byte before a frame is synced or framed; the segment has one sync at a time,
// because the kernel reports a failure to only one of two.

import { assert } from '../../base/assert.js';
import type { DiskFile } from '../../platform/files/disk.js';
import { isDiskFull } from '../../platform/files/disk-fault.js';
import type { CommitRing } from './ring/commit-ring.js';
import { anchorCrcOf, type SyncPoint } from './ring/frame.js';

export interface OpenSegment {
  readonly seq: number;
  readonly file: DiskFile;
}

/** Callers wait for `done` before they append, commit or sync again. */
export class SegmentSync {
  /** May change only while `isSynced`. */
  ring: CommitRing | null = null;
  /** Called instead of `done`, or for a background sync. */
  readonly #onError: (error: Error) => void;
  #segment: OpenSegment;
  /** The ends of the last rounds that are written, synced or framed, and synced. */
  #written: SyncPoint | null = null;
  #durable: SyncPoint | null = null;
  #synced: SyncPoint | null = null;
  #isSyncing = false;
  /** The callback of a sync that waits for the background sync. */
  #queuedSync: (() => void) | null = null;

  constructor(segment: OpenSegment, onError: (error: Error) => void) {
    this.#segment = segment;
    this.#onError = onError;
  }

  /** True if the segment is durable without the ring. */
  get isSynced(): boolean {
    return this.#synced === this.#written;
  }

  switchTo(segment: OpenSegment): void {
    assert(this.isSynced, 'a segment is synced before the next one begins');
    this.#segment = segment;
    this.#written = null;
    this.#durable = null;
    this.#synced = null;
  }

  /** Call after a round was appended at `offset`. */
  noteWritten(offset: number, firstRecord: Uint8Array): void {
    const { size } = this.#segment.file;
    assert(offset === (this.#written?.size ?? offset), 'a round begins where the last one ended');
    this.#written = { size, anchorOffset: offset, anchorCrc: anchorCrcOf(firstRecord) };
  }

  /** Makes everything durable. `buffers` are those of the last round. */
  commit(buffers: readonly Uint8Array[], done: () => void): void {
    const { ring } = this;
    const synced = this.#synced;
    const { size, anchorOffset: offset } = this.#written!;
    const length = size - offset;
    // The first round of each segment and each run is synced, and becomes the anchor of the frames.
    if (synced === null || this.#durable!.size !== offset || !ring?.hasRoomFor(length)) {
      this.sync(done);
      return;
    }
    try {
      ring.write({ segment: this.#segment.seq, offset, length, synced }, buffers);
    } catch (error) {
      // On a copy-on-write file system, even an overwrite needs space.
      if (isDiskFull(error)) this.sync(done);
      else this.#onError(error as Error);
      return;
    }
    ring.file.sync((error) => {
      if (error !== null) return this.#onError(error);
      this.#durable = this.#written;
      assert(this.#durable?.size === size, 'nothing is appended while a frame is synced');
      if (ring.isHalfFull && !this.#isSyncing) this.#syncSegment(() => this.#startQueuedSync());
      done();
    });
  }

  /** Syncs the segment itself. */
  sync(done: () => void): void {
    if (this.#isSyncing) {
      assert(this.#queuedSync === null, 'at most one sync waits for the background sync');
      this.#queuedSync = done;
      return;
    }
    this.#syncSegment(() => {
      assert(this.isSynced, 'nothing is appended while a caller waits for a sync');
      this.#durable = this.#written;
      done();
    });
  }

  #startQueuedSync(): void {
    const done = this.#queuedSync;
    this.#queuedSync = null;
    if (done !== null) this.sync(done);
  }

  /** A sync covers only what was written before it began. */
  #syncSegment(done: () => void): void {
    assert(!this.#isSyncing, 'a segment has one sync at a time');
    const written = this.#written;
    const position = this.ring?.position ?? 0;
    this.#isSyncing = true;
    this.#segment.file.sync((error) => {
      if (error !== null) return this.#onError(error);
      this.#isSyncing = false;
      this.#synced = written;
      this.ring?.free(position);
      done();
    });
  }
}
