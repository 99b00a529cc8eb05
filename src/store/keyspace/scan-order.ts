// The order in which ZSCAN returns a large sorted set: members are in buckets by the first bits of
// their hash, so a change to other members does not move them. A cursor is the lowest hash not yet
// returned. It remains valid on other nodes, after a restart, and after the number of buckets has
// changed; then at most one bucket is returned twice.
// This is an index of one part of the members (entry-map.ts), built when a scan gets there, updated
// by edits, and dropped when it is no longer used. It is not replicated and not part of `bytes`.

import type { HashedPart } from './entry-map.js';
import { textHash } from './text-hash.js';

export interface ScanPart {
  /** Cursor for the next call; 0 after the last part. */
  readonly cursor: number;
  readonly members: readonly string[];
}

/** Average members per bucket in a new index, and the average that triggers a rebuild. */
const BUCKET_FILL = 16;
const BUCKET_FILL_MAX = 64;

export class ScanOrder {
  readonly #startHash: number;
  readonly #endHash: number;
  readonly #buckets: string[][];
  readonly #bucketWidth: number;
  #size = 0;
  #editsSinceScan = 0;

  constructor({ keys, from, to }: HashedPart) {
    const range = to - from;
    const bits = Math.max(1, Math.ceil(Math.log2(keys.length / BUCKET_FILL)));
    const count = Math.min(2 ** bits, range);
    this.#startHash = from;
    this.#endHash = to;
    this.#bucketWidth = range / count;
    this.#buckets = Array.from({ length: count }, () => []);
    for (const key of keys) this.add(key);
  }

  has(hash: number): boolean {
    return hash >= this.#startHash && hash < this.#endHash;
  }

  add(member: string): void {
    const bucket = this.#bucketOf(member);
    if (bucket === undefined) return;
    bucket.push(member);
    this.#size++;
    this.#editsSinceScan++;
  }

  delete(member: string): void {
    const bucket = this.#bucketOf(member);
    if (bucket === undefined) return;
    bucket.splice(bucket.indexOf(member), 1);
    this.#size--;
    this.#editsSinceScan++;
  }

  /** True if the buckets are too full, or upkeep since the last scan has cost a full rebuild. */
  get isStale(): boolean {
    if (this.#editsSinceScan > 1024 + this.#size) return true;
    return this.#size > BUCKET_FILL_MAX * this.#buckets.length;
  }

  /** Appends whole buckets, starting at `hash`, until `count` is reached. Returns the cursor. */
  collect(hash: number, count: number, members: string[]): number {
    this.#editsSinceScan = 0;
    let at = Math.floor((hash - this.#startHash) / this.#bucketWidth);
    for (; at < this.#buckets.length && members.length < count; at++) {
      for (const member of this.#buckets[at]!) members.push(member);
    }
    return this.#startHash + at * this.#bucketWidth;
  }

  #bucketOf(member: string): string[] | undefined {
    return this.#buckets[Math.floor((textHash(member) - this.#startHash) / this.#bucketWidth)];
  }
}
