// Which entries stay in memory. Those that are applied are on disk, from where a member that is far
// behind gets them (history-feeder.ts). So only the last ones are kept, for members that are a
// little late.

/** Bytes of entries that are kept although every member has them, and for a member that is late. */
const KEPT_BYTES_MAX = 8 * 2 ** 20;
const LATE_BYTES_MAX = 64 * 2 ** 20;
const SNAPSHOT_BYTES_MAX = 24 * 2 ** 20;
/**
 * A member that is alone removes its entries at this size. V8 then frees them with other new
 * objects. Older ones wait for a full collection, and the C library keeps most of their memory.
 */
const ALONE_BYTES_MAX = 128 * 1024;
/** Entries are removed when there are so many more than are kept. */
const EXCESS = 64;

/** What is used of the core (raft/core.ts). */
export interface EntrySource {
  readonly firstIndex: number;
  readonly appliedIndex: number;
  readonly appliedBytes: number;
  readonly sharedIndex: number;
  readonly isAlone: boolean;
  tailFrom(index: number): readonly { index: number; body: { bytes: { length: number } } }[];
  trim(keepFrom: number): void;
}

export class EntryMemory {
  readonly #core: EntrySource;
  readonly #applier: { readonly lastSkipped: number };
  readonly #entriesKept: number;

  /** `entriesKept`: at most so many behind the last one that is applied. */
  constructor(core: EntrySource, applier: { readonly lastSkipped: number }, entriesKept: number) {
    this.#core = core;
    this.#applier = applier;
    this.#entriesKept = entriesKept;
  }

  /**
   * Called often. `inSnapshot`: the comparison of a snapshot may send this member back to its
   * checkpoint. Later entries are kept for that within a bound; past it, the member would ask for
   * a newer snapshot.
   */
  trim(inSnapshot = false): void {
    const { appliedIndex, appliedBytes, firstIndex, isAlone } = this.#core;
    if (inSnapshot && !isAlone && appliedBytes <= SNAPSHOT_BYTES_MAX) return;
    const excess = appliedIndex - firstIndex - this.#entriesKept;
    const bytesMax = isAlone ? ALONE_BYTES_MAX : 2 * KEPT_BYTES_MAX;
    if (excess > EXCESS || appliedBytes > bytesMax) this.#core.trim(this.keepFrom(appliedIndex));
  }

  /** The first entry at or before `index` that stays in memory; `index` + 1 for none. */
  keepFrom(index: number): number {
    const core = this.#core;
    if (this.#core.isAlone) return index + 1;
    const kept = core.tailFrom(Math.max(1, index - this.#entriesKept + 1));
    const { sharedIndex } = core;
    let bytes = 0;
    let from = index + 1;
    for (let i = kept.length - 1; i >= 0; i--) {
      const entry = kept[i]!;
      if (entry.index > index) continue;
      bytes += entry.body.bytes.length;
      if (bytes > (entry.index > sharedIndex ? LATE_BYTES_MAX : KEPT_BYTES_MAX)) break;
      if (entry.index === this.#applier.lastSkipped) break;
      from = entry.index;
    }
    return from;
  }
}
