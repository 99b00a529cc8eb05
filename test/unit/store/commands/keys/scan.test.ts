// SCAN, KEYS, RANDOMKEY and DBSIZE where Redis cannot be the reference: in scripts, whose results
// must not depend on slots, and between calls.

import { describe, expect, it } from 'vitest';
import { Rng } from '../../../../../src/store/base/rng.js';
import { parseCursor } from '../../../../../src/store/commands/keys/scan.js';
import { ErrorReply } from '../../../../../src/store/resp/reply.js';
import { Subject } from '../../../../compat/subject.js';
import { plain } from '../../../../harness/plain-reply.js';

/** Inserts the keys in the given order, which determines their table slots. */
function subjectWith(keys: readonly string[]): Subject {
  const subject = new Subject();
  for (const key of keys) subject.execute(['set', key, '']);
  subject.inScript = true;
  subject.level = 4;
  return subject;
}

describe('inside a script below level 5', () => {
  const one = subjectWith(['b', 'a', 'd', 'c']);
  const other = subjectWith(['d', 'c', 'b', 'a']);

  it('KEYS is sorted and SCAN returns all keys at once', () => {
    expect(one.execute(['keys', '*'])).toEqual(['a', 'b', 'c', 'd']);
    expect(one.execute(['scan', '0', 'count', '1'])).toEqual(['0', ['a', 'b', 'c', 'd']]);
    expect(other.execute(['scan', '2', 'match', '[bc]'])).toEqual(['0', ['b', 'c']]);
  });

  it('RANDOMKEY depends only on the seed', () => {
    const seen = new Set<unknown>();
    for (let seed = 0; seed < 50; seed++) {
      one.rng = new Rng(seed);
      other.rng = new Rng(seed);
      const key = one.execute(['randomkey']);
      expect(other.execute(['randomkey'])).toBe(key);
      seen.add(key);
    }
    expect(seen.size).toBe(4);
    expect(subjectWith([]).execute(['randomkey'])).toBeNull();
  });

  it('DBSIZE does not count expired keys', () => {
    const subject = subjectWith(['a', 'b']);
    subject.execute(['pexpire', 'a', '5']);
    subject.now += 10;
    expect(subject.execute(['dbsize'])).toBe(1);
    subject.inScript = false;
    expect(subject.execute(['dbsize'])).toBe(2);
  });
});

describe('SCAN', () => {
  it('limits the work per call, even across empty table slots', () => {
    const subject = new Subject();
    for (let i = 0; i < 1000; i++) subject.execute(['set', `k${i}`, '']);
    for (let i = 0; i < 900; i++) subject.execute(['del', `k${i}`]);
    const [cursor, keys] = subject.execute(['scan', '0', 'count', '5']) as [string, string[]];
    expect(cursor).toBe('1000000050');
    expect(plain(keys)).toEqual([]);
    const [next, found] = subject.execute(['scan', '1000000900', 'count', '5']) as [
      string,
      string[],
    ];
    expect(next).toBe('1000000905');
    expect(plain(found)).toHaveLength(5);
  });

  it('finishes when the cursor is beyond the last table slot', () => {
    const subject = new Subject();
    subject.execute(['set', 'a', '']);
    for (const cursor of ['1000000007', '-1', '18446744073709551615']) {
      expect(plain(subject.execute(['scan', cursor]))).toEqual(['0', []]);
    }
  });
});

describe('parseCursor', () => {
  it('parses like strtoul', () => {
    expect(parseCursor('')).toBe(0);
    expect(parseCursor('+12')).toBe(12);
    for (const text of ['x', '1x', ' 1', '-', '18446744073709551616']) {
      expect(() => parseCursor(text)).toThrow(expect.any(ErrorReply) as never);
    }
  });
});
