// Detects deletions that an operator may want to undo: any flush, and the loss of a large share of
// the data by other commands. This is local bookkeeping, not replicated state.

const SHARE_MIN = 0.25;
const BYTES_MIN = 2 ** 20;

export class MassDeletions {
  /** When a command last flushed keys from each database, in Unix ms. Snapshots do not keep it. */
  flushedAt = new Map<number, number>();
  /** The fingerprints of flushed mail lists, by marker script. Snapshots do not keep them either. */
  flushedLists = new Map<string, string>();
  readonly #size: { readonly bytes: number };
  #peakBytes = 0;
  #largestBytes = 0;

  constructor(size: { readonly bytes: number }) {
    this.#size = size;
  }

  /** Call between log entries. */
  observe(): void {
    const { bytes } = this.#size;
    const lost = this.#peakBytes - bytes;
    if (lost < 0) this.#peakBytes = bytes;
    else if (lost >= BYTES_MIN && lost >= SHARE_MIN * this.#peakBytes) this.record(lost);
  }

  save(): () => void {
    const flushedAt = new Map(this.flushedAt);
    const flushedLists = new Map(this.flushedLists);
    const largestBytes = this.#largestBytes;
    return () => {
      this.flushedAt = flushedAt;
      this.flushedLists = flushedLists;
      this.#largestBytes = largestBytes;
    };
  }

  record(bytes: number): void {
    this.#largestBytes = Math.max(this.#largestBytes, bytes);
  }

  /** Returns the bytes of the largest mass deletion since the last call; 0 if there was none. */
  take(): number {
    this.observe();
    const bytes = this.#largestBytes;
    this.#largestBytes = 0;
    this.#peakBytes = this.#size.bytes;
    return bytes;
  }
}
