// A growable array of numbers, stored in chunks so that growing never copies millions of them.

const CHUNK_BITS = 16;
const CHUNK_LENGTH = 2 ** CHUNK_BITS;
const INITIAL_LENGTH = 64;

type NumberArray = Uint32Array | Float64Array;

export class Column {
  readonly #arrayType: new (
    length: number,
  ) => NumberArray;
  readonly #chunks: NumberArray[];

  constructor(make: new (length: number) => NumberArray) {
    this.#arrayType = make;
    // An empty array has a different V8 elements kind, which would deoptimize every caller.
    this.#chunks = [new make(0)];
  }

  /** Returns 0 for a position that was never set. */
  get(at: number): number {
    const chunk = this.#chunks[at >>> CHUNK_BITS];
    const offset = at & (CHUNK_LENGTH - 1);
    return chunk === undefined || offset >= chunk.length ? 0 : chunk[offset]!;
  }

  set(at: number, value: number): void {
    const offset = at & (CHUNK_LENGTH - 1);
    let chunk = this.#chunks[at >>> CHUNK_BITS];
    if (chunk === undefined || offset >= chunk.length)
      chunk = this.#grow(at >>> CHUNK_BITS, offset);
    chunk[offset] = value;
  }

  #grow(index: number, offset: number): NumberArray {
    const chunks = this.#chunks;
    while (chunks.length <= index) chunks.push(new this.#arrayType(0));
    const old = chunks[index]!;
    // Later chunks get their full size at once: untouched pages cost no memory, but copies do.
    const length =
      index > 0 ? CHUNK_LENGTH : Math.max(INITIAL_LENGTH, 2 ** (32 - Math.clz32(offset)));
    const grown = new this.#arrayType(length);
    grown.set(old);
    chunks[index] = grown;
    return grown;
  }
}
