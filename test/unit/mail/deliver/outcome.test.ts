// Outcomes of successive delivery attempts, until a message leaves the queue.

import { expect, it } from 'vitest';
import { AssertionError } from '../../../../src/base/assert.js';
import { type DeliveryOutcome, outcomeOf } from '../../../../src/mail/deliver/outcome.js';
import { kindOfReply, noVerdict } from '../../../../src/mail/deliver/replies/refusal.js';
import { allRefused } from '../../../../src/mail/deliver/smtp/sending.js';
import { factsFor, type MessageFacts } from '../../../../src/mail/queue/queue.js';
import { crashesBefore } from '../../../../src/mail/queue/retry.js';
import { mailConfigOf } from '../../../harness/settings.js';

const MINUTE = 60_000;

/**
 * The outcomes of all attempts for `count` recipients, when a server accepts `taken` per attempt.
 */
function outcomesOf(
  yaml: string,
  count: number,
  taken: (attempt: number) => number,
): DeliveryOutcome[] {
  const settings = mailConfigOf(yaml);
  const outcomes: DeliveryOutcome[] = [];
  let to = Array.from({ length: count }, (_, at) => `${at}@x.test`);
  let facts: MessageFacts = {
    envelope: { from: 'a@x.test', to, eightBit: false, smtpUtf8: false },
    sizeBytes: 1,
    receivedAt: 0,
    node: 'n',
    clientIp: '::1',
    helo: 'h',
    user: '',
  };
  let now = 0;
  for (let number = 1; to.length > 0; number += 1) {
    const accepted = to.slice(0, taken(number));
    const refused = to
      .slice(accepted.length)
      .map((one) => ({ to: one, ...kindOfReply(452), reason: 'full' }));
    const message = { id: 'm', facts, attempt: number, failures: [] };
    const result = { accepted, refused, reply: '', notifies: false };
    const outcome = outcomeOf(
      settings,
      message,
      { number, startedAt: now, now },
      result,
      () => 0.5,
    );
    outcomes.push(outcome);
    now += outcome.delayMs;
    to = outcome.deferred.map((one) => one.to);
    facts = { ...factsFor(facts, to), progress: outcome.progress };
  }
  return outcomes;
}

it('delivers to all recipients when the server accepts only five per attempt', () => {
  const outcomes = outcomesOf('', 100, () => 5);
  expect(outcomes.flatMap(({ failed }) => failed)).toEqual([]);
  expect(outcomes).toHaveLength(20);
});

it('restarts the retry schedule only after a partial delivery', () => {
  const yaml = 'queue: { retry_schedule: [1m, 2m, 3m] }';
  const outcomes = outcomesOf(yaml, 2, (attempt) => (attempt === 3 ? 1 : 0));
  const delays = outcomes.map(({ delayMs }) => delayMs / MINUTE);
  expect(delays).toEqual([1, 2, 1, 2, 3, 0]);
  expect(outcomes.at(-1)?.failed).toMatchObject([{ to: '1@x.test' }]);
});

it('retries hourly for five days by default (RFC 5321 section 4.5.4.1)', () => {
  const outcomes = outcomesOf('', 1, () => 0);
  const delays = outcomes.map(({ delayMs }) => delayMs / MINUTE);
  expect(delays.slice(0, 6)).toEqual([1, 5, 15, 30, 60, 60]);
  expect(Math.max(...delays)).toBe(60);
  expect(delays.reduce((sum, delay) => sum + delay)).toBe(5 * 24 * 60);
  expect(outcomes.at(-1)?.reason).toBe('too old for another attempt: full');
  // 0.2.0 nodes bounce a message once its attempt count reaches 11.
  const counting = outcomes.map(({ progress }, at) => at + 2 - progress.early);
  expect(Math.max(...counting)).toBeLessThan(11);
});

it('spares the recipients that were not offered when the retry schedule ends', () => {
  const facts = { envelope: { to: ['a@x.test', 'b@x.test'] }, receivedAt: 0 };
  const message = { id: 'm', facts: facts as unknown as MessageFacts, attempt: 2, failures: [] };
  const deferred = allRefused(['a@x.test'], kindOfReply(450), 'later');
  const paused = allRefused(['b@x.test'], noVerdict('paused'), 'no budget');
  const result = { ...deferred, refused: [...deferred.refused, ...paused.refused] };
  const settings = mailConfigOf('queue: { retry_schedule: [1m], max_age: 1h }');
  const failedAt = (now: number) =>
    outcomeOf(settings, message, { number: 2, startedAt: now, now }, result, () => 0.5).failed;
  expect(failedAt(MINUTE)).toMatchObject([{ to: 'a@x.test' }]);
  expect(failedAt(60 * MINUTE)).toHaveLength(2);
});

it('holds the mail of a login that is disabled during its last attempt', () => {
  const facts = { envelope: { to: ['a@x.test'] }, receivedAt: 0 };
  const message = { id: 'm', facts: facts as unknown as MessageFacts, attempt: 2, failures: [] };
  const result = allRefused(['a@x.test'], kindOfReply(450), 'later');
  const times = { number: 2, startedAt: MINUTE, now: MINUTE, isLoginHeld: true };
  const settings = mailConfigOf('queue: { max_age: 1m }');
  const outcome = outcomeOf(settings, message, times, result, () => 0.5);
  expect(outcome).toMatchObject({ isHeld: true, deferred: [{ to: 'a@x.test' }], failed: [] });
});

it('does not count attempts by 0.2.0 nodes as worker crashes', () => {
  expect(crashesBefore(12, { dueAt: 0, early: 0 })).toBe(0);
  expect(crashesBefore(12, { dueAt: 0, early: 0, attempt: 9 })).toBe(2);
  expect(crashesBefore(3, undefined)).toBe(2);
});

it.each([
  ['has no outcome', ['a@x.test'], []],
  ['has two outcomes', ['a@x.test', 'b@x.test'], ['b@x.test']],
  ['is not in the envelope', ['a@x.test', 'b@x.test', 'c@x.test'], []],
])('fails an assertion if a recipient %s', (_, accepted, deferred) => {
  const facts = { envelope: { to: ['a@x.test', 'b@x.test'] }, receivedAt: 0 };
  const message = { id: 'm', facts: facts as unknown as MessageFacts, attempt: 1, failures: [] };
  const result = { ...allRefused(deferred, kindOfReply(450), 'later'), accepted };
  const times = { number: 1, startedAt: 0, now: 0 };
  expect(() => outcomeOf(mailConfigOf(''), message, times, result, () => 0.5)).toThrow(
    AssertionError,
  );
});
