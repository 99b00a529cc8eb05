// Consumer groups or consumers by name. Replies and files list them in the order of their names.
// While a savepoint is open, the map saves each item that it hands out, so callers may change it.

import type { UndoLog } from './undo/undo-log.js';

/** Up to this size a linear search replaces the Map, which would take most of a stream's memory. */
const LISTED_MAX = 8;

const NO_ITEMS: readonly never[] = [];

interface NamedItem {
  readonly name: string;
  /** See `UndoLog.id`. */
  savedIn: number;
  /** Makes the savepoint's rollback restore the item's present state. */
  saveTo(undo: UndoLog): void;
}

export class NameMap<T extends NamedItem> {
  /** Null while there are few items. */
  #byName: Map<string, T> | null = null;
  /** The items sorted by name. With a Map this is a cache, and null if stale. */
  #sorted: readonly T[] | null = NO_ITEMS;
  /** Set from `saveTo` until the savepoint ends. */
  #undo: UndoLog | null = null;
  /** The items that were added or deleted since `saveTo`, but not both. */
  #toggled: Set<T> | null = null;

  get size(): number {
    return this.#byName?.size ?? this.#items.length;
  }

  get(name: string): T | undefined {
    const item = this.#find(name);
    if (item !== undefined) this.touch(item);
    return item;
  }

  get sorted(): readonly T[] {
    const items = this.#items;
    if (this.#undo !== null) for (const item of items) this.touch(item);
    return items;
  }

  /** Call before changing an item that has not come from `get` or `sorted`. */
  touch(item: T): void {
    const undo = this.#undo;
    if (undo === null || item.savedIn === undo.id) return;
    item.savedIn = undo.id;
    item.saveTo(undo);
  }

  /** The name must be new. */
  add(item: T): void {
    if (this.#undo !== null) item.savedIn = this.#undo.id;
    this.#toggle(item);
    if (this.size < LISTED_MAX) {
      this.#sorted = this.#items.concat([item]).sort(compareNames);
      return;
    }
    this.#byName ??= new Map(this.#items.map((each) => [each.name, each]));
    this.#byName.set(item.name, item);
    this.#sorted = null;
  }

  /** The item must exist. */
  delete(item: T): void {
    this.#toggle(item);
    if (this.size > LISTED_MAX + 1) {
      this.#byName!.delete(item.name);
      this.#sorted = null;
      return;
    }
    this.#sorted = this.#items.toSpliced(this.#items.indexOf(item), 1);
    this.#byName = null;
  }

  /** Makes the savepoint's rollback restore the present items, and then call `onRestored`. */
  saveTo(undo: UndoLog, onRestored?: () => void): void {
    this.#undo = undo;
    undo.add({
      rollBack: () => {
        this.#restore();
        onRestored?.();
      },
      endUndo: () => {
        this.#undo = null;
        this.#toggled = null;
      },
    });
  }

  #restore(): void {
    this.#undo = null;
    const deleted: T[] = [];
    for (const item of this.#toggled ?? NO_ITEMS) {
      if (this.#find(item.name) === item) this.delete(item);
      else deleted.push(item);
    }
    for (const item of deleted) this.add(item);
  }

  #toggle(item: T): void {
    if (this.#undo === null) return;
    this.#toggled ??= new Set();
    if (!this.#toggled.delete(item)) this.#toggled.add(item);
  }

  #find(name: string): T | undefined {
    if (this.#byName !== null) return this.#byName.get(name);
    return this.#items.find((item) => item.name === name);
  }

  get #items(): readonly T[] {
    this.#sorted ??= [...this.#byName!.values()].sort(compareNames);
    return this.#sorted;
  }
}

function compareNames(a: NamedItem, b: NamedItem): number {
  return a.name < b.name ? -1 : 1;
}
