// Counts how much of its Maps and Sets some synchronous code walks through.

const ITERATORS = ['keys', 'values', 'entries', Symbol.iterator] as const;

/** The sizes of all Maps and Sets over which `work` begins to iterate, added up. */
export function iteratedEntries(work: () => unknown): number {
  let count = 0;
  const prototypes = [Map.prototype, Set.prototype] as Set<unknown>[];
  const originals = prototypes.flatMap((prototype) =>
    ITERATORS.map((name) => ({ prototype, name, method: prototype[name] })),
  );
  for (const { prototype, name, method } of originals) {
    Reflect.set(prototype, name, function (this: Set<unknown>) {
      count += this.size;
      return method.call(this);
    });
  }
  try {
    work();
  } finally {
    for (const { prototype, name, method } of originals) Reflect.set(prototype, name, method);
  }
  return count;
}
