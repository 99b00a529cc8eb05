// Frames for comparing the members' data:
//
//   digest          number index, u32 high half, u32 low half, u8 wanted, with a CRC
//   snapshotWanted  number index, with a CRC
//
// `digest` has the digest of the sender's data at `index`; with `wanted` it asks for the receiver's
// digest at that index. `snapshotWanted` asks for a snapshot at `index` or later, because the
// sender's data differs from the majority's.

import { crcFrame, openCrcFrame } from './crc-frame.js';
import { FrameKind } from './frame.js';

export interface DigestMessage {
  /** The log index that the digest covers; at least 1. */
  readonly index: number;
  /** Sixteen hexadecimal digits. */
  readonly digest: string;
  readonly wanted: boolean;
}

const DIGEST_BYTES = 17;
const SNAPSHOT_REQUEST_BYTES = 8;

export function encodeDigest({ index, digest, wanted }: DigestMessage): Buffer {
  return crcFrame(FrameKind.digest, DIGEST_BYTES, (writer) => {
    writer.number(index);
    writer.u32(Number.parseInt(digest.slice(0, 8), 16));
    writer.u32(Number.parseInt(digest.slice(8), 16));
    writer.u8(wanted ? 1 : 0);
  });
}

/** Decodes a frame body, or returns an error message. */
export function decodeDigest(body: Buffer): DigestMessage | string {
  const reader = openCrcFrame('digest', body, DIGEST_BYTES);
  if (typeof reader === 'string') return reader;
  const index = reader.number();
  const digest = uint32ToHex(reader.u32()) + uint32ToHex(reader.u32());
  const wanted = reader.u8();
  if (!reader.ok || index < 1) return `digest at index ${index}, expected 1 or more`;
  if (wanted > 1) return `digest with flag ${wanted}, expected 0 or 1`;
  return { index, digest, wanted: wanted === 1 };
}

export function encodeSnapshotWanted(index: number): Buffer {
  return crcFrame(FrameKind.snapshotWanted, SNAPSHOT_REQUEST_BYTES, (writer) =>
    writer.number(index),
  );
}

/** Decodes a frame body, or returns an error message. */
export function decodeSnapshotWanted(body: Buffer): number | string {
  const reader = openCrcFrame('snapshot request', body, SNAPSHOT_REQUEST_BYTES);
  if (typeof reader === 'string') return reader;
  const index = reader.number();
  return reader.ok && index >= 1
    ? index
    : `snapshot request for index ${index}, expected 1 or more`;
}

function uint32ToHex(half: number): string {
  return half.toString(16).padStart(8, '0');
}
