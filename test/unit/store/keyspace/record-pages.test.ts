// Record memory stays proportional to the live data under any pattern of writes and frees.

import { describe, expect, it } from 'vitest';
import { Rng } from '../../../../src/store/base/rng.js';
import {
  RecordPages,
  recordUnits,
  wordOffset,
} from '../../../../src/store/keyspace/record-pages.js';

/** Keeps records by slot, as a key table does. Their values are empty. */
class Records {
  readonly pages = new RecordPages();
  readonly positions: number[] = [];
  readonly #lengths: number[] = [];
  /** Peak number of pages in use. The numbers of released pages are reused. */
  peakPages = 0;

  /** Replaces a slot's record with one whose key has this length. -1 frees the record. */
  set(slot: number, length: number): void {
    if (this.#lengths[slot] !== undefined) {
      this.pages.free(this.positions[slot]!, recordUnits(this.#lengths[slot], 0));
    }
    delete this.#lengths[slot];
    if (length >= 0) {
      const position = this.pages.reserve(recordUnits(length, 0));
      this.pages.pageOf(position).words.set([slot, length << 3, 0], wordOffset(position));
      this.#lengths[slot] = length;
      this.moved(slot, position);
    }
    if (this.pages.isDue) this.pages.compact(this);
  }

  moved(slot: number, position: number): void {
    this.positions[slot] = position;
    this.peakPages = Math.max(this.peakPages, 1 + (position >>> 18));
  }

  check(): void {
    const wrong = this.#lengths.flatMap((length, slot) => {
      const at = wordOffset(this.positions[slot]!);
      const { words } = this.pages.pageOf(this.positions[slot]!);
      return words[at] === slot && words[at + 1] === length << 3 ? [] : [slot];
    });
    expect(wrong).toEqual([]);
  }
}

describe('RecordPages', () => {
  it('uses a bounded number of pages while records change their length', () => {
    const records = new Records();
    const rng = new Rng(1);
    for (let i = 0; i < 60_000; i++) records.set(rng.below(1200), rng.below(16_000));
    records.check();
    // 1200 records of 8 KB on average are 5 pages.
    expect(records.peakPages).toBeLessThan(12);
  });

  it('uses few pages when small long-lived records alternate with large short-lived ones', () => {
    const records = new Records();
    for (let i = 1; i < 60_000; i++) {
      records.set(0, i % 2 === 0 ? 16_000 : 0);
      if (i % 30 === 0) records.set(i, 10);
    }
    records.check();
    expect(records.peakPages).toBeLessThan(6);
  });

  it('does not leave pages almost empty because of long keys', () => {
    for (const length of [1_200_000, 2_093_000, 12_000_000]) {
      const records = new Records();
      for (let i = 1; i < 100; i++) {
        records.set(0, length);
        records.set(i, 10);
        records.set(0, -1);
      }
      records.check();
      expect(records.peakPages).toBeLessThan(5);
    }
  });

  it('gives memory back when most records are freed', () => {
    const records = new Records();
    for (let slot = 0; slot < 100_000; slot++) records.set(slot, 100);
    for (let slot = 0; slot < 100_000; slot++) if (slot % 50 > 0) records.set(slot, -1);
    records.check();
    const pages = new Set(
      records.positions.filter((_, slot) => slot % 50 === 0).map((p) => p >>> 18),
    );
    expect(pages.size).toBeLessThan(4);
  });
});
