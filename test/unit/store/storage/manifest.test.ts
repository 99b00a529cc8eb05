// Recovery deletes the files that the manifest does not list, so damage must never hide a line.

import { expect, it } from 'vitest';
import {
  baseName,
  formatManifest,
  incrName,
  parseManifest,
} from '../../../../src/store/storage/manifest.js';

const segment = (seq: number) => ({ name: incrName(seq), seq });
const WRITTEN = {
  base: { name: baseName(1), seq: 1 },
  history: [{ ...segment(1), first: 1, last: 65 }],
  incr: [segment(2), segment(3)],
};
const BYTES = formatManifest(WRITTEN);

function* damagedCopies(): Generator<[string, Buffer]> {
  for (let at = 0; at < BYTES.length; at++) {
    for (let bit = 0; bit < 8; bit++) {
      const copy = Buffer.from(BYTES);
      copy[at]! ^= 1 << bit;
      yield [`bit ${bit} of byte ${at}`, copy];
    }
    for (let end = at + 1; end <= Math.min(at + 64, BYTES.length); end++) {
      yield [`zeros from ${at} to ${end}`, Buffer.from(BYTES).fill(0, at, end)];
    }
    if (BYTES[at] === 0x0a) yield [`joined at ${at}`, Buffer.from(BYTES).fill(' ', at, at + 1)];
  }
}

function hidesFile(bytes: Buffer): boolean {
  try {
    const { base, incr } = parseManifest(bytes, 'manifest');
    return base === null || incr.length < WRITTEN.incr.length;
  } catch (error) {
    expect(error).toHaveProperty('code', 'E_MANIFEST');
    return false;
  }
}

it('refuses a manifest in which a flipped bit, zeros or a lost line break hide a file', () => {
  const unnoticed = [...damagedCopies()].filter(([, bytes]) => hidesFile(bytes));
  expect(unnoticed.map(([what]) => what)).toEqual([]);
});

it('reads a manifest with CRLF line ends, tabs and comments', () => {
  const text = `# a comment\n${BYTES}`.replaceAll('\n', '\r\n').replaceAll(' seq', '\tseq');
  expect(parseManifest(Buffer.from(text), 'manifest')).toEqual({ ...WRITTEN, own: true });
});
