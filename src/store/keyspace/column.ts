// A growable array of numbers, stored in chunks so that growing never copies millions of them.

const CHUNK_BITS = 16;
const CHUNK = 2 ** CHUNK_BITS;
const FIRST = 64;

type Numbers = Uint32Array | Float64Array;

export class Column {
  readonly #make: new (
    length: number,
  ) => Numbers;
  readonly #chunks: Numbers[];

  constructor(make: new (length: number) => Numbers) {
    this.#make = make;
    // An empty array has another shape in V8, which would discard the compiled code of all callers.
    this.#chunks = [new make(0)];
  }

  /** Returns 0 for a position that was never set. */
  get(at: number): number {
    const chunk = this.#chunks[at >>> CHUNK_BITS];
    const offset = at & (CHUNK - 1);
    return chunk === undefined || offset >= chunk.length ? 0 : chunk[offset]!;
  }

  set(at: number, value: number): void {
    const offset = at & (CHUNK - 1);
    let chunk = this.#chunks[at >>> CHUNK_BITS];
    if (chunk === undefined || offset >= chunk.length)
      chunk = this.#grow(at >>> CHUNK_BITS, offset);
    chunk[offset] = value;
  }

  #grow(index: number, offset: number): Numbers {
    const chunks = this.#chunks;
    while (chunks.length <= index) chunks.push(new this.#make(0));
    const old = chunks[index]!;
    // Later chunks get their full size at once: untouched pages cost no memory, but copies do.
    const length = index > 0 ? CHUNK : Math.max(FIRST, 2 ** (32 - Math.clz32(offset)));
    const grown = new this.#make(length);
    grown.set(old);
    chunks[index] = grown;
    return grown;
  }
}
