// Finds the longest prefix of a text, with one lookup for each distinct length of the prefixes.

export class PrefixMap<T> {
  readonly #values = new Map<string, T>();
  /** How many prefixes have each length. */
  readonly #counts = new Map<number, number>();
  /** Longest first. */
  #lengths: readonly number[] = [];

  /** Of two entries with the same prefix, the later one counts. */
  constructor(entries: readonly (readonly [prefix: string, value: T])[] = []) {
    for (const [prefix, value] of entries) this.set(prefix, value);
  }

  get(prefix: string): T | undefined {
    return this.#values.get(prefix);
  }

  set(prefix: string, value: T): void {
    if (!this.#values.has(prefix)) this.#count(prefix.length, 1);
    this.#values.set(prefix, value);
  }

  delete(prefix: string): void {
    if (this.#values.delete(prefix)) this.#count(prefix.length, -1);
  }

  find(text: string): T | undefined {
    for (const length of this.#lengths) {
      if (length > text.length) continue;
      const value = this.#values.get(text.slice(0, length));
      if (value !== undefined) return value;
    }
    return undefined;
  }

  /** Longest first. */
  findAll(text: string): T[] {
    return this.#lengths
      .filter((length) => length <= text.length)
      .map((length) => this.#values.get(text.slice(0, length)))
      .filter((value) => value !== undefined);
  }

  #count(length: number, change: 1 | -1): void {
    const count = (this.#counts.get(length) ?? 0) + change;
    if (count === 0) this.#counts.delete(length);
    else this.#counts.set(length, count);
    if (this.#counts.size === this.#lengths.length) return;
    this.#lengths = [...this.#counts.keys()].sort((a, b) => b - a);
  }
}
