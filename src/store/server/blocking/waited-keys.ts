// Tells the other members on which keys this node's clients wait for a pop, and knows theirs. Keys
// are hashed, which bounds the memory. A collision only costs an early pop (pending-pushes.ts), or
// a check before a deletion (awaited-elements.ts).

import type { RemoteSubscribers } from '../../replica/group.js';

const HASHED_CHARS_MAX = 64;
const FNV_PRIME = 0x0100_0193;

export class WaitedKeys {
  readonly #peers: RemoteSubscribers;
  /** The number of wait queues for each announced hash. */
  readonly #queueCounts = new Map<number, number>();
  /** Hashes without a queue stay announced for a whole tick, because workers soon wait again. */
  #newlyUnused = new Set<number>();
  #unused = new Set<number>();

  constructor(peers: RemoteSubscribers) {
    this.#peers = peers;
    peers.ownWaitedKeys = () => this.#announcedNames();
  }

  *#announcedNames(): IterableIterator<string> {
    for (const hash of this.#queueCounts.keys()) yield nameOf(hash);
  }

  get isEmpty(): boolean {
    return this.#queueCounts.size === 0;
  }

  get hasRemote(): boolean {
    return this.#peers.hasWaitedKeys;
  }

  /** True if clients of another member may be waiting for the key. */
  isRemote(db: number, key: string): boolean {
    return this.hasRemote && this.#peers.countOf('waitedKeys', nameOf(hashOf(db, key))) > 0;
  }

  /** True if clients have lately waited for the key on this node, and on no other. */
  isOnlyLocal(db: number, key: string): boolean {
    const hash = hashOf(db, key);
    return this.#queueCounts.has(hash) && this.#peers.countOf('waitedKeys', nameOf(hash)) === 0;
  }

  add(db: number, key: string): void {
    const hash = hashOf(db, key);
    const count = this.#queueCounts.get(hash);
    if (count === undefined) this.#peers.changed('waitedKeys', nameOf(hash), 1);
    this.#queueCounts.set(hash, (count ?? 0) + 1);
    if (count !== 0) return;
    this.#newlyUnused.delete(hash);
    this.#unused.delete(hash);
  }

  remove(db: number, key: string): void {
    const hash = hashOf(db, key);
    const count = this.#queueCounts.get(hash)! - 1;
    this.#queueCounts.set(hash, count);
    if (count === 0) this.#newlyUnused.add(hash);
  }

  tick(): void {
    for (const hash of this.#unused) {
      this.#queueCounts.delete(hash);
      this.#peers.changed('waitedKeys', nameOf(hash), 0);
    }
    this.#unused = this.#newlyUnused;
    this.#newlyUnused = new Set();
  }
}

/** Two bytes from the end of the key. Members of all versions must compute the same. */
function hashOf(db: number, key: string): number {
  let hash = db + 1;
  for (let at = Math.max(0, key.length - HASHED_CHARS_MAX); at < key.length; at++) {
    hash = Math.imul(hash ^ key.charCodeAt(at), FNV_PRIME);
  }
  return (hash ^ (hash >>> 16)) & 0xffff;
}

/** The hash as members exchange it. */
function nameOf(hash: number): string {
  return String.fromCharCode(hash & 0xff, hash >>> 8);
}
