// Consumer groups or consumers by name. Replies and files list them in the order of their names.

export class NameMap<T> {
  readonly #items = new Map<string, T>();
  /** The items sorted by name; null if this cache is stale. */
  #sorted: readonly T[] | null = [];

  get size(): number {
    return this.#items.size;
  }

  get(name: string): T | undefined {
    return this.#items.get(name);
  }

  add(name: string, item: T): void {
    this.#items.set(name, item);
    this.#sorted = null;
  }

  delete(name: string): void {
    this.#items.delete(name);
    this.#sorted = null;
  }

  get sorted(): readonly T[] {
    this.#sorted ??= [...this.#items.keys()].sort().map((name) => this.#items.get(name)!);
    return this.#sorted;
  }
}
