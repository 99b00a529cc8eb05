// Glob patterns with known results. test/compat/keyspace.test.ts compares random patterns with
// Redis.

import { describe, expect, it } from 'vitest';
import { escapeGlob, GlobPattern, globMatches } from '../../../../src/base/text/glob.js';
import { Rng } from '../../../../src/store/base/rng.js';

const CASES: readonly [pattern: string, text: string, matches: boolean][] = [
  ['*', 'anything', true],
  ['*', '', false],
  ['', '', true],
  ['', 'a', false],
  ['a*', 'a', true],
  ['a**', 'a', true],
  ['a*c', 'abbbc', true],
  ['a*c', 'abbbcd', false],
  ['*a*b*', 'xxaxxbxx', true],
  ['*ab', 'aab', true],
  ['h?llo', 'hello', true],
  ['h?llo', 'hllo', false],
  ['h[ae]llo', 'hallo', true],
  ['h[^e]llo', 'hello', false],
  ['h[a-b]llo', 'hbllo', true],
  ['h[b-a]llo', 'hbllo', true],
  ['[a', 'a', true],
  ['[^', 'a', true],
  ['[', 'a', false],
  ['[]', 'a', false],
  ['a\\*', 'a*', true],
  ['a\\*', 'ab', false],
  ['a\\', 'a\\', true],
  ['[\\]]', ']', true],
];

describe('globMatches', () => {
  it.each(CASES)('matches %j with %j: %j', (pattern, text, matches) => {
    expect(globMatches(pattern, text)).toBe(matches);
  });

  it('ignores the case of ASCII letters on request', () => {
    expect(globMatches('MAX*', 'maxmemory', true)).toBe(true);
    expect(globMatches('[A-C]x', 'bX', true)).toBe(true);
    expect(globMatches('MAX*', 'maxmemory')).toBe(false);
  });

  it('does not backtrack exponentially on patterns with many stars', () => {
    expect(globMatches(`${'a*'.repeat(900)}b`, 'a'.repeat(20_000))).toBe(false);
    expect(globMatches(`${'*?'.repeat(500)}b`, 'a'.repeat(20_000))).toBe(false);
    expect(globMatches('a*'.repeat(1002), 'a'.repeat(2000))).toBe(false);
  });
});

it('GlobPattern agrees with globMatches, for strings and for bytes', () => {
  const rng = new Rng(1);
  const word = (letters: string): string =>
    Array.from({ length: rng.below(7) }, () => letters[rng.below(letters.length)]).join('');
  for (let i = 0; i < 10_000; i++) {
    const pattern = new GlobPattern(word(i % 2 === 0 ? 'a\xff*' : 'aa\xff**?[]\\'));
    const text = word('a\xff');
    const span = { bytes: Buffer.from(`a${text}a`, 'latin1'), start: 1, end: 1 + text.length };
    const expected = globMatches(pattern.source, text);
    expect([pattern.matches(text), pattern.matches(span)], `${pattern.source} ${text}`).toEqual([
      expected,
      expected,
    ]);
  }
});

it.each([
  ['App\\Models\\', 'AppModels\\'],
  ['a*', 'ab'],
  ['a?', 'ab'],
  ['a[b]', 'ab'],
])('escapes %s, so that it matches itself and not %s', (text, other) => {
  const pattern = escapeGlob(text);
  expect([globMatches(pattern, text), globMatches(pattern, other)]).toEqual([true, false]);
});
