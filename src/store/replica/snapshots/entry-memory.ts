// Decides which applied entries stay in memory. Only recent entries are kept, for slightly lagging
// members. A member that is far behind is served from disk (history-feeder.ts).

/** Retention limits: normally, for a lagging member, and during a snapshot. */
const KEPT_BYTES_MAX = 8 * 2 ** 20;
const LAGGING_BYTES_MAX = 64 * 2 ** 20;
const SNAPSHOT_BYTES_MAX = 24 * 2 ** 20;
/**
 * A single node trims at this size, so that V8 frees entries in the young generation. Older entries
 * would wait for a full collection, and malloc would keep most of their memory.
 */
const SINGLE_NODE_BYTES_MAX = 128 * 1024;
/** Trimming walks all retained entries, so it waits for this excess: a count, and a share. */
const TRIM_BATCH = 64;
const TRIM_BATCH_SHARE = 1 / 8;

/** The subset of RaftCore that this file uses. */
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

  /** `entriesKept` is the maximum number of applied entries to retain. */
  constructor(core: EntrySource, applier: { readonly lastSkipped: number }, entriesKept: number) {
    this.#core = core;
    this.#applier = applier;
    this.#entriesKept = entriesKept;
  }

  /**
   * During a snapshot, a digest mismatch may roll this member back to the checkpoint. Later entries
   * are then retained for replay, up to a limit beyond which a newer snapshot would be needed.
   */
  trim(inSnapshot = false): void {
    const { appliedIndex, appliedBytes, firstIndex, isAlone } = this.#core;
    if (inSnapshot && !isAlone && appliedBytes <= SNAPSHOT_BYTES_MAX) return;
    const excess = appliedIndex - firstIndex - this.#entriesKept;
    const bytesMax = isAlone ? SINGLE_NODE_BYTES_MAX : 2 * KEPT_BYTES_MAX;
    const batch = Math.max(TRIM_BATCH, TRIM_BATCH_SHARE * this.#entriesKept);
    if (excess > batch || appliedBytes > bytesMax) this.#core.trim(this.keepFrom(appliedIndex));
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
      if (bytes > (entry.index > sharedIndex ? LAGGING_BYTES_MAX : KEPT_BYTES_MAX)) break;
      if (entry.index === this.#applier.lastSkipped) break;
      from = entry.index;
    }
    return from;
  }
}
