// The hashes of a database that have fields with an expiry, ordered by when the next of these
// expires, then by key. They are few or none, so they are kept by key. An entry of the queue whose
// time is not that of its key any more is passed over.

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

  get size(): number {
    return this.#deadlines.size;
  }

  /** `at`: when the next field of a hash expires; Infinity if none does, or the key is no hash. */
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

  #rebuild(): void {
    this.#queue.clear();
    for (const [key, at] of this.#deadlines) this.#queue.push({ key, at });
  }
}
