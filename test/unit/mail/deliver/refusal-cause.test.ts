// What permanent refusals are about.

import { expect, it } from 'vitest';
import { refusalCause } from '../../../../src/mail/deliver/refusal-cause.js';

it.each([
  ['sender', 'mail', '550 no'],
  ['sender', 'data', '550 5.4.5 Daily user sending quota exceeded'],
  ['sender', 'rcpt', '553 5.7.1 <a@a.test>: Sender address rejected: not owned by user b'],
  ['sender', 'message', '554 5.2.0 STOREDRV.Submission.Exception:SubmissionQuotaExceededException'],
  ['sender', 'message', '554 Message rejected: Email address is not verified: spam@a.test'],
  ['content', 'mail', '552 5.3.4 Message size exceeds fixed limit'],
  ['content', 'message', '554 5.7.1 Spam message rejected'],
  ['content', 'message', '554 no'],
  ['other', 'rcpt', '550 5.1.1 <sendas@a.test> unknown'],
  ['other', 'rcpt', '552 Quota exceeded'],
  ['other', 'message', '552 5.2.2 Quota exceeded'],
  ['other', 'mail', '451 4.7.1 Daily quota exceeded'],
] as const)('blames %s at the stage %s for: %s', (cause, stage, reason) => {
  expect(refusalCause({ to: 'b@b.test', code: Number.parseInt(reason, 10), reason, stage })).toBe(
    cause,
  );
});
