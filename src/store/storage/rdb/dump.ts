// DUMP and FUNCTION DUMP payloads: RDB data, the RDB version (u16), and a CRC-64 of both.

import { STRING_BYTES_MAX } from '../../../base/text/latin1.js';
import { runToEnd } from '../../base/steps.js';
import { DEFAULT_LIMITS, type PackingLimits } from '../../keyspace/packing-limits.js';
import { StreamValue } from '../../keyspace/stream.js';
import type { Value } from '../../keyspace/value.js';
import { Crc64 } from './crc64.js';
import {
  OPCODE,
  RDB_VERSION,
  RDB_VERSION_EXPIRING,
  RDB_VERSION_IDEMPOTENT,
  RDB_VERSION_SHARED,
  RdbError,
  TYPE,
  typeOf,
} from './format.js';
import { RdbInput } from './input.js';
import { RdbOutput } from './output.js';
import { writeStream } from './stream-writer.js';
import { readValue } from './value-reader.js';
import { rdbType, writeLibrary, writeValue } from './value-writer.js';

export { UnsupportedValueError } from './unsupported.js';

const FOOTER_BYTES = 10;

/** The types that Redis 7.0 lacks. */
const VERSIONS_OF_TYPES = new Map<number, number>([
  [TYPE.hashExpiring, RDB_VERSION_EXPIRING],
  [TYPE.stream4, RDB_VERSION_IDEMPOTENT],
]);

/** Values below this size do not grow the output buffer, so it can be reused. */
const REUSE_BELOW_BYTES = 64 * 1024;
/** Reused between calls, because most values are much smaller than an output buffer. */
let reusableOutput: RdbOutput | null = null;

/**
 * Returns the serialised value as a latin1 string, which Redis 7.0 or newer can restore, or 7.4 if
 * fields of a hash expire, or 8.6 if it includes idempotent IDs. Null if it is too long.
 */
export function dumpValue(value: Value, withIdempotency = true): string | null {
  const out = reusableOutput ?? new RdbOutput();
  reusableOutput = null;
  const before = out.bytes;
  const isStream4 = withIdempotency && value instanceof StreamValue && value.idempotency !== null;
  const type = isStream4 ? TYPE.stream4 : rdbType(value);
  out.byte(type);
  if (isStream4) runToEnd(writeStream(out, value, value.idempotency));
  else writeValue(out, value);
  const length = out.bytes - before;
  if (length + FOOTER_BYTES > STRING_BYTES_MAX) return null;
  const body = Buffer.concat(out.drain());
  if (length < REUSE_BELOW_BYTES) {
    out.reuse();
    reusableOutput = out;
  }
  const version = VERSIONS_OF_TYPES.get(type) ?? RDB_VERSION;
  return body.latin1Slice() + footerOf(body, version);
}

/** Whether Redis 7.0 and every later Redis and Valkey can restore a result of `dumpValue`. */
export function isPortableDump(payload: Buffer): boolean {
  return payload.readUInt16LE(payload.length - FOOTER_BYTES) === RDB_VERSION;
}

/** Whether two payloads have the same bytes, apart from their versions and checksums. */
export function haveSameBody(a: Buffer, b: Buffer): boolean {
  return a.compare(b, 0, b.length - FOOTER_BYTES, 0, a.length - FOOTER_BYTES) === 0;
}

export interface RestoreValueOptions {
  readonly limits: Readonly<PackingLimits>;
  /** Unix ms. Hash fields that have expired by then are skipped. */
  readonly now: number;
  /** Accept only the versions that Redis and Valkey have in common. */
  readonly onlyShared: boolean;
  /** Gets the size of each compressed string before it is expanded, and may throw to refuse it. */
  readonly beforeExpansion?: (bytes: number) => void;
}

const DEFAULT_OPTIONS: RestoreValueOptions = {
  limits: DEFAULT_LIMITS,
  now: 0,
  onlyShared: false,
};

/**
 * Decodes a DUMP payload. Returns null when it is damaged or too new, and undefined when all its
 * fields have expired. Throws UnsupportedValueError.
 */
export function restoreValue(
  payload: string,
  { limits, now, onlyShared, beforeExpansion } = DEFAULT_OPTIONS,
): Value | null | undefined {
  if (payload.length < FOOTER_BYTES + 1) return null;
  const bytes = Buffer.from(payload, 'latin1');
  const body = bytes.length - FOOTER_BYTES;
  const version = versionOf(bytes);
  if (version === null || (onlyShared && version > RDB_VERSION_SHARED)) return null;
  try {
    const input = new RdbInput(body, bytes.subarray(0, body));
    input.beforeExpansion = beforeExpansion;
    const type = typeOf(input.byte(), version);
    const value = runToEnd(readValue(input, type, { hint: '', isOwn: false, limits, now }));
    if (input.remaining > 0) return null;
    return value ?? (type > TYPE.stream3 ? undefined : null);
  } catch (error) {
    if (error instanceof RdbError) return null;
    throw error;
  }
}

// Function libraries.

/** `codes` and the result are latin1. */
export function dumpLibraries(codes: readonly string[]): string {
  const out = new RdbOutput();
  for (const code of codes) writeLibrary(out, code);
  const body = Buffer.concat(out.drain());
  return body.latin1Slice() + footerOf(body, RDB_VERSION);
}

/** A complete RDB file that contains these libraries and no keys. */
export function functionsRdb(codes: readonly string[]): Buffer {
  const out = new RdbOutput();
  out.raw(`REDIS00${RDB_VERSION}`);
  for (const code of codes) writeLibrary(out, code);
  out.byte(OPCODE.eof);
  const body = Buffer.concat(out.drain());
  const crc = new Crc64();
  crc.update(body);
  return Buffer.concat([body, crc.digest()]);
}

/** Returns the code of each library, or what is wrong with the payload. */
export function restoreLibraries(payload: string): readonly string[] | string {
  const bytes = Buffer.from(payload, 'latin1');
  if (versionOf(bytes) === null) return 'DUMP payload version or checksum are wrong';
  const length = bytes.length - FOOTER_BYTES;
  const input = new RdbInput(length, bytes.subarray(0, length));
  const codes: string[] = [];
  try {
    while (input.remaining > 0) {
      const type = input.byte();
      if (type === OPCODE.functionPre) return 'Pre-GA function format not supported';
      if (type !== OPCODE.function2) return 'given type is not a function';
      codes.push(input.string());
    }
  } catch (error) {
    if (error instanceof RdbError) return 'Failed loading library payload';
    throw error;
  }
  return codes;
}

// The payload footer.

/** Version and checksum, latin1. */
function footerOf(body: Uint8Array, version: number): string {
  const word = Buffer.from([version, 0]);
  const crc = new Crc64();
  crc.update(body);
  crc.update(word);
  return word.latin1Slice() + crc.digest().latin1Slice();
}

/** The version of a payload; null if it is damaged. All zeros mean that there is no checksum. */
function versionOf(payload: Buffer): number | null {
  const end = payload.length - FOOTER_BYTES;
  if (end < 0) return null;
  const stored = payload.subarray(end + 2);
  const crc = new Crc64();
  crc.update(payload.subarray(0, end + 2));
  const isUnset = stored.every((byte) => byte === 0);
  return isUnset || stored.equals(crc.digest()) ? payload.readUInt16LE(end) : null;
}
