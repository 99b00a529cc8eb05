// Allocates runs of consecutive blocks in a file by best fit. Adjacent holes are merged, and a hole
// at the end shortens the file, so the last block is always in use.

export class BlockAllocator {
  readonly #runMax: number;
  /** The first blocks of the holes, by length. The last set includes all longer holes. */
  readonly #holesByLength: Set<number>[];
  readonly #holeEndByStart = new Map<number, number>();
  readonly #holeStartByEnd = new Map<number, number>();
  #end = 0;
  #used = 0;

  /** `runMax`: the most blocks that are requested at once. */
  constructor(runMax: number) {
    this.#runMax = runMax;
    this.#holesByLength = Array.from({ length: runMax + 1 }, () => new Set<number>());
  }

  /** The block after the last used block. */
  get end(): number {
    return this.#end;
  }

  get used(): number {
    return this.#used;
  }

  /** Returns the first block of the run. */
  allocate(count: number): number {
    const start = this.allocateInHole(count);
    if (start !== null) return start;
    this.#used += count;
    this.#end += count;
    return this.#end - count;
  }

  /** Like `allocate`, but returns null instead of extending the file. */
  allocateInHole(count: number): number | null {
    if (this.#end - this.#used < count) return null;
    for (let length = count; length <= this.#runMax; length++) {
      const holes = this.#holesByLength[length]!;
      if (holes.size === 0) continue;
      const start = holes.values().next().value!;
      const end = this.#removeHole(start);
      if (start + count < end) this.#addHole(start + count, end);
      this.#used += count;
      return start;
    }
    return null;
  }

  free(first: number, count: number): void {
    this.#used -= count;
    const start = this.#holeStartByEnd.get(first) ?? first;
    if (start < first) this.#removeHole(start);
    const next = first + count;
    const end = this.#holeEndByStart.has(next) ? this.#removeHole(next) : next;
    if (end === this.#end) this.#end = start;
    else this.#addHole(start, end);
  }

  #addHole(start: number, end: number): void {
    this.#holeEndByStart.set(start, end);
    this.#holeStartByEnd.set(end, start);
    this.#holesOfLength(end - start).add(start);
  }

  /** Returns the end of the hole. */
  #removeHole(start: number): number {
    const end = this.#holeEndByStart.get(start)!;
    this.#holeEndByStart.delete(start);
    this.#holeStartByEnd.delete(end);
    this.#holesOfLength(end - start).delete(start);
    return end;
  }

  #holesOfLength(length: number): Set<number> {
    return this.#holesByLength[Math.min(length, this.#runMax)]!;
  }
}
