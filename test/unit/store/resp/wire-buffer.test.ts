// WireBuffers share their scratch memory, and must not see each other's bytes.

import { expect, it } from 'vitest';
import { Rng } from '../../../../src/store/base/rng.js';
import { WireBuffer } from '../../../../src/store/resp/wire-buffer.js';

it.each([2, 300])('keeps buffers apart that alternate about every %i writes', (period) => {
  const rng = new Rng(period);
  const sources = [20, 5000, 200_000].map((length) =>
    Buffer.from(Array.from({ length }, () => rng.below(256))).subarray(1),
  );
  const buffers = [0, 1, 2].map(() => ({ wire: new WireBuffer(), expected: '' }));
  let current = buffers[0]!;
  for (let i = 0; i < 5000; i++) {
    if (rng.below(period) === 0) {
      current = buffers[rng.below(3)]!;
      if (i % 2 === 0) expect(current.wire.length).toBe(current.expected.length);
    }
    const bytes = sources[rng.below(3)]!;
    const start = rng.below(bytes.length);
    const end = Math.min(bytes.length, start + rng.below(2 ** rng.below(16)));
    const text = bytes.toString('latin1', start, end);
    current.wire.writeBulk(i % 3 === 0 ? text : { bytes, start, end });
    current.wire.writeInteger(i - 10);
    current.expected += `$${text.length}\r\n${text}\r\n:${i - 10}\r\n`;
  }
  for (const { wire, expected } of buffers) {
    expect(wire.toText() === expected).toBe(true);
    expect(Buffer.concat(wire.toBuffers()).equals(Buffer.from(expected, 'latin1'))).toBe(true);
  }
});
