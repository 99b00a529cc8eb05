// Bare line ends in texts that are long enough for the vector scan.

import { expect, it } from 'vitest';
import { wellFormedPrefix } from '../../../../src/mail/message/line-end-scan.js';
import { findBareLineEnd } from '../../../../src/mail/message/line-ends.js';

it('skips nearly all of a well-formed text', () => {
  expect(wellFormedPrefix(Buffer.from('abc\r\n'.repeat(10_000)))).toBeGreaterThan(49_980);
});

it.each([
  ['\r\n', null],
  ['\n', 'LF without CR before it'],
  ['\r', 'CR without LF after it'],
  ['\r\n\n', 'LF without CR before it'],
  ['\r\r\n', 'CR without LF after it'],
])('classifies %j at the edges of vectors, windows and the text', (lineEnd, expected) => {
  for (const start of [0, 16_370, 32_750]) {
    for (let before = start; before < start + 36; before++) {
      for (const after of [0, 1, 15, 16, 2000]) {
        const text = Buffer.from(`${'x'.repeat(before)}${lineEnd}${'x'.repeat(after)}`);
        expect(findBareLineEnd(text)).toBe(expected);
      }
    }
  }
});
