// The author of a From field that the address parser rejects.

import { expect, test } from 'vitest';
import { parseAuthors } from '../../../../src/mail/message/authors.js';

test('an invalid entry has the address in its angle brackets', () => {
  const [author] = parseAuthors('root@web01 <ann@example.org>');
  expect(author?.address).toBe('ann@example.org');
});

// The fields are so long that a quadratic search runs into the test's timeout.
test('a name with many @ signs and no dot is read in linear time', () => {
  const field = `${'a@'.repeat(400_000)}b <ann@example.org>`;
  expect(parseAuthors(field).map(({ address }) => address)).toEqual(['ann@example.org']);
});

test('an entry with many unclosed angle brackets is read in linear time', () => {
  const field = Array.from({ length: 200_000 }, (_, i) => `<a${i}@example.org`).join(' ');
  expect(parseAuthors(field).map(({ address }) => address)).toEqual(['']);
});
