// A map that forgets its least recently set entry when it is full.
// Add entries with `set`: the built-in `getOrInsert` methods do not call it.

const SIZE_MAX = 5_000;

export class BoundedMap<Value, Key = string> extends Map<Key, Value> {
  readonly #sizeMax: number;

  constructor(sizeMax = SIZE_MAX) {
    super();
    this.#sizeMax = sizeMax;
  }

  override set(key: Key, value: Value): this {
    this.delete(key);
    super.set(key, value);
    if (this.size > this.#sizeMax) this.delete(this.keys().next().value!);
    return this;
  }
}
