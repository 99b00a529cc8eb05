// The stored form of handovers, which nodes of 0.8.0 read and write too.

import { expect, it } from 'vitest';
import {
  handoverOf,
  handoverReason,
  refusalsOf,
  withRefusals,
} from '../../../../src/mail/queue/handover-format.js';
import type { MessageFacts } from '../../../../src/mail/queue/queue.js';

const read = (reason: string) => handoverOf({ reason, payload: null });
const sourcesOf = (facts: MessageFacts) =>
  ['ann', 'bob'].map((to) =>
    refusalsOf(facts, to)
      .map(({ source }) => source)
      .join(),
  );
const passedAt = (source: string, to: string) => ({
  to,
  passed: { source, wasSick: source === 'b' },
  needsPeer: true,
});
const ANN_REFUSED = withRefusals({} as MessageFacts, [
  passedAt('a', 'ann'),
  { to: 'bob', needsPeer: false },
]);

it('keeps the released prefixes of a reason', () => {
  const handover = {
    leftBy: ['mx 1', 'mx,2'],
    rule: 'trial-by-age',
    mark: 'trial',
    cause: '450 No',
  } as const;
  const reason = 'handed over by mx%201,mx%2C2: as a trial: rule trial-by-age: 450 No';
  expect(handoverReason(handover)).toBe(reason);
  expect(read(reason)).toEqual(handover);
});

it('reads a released reason, and finds no marks in a reply', () => {
  expect(read('handed over by mx1: not tried here: 450 No')).toEqual({
    leftBy: ['mx1'],
    mark: 'untried',
    cause: '450 No',
  });
  expect(read('450 handed over by mx1: as a trial: No')).toEqual({ leftBy: [], cause: '' });
});

it('sends a job away from the source that has just been refused, and remembers the others', () => {
  const facts = withRefusals(ANN_REFUSED, [{ to: 'ann', needsPeer: false }, passedAt('b', 'bob')]);
  expect(facts).toMatchObject({ refusedFrom: ['b'], sickSources: ['b'] });
  expect(sourcesOf(facts)).toEqual(['a', 'b']);
});

it('forgets the refusals of a settled recipient', () => {
  expect(withRefusals(ANN_REFUSED, [{ to: 'bob', needsPeer: false }])).toEqual({});
});

it('counts the refusal of a released node for all recipients, and honours its resend', () => {
  expect(sourcesOf({ ...ANN_REFUSED, refusedFrom: ['a', 'old'] })).toEqual(['a,old', 'old']);
  const { refusedFrom: _, ...resent } = ANN_REFUSED;
  expect(sourcesOf(resent)).toEqual(['', '']);
});
