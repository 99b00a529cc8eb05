// Writes frames to the ring file. A sync of a growing file also commits its size, which takes three
// device writes in a row on ext4. Overwriting blocks that were written before takes one.
// Invariants: a frame is overwritten only after it was freed; each start fills a new file, so the
// ring never has frames of two runs.

import { assert } from '../../../base/assert.js';
import { appendTo, type Disk, type DiskFile, syncFile } from '../../../platform/files/disk.js';
import {
  encodeFrame,
  type FrameTarget,
  RING_NAME,
  SECTOR_BYTES,
  sectorsFor,
  unusedBlock,
} from './frame.js';

/** A frame fills at most a quarter of the ring. */
export const RING_BYTES = 8 * 2 ** 20;

export class CommitRing {
  /** The number of sectors that all frames so far have used. */
  position = 0;
  readonly file: DiskFile;
  /** No frame begins at or after this sector. The file has room for the rest of the last frame. */
  readonly #capacity: number;
  readonly #frameSectorsMax: number;
  readonly #room: Buffer;
  #freedPosition = 0;
  #nextSector = 0;
  #lastSeq = 0;

  private constructor(file: DiskFile) {
    const sectors = file.size / SECTOR_BYTES;
    this.file = file;
    this.#frameSectorsMax = sectors / 4;
    this.#capacity = sectors - this.#frameSectorsMax;
    this.#room = Buffer.allocUnsafeSlow(this.#frameSectorsMax * SECTOR_BYTES);
  }

  /** Rejects with DiskError. */
  static async create(disk: Disk, directory: string, bytes: number): Promise<CommitRing> {
    assert(bytes > 0 && bytes % 2 ** 14 === 0, 'a quarter of the ring is a whole number of blocks');
    const path = `${directory}/${RING_NAME}`;
    const temporary = `${directory}/temp-${RING_NAME}`;
    try {
      await fill(disk, temporary, bytes);
      await disk.rename(temporary, path);
    } catch (error) {
      await disk.remove(temporary);
      throw error;
    }
    await disk.syncDirectory(directory);
    return new CommitRing(await disk.open(path, { create: false, inPlace: true }));
  }

  get isHalfFull(): boolean {
    return this.position - this.#freedPosition >= this.#capacity / 2;
  }

  hasRoomFor(length: number): boolean {
    const freeSectors = this.#capacity - (this.position - this.#freedPosition);
    return sectorsFor(length) <= Math.min(freeSectors, this.#frameSectorsMax);
  }

  /** Frees the frames before `position`, whose bytes are now synced in their segment. */
  free(position: number): void {
    assert(position >= this.#freedPosition, 'frames are freed in order');
    assert(position <= this.position, 'only written frames are freed');
    this.#freedPosition = position;
  }

  /** Writes a frame without syncing it. After a DiskError, the next frame takes the same place. */
  write(target: FrameTarget, buffers: readonly Uint8Array[]): void {
    assert(this.hasRoomFor(target.length), 'a frame overwrites only freed frames');
    assert(target.offset >= target.synced.size, 'a frame follows the synced part of its segment');
    const sectors = sectorsFor(target.length);
    const firstSector = this.#nextSector;
    const nextSector = firstSector + sectors < this.#capacity ? firstSector + sectors : 0;
    const place = { seq: ++this.#lastSeq, firstSector, nextSector };
    assert((firstSector + sectors) * SECTOR_BYTES <= this.file.size, 'the ring never grows');
    const frame = encodeFrame(this.#room, place, target, buffers);
    this.file.overwrite(firstSector * SECTOR_BYTES, frame);
    this.#nextSector = nextSector;
    this.position += sectors;
  }
}

async function fill(disk: Disk, path: string, bytes: number): Promise<void> {
  const file = await disk.open(path, { create: true });
  try {
    if (file.size > 0) await file.truncate(0);
    // Linux caches a large write in one large folio, and would count all of it as dirty per frame.
    const block = unusedBlock();
    while (file.size < bytes) await appendTo(file, [block]);
    await syncFile(file);
  } finally {
    await file.close();
  }
}
