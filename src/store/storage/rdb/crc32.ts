// CRC-32 with the interface of Crc64.

import { crc32 } from '../../../platform/checksum.js';

export class Crc32 {
  #crc = 0;

  /** Adds the bytes in [start, end). */
  update(bytes: Uint8Array, start = 0, end = bytes.length): void {
    this.#crc = crc32(bytes.subarray(start, end), this.#crc);
  }

  /** Four bytes, big endian. */
  digest(): Buffer {
    const bytes = Buffer.allocUnsafe(4);
    bytes.writeUInt32BE(this.#crc);
    return bytes;
  }
}
