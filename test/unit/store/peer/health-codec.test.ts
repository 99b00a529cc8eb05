// Encoding of a member's health report.

import { expect, it } from 'vitest';
import { CONDITION, CONDITIONS, conditionSet } from '../../../../src/base/conditions.js';
import { crcFrame } from '../../../../src/store/peer/crc-frame.js';
import { BODY_OFFSET, FrameKind } from '../../../../src/store/peer/frame.js';
import { decodeHealth, encodeHealth } from '../../../../src/store/peer/health-codec.js';

it.each(CONDITIONS)('the condition %s round-trips through the codec', (name) => {
  const report = { conditions: CONDITION[name], flushMs: 12 };
  expect(decodeHealth(encodeHealth(report, 7).subarray(BODY_OFFSET))).toEqual(report);
});

it.each([5, 6, 7])('rejects a damaged report of level %i', (level) => {
  const valid = encodeHealth({ conditions: CONDITION['disk-full'] }, level).subarray(BODY_OFFSET);
  expect(decodeHealth(valid.subarray(0, 4))).toBe('health report of 4 bytes, expected 5');
  expect(decodeHealth(Buffer.concat([valid, valid, valid]))).toMatch(/wrong CRC/);
  for (let bit = 0; bit < 8 * valid.length; bit++) {
    const flipped = Buffer.from(valid);
    flipped[bit >> 3]! ^= 1 << (bit & 7);
    expect(decodeHealth(flipped)).toBe('health report with a wrong CRC');
  }
});

it('rejects an unknown flag, but ignores an unknown condition', () => {
  const unknown = crcFrame(FrameKind.diskState, 1, (writer) => writer.u8(8));
  expect(decodeHealth(unknown.subarray(BODY_OFFSET))).toMatch(/flags 8, expected 0 to 7/);
  const fields = `${'\0'.repeat(6)}overheated,behind`;
  const later = crcFrame(FrameKind.diskState, fields.length, (writer) => writer.latin1(fields));
  expect(decodeHealth(later.subarray(BODY_OFFSET))).toMatchObject({ conditions: CONDITION.behind });
});

it('sends older members only what they can read', () => {
  const report = {
    conditions: conditionSet(['fenced', 'disk-full', 'disk-low', 'behind']),
    flushMs: 350,
    failure: 'disk-read-only',
  } as const;
  const conditions = conditionSet(['disk-stalled', 'disk-full', 'disk-low']);
  expect(decodeHealth(encodeHealth(report, 6).subarray(BODY_OFFSET))).toEqual({
    ...report,
    conditions,
  });
  expect(decodeHealth(encodeHealth(report, 5).subarray(BODY_OFFSET))).toEqual({ conditions });
});
