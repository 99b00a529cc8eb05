// Copy-on-write for large collections. A copy made for COPY or a snapshot shares the original's
// chunks, so it costs almost no time or memory. A shared chunk is cloned before its first change.

export interface Shareable<C> {
  /** At least the number of holders besides one. A count that is too high only costs a clone. */
  sharers: number;
  clone(): C;
}

/** Adds up the memory that old versions of changed data take. */
export interface CopyMeter {
  count(bytes: number): void;
}

/** Returns the same chunks for another holder. */
export function share<C extends Shareable<C>>(chunks: readonly C[]): C[] {
  for (const chunk of chunks) chunk.sharers++;
  return chunks.slice();
}

/** Gives up the chunks of one holder, so that the remaining holder need not clone them. */
export function unshare<C extends Shareable<C>>(chunks: C[]): void {
  for (const chunk of chunks) if (chunk.sharers > 0) chunk.sharers--;
  chunks.length = 0;
}

/** Returns a writable chunk at `at`, cloning it first if it is shared. */
export function copyOnWrite<C extends Shareable<C>>(chunks: C[], at: number): C {
  const chunk = chunks[at]!;
  if (chunk.sharers === 0) return chunk;
  chunk.sharers--;
  const own = chunk.clone();
  chunks[at] = own;
  return own;
}
