// Reads packed collections, which RDB stores as strings.

import type { ByteSpan } from '../../../base/text/latin1.js';
import { checkListpack, Listpack } from '../../keyspace/listpack.js';
import type { RdbInput } from './input.js';
import { PackedError, type PackedReader } from './packed.js';

/** Decodes a blob. Errors include its offset. */
export function decodeBlob<T>(input: RdbInput, read: (blob: Buffer) => T): T {
  const start = input.offset;
  const blob = input.blob();
  try {
    return read(blob);
  } catch (error) {
    if (!(error instanceof PackedError)) throw error;
    input.seek(start);
    throw input.fail(error.message);
  }
}

const sharedSpan: ByteSpan = { bytes: Buffer.alloc(0), start: 0, end: 0 };

/** Reads and validates a blob without copying it. */
export function readValidBlob(
  input: RdbInput,
  check: (blob: ByteSpan) => string | null,
  span = sharedSpan,
): ByteSpan {
  const start = input.offset;
  input.span(span);
  const wrong = check(span);
  if (wrong === null) return span;
  input.seek(start);
  throw input.fail(wrong);
}

/** The result points into the input, whose memory is reused, until it is stored or kept. */
export function borrowListpack(input: RdbInput): Listpack {
  const { bytes, start, end } = readValidBlob(input, checkListpack);
  return new Listpack(bytes, start, end - start);
}

/** Returns the entries as strings. Throws PackedError. */
export const readListpack: PackedReader = (bytes) => {
  const wrong = checkListpack({ bytes, start: 0, end: bytes.length });
  if (wrong !== null) throw new PackedError(wrong);
  const listpack = new Listpack(bytes, 0, bytes.length);
  const entries: string[] = [];
  for (let at = listpack.first; at < listpack.end; at = listpack.next(at)) {
    entries.push(listpack.text(at));
  }
  return entries;
};
