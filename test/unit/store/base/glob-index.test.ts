// The index finds the patterns that match, and no others.

import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { globMatches } from '../../../../src/base/text/glob.js';
import { GlobIndex } from '../../../../src/store/base/glob-index.js';

const text = fc.string({ unit: fc.constantFrom('a', 'b', '\\', '*', '?', '[', ']'), maxLength: 5 });

test('the glob index finds the same patterns as a linear search', async () => {
  const lists = [fc.array(text), fc.array(text), fc.array(text)] as const;
  const property = fc.property(...lists, (added, removed, texts) => {
    const index = new GlobIndex<string>();
    for (const pattern of added) index.set(pattern, `of ${pattern}`);
    for (const pattern of removed) index.delete(pattern);
    const left = new Set(added.filter((pattern) => !removed.includes(pattern)));
    expect(index.size).toBe(left.size);
    expect(new Set([...index.entries()].map(([pattern]) => pattern))).toEqual(left);
    for (const each of texts) {
      const found: string[] = [];
      index.forEachMatch(each, (value, pattern) => {
        expect(value).toBe(`of ${pattern}`);
        found.push(pattern);
      });
      expect(found.sort()).toEqual([...left].filter((one) => globMatches(one, each)).sort());
    }
  });
  await fc.assert(property, { numRuns: 300 });
});
