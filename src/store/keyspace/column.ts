// Numbers by position. They are in chunks, so that a table of millions grows without copying them.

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

  /** 0 where nothing was set. */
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
    // Memory that is not used yet takes no room, but copying it to a larger chunk would.
    const length = index > 0 ? CHUNK : Math.max(FIRST, 2 ** (32 - Math.clz32(offset)));
    const grown = new this.#make(length);
    grown.set(old);
    chunks[index] = grown;
    return grown;
  }
}
