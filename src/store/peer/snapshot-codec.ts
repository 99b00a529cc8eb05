// Frames for sending a snapshot, one per `bulk` connection:
//
//   snapshotBegin     sender: JSON {term, meta, bytes, checksum}
//   snapshotProgress  receiver: number offset, with a CRC. Continue from this offset
//   snapshotChunk     sender: u32 crc32, number offset, bytes. In order and without gaps
//   snapshotEnd       sender: empty. Receiver: JSON {reason}, which is empty on success
//
// After a lost connection the sender starts again, and the receiver tells how much it already has
// of the same snapshot.

import { parseJson } from '../../base/text/json.js';
import { isCount } from '../../base/text/numbers.js';
import { crc32 } from '../../platform/crypto/checksum.js';
import { membershipFrom } from '../raft/membership-json.js';
import type { SnapshotMeta } from '../raft/types.js';
import { crcFrame, openCrcFrame } from './crc-frame.js';
import { FieldReader, FieldWriter } from './fields.js';
import { BODY_OFFSET, FrameKind, frameHead } from './frame.js';
import { encodeJson } from './handshake.js';

export interface SnapshotBegin {
  /** The sender's current term. */
  readonly term: number;
  readonly meta: SnapshotMeta;
  readonly bytes: number;
  /** CRC-64 of the file: its last eight bytes, as hexadecimal digits. */
  readonly checksum: string;
}

const PROGRESS_BYTES = 8;

/** True if a partial transfer of `a` can be resumed from `b`. */
export function isSameSnapshot(a: SnapshotBegin, b: SnapshotBegin): boolean {
  return (
    a.meta.index === b.meta.index &&
    a.meta.term === b.meta.term &&
    a.bytes === b.bytes &&
    a.checksum === b.checksum
  );
}

export function encodeBegin(begin: SnapshotBegin): Buffer {
  return encodeJson(FrameKind.snapshotBegin, begin);
}

export function decodeBegin(body: Buffer): SnapshotBegin | string {
  const { term, meta, bytes, checksum } = (parseJson(body.toString()) ??
    {}) as Partial<SnapshotBegin>;
  const membership = membershipFrom(meta?.membership);
  const hasPosition = isCount(meta?.index) && isCount(meta.term);
  if (membership === null || !hasPosition || !isCount(term) || !isCount(bytes)) {
    return 'malformed snapshot header';
  }
  if (typeof checksum !== 'string' || !/^[0-9a-f]{16}$/.test(checksum)) {
    return 'snapshot header without a checksum';
  }
  return { term, meta: { index: meta.index, term: meta.term, membership }, bytes, checksum };
}

export function encodeChunk(offset: number, bytes: Buffer): Buffer[] {
  const head = frameHead(FrameKind.snapshotChunk, 12 + bytes.length, 12);
  const writer = new FieldWriter(head, BODY_OFFSET);
  writer.u32(crc32(bytes));
  writer.number(offset);
  return [head, bytes];
}

export function decodeChunk(body: Buffer): { offset: number; bytes: Buffer } | string {
  const reader = new FieldReader(body);
  const sum = reader.u32();
  const offset = reader.number();
  const bytes = reader.rest();
  if (!reader.ok || bytes.length === 0) return 'malformed snapshot chunk';
  return crc32(bytes) === sum ? { offset, bytes } : `damaged snapshot chunk at ${offset}`;
}

export function encodeProgress(offset: number): Buffer {
  return crcFrame(FrameKind.snapshotProgress, PROGRESS_BYTES, (writer) => writer.number(offset));
}

export function decodeProgress(body: Buffer): number | string {
  const reader = openCrcFrame('snapshot progress', body, PROGRESS_BYTES);
  if (typeof reader === 'string') return reader;
  const offset = reader.number();
  return reader.ok && offset >= 0 ? offset : 'snapshot progress with an offset out of range';
}

export function encodeEnd(): Buffer {
  return frameHead(FrameKind.snapshotEnd, 0, 0);
}

/** The receiver's answer: why the snapshot was refused, or an empty string. */
export function encodeSnapshotAck(reason: string): Buffer {
  return encodeJson(FrameKind.snapshotEnd, { reason });
}

export function decodeSnapshotAck(body: Buffer): string {
  const { reason } = (parseJson(body.toString()) ?? {}) as { reason?: unknown };
  return typeof reason === 'string' ? reason : 'malformed snapshot acknowledgement';
}
