// How the outcomes of the history read in Resend's format.

import { expect, it } from 'vitest';
import type { MailEvent } from '../../../../src/mail/history/history-types.js';
import { hasResendEvent, resendEvent } from '../../../../src/mail/history/resend-event.js';
import { newQueueId } from '../../../../src/mail/queue/queue.js';

const EVENT = { id: '1-0', at: 1, queueId: 'q', from: 'a@a.test', to: 'b@b.test' };

it.for<[Partial<MailEvent>, string, string]>([
  [{ cause: 'mailbox', status: '5.1.1' }, 'Permanent', 'General'],
  [{ cause: 'mailbox', status: '5.2.2' }, 'Transient', 'MailboxFull'],
  [{ cause: 'client address' }, 'Transient', 'General'],
  [{ cause: 'content' }, 'Transient', 'ContentRejected'],
  [{ cause: 'mailbox', type: 'expired' }, 'Transient', 'General'],
  [{}, 'Undetermined', 'Undetermined'],
])('calls the failure %j %s', ([fields, type, subType]) => {
  expect(resendEvent({ ...EVENT, type: 'bounced', ...fields })).toMatchObject({
    type: 'email.bounced',
    data: { bounce: { type, subType } },
  });
});

it.for(['deleted', 'discarded'] as const)('ends a %s message with email.failed', (type) => {
  expect(resendEvent({ ...EVENT, type })).toMatchObject({
    type: 'email.failed',
    data: { failed: { reason: expect.stringContaining(type) } },
  });
});

it('reports complaints, but no other feedback and no hold', () => {
  const complaint = { ...EVENT, type: 'complained', feedbackType: 'abuse' } as const;
  const events: MailEvent[] = [
    complaint,
    { ...complaint, feedbackType: 'not-spam' },
    { ...EVENT, type: 'held' },
  ];
  expect(events.filter(hasResendEvent).map(resendEvent)).toMatchObject([
    { type: 'email.complained' },
  ]);
});

it('dates the message by its queue ID, and the event by itself', () => {
  const queueId = newQueueId(Date.parse('2027-01-02T03:04:05.678Z'));
  expect(resendEvent({ ...EVENT, type: 'delivered', queueId })).toMatchObject({
    created_at: '1970-01-01T00:00:00.001Z',
    data: { created_at: '2027-01-02T03:04:05.678Z' },
  });
});

it('hides the target of an alias whose name is not known any more', () => {
  const event = { ...EVENT, type: 'bounced', originalTo: [], reply: 'b@b.test unknown' } as const;
  expect(JSON.stringify(resendEvent(event))).not.toContain('b@b.test');
});
