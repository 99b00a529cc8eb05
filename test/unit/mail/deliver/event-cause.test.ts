// Whom an event blames for a refusal.

import { expect, it } from 'vitest';
import { eventCause } from '../../../../src/mail/deliver/event-cause.js';

function blamed(reason: string, more: Partial<Parameters<typeof eventCause>[0]> = {}) {
  const code = Number.parseInt(reason, 10);
  return eventCause({ to: 'ann@b.test', code, reason, stage: 'rcpt', ...more }, 'shop@app.test');
}

it.each([
  ['450 4.1.7 <shop@app.test>: Sender address rejected: unverified address', 'sender'],
  ['450 4.1.8 Domain not found', 'sender'],
  ['550 5.1.1 <Shop@app.test>... User unknown', 'sender'],
  ['550 5.1.0 Sender unknown', 'sender'],
  ['553 5.1.2 MAIL FROM domain does not exist', 'sender'],
  ['451 Could not complete sender verify callout', 'sender'],
  ['450 4.7.1 <shop@app.test>: Sender address rejected: Greylisted', undefined],
  ['550 5.1.1 <ann@b.test>: User unknown; mail from <shop@app.test> refused', 'mailbox'],
  ['550 5.1.1 <workshop@app.test>: User unknown', 'mailbox'],
  ['550 5.1.1 User unknown, returned to sender', 'mailbox'],
  ['550 5.7.133 Sender not authenticated for group', 'mailbox'],
  ['452 4.2.2 Mailbox full', 'mailbox'],
])('%s: %s', (reason, cause) => {
  expect(blamed(reason)).toBe(cause);
});

it('blames no mailbox before a recipient was named', () => {
  expect(blamed('451 4.1.0 Address lookup failed', { stage: 'mail' })).toBe('sender');
});

it.each([
  ['554 5.7.1 <ann@b.test>: Relay access denied', 'mailbox'],
  ['550 relay not permitted', 'mailbox'],
  ['530 5.7.0 Must issue a STARTTLS command first', undefined],
])('%s is about the account only at a smarthost', (reason, atMx) => {
  expect([blamed(reason), blamed(reason, { isFromSmarthost: true })]).toEqual([atMx, 'account']);
});
