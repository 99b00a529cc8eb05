// Which writes count as durable.

import { describe, expect, it } from 'vitest';
import { AssertionError } from '../../../../src/base/assert.js';
import { Durability } from '../../../../src/store/raft/durability.js';

const newDurability = (): Durability => new Durability({ term: 1, vote: '' }, 5);

describe('Durability', () => {
  it('trusts what was on disk at the start, and later writes when they complete', () => {
    const disk = newDurability();
    const token = disk.submit(2, 'a', 8);
    expect([disk.index, disk.submittedIndex]).toEqual([5, 8]);
    expect([disk.isSubmitted(2, 'a'), disk.isDurable(2, 'a')]).toEqual([true, false]);
    disk.complete(token);
    expect([disk.index, disk.isDurable(2, 'a')]).toEqual([8, true]);
  });

  it('treats earlier writes as durable when a later write completes, and ignores stale completions', () => {
    const disk = newDurability();
    const first = disk.submit(2, '', 6);
    const second = disk.submit(2, 'b', 7);
    disk.complete(second);
    expect([disk.index, disk.isDurable(2, 'b')]).toEqual([7, true]);
    disk.complete(first);
    expect([disk.index, disk.isDurable(2, 'b')]).toEqual([7, true]);
    expect(() => disk.complete(second + 1)).toThrow(AssertionError);
  });

  it('does not count a replaced entry as durable when its old write completes', () => {
    const disk = newDurability();
    const old = disk.submit(2, '', 9);
    disk.truncateFrom(7);
    const replaced = disk.submit(3, '', 9);
    disk.complete(old);
    expect(disk.index).toBe(6);
    disk.complete(replaced);
    expect(disk.index).toBe(9);
  });

  it('lowers the durable index on truncation', () => {
    const disk = newDurability();
    disk.truncateFrom(3);
    expect([disk.index, disk.submittedIndex]).toEqual([2, 2]);
  });

  it('has no durable index while a snapshot is being installed', () => {
    const disk = newDurability();
    const old = disk.submit(2, '', 9);
    disk.resetTo(100);
    const term = disk.submit(3, '', 100);
    disk.complete(old);
    disk.complete(term);
    expect([disk.index, disk.isDurable(3, '')]).toEqual([0, true]);
    disk.snapshotInstalled(100);
    expect(disk.index).toBe(100);
  });
});
