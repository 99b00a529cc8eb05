// CRC-64 as used in RDB files and DUMP payloads: Jones polynomial, reflected, initial value 0, no
// final xor. It uses two 32-bit halves and eight bytes per step, because bigint arithmetic would be
// fifty times slower.

import { type CrcFolder, crcFolder, FOLDED_BYTES_MIN } from '../../../base/wasm/crc-folding.js';

/** 0xad93d23594c935a9 with its bits reversed. */
const POLYNOMIAL_HIGH = 0x95ac9329;
const POLYNOMIAL_LOW = 0xac4bc9b5;
/** The exponents of a multiple of the polynomial, found by information set decoding. */
const SPARSE_MULTIPLE = [280, 265, 240, 212, 184, 151, 90, 82, 78, 55, 28, 20, 0];

/** Undefined until first use. */
let fold: CrcFolder | null | undefined;

/** The entry at k * 256 + b is the CRC of byte b followed by k zero bytes. */
const LOW = new Int32Array(8 * 256);
const HIGH = new Int32Array(8 * 256);
fillTables();

export class Crc64 {
  #low = 0;
  #high = 0;

  /** Adds the bytes in [start, end). */
  update(bytes: Uint8Array, start = 0, end = bytes.length): void {
    const isLong = end - start >= FOLDED_BYTES_MIN;
    if (isLong && fold === undefined) fold = crcFolder(SPARSE_MULTIPLE);
    if (!isLong || !fold) {
      this.#updateByTable(bytes, start, end);
      return;
    }
    const rest = fold(bytes.subarray(start, end), this.#low, this.#high);
    this.#low = 0;
    this.#high = 0;
    this.#updateByTable(rest, 0, rest.length);
  }

  #updateByTable(bytes: Uint8Array, start: number, end: number): void {
    let low = this.#low;
    let high = this.#high;
    let at = start;
    const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
    for (; at + 8 <= end; at += 8) {
      const a = low ^ view.getInt32(at, true);
      const b = high ^ view.getInt32(at + 4, true);
      const i0 = 1792 + (a & 255);
      const i1 = 1536 + ((a >>> 8) & 255);
      const i2 = 1280 + ((a >>> 16) & 255);
      const i3 = 1024 + (a >>> 24);
      const i4 = 768 + (b & 255);
      const i5 = 512 + ((b >>> 8) & 255);
      const i6 = 256 + ((b >>> 16) & 255);
      const i7 = b >>> 24;
      low = LOW[i0]! ^ LOW[i1]! ^ LOW[i2]! ^ LOW[i3]! ^ LOW[i4]! ^ LOW[i5]! ^ LOW[i6]! ^ LOW[i7]!;
      high =
        HIGH[i0]! ^
        HIGH[i1]! ^
        HIGH[i2]! ^
        HIGH[i3]! ^
        HIGH[i4]! ^
        HIGH[i5]! ^
        HIGH[i6]! ^
        HIGH[i7]!;
    }
    for (; at < end; at++) {
      const entry = (low ^ bytes[at]!) & 255;
      low = ((low >>> 8) | (high << 24)) ^ LOW[entry]!;
      high = (high >>> 8) ^ HIGH[entry]!;
    }
    this.#low = low;
    this.#high = high;
  }

  /** The eight bytes stored in RDB files, little endian. */
  digest(): Buffer {
    const bytes = Buffer.allocUnsafe(8);
    bytes.writeInt32LE(this.#low, 0);
    bytes.writeInt32LE(this.#high, 4);
    return bytes;
  }
}

function fillTables(): void {
  for (let byte = 0; byte < 256; byte++) {
    let low = byte;
    let high = 0;
    for (let bit = 0; bit < 8; bit++) {
      const carry = (low & 1) !== 0;
      low = (low >>> 1) | (high << 31);
      high = high >>> 1;
      if (carry) {
        low ^= POLYNOMIAL_LOW;
        high ^= POLYNOMIAL_HIGH;
      }
    }
    LOW[byte] = low;
    HIGH[byte] = high;
  }
  for (let i = 256; i < 2048; i++) {
    const low = LOW[i - 256]!;
    const high = HIGH[i - 256]!;
    const entry = low & 255;
    LOW[i] = ((low >>> 8) | (high << 24)) ^ LOW[entry]!;
    HIGH[i] = (high >>> 8) ^ HIGH[entry]!;
  }
}
