// Small frames followed by a CRC-32 of their body. TCP's checksum misses one damaged segment in
// 65,536, and a wrong bit here could replace good data, refuse writes or remove the wrong member.

import { assert } from '../../base/assert.js';
import { parseJson } from '../../base/text/json.js';
import { crc32 } from '../../platform/crypto/checksum.js';
import { FieldReader, FieldWriter } from './fields.js';
import { BODY_OFFSET, type FrameKindCode, frameHead } from './frame.js';

export const CRC_BYTES = 4;

/** Makes a frame with `bytes` bytes of fields, written by `write`. */
export function crcFrame(
  kind: FrameKindCode,
  bytes: number,
  write: (writer: FieldWriter) => void,
): Buffer {
  const frame = frameHead(kind, bytes + CRC_BYTES, bytes + CRC_BYTES);
  const writer = new FieldWriter(frame, BODY_OFFSET);
  write(writer);
  assert(writer.at === BODY_OFFSET + bytes, 'frame fields must fill the declared size');
  writer.u32(crc32(frame.subarray(BODY_OFFSET, writer.at)));
  return frame;
}

/** Makes a frame with `value` as JSON. */
export function crcJsonFrame(kind: FrameKindCode, value: object): Buffer {
  const json = Buffer.from(JSON.stringify(value), 'utf8');
  const crc = Buffer.allocUnsafe(CRC_BYTES);
  crc.writeUInt32LE(crc32(json), 0);
  return Buffer.concat([frameHead(kind, json.length + CRC_BYTES, 0), json, crc]);
}

/** Returns the JSON object in a frame body, or an error message that mentions `name`. */
export function openCrcJson(
  name: string,
  body: Buffer,
): Readonly<Record<string, unknown>> | string {
  const at = body.length - CRC_BYTES;
  if (at < 0) return `${name} of ${body.length} bytes, expected at least ${CRC_BYTES}`;
  const json = body.subarray(0, at);
  if (body.readUInt32LE(at) !== crc32(json)) return `${name} with a wrong CRC`;
  const value = parseJson(json.toString());
  return typeof value === 'object' && value !== null ? { ...value } : `malformed ${name}`;
}

/** Returns a reader for `bytes` bytes of fields, or an error message that mentions `name`. */
export function openCrcFrame(name: string, body: Buffer, bytes: number): FieldReader | string {
  const expected = bytes + CRC_BYTES;
  if (body.length !== expected) return `${name} of ${body.length} bytes, expected ${expected}`;
  const fields = body.subarray(0, bytes);
  const intact = body.readUInt32LE(bytes) === crc32(fields);
  return intact ? new FieldReader(fields) : `${name} with a wrong CRC`;
}
