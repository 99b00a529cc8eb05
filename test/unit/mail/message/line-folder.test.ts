// Folding of long lines, for arbitrary chunk boundaries.

import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { LineFolder } from '../../../../src/mail/message/line-folder.js';

function fold(text: string, chunkBytes = 1 << 20): string {
  const folder = new LineFolder();
  const bytes = Buffer.from(text);
  const chunks: Buffer[] = [];
  for (let at = 0; at < bytes.length; at += chunkBytes) {
    chunks.push(folder.add(bytes.subarray(at, at + chunkBytes)));
  }
  return Buffer.concat(chunks).toString();
}

const x = (count: number): string => 'x'.repeat(count);

it.each([
  ['a line of 998 bytes', `\r\n${x(998)}\r\n`, `\r\n${x(998)}\r\n`],
  ['a line of 999 bytes', `\r\n${x(999)}\r\n`, `\r\n${x(998)}\r\n x\r\n`],
  ['the third part', `\r\n${x(998 + 998)}`, `\r\n${x(998)}\r\n ${x(997)}\r\n x`],
  ['a character of several bytes', `\r\n${x(997)}é`, `\r\n${x(997)}\r\n é`],
  ['white space in the text', `\r\n${x(990)} ${x(20)}`, `\r\n${x(990)} ${x(7)}\r\n ${x(13)}`],
  ['a header at white space', `To: ${x(980)}, ${x(20)}\r\n`, `To: ${x(980)},\r\n ${x(20)}\r\n`],
])('line folding: %s', (_, given, expected) => {
  expect(fold(given)).toBe(expected);
});

it('folds every line to at most 998 bytes and changes nothing else', async () => {
  const line = fc.integer({ min: 0, max: 5_000 }).map((count) => `${x(count)}\r\n`);
  const chunk = fc.integer({ min: 1, max: 3_000 });
  await fc.assert(
    fc.property(fc.array(line, { maxLength: 5 }), chunk, (lines, chunkBytes) => {
      const text = `Subject: x\r\n\r\n${lines.join('')}`;
      const folded = fold(text, chunkBytes);
      expect(folded.replaceAll('\r\n ', '')).toBe(text);
      expect(Math.max(...folded.split('\r\n').map(({ length }) => length))).toBeLessThan(999);
    }),
    { seed: 998, numRuns: 200 },
  );
});
