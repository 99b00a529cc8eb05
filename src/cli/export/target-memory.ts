// Keeps an export below the destination's `maxmemory`, beyond which the server would evict the keys
// of other applications.

import { isString, type Value, valueBytes } from '../../store/keyspace/value.js';
import { CliError } from '../frame/errors.js';
import { type DumpedPage, pageBytes } from '../import/key-scan.js';
import { decodeDump } from '../import/large-values.js';
import type { ExportDestination } from './destination.js';

/** What Redis needs for a key besides its name and value: at least, and with an expiry at most. */
const KEY_BYTES = { least: 50, most: 200 };
/** An element outside a listpack has a hash table entry, and perhaps a node in a skip list. */
const ELEMENT_BYTES_MAX = 110;
/** The allocator rounds a size up by this factor at most. */
const ROUNDING_MAX = 1.25;

/** The size in Redis depends on its version and on its limits for listpacks. */
export function sizeRange(key: Buffer, value: Value): { least: number; most: number } {
  const bytes = key.length + valueBytes(value);
  const elements = isString(value) ? 0 : value.type === 'list' ? value.length / 8 : value.size;
  const most = KEY_BYTES.most + ROUNDING_MAX * bytes + ELEMENT_BYTES_MAX * elements;
  return { least: KEY_BYTES.least + bytes, most };
}

export class MemoryWatch {
  readonly #destination: ExportDestination;
  readonly #hasLimit: boolean;
  readonly #evictedKeys: number;
  #pageBytesMax = 0;

  private constructor(destination: ExportDestination, hasLimit: boolean, evictedKeys: number) {
    this.#destination = destination;
    this.#hasLimit = hasLimit;
    this.#evictedKeys = evictedKeys;
  }

  static async start(destination: ExportDestination): Promise<MemoryWatch> {
    const hasLimit = (await destination.freeBytes()) < Infinity;
    return new MemoryWatch(destination, hasLimit, await evictedKeys(destination));
  }

  /** The server's buffers hold a page too, now and during the comparison. */
  async checkRoomFor(page: DumpedPage): Promise<void> {
    if (!this.#hasLimit) return;
    this.#pageBytesMax = Math.max(this.#pageBytesMax, pageBytes(page));
    let needed = 2 * this.#pageBytesMax;
    for (const { key, dump } of page) {
      const value = dump === null ? undefined : decodeDump(key.latin1Slice(), dump.latin1Slice());
      if (value !== undefined) needed += sizeRange(key, value).most;
    }
    if (needed <= (await this.#destination.freeBytes())) return;
    throw new CliError(`${this.#destination.server.address} is out of memory: raise its maxmemory`);
  }

  /** Other clients may have filled the server meanwhile. */
  async checkNoEviction(): Promise<void> {
    const count = (await evictedKeys(this.#destination)) - this.#evictedKeys;
    if (count <= 0) return;
    const { address } = this.#destination.server;
    throw new CliError(`${address} has evicted ${count} keys meanwhile: raise its maxmemory`);
  }
}

async function evictedKeys({ server }: ExportDestination): Promise<number> {
  return Number((await server.info()).evicted_keys ?? 0);
}
