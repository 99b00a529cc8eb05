// Converts between ranks and block numbers in O(log n): a Fenwick tree over the blocks' row counts.

export class BlockRanks {
  /** Indexed from 1. */
  readonly #tree: Int32Array;

  /** Valid until a block is added or removed. */
  constructor(blocks: readonly { readonly rows: number }[]) {
    const tree = new Int32Array(blocks.length + 1);
    for (let i = 1; i < tree.length; i++) {
      tree[i]! += blocks[i - 1]!.rows;
      const parent = i + (i & -i);
      if (parent < tree.length) tree[parent]! += tree[i]!;
    }
    this.#tree = tree;
  }

  addRows(block: number, count: number): void {
    const tree = this.#tree;
    for (let i = block + 1; i < tree.length; i += i & -i) tree[i]! += count;
  }

  rowsBefore(block: number): number {
    let sum = 0;
    for (let i = block; i > 0; i &= i - 1) sum += this.#tree[i]!;
    return sum;
  }

  blockAt(rank: number): number {
    const tree = this.#tree;
    let at = 0;
    let left = rank;
    for (let step = 1 << (31 - Math.clz32(tree.length - 1)); step > 0; step >>= 1) {
      const next = at + step;
      if (next < tree.length && tree[next]! <= left) {
        at = next;
        left -= tree[next]!;
      }
    }
    return at;
  }
}
