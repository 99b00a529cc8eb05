// The membership changes that a leader makes by itself: the first roster, changed addresses, new
// and lost data directories as learners, voters only when they have caught up. None of them may
// leave the voters without a majority.

import { describe, expect, it } from 'vitest';
import { FLOOR_LEVEL } from '../../../../../src/base/feature-levels.js';
import { CONDITION, fitnessOf } from '../../../../../src/base/protocol/conditions.js';
import { membershipOf } from '../../../../../src/store/raft/membership.js';
import type { Membership, RosterMember } from '../../../../../src/store/raft/types.js';
import type {
  MemberFacts,
  SeenMember,
} from '../../../../../src/store/supervision/membership/member-facts.js';
import {
  firstRoster,
  planChange,
} from '../../../../../src/store/supervision/membership/membership-plan.js';

const NEXT_LEVEL = FLOOR_LEVEL + 1;

const rosterMember = (id: string, uuid = `${id}-1`, promote = true): RosterMember => {
  return { id, uuid, key: `${id}-key`, address: `${id}:1`, promote };
};
const seenMember = (id: string, uuid = `${id}-1`, more: Partial<SeenMember> = {}): SeenMember => {
  const known = { uuid, key: `${id}-key`, address: `${id}:1` };
  return { ...known, admitted: true, level: FLOOR_LEVEL, fresh: true, ...more };
};

function membership(voters: string, learners = '', rows?: RosterMember[], removed: string[] = []) {
  const members = rows ?? [...voters, ...learners].map((id) => rosterMember(id));
  const roster = {
    clusterId: 'C',
    members,
    removed,
    removedKeys: [],
    level: FLOOR_LEVEL,
    vouchers: [],
  };
  return membershipOf([...voters], [...learners], roster);
}

const DOWN = fitnessOf(CONDITION.unreachable);

/** All members are alive with the roster's UUIDs, except for `overrides`. */
function factsFor(overrides: Readonly<Record<string, Partial<MemberFacts>>> = {}) {
  return (id: string): MemberFacts => {
    const known = { seen: seenMember(id), fitness: fitnessOf(0), caughtUp: true, reachedAt: '' };
    return { ...known, knownAddress: `${id}:0`, ...overrides[id] };
  };
}

const plan = (of: Membership, overrides = {}) => planChange(of, factsFor(overrides));

describe('the first roster', () => {
  it('has all members, with the UUIDs of those that were seen', () => {
    const facts = factsFor({ b: { seen: null, fitness: DOWN } });
    expect(firstRoster(membershipOf(['a', 'b'], []), facts, 'C')).toEqual({
      clusterId: 'C',
      members: [rosterMember('a'), { ...rosterMember('b', ''), key: '', address: 'b:0' }],
      removed: [],
      level: FLOOR_LEVEL,
      removedKeys: [],
      vouchers: [],
    });
  });
});

it('a new cluster has the feature level that the members which form it offer', () => {
  const a = { seen: seenMember('a', 'a-1', { level: NEXT_LEVEL }) };
  const levelWith = (seen: SeenMember | null): number =>
    firstRoster(membershipOf(['a', 'b'], []), factsFor({ a, b: { seen } }), 'C').level;
  expect(levelWith(seenMember('b', 'b-1', { level: NEXT_LEVEL }))).toBe(NEXT_LEVEL);
  expect(levelWith(null)).toBe(NEXT_LEVEL);
  expect(levelWith(seenMember('b', 'b-1', { level: 7 }))).toBe(FLOOR_LEVEL);
});

describe('a leader', () => {
  it('changes nothing if nothing is wrong, or while the membership is joint', () => {
    expect(plan(membership('abc'))).toBeNull();
    const joint = { ...membership('abc', 'd'), outgoing: ['a'] };
    expect(plan(joint)).toBeNull();
  });

  it('records the new key of a member', () => {
    const changed = { b: { seen: seenMember('b', 'b-1', { key: 'new' }) } };
    expect(plan(membership('abc'), changed)).toMatchObject({
      voters: ['a', 'b', 'c'],
      roster: {
        members: [rosterMember('a'), { ...rosterMember('b'), key: 'new' }, rosterMember('c')],
        removed: [],
      },
    });
  });

  it('does not replace the key of a disconnected member with the one from its outdated greeting', () => {
    const changed = { b: { seen: seenMember('b', 'b-1', { key: 'old' }), fitness: DOWN } };
    expect(plan(membership('abc'), changed)).toBeNull();
  });

  it('does not undo a key rotation because of a link from before it', () => {
    const before = membership('abc');
    const { roster } = plan(before, { b: { seen: seenMember('b', 'b-1', { key: 'new' }) } })!;
    expect(plan({ ...before, roster })).toBeNull();
  });

  it('records the new address of a member', () => {
    const moved = { b: { seen: seenMember('b', 'b-1', { address: 'b:2' }) } };
    expect(plan(membership('abc'), moved)).toMatchObject({
      voters: ['a', 'b', 'c'],
      roster: {
        members: [rosterMember('a'), { ...rosterMember('b'), address: 'b:2' }, rosterMember('c')],
        removed: [],
      },
    });
  });

  it('keeps the address of a member that still answers there', () => {
    const elsewhere = { seen: seenMember('b', 'b-1', { address: 'b:2' }), reachedAt: 'b:1' };
    expect(plan(membership('abc'), { b: elsewhere })).toBeNull();
  });

  const withLostDisk = { seen: seenMember('c', 'c-2', { admitted: false }), fitness: DOWN };

  it('adds a member that lost its disk again as a learner, and removes its old UUID', () => {
    expect(plan(membership('abc'), { c: withLostDisk })).toMatchObject({
      voters: ['a', 'b'],
      learners: ['c'],
      roster: {
        members: [rosterMember('a'), rosterMember('b'), rosterMember('c', 'c-2')],
        removed: ['c-1'],
      },
    });
  });

  it('makes a voter that was never seen a learner: it may have lost what it acknowledged', () => {
    const rows = [rosterMember('a'), rosterMember('b'), rosterMember('c', '')];
    expect(plan(membership('abc', '', rows), { c: withLostDisk })).toMatchObject({
      voters: ['a', 'b'],
      learners: ['c'],
      roster: { removed: [] },
    });
  });

  it.each<[string, Membership, Readonly<Record<string, Partial<MemberFacts>>>]>([
    [
      'the old instance is still running',
      membership('abc'),
      { c: { ...withLostDisk, fitness: fitnessOf(0) } },
    ],
    [
      'it does not run any more',
      membership('abc'),
      { c: { ...withLostDisk, seen: { ...withLostDisk.seen, fresh: false } } },
    ],
    [
      'it is a full member elsewhere',
      membership('abc'),
      { c: { ...withLostDisk, seen: seenMember('c', 'c-2') } },
    ],
    ['its UUID was removed', membership('abc', '', undefined, ['c-2']), { c: withLostDisk }],
    ['the others have no majority', membership('abc'), { c: withLostDisk, b: { fitness: DOWN } }],
  ])('does not readmit a member with a new disk if %s', (_, of, differ) => {
    expect(plan(of, differ)).toBeNull();
  });

  it('raises the feature level to the highest that all members support, including learners', () => {
    const atLevel = (level: number, more = {}) => ({
      seen: seenMember('b', 'b-1', { level, ...more }),
    });
    const facts = {
      a: { seen: seenMember('a', 'a-1', { level: NEXT_LEVEL + 1 }) },
      b: atLevel(NEXT_LEVEL),
    };
    const of = membership('a', 'b', [rosterMember('a'), rosterMember('b', 'b-1', false)]);
    expect(plan(of, facts)).toMatchObject({ voters: ['a'], roster: { level: NEXT_LEVEL } });
    expect(plan(of, { ...facts, b: atLevel(FLOOR_LEVEL) })).toBeNull();
    expect(plan(of, { ...facts, b: { seen: null } })).toBeNull();
    expect(plan(of, { ...facts, b: atLevel(NEXT_LEVEL, { uuid: 'b-2' }) })).toBeNull();
  });

  it('raises the feature level without a member that has never connected', () => {
    const of = membership('ab', '', [rosterMember('a'), rosterMember('b', '')]);
    const a = { seen: seenMember('a', 'a-1', { level: NEXT_LEVEL }) };
    expect(plan(of, { a, b: { seen: null, fitness: DOWN } })?.roster.level).toBe(NEXT_LEVEL);
  });

  it('raises older data to the floor first, without waiting for absent members', () => {
    const current = membership('abc', 'd');
    const of = { ...current, roster: { ...current.roster, level: 3 } };
    expect(plan(of, { c: { seen: null, fitness: DOWN } })).toMatchObject({
      learners: ['d'],
      roster: { level: FLOOR_LEVEL },
    });
  });

  it('promotes caught-up learners one at a time', () => {
    expect(plan(membership('a', 'bc'))).toMatchObject({ voters: ['a', 'b'], learners: ['c'] });
  });

  it.each<[string, Partial<MemberFacts>, boolean]>([
    ['is behind', { caughtUp: false }, true],
    ['has a stalled disk', { fitness: fitnessOf(CONDITION['disk-stalled']) }, true],
    ['is silent', { fitness: DOWN }, true],
    ['is a permanent learner', {}, false],
  ])('does not promote a learner that %s', (_, differ, promote) => {
    const of = membership('a', 'b', [rosterMember('a'), rosterMember('b', 'b-1', promote)]);
    expect(plan(of, { b: differ })).toBeNull();
  });
});
