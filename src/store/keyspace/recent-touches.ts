// Remembers which keys the latest entries changed, to decide at EXEC's position in the log whether
// a watched key has changed. It is replicated state: equal on every member and part of snapshots.
// It keeps at most TOUCHES_MAX changes from the last TOUCHES_WINDOW entries, and fewer if their
// keys are long. For older entries the answer is "changed", so the client repeats its transaction.
// Because of the window, a restored member gives the same answers as the others, although dump()
// omits older changes.

/** Enough changes for the few log entries between a WATCH check and its transaction. */
export const TOUCHES_MAX = 16_384;
/** Limit on the total length of the remembered keys, from feature level 2 on. */
const KEY_BYTES_MAX = 4 * 2 ** 20;
/** Maximum number of log entries between a WATCH check and its transaction. */
export const TOUCHES_WINDOW = 256;

/** Database number that stands for all keys of all databases. */
const EVERY_DB = 255;

export interface TouchMark {
  readonly db: number;
  readonly key: string;
  readonly index: number;
}

export class RecentTouches {
  readonly name = 'touches';
  readonly #keys: string[] = new Array(TOUCHES_MAX).fill('');
  /** Reading the length of an old key would miss the CPU cache. */
  readonly #keyLengths = new Int32Array(TOUCHES_MAX);
  readonly #dbs = new Uint8Array(TOUCHES_MAX);
  readonly #logIndexes = new Float64Array(TOUCHES_MAX);
  #recordedCount = 0;
  #droppedCount = 0;
  #keyBytes = 0;
  #keyBytesMax = Number.POSITIVE_INFINITY;
  /** Changes by entries up to this index are no longer known. */
  #lastDroppedIndex = 0;

  /** Records a change by the entry at `index`. Indexes never decrease. */
  record(db: number, key: string, index: number): void {
    if (this.#recordedCount - this.#droppedCount === TOUCHES_MAX) this.#dropOldest();
    const at = this.#recordedCount % TOUCHES_MAX;
    this.#keys[at] = key;
    this.#keyLengths[at] = key.length;
    this.#dbs[at] = db;
    this.#logIndexes[at] = index;
    this.#recordedCount++;
    this.#keyBytes += key.length;
    while (this.#keyBytes > this.#keyBytesMax) this.#dropOldest();
  }

  /** Enables the size limit, which drops the oldest changes. */
  limitLength(): void {
    this.#keyBytesMax = KEY_BYTES_MAX;
    while (this.#keyBytes > KEY_BYTES_MAX) this.#dropOldest();
  }

  /** Records that every key may have changed (FLUSHALL, SWAPDB). */
  recordAll(index: number): void {
    this.record(EVERY_DB, '', index);
  }

  /** True if the key may have changed after entry `since`. `index` is the transaction's entry. */
  touchedSince(db: number, key: string, since: number, index: number): boolean {
    if (since < this.#lastDroppedIndex || since < index - TOUCHES_WINDOW) return true;
    for (let i = this.#recordedCount - 1; i >= this.#droppedCount; i--) {
      const at = i % TOUCHES_MAX;
      if (this.#logIndexes[at]! <= since) return false;
      const touchedDb = this.#dbs[at]!;
      if (touchedDb === EVERY_DB || (touchedDb === db && this.#keys[at] === key)) return true;
    }
    return false;
  }

  /** The data for a snapshot at `index`, oldest first. */
  dump(index: number): { floor: number; marks: TouchMark[] } {
    const marks: TouchMark[] = [];
    const since = index - TOUCHES_WINDOW;
    for (let i = this.#droppedCount; i < this.#recordedCount; i++) {
      const at = i % TOUCHES_MAX;
      if (this.#logIndexes[at]! <= since) continue;
      marks.push({ db: this.#dbs[at]!, key: this.#keys[at]!, index: this.#logIndexes[at]! });
    }
    return { floor: Math.max(this.#lastDroppedIndex, since, 0), marks };
  }

  load(dump: { floor: number; marks: readonly TouchMark[] }): void {
    while (this.#droppedCount < this.#recordedCount) this.#dropOldest();
    this.#lastDroppedIndex = dump.floor;
    for (const mark of dump.marks) this.record(mark.db, mark.key, mark.index);
  }

  #dropOldest(): void {
    const at = this.#droppedCount % TOUCHES_MAX;
    this.#lastDroppedIndex = this.#logIndexes[at]!;
    this.#keyBytes -= this.#keyLengths[at]!;
    this.#keys[at] = '';
    this.#droppedCount++;
  }
}
