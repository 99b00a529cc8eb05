// Which gaps between turns make a member give up the writes of ended connections.

import { expect, test } from 'vitest';
import { Absence } from '../../../../../src/store/replica/writes/absence.js';

const WRITE_TIMEOUT_MS = 10_000;
const FOLLOWER = { role: 'follower', isAlone: false, newTerm: false, script: false };

test.each([
  ['an ordinary failover', 300, { ...FOLLOWER, newTerm: true }, []],
  ['a freeze with a failover', 1500, { ...FOLLOWER, newTerm: true }, [1500]],
  ['a short freeze of a follower', 9000, FOLLOWER, []],
  ['a long freeze of a follower', 11_000, FOLLOWER, [11_000]],
  ['a long script', 11_000, { ...FOLLOWER, script: true }, []],
  ['a stall of a leader that keeps leading', 11_000, { ...FOLLOWER, role: 'leader' }, []],
  ['a freeze of a single node', 11_000, { ...FOLLOWER, isAlone: true, newTerm: true }, []],
])('returns reported after %s', (_name, gapMs, { role, isAlone, newTerm, script }, expected) => {
  const core = { role, isAlone, term: 1, leader: 'a' };
  const returns: number[] = [];
  const absence = new Absence({ core, schedule: () => {}, onReturn: (ms) => returns.push(ms) });
  absence.turn(50_000, WRITE_TIMEOUT_MS);
  if (script) absence.noteLongScript();
  absence.turn(50_000 + gapMs, WRITE_TIMEOUT_MS);
  if (newTerm) core.term++;
  for (let ms = 0; ms < 1000; ms++) absence.turn(50_000 + gapMs + ms, WRITE_TIMEOUT_MS);
  expect(returns).toEqual(expected);
  expect(absence.holdsWrites).toBe(false);
});

test('a follower whose every turn is slow still releases its writes', () => {
  const core = { role: 'follower', isAlone: false, term: 1, leader: 'a' };
  const absence = new Absence({ core, schedule: () => {}, onReturn: () => {} });
  const holds = Array.from({ length: 6 }, (_, turn) => {
    absence.turn(1000 * turn, WRITE_TIMEOUT_MS);
    return absence.holdsWrites;
  });
  expect(holds).toEqual([false, true, true, true, false, true]);
});
