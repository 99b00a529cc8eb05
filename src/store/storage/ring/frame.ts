// The format of the commit ring. A frame is a copy of one commit round, and fills whole blocks, so
// that no write touches the block of an earlier frame. Sectors reach the disk in any order, so each
// one repeats the frame's header and has its own checksum. After a power cut, a torn frame has
// valid sectors of an older frame, whereas damage gives an invalid sector.

import { assert } from '../../../base/assert.js';
import { crc32, crc32Within } from '../../../platform/crypto/checksum.js';

export const RING_NAME = 'helios.ring';
export const SECTOR_BYTES = 512;
export const BLOCK_SECTORS = 8;
/** The beginning of a record, up to the end of its checksum. */
export const ANCHOR_BYTES = 22;

/** The positions of a sector's fields, which are little-endian. */
const AT = {
  sectorCrc: 0,
  seq: 4,
  firstSector: 10,
  nextSector: 12,
  segment: 14,
  offset: 20,
  length: 26,
  crc: 30,
  syncedSize: 34,
  anchorOffset: 40,
  anchorCrc: 46,
  payload: 50,
} as const;
const PAYLOAD_BYTES = SECTOR_BYTES - AT.payload;

/** The synced part of a segment. A record in it, the anchor, tells this log from any other. */
export interface SyncPoint {
  readonly size: number;
  readonly anchorOffset: number;
  readonly anchorCrc: number;
}

/** Where a frame's bytes belong. */
export interface FrameTarget {
  /** The sequence number of the segment. */
  readonly segment: number;
  readonly offset: number;
  readonly length: number;
  readonly synced: SyncPoint;
}

/** Where a frame is in the ring, and where the next one begins. */
export interface FramePlace {
  /** Counts from 1 in each ring file. Unused sectors have 0. */
  readonly seq: number;
  readonly firstSector: number;
  readonly nextSector: number;
}

export interface FrameHeader extends FrameTarget, FramePlace {
  /** The checksum of the frame's bytes. */
  readonly crc: number;
}

export function sectorsFor(length: number): number {
  return BLOCK_SECTORS * Math.ceil(length / (BLOCK_SECTORS * PAYLOAD_BYTES));
}

export function anchorCrcOf(record: Uint8Array): number {
  return crc32Within(record, 0, Math.min(ANCHOR_BYTES, record.length));
}

/** Unused sectors have a checksum too, so that a zeroed sector counts as damage. */
export function unusedBlock(): Buffer {
  const sector = Buffer.alloc(SECTOR_BYTES);
  sealSector(sector, 0);
  return Buffer.alloc(BLOCK_SECTORS * SECTOR_BYTES, sector);
}

/** Returns the part of `room` that holds the frame. */
export function encodeFrame(
  room: Buffer,
  place: FramePlace,
  target: FrameTarget,
  buffers: readonly Uint8Array[],
): Buffer {
  const frame = room.subarray(0, sectorsFor(target.length) * SECTOR_BYTES);
  // To avoid an allocation, the bytes are gathered at the frame's end, and then spread forward.
  const start = frame.length - target.length;
  let end = start;
  for (const buffer of buffers) {
    frame.set(buffer, end);
    end += buffer.length;
  }
  assert(end === frame.length, 'a frame holds its whole round');
  writeHeader(frame, place, target, crc32Within(frame, start, end));
  let at = 0;
  for (let from = start; from < end; from += PAYLOAD_BYTES, at += SECTOR_BYTES) {
    frame.copyWithin(at, 0, AT.payload);
    frame.copyWithin(at + AT.payload, from, from + PAYLOAD_BYTES);
    if (end - from < PAYLOAD_BYTES) frame.fill(0, at + AT.payload + end - from, at + SECTOR_BYTES);
    sealSector(frame, at);
  }
  // Copies of the first sector pad the block, because they need no new checksum.
  for (; at < frame.length; at += SECTOR_BYTES) frame.copyWithin(at, 0, SECTOR_BYTES);
  return frame;
}

/** Null if the sector is damaged or missing. */
export function decodeSector(ring: Buffer, sector: number): FrameHeader | null {
  const bytes = ring.subarray(sector * SECTOR_BYTES, (sector + 1) * SECTOR_BYTES);
  if (bytes.length < SECTOR_BYTES) return null;
  if (bytes.readUInt32LE(AT.sectorCrc) !== crc32Within(bytes, AT.seq, SECTOR_BYTES)) return null;
  return {
    seq: bytes.readUIntLE(AT.seq, 6),
    firstSector: bytes.readUInt16LE(AT.firstSector),
    nextSector: bytes.readUInt16LE(AT.nextSector),
    segment: bytes.readUIntLE(AT.segment, 6),
    offset: bytes.readUIntLE(AT.offset, 6),
    length: bytes.readUInt32LE(AT.length),
    crc: bytes.readUInt32LE(AT.crc),
    synced: {
      size: bytes.readUIntLE(AT.syncedSize, 6),
      anchorOffset: bytes.readUIntLE(AT.anchorOffset, 6),
      anchorCrc: bytes.readUInt32LE(AT.anchorCrc),
    },
  };
}

/** Null if the bytes do not match the frame's checksum. */
export function decodeFrame(ring: Buffer, header: FrameHeader): Buffer | null {
  const parts = Array.from({ length: sectorsFor(header.length) }, (_, sector) => {
    const at = (header.firstSector + sector) * SECTOR_BYTES;
    return ring.subarray(at + AT.payload, at + SECTOR_BYTES);
  });
  const bytes = Buffer.concat(parts, header.length);
  return crc32(bytes) === header.crc ? bytes : null;
}

function writeHeader(sector: Buffer, place: FramePlace, target: FrameTarget, crc: number): void {
  sector.writeUIntLE(place.seq, AT.seq, 6);
  sector.writeUInt16LE(place.firstSector, AT.firstSector);
  sector.writeUInt16LE(place.nextSector, AT.nextSector);
  sector.writeUIntLE(target.segment, AT.segment, 6);
  sector.writeUIntLE(target.offset, AT.offset, 6);
  sector.writeUInt32LE(target.length, AT.length);
  sector.writeUInt32LE(crc, AT.crc);
  sector.writeUIntLE(target.synced.size, AT.syncedSize, 6);
  sector.writeUIntLE(target.synced.anchorOffset, AT.anchorOffset, 6);
  sector.writeUInt32LE(target.synced.anchorCrc, AT.anchorCrc);
}

function sealSector(bytes: Buffer, at: number): void {
  bytes.writeUInt32LE(crc32Within(bytes, at + AT.seq, at + SECTOR_BYTES), at + AT.sectorCrc);
}
