// Splits a history into parts that can be checked separately. A history is linearizable if each
// part is (locality; Herlihy and Wing, 1990), provided that each operation is within one part. So
// keys used together by any operation are in the same part.

export class DisjointSets {
  readonly #parent = new Map<string, string>();

  find(item: string): string {
    let root = item;
    for (let up = this.#parent.get(root); up !== undefined; up = this.#parent.get(root)) root = up;
    for (let at = item; at !== root;) {
      const up = this.#parent.get(at)!;
      this.#parent.set(at, root);
      at = up;
    }
    return root;
  }

  join(a: string, b: string): void {
    const rootA = this.find(a);
    const rootB = this.find(b);
    if (rootA !== rootB) this.#parent.set(rootA, rootB);
  }
}

/**
 * Groups operations by connected components of the keys they use. Operations without keys are left
 * out.
 */
export function partitionByKeys<O>(
  operations: readonly O[],
  keysOf: (operation: O) => readonly string[],
): O[][] {
  const sets = new DisjointSets();
  const keys = operations.map(keysOf);
  for (const each of keys) for (const key of each) sets.join(key, each[0]!);
  const parts = new Map<string, O[]>();
  operations.forEach((operation, i) => {
    const first = keys[i]![0];
    if (first === undefined) return;
    const root = sets.find(first);
    const part = parts.get(root);
    if (part === undefined) parts.set(root, [operation]);
    else part.push(operation);
  });
  return [...parts.values()];
}
