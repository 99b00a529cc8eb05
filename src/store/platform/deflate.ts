// Raw DEFLATE (RFC 1951) of independent blocks, at the fastest level.

import { promisify } from 'node:util';
import { constants, deflateRaw, deflateRawSync, inflateRawSync, type ZlibOptions } from 'node:zlib';
import { concurrencyLimit } from '../../base/async/concurrency-limit.js';

/** The log's writes and syncs share the four threads of Node's pool, and must not wait for zlib. */
const threadPoolPermits = concurrencyLimit(2);
/** With this much spare room, zlib finishes a block in one call. */
const SPARE_BYTES = 512;

export function deflateNow(block: Uint8Array): Buffer {
  return deflateRawSync(block, optionsFor(block));
}

export function deflateInPool(block: Uint8Array): Promise<Buffer> {
  return threadPoolPermits(() => promisify(deflateRaw)(block, optionsFor(block)));
}

/** Null unless the block inflates to exactly `length` bytes. Inflation stops beyond that length. */
export function inflateExactly(block: Uint8Array, length: number): Buffer | null {
  try {
    const options = { chunkSize: length + SPARE_BYTES, maxOutputLength: length };
    const bytes = inflateRawSync(block, options);
    return bytes.length === length ? bytes : null;
  } catch {
    return null;
  }
}

function optionsFor(block: Uint8Array): ZlibOptions {
  return { level: constants.Z_BEST_SPEED, chunkSize: block.length + SPARE_BYTES };
}
