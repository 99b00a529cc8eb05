// Remembers which keys the latest entries changed, to decide at EXEC's position in the log whether
// a watched key has changed. It is replicated state: equal on every member and part of snapshots.
// It keeps at most TOUCHES_MAX changes from the last TOUCHES_WINDOW entries, and fewer if their
// keys are long. For older entries the answer is "changed", and the keys are pinned for the retry.
// Because of the window, a restored member gives the same answers as the others, although dump()
// omits older changes.

import { PinnedKeys, type PinnedKeysDump } from './pinned-keys.js';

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

interface TouchesDump {
  readonly floor: number;
  readonly marks: readonly TouchMark[];
  /** Missing if there are none. */
  readonly pins?: PinnedKeysDump;
}

type KeyVerdict = 'unchanged' | 'changed' | 'unknown';

export class RecentTouches {
  readonly name = 'touches';
  /** True from PINNED_WATCHES_LEVEL on. */
  pinsKeys = false;
  readonly #pins = new PinnedKeys();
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

  beginEntry(index: number): void {
    this.#pins.beginEntry(index);
  }

  /** Records a change by the entry at `index`. Indexes never decrease. */
  record(db: number, key: string, index: number): void {
    if (!this.#pins.isEmpty) this.#pins.record(db, key, index);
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

  /** Records that every key may have changed. Pinned keys outside database `db` are exempt. */
  recordAll(index: number, db: number | null = null): void {
    this.record(EVERY_DB, '', index);
    this.#pins.recordAll(db, index);
  }

  /**
   * True if none of the keys has changed after entry `since`, so that the transaction in entry
   * `index` may run. If the history cannot tell, it pins the keys and returns false.
   */
  admit(db: number, keys: readonly string[], since: number, index: number): boolean {
    for (const key of keys) {
      const verdict = this.#verdict(db, key, since, index);
      if (verdict === 'unknown' && this.pinsKeys) this.#pins.pin(db, keys, index);
      if (verdict !== 'unchanged') return false;
    }
    return true;
  }

  #verdict(db: number, key: string, since: number, index: number): KeyVerdict {
    if (this.#pins.isUnchangedSince(db, key, since)) return 'unchanged';
    if (since < this.#lastDroppedIndex || since < index - TOUCHES_WINDOW) return 'unknown';
    for (let i = this.#recordedCount - 1; i >= this.#droppedCount; i--) {
      const at = i % TOUCHES_MAX;
      if (this.#logIndexes[at]! <= since) break;
      const touchedDb = this.#dbs[at]!;
      if (touchedDb === EVERY_DB) return 'unknown';
      if (touchedDb === db && this.#keys[at] === key) return 'changed';
    }
    return 'unchanged';
  }

  /** The data for a snapshot at `index`, oldest first. */
  dump(index: number): TouchesDump {
    const marks: TouchMark[] = [];
    const since = index - TOUCHES_WINDOW;
    for (let i = this.#droppedCount; i < this.#recordedCount; i++) {
      const at = i % TOUCHES_MAX;
      if (this.#logIndexes[at]! <= since) continue;
      marks.push({ db: this.#dbs[at]!, key: this.#keys[at]!, index: this.#logIndexes[at]! });
    }
    const floor = Math.max(this.#lastDroppedIndex, since, 0);
    return this.#pins.isEmpty ? { floor, marks } : { floor, marks, pins: this.#pins.dump() };
  }

  load(dump: TouchesDump): void {
    while (this.#droppedCount < this.#recordedCount) this.#dropOldest();
    this.#lastDroppedIndex = dump.floor;
    for (const mark of dump.marks) this.record(mark.db, mark.key, mark.index);
    this.#pins.load(dump.pins);
  }

  #dropOldest(): void {
    const at = this.#droppedCount % TOUCHES_MAX;
    this.#lastDroppedIndex = this.#logIndexes[at]!;
    this.#keyBytes -= this.#keyLengths[at]!;
    this.#keys[at] = '';
    this.#droppedCount++;
  }
}
