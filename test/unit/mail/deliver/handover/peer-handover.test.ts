// What one attempt tells the next about the choice of its node.

import { expect, it } from 'vitest';
import type { Job } from '../../../../../src/client/jobs/job.js';
import { handoverFacts } from '../../../../../src/mail/deliver/handover/peer-handover.js';
import { mayBeGreylisting } from '../../../../../src/mail/deliver/handover/refusal-hint.js';
import {
  kindOfReply,
  noVerdict,
  type RecipientRefusal,
} from '../../../../../src/mail/deliver/replies/refusal.js';
import type { MessageFacts } from '../../../../../src/mail/queue/queue.js';

function refusalOf(to: string, reason: string): RecipientRefusal {
  return { to, reason, stage: 'rcpt', ...kindOfReply(Number.parseInt(reason, 10)) };
}

it('avoids the nodes that a doubted recipient has tried, and not those of its companion', () => {
  const facts: MessageFacts = {
    envelope: {
      from: 'a@a.test',
      to: ['ann@b.test', 'bob@b.test'],
      eightBit: false,
      smtpUtf8: false,
    },
    sizeBytes: 1,
    receivedAt: 1,
    node: 'first',
    clientIp: '::1',
    helo: 'client',
    user: '',
    refusedFrom: ['first', 'second'],
    refusals: [
      { to: 'ann@b.test', source: 'first', wasSick: true },
      { to: 'bob@b.test', source: 'second', wasSick: false },
    ],
  };
  const next = handoverFacts({ reason: '', payload: { facts } } as Job, facts, [
    { ...refusalOf('ann@b.test', '550 No'), ...noVerdict('doubted') },
    refusalOf('bob@b.test', '450 Not now'),
  ]);
  expect(next.refusedFrom).toEqual(['first']);
});

it.each([
  ['450 Not now', true],
  ['451 4.7.1 Rate limit reached', false],
  ['550 No', false],
])('%s ties the retry to the same node: %s', (reply, expected) => {
  expect(mayBeGreylisting(refusalOf('ann@b.test', reply))).toBe(expected);
});
