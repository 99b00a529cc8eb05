// Which applied entries remain in memory, for a member that is alone and for one with others.

import { describe, expect, it } from 'vitest';
import {
  EntryMemory,
  type EntrySource,
} from '../../../../../src/store/replica/snapshots/entry-memory.js';

const MIB = 2 ** 20;

/** A core with 1000 applied entries of a size, of which the other members lack some. */
function fakeCore(
  members: number,
  entryBytes: number,
  lacking = 0,
): EntrySource & { first: number } {
  const last = 1000;
  const entry = (index: number) => ({ index, body: { bytes: { length: entryBytes } } });
  return {
    first: 1,
    appliedIndex: last,
    sharedIndex: last - lacking,
    isAlone: members === 1,
    get firstIndex() {
      return this.first;
    },
    get appliedBytes() {
      return (last - this.first + 1) * entryBytes;
    },
    tailFrom: (from) => Array.from({ length: last - from + 1 }, (_, i) => entry(from + i)),
    trim(keepFrom) {
      this.first = keepFrom;
    },
  };
}

function keptBytes(core: EntrySource, entriesKept = 10_000): number {
  new EntryMemory(core, { lastSkipped: 0 }, entriesKept).trim();
  return core.appliedBytes;
}

describe('EntryMemory', () => {
  it('keeps no applied entries in a single-node cluster', () => {
    expect(keptBytes(fakeCore(1, MIB))).toBe(0);
    expect(keptBytes(fakeCore(1, 200))).toBe(0);
  });

  it('keeps a bounded amount during a snapshot', () => {
    const kept = [fakeCore(1, 20_000), fakeCore(3, 20_000), fakeCore(3, MIB)].map((core) => {
      new EntryMemory(core, { lastSkipped: 0 }, 10_000).trim(true);
      return core.appliedBytes;
    });
    expect(kept).toEqual([0, 20_000_000, 8 * MIB]);
  });

  it('keeps the last few megabytes for peers, and more if a peer lags', () => {
    expect(keptBytes(fakeCore(3, MIB))).toBe(8 * MIB);
    expect(keptBytes(fakeCore(3, MIB, 30))).toBe(30 * MIB);
    expect(keptBytes(fakeCore(3, MIB, 900))).toBe(64 * MIB);
    expect(keptBytes(fakeCore(3, 100))).toBe(100_000);
    expect(keptBytes(fakeCore(3, 100), 50)).toBe(5000);
  });
});
