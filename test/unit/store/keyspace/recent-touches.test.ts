// The bounded record of recent key changes that WATCH uses.

import { describe, expect, it } from 'vitest';
import { RecentTouches } from '../../../../src/store/keyspace/recent-touches.js';

const MEGABYTE = 2 ** 20;

describe('RecentTouches', () => {
  it('remembers fewer changes when keys are long', () => {
    const touches = new RecentTouches();
    const key = (index: number): string => `${index}`.padEnd(MEGABYTE);
    for (let index = 1; index <= 50; index++) touches.record(0, key(index), index);
    expect(touches.dump(50).marks).toHaveLength(50);
    touches.limitLength();
    expect(touches.dump(50).marks.map((mark) => mark.index)).toEqual([47, 48, 49, 50]);
    for (let index = 51; index <= 100; index++) touches.record(0, key(index), index);
    expect(touches.dump(100).marks.map((mark) => mark.index)).toEqual([97, 98, 99, 100]);
    expect(touches.admit(0, ['other'], 95, 101)).toBe(false);
    expect(touches.admit(0, ['other'], 96, 101)).toBe(true);
    expect(touches.admit(0, [key(97)], 96, 101)).toBe(false);
  });

  it('behaves identically after dump and load', () => {
    const first = new RecentTouches();
    const second = new RecentTouches();
    for (const each of [first, second]) each.limitLength();
    const record = (each: RecentTouches, index: number): void => {
      each.record(0, `${index}`.padEnd(index % 7 === 0 ? MEGABYTE : 10), index);
    };
    for (let index = 1; index <= 300; index++) record(first, index);
    second.record(0, 'gone', 1);
    second.load(first.dump(300));
    for (let index = 301; index <= 340; index++) {
      for (const each of [first, second]) record(each, index);
      expect(second.dump(index)).toEqual(first.dump(index));
    }
  });
});
