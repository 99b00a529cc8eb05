// Remembers which keys the latest entries changed, to decide at EXEC's position in the log whether
// a watched key has changed. It is replicated state: equal on every member and part of snapshots.
// It keeps at most TOUCHES_MAX changes from the last TOUCHES_WINDOW entries, and fewer if their
// keys are long. For older entries the answer is "changed", so the client repeats its transaction.
// Because of the window, a restored member gives the same answers as the others, although dump()
// omits older changes.

/**
 * Number of changes kept. Between the check of WATCH and the apply there are only a few entries,
 * each with a few hundred writes.
 */
export const TOUCHES_MAX = 16_384;
/** Length of the keys of all changes kept, from feature level 2 on. */
const KEYS_LENGTH_MAX = 4 * 2 ** 20;
/**
 * The maximum number of entries between the check of WATCH and the position of the transaction in
 * the log.
 */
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
  readonly #lengths = new Int32Array(TOUCHES_MAX);
  readonly #dbs = new Uint8Array(TOUCHES_MAX);
  readonly #indexes = new Float64Array(TOUCHES_MAX);
  /** Changes recorded so far, and the number of those that are no longer known. */
  #count = 0;
  #dropped = 0;
  #keysLength = 0;
  #keysLengthMax = Number.POSITIVE_INFINITY;
  /** Changes by entries up to this index are no longer known. */
  #floor = 0;

  /** Records a change by the entry at `index`. Indexes never decrease. */
  record(db: number, key: string, index: number): void {
    if (this.#count - this.#dropped === TOUCHES_MAX) this.#dropOldest();
    const at = this.#count % TOUCHES_MAX;
    this.#keys[at] = key;
    this.#lengths[at] = key.length;
    this.#dbs[at] = db;
    this.#indexes[at] = index;
    this.#count++;
    this.#keysLength += key.length;
    while (this.#keysLength > this.#keysLengthMax) this.#dropOldest();
  }

  /** Enables the size limit, which drops the oldest changes. */
  limitLength(): void {
    this.#keysLengthMax = KEYS_LENGTH_MAX;
    while (this.#keysLength > KEYS_LENGTH_MAX) this.#dropOldest();
  }

  /** Records that every key may have changed (FLUSHALL, SWAPDB). */
  recordAll(index: number): void {
    this.record(EVERY_DB, '', index);
  }

  /**
   * Whether an entry after `since` has changed the key, or may have. `index` is that of the
   * transaction.
   */
  touchedSince(db: number, key: string, since: number, index: number): boolean {
    if (since < this.#floor || since < index - TOUCHES_WINDOW) return true;
    for (let i = this.#count - 1; i >= this.#dropped; i--) {
      const at = i % TOUCHES_MAX;
      if (this.#indexes[at]! <= since) return false;
      const touchedDb = this.#dbs[at]!;
      if (touchedDb === EVERY_DB || (touchedDb === db && this.#keys[at] === key)) return true;
    }
    return false;
  }

  /** The data for a snapshot at `index`, oldest first. */
  dump(index: number): { floor: number; marks: TouchMark[] } {
    const marks: TouchMark[] = [];
    const since = index - TOUCHES_WINDOW;
    for (let i = this.#dropped; i < this.#count; i++) {
      const at = i % TOUCHES_MAX;
      if (this.#indexes[at]! <= since) continue;
      marks.push({ db: this.#dbs[at]!, key: this.#keys[at]!, index: this.#indexes[at]! });
    }
    return { floor: Math.max(this.#floor, since, 0), marks };
  }

  load(dump: { floor: number; marks: readonly TouchMark[] }): void {
    while (this.#dropped < this.#count) this.#dropOldest();
    this.#floor = dump.floor;
    for (const mark of dump.marks) this.record(mark.db, mark.key, mark.index);
  }

  #dropOldest(): void {
    const at = this.#dropped % TOUCHES_MAX;
    this.#floor = this.#indexes[at]!;
    this.#keysLength -= this.#lengths[at]!;
    this.#keys[at] = '';
    this.#dropped++;
  }
}
