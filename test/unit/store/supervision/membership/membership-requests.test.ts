// An operator's request either becomes a membership change or is refused with advice.

import { describe, expect, it } from 'vitest';
import { CONDITION, fitnessOf } from '../../../../../src/base/protocol/conditions.js';
import { membershipOf } from '../../../../../src/store/raft/membership.js';
import type { Membership, RosterMember } from '../../../../../src/store/raft/types.js';
import type { MemberFacts } from '../../../../../src/store/supervision/membership/member-facts.js';
import {
  type Newcomer,
  planAdd,
  planDemote,
  planPromote,
  planReadmit,
  planRemove,
  planReplace,
} from '../../../../../src/store/supervision/membership/membership-requests.js';

const rosterMember = (id: string, promote = true): RosterMember => {
  return { id, uuid: `${id}-1`, key: `${id}-key`, address: `${id}:1`, promote };
};

function group(voters: string, learners = '', staysLearner = false): Membership {
  const members = [
    ...[...voters].map((id) => rosterMember(id)),
    ...[...learners].map((id) => rosterMember(id, !staysLearner)),
  ];
  return membershipOf([...voters], [...learners], {
    clusterId: 'C',
    members,
    removed: ['x-1'],
    level: 1,
    removedKeys: [],
    vouchers: [],
  });
}

/** All members are alive and caught up, except those named. */
function healthyExcept(down = '', behind = '') {
  return (id: string): MemberFacts => ({
    seen: null,
    fitness: fitnessOf(down.includes(id) ? CONDITION.unreachable : 0),
    caughtUp: !behind.includes(id),
    reachedAt: '',
    knownAddress: '',
  });
}

const newcomer = (id: string, more: Partial<Newcomer> = {}): Newcomer => {
  return { id, uuid: `${id}-1`, key: `${id}-key`, address: `${id}:1`, ...more };
};

describe('ADDPEER', () => {
  it('adds a learner that will become a voter', () => {
    expect(planAdd(group('abc'), newcomer('d'))).toMatchObject({
      voters: ['a', 'b', 'c'],
      learners: ['d'],
      roster: {
        members: [rosterMember('a'), rosterMember('b'), rosterMember('c'), rosterMember('d')],
      },
    });
  });

  it.each<[string, Newcomer, RegExp]>([
    ['a member', newcomer('b'), /^b is a member already, at b:1$/],
    [
      'a member with other data',
      newcomer('b', { uuid: 'n' }),
      /another data directory.*REMOVEPEER b/,
    ],
    ['a removed UUID', newcomer('x'), /x was removed .*RAFT\.RESET x/],
    ["a member's directory", newcomer('d', { uuid: 'a-1' }), /d runs on the data directory of a/],
    ["a member's address", newcomer('d', { address: 'a:1' }), /a:1 is the address of a/],
  ])('refuses %s', (_, who, reason) => {
    expect(planAdd(group('abc'), who)).toMatch(reason);
  });

  it('limits the number of members to what a greeting can carry', () => {
    const many = [...'abcdefghijklmnopqrstuvwxyzABCDEF'].join('');
    expect(planAdd(group(many), newcomer('G'))).toMatch(/at most 32 members/);
    const long = newcomer('d', { address: `${'h'.repeat(4090)}:1` });
    expect(planAdd(group('abc'), long)).toMatch(/together have more than 4096 characters/);
  });
});

describe('REMOVEPEER', () => {
  it('removes a voter, a learner, and the leader', () => {
    expect(planRemove(group('abc', 'd'), healthyExcept(), 'a')).toMatchObject({
      voters: ['b', 'c'],
    });
    expect(planRemove(group('abc', 'd'), healthyExcept('d'), 'd')).toMatchObject({ learners: [] });
  });

  it.each<[string, Membership, string, string, RegExp]>([
    ['an unknown id', group('abc'), '', 'z', /z is not a member; the members are a, b, c/],
    ['the last voter', group('a', 'b'), '', 'a', /a is the last voter: add another first/],
    [
      'a voter that the quorum needs',
      group('abc'),
      'b',
      'c',
      /without c .* a, b.* 2 are needed, and b cannot/,
    ],
  ])('refuses %s', (_, membership, away, id, reason) => {
    expect(planRemove(membership, healthyExcept(away), id)).toMatch(reason);
  });

  it('removes a dead member if the others have a majority', () => {
    expect(planRemove(group('abc'), healthyExcept('c'), 'c')).toMatchObject({ voters: ['a', 'b'] });
  });
});

describe('PROMOTE and DEMOTE', () => {
  it('move a member between voters and learners', () => {
    expect(planPromote(group('ab', 'c'), healthyExcept(), 'c')).toMatchObject({
      voters: ['a', 'b', 'c'],
    });
    expect(planDemote(group('abc'), healthyExcept(), 'c')).toMatchObject({
      voters: ['a', 'b'],
      learners: ['c'],
      roster: { members: [rosterMember('a'), rosterMember('b'), rosterMember('c', false)] },
    });
  });

  it('record only the intended role of a learner that cannot change yet', () => {
    expect(planPromote(group('ab', 'c', true), healthyExcept('', 'c'), 'c')).toMatchObject({
      learners: ['c'],
      roster: { members: [rosterMember('a'), rosterMember('b'), rosterMember('c', true)] },
    });
    expect(planDemote(group('ab', 'c'), healthyExcept(), 'c')).toMatchObject({
      roster: { members: [rosterMember('a'), rosterMember('b'), rosterMember('c', false)] },
    });
  });

  it.each<[string, unknown, RegExp]>([
    ['a voter', planPromote(group('ab'), healthyExcept(), 'a'), /a is a voter already/],
    [
      'a member that is not alive',
      planPromote(group('ab', 'c'), healthyExcept('c'), 'c'),
      /c cannot be reached/,
    ],
    [
      'a learner that is behind',
      planPromote(group('ab', 'c'), healthyExcept('', 'c'), 'c'),
      /not caught up/,
    ],
    ['an unknown id', planPromote(group('ab'), healthyExcept(), 'z'), /z is not a member/],
    [
      'a permanent learner',
      planDemote(group('a', 'b', true), healthyExcept(), 'b'),
      /already a learner/,
    ],
    ['the last voter', planDemote(group('a', 'b'), healthyExcept(), 'a'), /a is the last voter/],
    [
      'a voter that the quorum needs',
      planDemote(group('abc'), healthyExcept('b'), 'c'),
      /with c as a learner/,
    ],
  ])('refuse %s', (_, plan, reason) => {
    expect(plan).toMatch(reason);
  });
});

describe('REPLACE', () => {
  it('replaces a member, even a dead one', () => {
    expect(planReplace(group('abc'), healthyExcept('c'), 'c', newcomer('d'))).toMatchObject({
      voters: ['a', 'b', 'd'],
      learners: [],
    });
    expect(planReplace(group('ab', 'c'), healthyExcept(), 'c', newcomer('d'))).toMatchObject({
      voters: ['a', 'b'],
      learners: ['d'],
    });
  });

  it('does not count the empty new node towards the quorum', () => {
    const plan = planReplace(group('ab'), healthyExcept(), 'b', newcomer('d'));
    expect(plan).toMatch(/still empty, for b .*Or add d first, and remove b/);
  });
});

describe('READMIT', () => {
  it('makes a member with a new disk a learner', () => {
    const node = newcomer('b', { uuid: 'n', key: 'n-key' });
    expect(planReadmit(group('abc'), healthyExcept('b'), node)).toMatchObject({
      voters: ['a', 'c'],
      learners: ['b'],
      roster: {
        members: [
          rosterMember('a'),
          { ...rosterMember('b'), uuid: 'n', key: 'n-key' },
          rosterMember('c'),
        ],
      },
    });
  });

  it.each<[string, Newcomer, RegExp]>([
    ['an unchanged member', newcomer('b'), /nothing to readmit/],
    ['the data it was removed with', newcomer('b', { uuid: 'x-1' }), /removed .* RAFT\.RESET b/],
    ["a copy of a member's key", newcomer('b', { key: 'a-key' }), /key of a: .*member\.key/],
    ["a member's directory", newcomer('b', { uuid: 'a-1' }), /b runs on the data directory of a/],
  ])('refuses %s', (_, node, reason) => {
    expect(planReadmit(group('abc'), healthyExcept(), node)).toMatch(reason);
  });
});
