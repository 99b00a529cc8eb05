// A priority queue of the hashes that have expiring fields, ordered by next expiry, then by key.
// Such hashes are rare, so they are tracked by name. Outdated queue entries are skipped lazily.

import { Heap } from '../../base/heap.js';

interface Deadline {
  readonly key: string;
  readonly at: number;
}

function isBefore(a: Deadline, b: Deadline): boolean {
  return a.at === b.at ? a.key < b.key : a.at < b.at;
}

export class ExpiringHashes {
  readonly #deadlines = new Map<string, number>();
  readonly #queue = new Heap<Deadline>(isBefore);
  #hasPostponed = false;

  get size(): number {
    return this.#deadlines.size;
  }

  /** Records a hash's next field expiry. Infinity removes the key from the queue. */
  note(key: string, at: number): void {
    if (at === Number.POSITIVE_INFINITY) {
      this.#deadlines.delete(key);
      return;
    }
    if (this.#deadlines.get(key) === at) return;
    this.#deadlines.set(key, at);
    this.#queue.push({ key, at });
    if (this.#queue.size > 2 * this.size + 64) this.#rebuild();
  }

  first(): Deadline | undefined {
    for (let next = this.#queue.peek(); next !== undefined; next = this.#queue.peek()) {
      if (this.#deadlines.get(next.key) === next.at) return next;
      this.#queue.pop();
    }
    return undefined;
  }

  /** Hides the result of `first`, at most until `resume`. */
  postponeFirst(): void {
    this.#queue.pop();
    this.#hasPostponed = true;
  }

  resume(): void {
    if (this.#hasPostponed) this.#rebuild();
  }

  #rebuild(): void {
    this.#hasPostponed = false;
    this.#queue.clear();
    for (const [key, at] of this.#deadlines) this.#queue.push({ key, at });
  }
}
