// A small set of keys in insertion order. Every script call adds to one. A `Set` would take 5 % of
// a short script's time, because it frees its table when it is emptied, and then has to grow again.

import { assert } from '../../../base/assert.js';
import { textHash } from '../../keyspace/text-hash.js';

export const GENERATION_KEYS = 128;
const BUCKETS = 2 * GENERATION_KEYS;

export class KeyGeneration {
  size = 0;
  /** Only the first `size` keys are valid. */
  readonly #keys: string[] = [];
  readonly #hashes = new Int32Array(GENERATION_KEYS);
  /** With linear probing. A bucket has the position of a key plus 1, or 0 if it is free. */
  readonly #buckets = new Uint8Array(BUCKETS);

  keys(): string[] {
    return this.#keys.slice(0, this.size);
  }

  has(key: string): boolean {
    return this.#buckets[this.#bucketOf(key, textHash(key) | 0)] !== 0;
  }

  add(key: string): void {
    const hash = textHash(key) | 0;
    const bucket = this.#bucketOf(key, hash);
    if (this.#buckets[bucket] !== 0) return;
    assert(this.size < GENERATION_KEYS, 'a full generation takes no key');
    this.#keys[this.size] = key;
    this.#hashes[this.size] = hash;
    this.#buckets[bucket] = ++this.size;
  }

  delete(key: string): void {
    this.reset(this.keys().filter((other) => other !== key));
  }

  reset(keys: readonly string[] = []): void {
    this.size = 0;
    this.#buckets.fill(0);
    for (const key of keys) this.add(key);
  }

  /** The bucket that has the key, or the free one where it belongs. */
  #bucketOf(key: string, hash: number): number {
    for (let bucket = hash & (BUCKETS - 1); ; bucket = (bucket + 1) & (BUCKETS - 1)) {
      const at = this.#buckets[bucket]! - 1;
      if (at < 0 || (this.#hashes[at] === hash && this.#keys[at] === key)) return bucket;
    }
  }
}
