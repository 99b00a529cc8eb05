// Copy-on-write for large collections. A copy made for COPY or a snapshot shares the original's
// chunks, so it costs almost no time or memory. A shared chunk is cloned before its first change.

/**
 * Returns a writable chunk at `at`, cloning it first if it is in `shared`. That set holds the
 * chunks that the collection had when it was last copied, or when it was created as a copy.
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
