// Consumer groups or consumers by name. Replies and files list them in the order of their names.

/** Up to this size a linear search replaces the Map, which would take most of a stream's memory. */
const LISTED_MAX = 8;

const NO_ITEMS: readonly never[] = [];

export class NameMap<T extends { readonly name: string }> {
  /** Null while there are few items. */
  #byName: Map<string, T> | null = null;
  /** The items sorted by name. With a Map this is a cache, and null if stale. */
  #sorted: readonly T[] | null = NO_ITEMS;

  get size(): number {
    return this.#byName?.size ?? this.sorted.length;
  }

  get(name: string): T | undefined {
    if (this.#byName !== null) return this.#byName.get(name);
    return this.sorted.find((item) => item.name === name);
  }

  /** The name must be new. */
  add(item: T): void {
    if (this.size < LISTED_MAX) {
      this.#sorted = this.sorted.concat([item]).sort(compareNames);
      return;
    }
    this.#byName ??= new Map(this.sorted.map((each) => [each.name, each]));
    this.#byName.set(item.name, item);
    this.#sorted = null;
  }

  /** The item must exist. */
  delete(item: T): void {
    if (this.size > LISTED_MAX + 1) {
      this.#byName!.delete(item.name);
      this.#sorted = null;
      return;
    }
    this.#sorted = this.sorted.toSpliced(this.sorted.indexOf(item), 1);
    this.#byName = null;
  }

  get sorted(): readonly T[] {
    this.#sorted ??= [...this.#byName!.values()].sort(compareNames);
    return this.#sorted;
  }
}

function compareNames(a: { readonly name: string }, b: { readonly name: string }): number {
  return a.name < b.name ? -1 : 1;
}
