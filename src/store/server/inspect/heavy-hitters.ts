// Finds the heaviest items of a stream in bounded memory: the Space-Saving algorithm, with
// evictions in batches.

export interface HeavyHitter {
  readonly db: number;
  readonly name: string;
  count: number;
  amount: number;
  /** The most weight that the item can have lost to evictions. */
  readonly error: number;
}

const CAPACITY = 4096;

export class HeavyHitters {
  readonly #weight: 'count' | 'amount';
  readonly #items = new Map<string, HeavyHitter>();
  #evictedWeight = 0;

  constructor(weight: 'count' | 'amount') {
    this.#weight = weight;
  }

  add(db: number, name: string, count: number, amount: number): void {
    const id = `${db} ${name}`;
    const item = this.#items.get(id);
    if (item === undefined) {
      if (this.#items.size >= CAPACITY) this.#evictLighterHalf();
      this.#items.set(id, { db, name, count, amount, error: this.#evictedWeight });
    } else {
      item.count += count;
      item.amount += amount;
    }
  }

  /** Heaviest first. The figures of an item with an `error` are lower bounds. */
  top(limit: number): HeavyHitter[] {
    return topBy([...this.#items.values()], limit, (item) => item[this.#weight]);
  }

  #evictLighterHalf(): void {
    const upperBound = (item: HeavyHitter): number => item[this.#weight] + item.error;
    const bounds = Float64Array.from(this.#items.values(), upperBound).sort();
    this.#evictedWeight = bounds[CAPACITY / 2]!;
    for (const [id, item] of this.#items) {
      if (upperBound(item) <= this.#evictedWeight) this.#items.delete(id);
    }
  }
}

export function topBy<T>(items: readonly T[], limit: number, weightOf: (item: T) => number): T[] {
  return items.toSorted((a, b) => weightOf(b) - weightOf(a)).slice(0, limit);
}
