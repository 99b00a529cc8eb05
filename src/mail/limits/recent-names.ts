// A bounded set of recently added strings. When it is full, the older half is evicted.

const DEFAULT_GENERATION_SIZE = 50_000;

export class RecentNames {
  readonly #generationSize: number;
  #newGeneration = new Set<string>();
  #oldGeneration = new Set<string>();

  constructor(half = DEFAULT_GENERATION_SIZE) {
    this.#generationSize = half;
  }

  has(name: string): boolean {
    return this.#newGeneration.has(name) || this.#oldGeneration.has(name);
  }

  add(name: string): void {
    this.#newGeneration.add(name);
    if (this.#newGeneration.size < this.#generationSize) return;
    this.#oldGeneration = this.#newGeneration;
    this.#newGeneration = new Set();
  }
}
