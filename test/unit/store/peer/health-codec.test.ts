// Encoding of a member's health report.

import { expect, it } from 'vitest';
import { CONDITION, CONDITIONS } from '../../../../src/base/protocol/conditions.js';
import { crcFrame } from '../../../../src/store/peer/crc-frame.js';
import { BODY_OFFSET, FrameKind } from '../../../../src/store/peer/frame.js';
import { decodeHealth, encodeHealth } from '../../../../src/store/peer/health-codec.js';

it.each(CONDITIONS)('the condition %s round-trips through the codec', (name) => {
  const report = { conditions: CONDITION[name], flushMs: 12 };
  expect(decodeHealth(encodeHealth(report).subarray(BODY_OFFSET))).toEqual(report);
});

it('rejects a damaged report', () => {
  const valid = encodeHealth({ conditions: CONDITION['disk-full'] }).subarray(BODY_OFFSET);
  expect(decodeHealth(valid.subarray(0, 4))).toBe('health report of 4 bytes, expected 10');
  expect(decodeHealth(Buffer.concat([valid, valid, valid]))).toMatch(/wrong CRC/);
  for (let bit = 0; bit < 8 * valid.length; bit++) {
    const flipped = Buffer.from(valid);
    flipped[bit >> 3]! ^= 1 << (bit & 7);
    expect(decodeHealth(flipped)).toBe('health report with a wrong CRC');
  }
});

it('ignores an unknown condition', () => {
  const fields = `${'\0'.repeat(6)}overheated,behind`;
  const later = crcFrame(FrameKind.diskState, fields.length, (writer) => writer.latin1(fields));
  expect(decodeHealth(later.subarray(BODY_OFFSET))).toMatchObject({ conditions: CONDITION.behind });
});
