// The proxy and the nodes must see the end of a message at the same byte, or a client could smuggle
// commands past one of them.

import * as fc from 'fast-check';
import { SMTPStream } from 'smtp-server/lib/smtp-stream.js';
import { describe, expect, it } from 'vitest';
import { DataEndScanner } from '../../../../src/mail/proxy/data-end.js';
import { tries } from '../../../harness/scale.js';

/** Length up to and including the terminator, or -1 if there is none. */
function endSeenByProxy(chunks: readonly Buffer[]): number {
  const end = new DataEndScanner();
  let before = 0;
  for (const chunk of chunks) {
    const at = end.find(chunk);
    if (at >= 0) return before + at;
    before += chunk.length;
  }
  return -1;
}

/** The same length according to a mail node's parser. */
async function endSeenByNode(chunks: readonly Buffer[]): Promise<number> {
  let left = -1;
  let wake = (): void => {};
  class Parser extends SMTPStream {
    override _endDataMode(_last: unknown, rest: Buffer): void {
      left = rest.length;
      wake();
    }
  }
  const parser = new Parser();
  parser.startDataMode().resume();
  let written = 0;
  for (const chunk of chunks) {
    written += chunk.length;
    await new Promise<void>((resolve) => {
      wake = resolve;
      parser.write(chunk, () => resolve());
    });
    if (left >= 0) return written - left;
  }
  return -1;
}

const piece = fc.constantFrom('.', '\r', '\n', '\r\n', 'x', '..', '\r\n.', '\n.\n', '\r.\r');
const text = fc.array(piece, { maxLength: 12 }).map((pieces) => `${pieces.join('')}\r\n.\r\nQUIT`);

describe('the end of a message', () => {
  it.each([
    ['.\r\n', 3],
    ['x\r\n.\r\n', 6],
    ['x\n.\n', -1],
    ['x\r.\r', -1],
    ['x\n.\r\n', -1],
    ['x\r\n.\n', -1],
    ['..\r\n', -1],
  ])('is detected correctly by proxy and node in %j', async (all, expected) => {
    for (const chunks of [[all], [...all]]) {
      const bytes = chunks.map((chunk) => Buffer.from(chunk));
      expect(endSeenByProxy(bytes)).toBe(expected);
      expect(await endSeenByNode(bytes)).toBe(expected);
    }
  });

  it('is at the same byte for the proxy and for a node, however the bytes arrive', async () => {
    const cuts = fc.array(fc.nat({ max: 30 }), { maxLength: 6 });
    await fc.assert(
      fc.property(text, cuts, async (all, at) => {
        const boundaries = [0, ...at.sort((a, b) => a - b), all.length];
        const chunks = boundaries.slice(1).map((end, index) => all.slice(boundaries[index], end));
        const bytes = chunks.filter((chunk) => chunk !== '').map((chunk) => Buffer.from(chunk));
        expect(endSeenByProxy(bytes)).toBe(await endSeenByNode(bytes));
      }),
      { numRuns: tries(500) },
    );
  });
});
