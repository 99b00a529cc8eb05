// Which failures an operator can cure with a resend.

import { expect, it } from 'vitest';
import { kindOfReply, UNANSWERED } from '../../../../src/mail/deliver/replies/refusal.js';
import { isResendFutile } from '../../../../src/mail/deliver/resend-prospect.js';
import type { TransactionStage } from '../../../../src/mail/reply-causes.js';

type Row = [code: number, reason: string, stage: TransactionStage | undefined, futileAt: string];

it.each<Row>([
  [550, '550 5.1.1 No such user', 'rcpt', 'mx smarthost'],
  [452, '452 4.2.2 Mailbox full', 'rcpt', 'mx smarthost'],
  [552, '552 5.3.4 Message too big', 'message', 'mx smarthost'],
  [550, '5.1.2 domain gmial.test does not exist', undefined, 'mx'],
  [556, '5.1.10 gmial.test accepts no mail (null MX)', undefined, 'mx'],
  [0, 'gmial.test[192.0.2.1]:25: connect ECONNREFUSED 192.0.2.1:25', undefined, 'mx'],
  [550, '550 Empfaenger unbekannt', 'rcpt', 'mx'],
  [
    504,
    '504 5.5.2 Recipient address rejected: need fully-qualified address',
    'rcpt',
    'mx smarthost',
  ],
  [504, '504 5.5.2 Sender address rejected: need fully-qualified address', 'rcpt', ''],
  [504, '504 5.5.2 Helo command rejected: need fully-qualified hostname', 'rcpt', ''],
  [556, '556 domain does not accept mail', 'rcpt', 'mx smarthost'],
  [550, '550 Account disabled', 'rcpt', 'mx'],
  [554, '554 Abgelehnt', 'message', 'mx'],
  [550, '550 5.7.1 Abgelehnt', 'rcpt', ''],
  [554, '554 5.7.1 Client host blocked using zen.spamhaus.org', 'rcpt', ''],
  [550, '550 5.4.5 Daily sending quota exceeded', 'message', ''],
  [550, '5.4.4 the mail server b.test has no address', undefined, 'mx'],
  [554, '5.4.6 mail for b.test loops back to this server', undefined, ''],
  [554, '554 5.7.1 Relay access denied', 'rcpt', 'mx'],
  [454, '454 4.7.1 <a@b.test>: Relay access denied', 'rcpt', 'mx'],
  [550, '550 relay not permitted', 'rcpt', 'mx'],
  [554, '554 5.7.1 Relay access denied', 'mail', ''],
  [550, '550 5.7.1 Your IP is not allowed to relay', 'rcpt', ''],
  [530, '530 5.7.0 Authentication required', 'rcpt', ''],
  [450, '450 4.1.8 Sender address rejected: Domain not found', 'rcpt', ''],
  [421, '421 4.7.28 Rate limited', 'mail', ''],
  [0, 'a.test: 554 Blocked; b.test: connect ETIMEDOUT', undefined, ''],
  [0, 'a.test: 535 5.7.8 Bad credentials', undefined, ''],
])('%i, %s', (code, reason, stage, futileAt) => {
  const hops = ['mx', 'smarthost'].filter((hop) =>
    isResendFutile({
      to: 'a@b.test',
      ...(code === 0 ? UNANSWERED : kindOfReply(code)),
      reason,
      stage,
      isFromSmarthost: hop === 'smarthost',
    }),
  );
  expect(hops.join(' ')).toBe(futileAt);
});

it('does not blame the recipient if our own mailbox server refuses to relay', () => {
  const refusal = { to: 'a@b.test', reason: '554 5.7.1 Relay access denied', isFromLmtp: true };
  expect(isResendFutile({ ...refusal, ...kindOfReply(554), stage: 'rcpt' })).toBe(false);
});
