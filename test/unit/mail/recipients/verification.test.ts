// Which replies to a verification probe mean that a recipient does not exist.

import { expect, it } from 'vitest';
import { existenceOf } from '../../../../src/mail/recipients/verification.js';

it.each([
  '550 5.1.1 <a@x.test>: Recipient address rejected: User unknown in relay recipient table',
  "550 5.1.1 <sender@relay.test> User doesn't exist: sender@relay.test",
  '550-5.1.1 Postfach unbekannt',
  '550 5.1.10 RESOLVER.ADR.RecipientNotFound',
  '550 5.2.1 This account is inactive',
  '550 5.4.1 Recipient address rejected: Access denied.',
  '550 5.7.1 No such user!',
  '550 Unrouteable address',
  '550 Invalid recipient: <a@x.test>',
  '550 Requested action not taken: mailbox unavailable',
  '553 sorry, no mailbox here by that name',
])('treats %s as an unknown recipient', (reply) => expect(existenceOf(reply)).toBe('unknown'));

it.each([
  '554 5.7.1 <>: Sender address rejected: Access denied',
  '550 5.1.1 <probe@x.test>: Sender address rejected: User unknown in local recipient table',
  '550-Verification failed for <probe@x.test> 550-Unrouteable address 550 Sender verify failed',
  '553 5.1.8 Domain of address does not exist',
  '552 5.2.2 Mailbox unavailable',
  '550 5.1.1 Mailbox is full',
  '550 Mailbox unavailable: over quota',
  '554 5.7.1 <a@x.test>: Relay access denied',
  '550 5.7.54 Unable to relay recipient in non-accepted domain',
  '504 5.5.2 <mx>: Helo command rejected: need fully-qualified hostname',
  '554 5.7.1 Service unavailable; Client host [192.0.2.1] blocked using bl.test',
  '554 5.7.1 <list@x.test>: Recipient address rejected: Access denied',
  '530 5.7.0 Must issue a STARTTLS command first',
  '550 Administrative prohibition',
  '450 4.1.1 User unknown',
])('treats %s as inconclusive', (reply) => expect(existenceOf(reply)).toBe('unsure'));
