// Which replies to RCPT suppress their recipient.

import { expect, it } from 'vitest';
import { isUnknownUser } from '../../../../src/mail/lists/suppression-guard.js';

it.each([
  ['550-5.1.1 The email account that you tried to reach does not exist.', true],
  [
    '550 5.1.1 <bob@b.test>: Recipient address rejected: User unknown in relay recipient table',
    true,
  ],
  ['550 No such user here', true],
  ['550 5.1.10 Recipient not found by SMTP address lookup', true],
  ['450 4.1.1 User unknown', false],
  ['550 5.1.1 <ann@a.test>: Sender address rejected: User unknown', false],
  ['550 5.1.1 <ann@a.test>... User unknown', false],
  ['550 5.1.1 Rejected as spam.', false],
  ['550 5.1.2 Unknown recipient domain', false],
  ['550 5.2.1 Mailbox disabled', true],
  ['550 Requested action not taken: mailbox unavailable', false],
  ['550 5.4.1 Recipient address rejected: Access denied', true],
  ['554 5.7.1 Relay access denied', false],
])('%s: %s', (reply, expected) => {
  expect(isUnknownUser(reply, 'ann@a.test', 'bob@b.test')).toBe(expected);
});
