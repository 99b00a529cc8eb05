// CRC-32 (IEEE 802.3, as in zlib), CRC-32C, SHA-256 and HMAC.

import { createHash, createHmac, timingSafeEqual } from 'node:crypto';
import { crc32 as zlibCrc32 } from 'node:zlib';
import { type CrcFolder, crcFolder, FOLDED_BYTES_MIN } from '../../base/wasm/crc-folding.js';

/** The exponents of a multiple of the CRC-32 polynomial, from the paper in crc-folding.ts. */
const CRC32_MULTIPLE = [300, 155, 117, 89, 0];
/** zlib inverts its seed, so this one starts it from zero. */
const ZERO_STATE = 0xffff_ffff;

/** Undefined until first use. */
let fold: CrcFolder | null | undefined;

/** CRC-32 in [0, 2^32). `seed` is the CRC of the preceding bytes. */
export function crc32(bytes: Uint8Array, seed = 0): number {
  if (bytes.length < FOLDED_BYTES_MIN) return zlibCrc32(bytes, seed);
  // Node's zlib uses the CPU's CRC instructions on ARM, but has no vector code for x86-64.
  if (fold === undefined) fold = process.arch === 'x64' ? crcFolder(CRC32_MULTIPLE) : null;
  return fold === null ? zlibCrc32(bytes, seed) : zlibCrc32(fold(bytes, ~seed, 0), ZERO_STATE);
}

/** Up to this size, a JavaScript loop is faster than a native call. */
const JS_LOOP_BYTES_MAX = 64;

/** CRC-32 of the bytes [start, end). */
export function crc32Within(bytes: Uint8Array, start: number, end: number): number {
  if (end - start > JS_LOOP_BYTES_MAX) return crc32(bytes.subarray(start, end));
  return crcByTable(IEEE_TABLE, bytes, start, end);
}

/** SHA-256 (FIPS 180-4) of a latin1 string, as 64 hexadecimal digits. */
export function sha256(text: string): string {
  return createHash('sha256').update(text, 'latin1').digest('hex');
}

/** HMAC-SHA-256 (RFC 2104) of a text under a secret, as 64 hexadecimal digits. */
export function hmac(secret: string, text: string): string {
  return createHmac('sha256', secret).update(text).digest('hex');
}

/** Constant-time string comparison. It reveals only the lengths. */
export function constantTimeEqual(a: string, b: string): boolean {
  const one = Buffer.from(a);
  const other = Buffer.from(b);
  return one.length === other.length && timingSafeEqual(one, other);
}

/** CRC-32C (Castagnoli, RFC 3720 appendix B.4), which LevelDB uses. */
export function crc32c(bytes: Uint8Array): number {
  return crcByTable(CASTAGNOLI_TABLE, bytes, 0, bytes.length);
}

function crcByTable(table: Int32Array, bytes: Uint8Array, start: number, end: number): number {
  let crc = -1;
  for (let i = start; i < end; i++) crc = table[(crc ^ bytes[i]!) & 0xff]! ^ (crc >>> 8);
  return ~crc >>> 0;
}

function buildCrcTable(polynomial: number): Int32Array {
  return Int32Array.from({ length: 256 }, (_, byte) => {
    let crc = byte;
    for (let bit = 0; bit < 8; bit++) crc = crc & 1 ? (crc >>> 1) ^ polynomial : crc >>> 1;
    return crc;
  });
}

const IEEE_TABLE = buildCrcTable(0xedb88320);
const CASTAGNOLI_TABLE = buildCrcTable(0x82f63b78);
