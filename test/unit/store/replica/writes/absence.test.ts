// Which gaps between turns make a member give up the writes of ended connections.

import { expect, test } from 'vitest';
import { Absence } from '../../../../../src/store/replica/writes/absence.js';

const WRITE_TIMEOUT_MS = 10_000;
const FOLLOWER = { role: 'follower', isAlone: false, newTerm: false, script: false };

/** A member whose event loop accepts one connection of its backlog per iteration. */
function startMember(role = 'follower', isAlone = false) {
  const core = { role, isAlone, term: 1, leader: 'a', isQuorumElecting: false };
  const returns: number[] = [];
  const immediates: (() => void)[] = [];
  const listener = { backlog: 0, accepted: 0 };
  let now = 50_000;
  const absence = new Absence({
    core,
    clock: { monotonic: () => now, endOfTurn: (run) => immediates.push(run) },
    acceptedConnections: () => listener.accepted,
    isQuorumElecting: () => core.isQuorumElecting,
    schedule: () => {},
    onReturn: (ms) => returns.push(ms),
  });
  const iterate = (ms: number, turns = 1) => {
    now += ms;
    if (listener.accepted < listener.backlog) listener.accepted++;
    for (const run of immediates.splice(0)) run();
    for (let turn = 0; turn < turns; turn++) absence.turn(now, WRITE_TIMEOUT_MS);
    return absence.holdsWrites;
  };
  iterate(0);
  return { core, absence, returns, listener, iterate };
}

test.each([
  ['an ordinary failover', 300, { ...FOLLOWER, newTerm: true }, []],
  ['a freeze with a failover', 1500, { ...FOLLOWER, newTerm: true }, [1500]],
  ['a short freeze of a follower', 9000, FOLLOWER, []],
  ['a long freeze of a follower', 11_000, FOLLOWER, [11_000]],
  ['a long script', 11_000, { ...FOLLOWER, script: true }, []],
  ['a stall of a leader that keeps leading', 11_000, { ...FOLLOWER, role: 'leader' }, []],
  ['a freeze of a single node', 11_000, { ...FOLLOWER, isAlone: true, newTerm: true }, []],
])('returns reported after %s', (_name, gapMs, { role, isAlone, newTerm, script }, expected) => {
  const { core, absence, returns, iterate } = startMember(role, isAlone);
  if (script) absence.noteLongScript();
  iterate(gapMs);
  if (newTerm) core.term++;
  for (let ms = 0; ms < 1000; ms++) iterate(1);
  expect(returns).toEqual(expected);
  expect(absence.holdsWrites).toBe(false);
});

test.each([
  ['slow iterations', 20, 1],
  ['several turns per iteration', 0.1, 8],
])('the whole backlog is accepted before writes are released, with %s', (_name, ms, turns) => {
  const { listener, returns, iterate } = startMember();
  listener.backlog = 511;
  iterate(11_000);
  while (returns.length === 0) iterate(ms, turns);
  expect(listener.accepted).toBe(511);
});

test('a steady stream of new connections does not hold the writes', () => {
  const { listener, iterate } = startMember();
  listener.backlog = Number.POSITIVE_INFINITY;
  expect(iterate(11_000)).toBe(true);
  expect(Array.from({ length: 600 }, () => iterate(1)).at(-1)).toBe(false);
});

test('a follower whose every turn is slow still releases its writes', () => {
  const { iterate } = startMember();
  const holds = Array.from({ length: 6 }, () => iterate(1000));
  expect(holds).toEqual([true, true, true, true, false, true]);
});

test.each([
  ['is no absence', 0, 0, 0],
  ['does not hide a partition before it', 0, 2000, 1],
  ['does not hide a freeze before it', 2000, 0, 1],
])('a slow election %s', (_name, frozenMs, partitionedMs, returnCount) => {
  const { core, returns, iterate } = startMember();
  iterate(frozenMs);
  core.leader = '';
  for (let ms = 0; ms < partitionedMs + 7000; ms += 10) {
    core.isQuorumElecting = ms >= partitionedMs;
    iterate(10);
  }
  Object.assign(core, { leader: 'b', term: 2 });
  for (let ms = 0; ms < 1000; ms++) iterate(1);
  expect(returns.length).toBe(returnCount);
});

test.each([
  ['a freeze', { script: false, newTerm: false }, true],
  ['a long script', { script: true, newTerm: false }, false],
  ['a long script with a failover', { script: true, newTerm: true }, true],
])(
  'whether disconnects may still be unnoticed after %s',
  (_name, { script, newTerm }, expected) => {
    const { core, absence, iterate } = startMember();
    if (script) absence.noteLongScript();
    iterate(2000);
    expect(absence.msSinceUnnoticedEnds(52_000)).toBe(0);
    if (newTerm) core.term++;
    for (let ms = 0; ms < 1000; ms++) iterate(1);
    expect(absence.msSinceEnd(53_000)).toBe(1000);
    expect(absence.msSinceUnnoticedEnds(53_000)).toBe(expected ? 1000 : Number.POSITIVE_INFINITY);
  },
);
