// Compression of a link between zones. The dialer cuts its stream of frames into blocks, and sends
// each block as a frame of its own:
//
//   deflatedBlock  u32 inflated length, raw DEFLATE data
//   storedBlock    the bytes unchanged
//
// A frame may span blocks. The frames inside keep their checksums, so blocks need none.

import { inflateExactly } from '../platform/deflate.js';
import { BODY_OFFSET, FrameKind, frameHead } from './frame.js';
import type { MemberProfile } from './handshake.js';

/** The compression that a member offers in its handshake, unless compression is off. */
export const DEFLATE = 'deflate';
/** Inflating a block of this size takes one or two milliseconds. */
export const BLOCK_BYTES_MAX = 512 * 1024;
const LENGTH_BYTES = 4;

type CompressionOffer = Pick<MemberProfile, 'zone' | 'compression'>;

/** A link is compressed if both members offer it and are known to be in different zones. */
export function isCompressed(one: CompressionOffer, other: CompressionOffer): boolean {
  if (one.compression !== DEFLATE || other.compression !== DEFLATE) return false;
  return Boolean(one.zone) && Boolean(other.zone) && one.zone !== other.zone;
}

export function isBlock(kind: number): boolean {
  return kind === FrameKind.deflatedBlock || kind === FrameKind.storedBlock;
}

export function encodeStored(block: Uint8Array): Uint8Array[] {
  return [frameHead(FrameKind.storedBlock, block.length, 0), block];
}

export function encodeDeflated(deflated: Uint8Array, inflatedLength: number): Uint8Array[] {
  const head = frameHead(FrameKind.deflatedBlock, LENGTH_BYTES + deflated.length, LENGTH_BYTES);
  head.writeUInt32LE(inflatedLength, BODY_OFFSET);
  // Copy the data: zlib's buffer is oversized, and a slow link would keep it alive for long.
  return [Buffer.concat([head, deflated])];
}

/** Returns the block's bytes, or an error message. */
export function decodeBlock(kind: number, body: Buffer): Buffer | string {
  if (kind === FrameKind.storedBlock) return body;
  const length = body.length < LENGTH_BYTES ? 0 : body.readUInt32LE(0);
  if (length < 1 || length > BLOCK_BYTES_MAX) {
    return `compressed block of ${length} bytes, expected 1 to ${BLOCK_BYTES_MAX}`;
  }
  return inflateExactly(body.subarray(LENGTH_BYTES), length) ?? 'damaged compressed block';
}
