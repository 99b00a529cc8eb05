// A bounded set of recently added strings. When it is full, the older half is evicted.

const HALF = 50_000;

export class RecentNames {
  readonly #half: number;
  #newer = new Set<string>();
  #older = new Set<string>();

  constructor(half = HALF) {
    this.#half = half;
  }

  has(name: string): boolean {
    return this.#newer.has(name) || this.#older.has(name);
  }

  add(name: string): void {
    this.#newer.add(name);
    if (this.#newer.size < this.#half) return;
    this.#older = this.#newer;
    this.#newer = new Set();
  }
}
