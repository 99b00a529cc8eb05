// A large collection consists of chunks. A copy of it, for COPY or for a snapshot, has the same
// chunks, so that it takes next to no time and memory. Those that change later are copied first.

/**
 * The chunk at a position, to be changed. It is replaced by a copy if it is one of `shared`, which
 * are those that the collection had when it was last copied, or made as a copy.
 */
export function copyOnWrite<C extends object>(
  chunks: C[],
  at: number,
  shared: WeakSet<C> | null,
  copy: (chunk: C) => C,
): C {
  const chunk = chunks[at]!;
  if (shared === null || !shared.has(chunk)) return chunk;
  const own = copy(chunk);
  chunks[at] = own;
  return own;
}
