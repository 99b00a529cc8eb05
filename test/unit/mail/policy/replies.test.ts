// The replies that Postfix clients get when they exceed a rate limit.

import { expect, it } from 'vitest';
import { formatDelay, rateLimitReply } from '../../../../src/mail/policy/replies.js';
import { policyConfigOf } from '../../../harness/settings.js';

it.each([
  ['of=messages by=user', 'ann', '450 4.7.1 Too many messages from ann, try again in 12 minutes'],
  ['of=messages by=cluster', 'all', '450 4.7.1 Too many messages, try again in 12 minutes'],
  [
    'of=recipients by=recipient-domain',
    'b.test',
    '450 4.7.1 Too many recipients to b.test, try again in 12 minutes',
  ],
  ['of=bytes by=client', '::1', '452 4.7.1 Too many bytes from ::1, try again in 12 minutes'],
])('formats the rejection for the limit %s', (row, subject, expected) => {
  const [limit] = policyConfigOf(`-limits=name=a ${row} max=1024 per=1h`).limits;
  const { responseCode, message } = rateLimitReply(limit!, subject, 11 * 60_000 + 1);
  expect(`${responseCode} ${message}`).toBe(expected);
});

it.each([
  [0, '1 second'],
  [1_001, '2 seconds'],
  [60_000, '60 seconds'],
  [60_001, '2 minutes'],
  [3_600_001, '2 hours'],
  [86_400_001, '2 days'],
])('formats %i ms as %s', (ms, expected) => {
  expect(formatDelay(ms)).toBe(expected);
});
