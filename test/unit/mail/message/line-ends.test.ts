// Line ending checks, for arbitrary chunk boundaries.

import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { findBareLineEnd, LineEndNormalizer } from '../../../../src/mail/message/line-ends.js';

const LONG = 'x'.repeat(100_000);

/** Returns the output text, or the reason for rejecting it. */
function checkLineEnds(text: string, chunkBytes: number, isStrict: boolean): string {
  const ends = new LineEndNormalizer(isStrict);
  const bytes = Buffer.from(text);
  const passed: Buffer[] = [];
  try {
    for (let at = 0; at < bytes.length; at += chunkBytes) {
      passed.push(ends.add(bytes.subarray(at, at + chunkBytes)));
    }
    return Buffer.concat([...passed, ends.end()]).toString();
  } catch (error) {
    return String((error as Error).message);
  }
}

describe.each([1, 2, 3, 100, 1 << 20])('in chunks of %d', (chunkBytes) => {
  it.each(['a: b\r\n\r\n\r\ntext é\r\n', 'no end', `${LONG}\r\n${LONG}\r\n`])(
    'text with valid line endings passes the check unchanged (%#)',
    (text) => {
      if (text.length > 100 && chunkBytes < 100) return;
      expect(checkLineEnds(text, chunkBytes, true)).toBe(text);
      expect(checkLineEnds(text, chunkBytes, false)).toBe(text);
    },
  );

  it.each([
    ['a\n', 'LF without CR', 'a\r\n'],
    ['a\r\n\nb\r\n', 'LF without CR', 'a\r\n\r\nb\r\n'],
    ['\n.\r\n', 'LF without CR', '\r\n.\r\n'],
    ['a\rb\r\n', 'CR without LF', 'a b\r\n'],
    ['a\r\r\n', 'CR without LF', 'a \r\n'],
    ['\r.\r\n', 'CR without LF', ' .\r\n'],
    ['a\r', 'CR without LF', 'a '],
  ])('%j is rejected in strict mode and repaired otherwise', (text, reason, repaired) => {
    expect(checkLineEnds(text, chunkBytes, true)).toContain(reason);
    expect(checkLineEnds(text, chunkBytes, false)).toBe(repaired);
  });

  it('a NUL byte is refused', () => {
    expect(checkLineEnds('a\0b\r\n', chunkBytes, false)).toContain('NUL');
  });
});

it('finds a bare CR or LF at any alignment, next to any byte', async () => {
  const piece = fc.oneof(
    fc.constantFrom('\r\n', '\r\n', '\r\n', '\t', '\x0e', '\x8a', '\x8d', '\r', '\n'),
    fc
      .tuple(fc.nat(255), fc.nat(20))
      .map(([byte, count]) => String.fromCharCode(byte).repeat(count)),
  );
  const property = fc.property(fc.array(piece), fc.nat(7), (pieces, offset) => {
    const bytes = Buffer.from(pieces.join(''), 'latin1').subarray(offset);
    expect(findBareLineEnd(bytes) !== null).toBe(
      /\r(?!\n)|(?<!\r)\n/.test(bytes.toString('latin1')),
    );
  });
  await fc.assert(property, { seed: 13, numRuns: 2_000 });
});
