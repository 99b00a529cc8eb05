// Which members vote, given their zones and roles and the replication factor.

import { describe, expect, it } from 'vitest';
import { FLOOR_LEVEL } from '../../../../../src/base/feature-levels.js';
import { fitnessOf } from '../../../../../src/base/protocol/conditions.js';
import { membershipOf } from '../../../../../src/store/raft/membership.js';
import { rosterFrom } from '../../../../../src/store/raft/membership-json.js';
import { wantedRole } from '../../../../../src/store/raft/placement.js';
import type { Membership, Roster } from '../../../../../src/store/raft/types.js';
import { declaredPlacement } from '../../../../../src/store/supervision/membership/declared-placement.js';
import type {
  MemberFacts,
  MemberLookup,
} from '../../../../../src/store/supervision/membership/member-facts.js';
import {
  firstRoster,
  planChange,
} from '../../../../../src/store/supervision/membership/membership-plan.js';
import {
  type Newcomer,
  type Plan,
  planAdd,
  planAddAll,
  planDemote,
  planReplace,
  planReplication,
} from '../../../../../src/store/supervision/membership/membership-requests.js';
import {
  planReplacement,
  wantedVoters,
} from '../../../../../src/store/supervision/membership/voter-plan.js';

/** An id starts with the node's zone. It ends with `r` if the node is configured as a replica. */
function node(id: string, replication = 0): Required<Newcomer> {
  const declared = { zone: id[0]!, priority: 1, isReplica: id.endsWith('r'), replication };
  return { id, uuid: id, key: id, address: `${id}:1`, declared };
}

function healthy(id: string, replication = 0): MemberFacts {
  const seen = { ...node(id, replication), admitted: true, fresh: true, level: FLOOR_LEVEL };
  return {
    seen,
    fitness: fitnessOf(0),
    caughtUp: true,
    healthyMs: 5000,
    reachedAt: '',
    knownAddress: '',
  };
}

/** The cluster after its replicas have been demoted. */
function formCluster(names: string, replication: number): Membership {
  const ids = names.split(' ');
  const roster = firstRoster(membershipOf(ids, []), (id) => healthy(id, replication), 'c');
  return membershipOf(wantedVoters(roster), ids, roster);
}

function rolesIn({ members }: Roster): string {
  return members.map(wantedRole).join(' ');
}

function outcome(plan: Plan): string {
  return typeof plan === 'string' ? plan : rolesIn(plan.roster);
}

describe('a new cluster', () => {
  it.each([
    ['a1 a2 b1 b2 c1', 3, 'voter spare voter spare voter'],
    ['a1 a2 a3 a4 a5', 5, 'voter voter voter voter voter'],
    ['a1 a2 a3', 1, 'voter spare spare'],
    ['a1 a2 b1r', 7, 'voter voter replica'],
    ['a1 a2 a3 a4', 0, 'voter voter voter voter'],
  ])('of %s selects the right voters for replication factor %i', (names, factor, expected) => {
    const { roster } = formCluster(names, factor);
    expect(rolesIn(roster)).toBe(expected);
    expect(rosterFrom(JSON.parse(JSON.stringify(roster)))).toStrictEqual(roster);
  });

  it('keeps one voter if all nodes are configured as replicas', () => {
    const { roster } = formCluster('a1r b1r', 0);
    expect(planChange(membershipOf(['a1r', 'b1r'], [], roster), healthy)?.voters).toEqual(['b1r']);
    expect(planChange(membershipOf(['b1r'], ['a1r'], roster), healthy)).toBeNull();
  });

  it('applies the factor when a single node with data gets its first peers', () => {
    const peers = ['a1', 'a2', 'a3'].map((id) => node(id));
    expect(outcome(planAddAll(formCluster('a4', 0), peers, 3))).toBe('voter voter spare voter');
  });
});

describe('replacing an unreachable voter', () => {
  it.each([
    ['a1 a2 b1 c1', 3, 'spare voter voter voter'],
    ['a1 b1 b2 c1 d1', 3, 'spare voter spare voter voter'],
    ['a1 b1 b2 c1', 3, 'the quorum would depend on the zone'],
    ['a1 b1 b2 c1 d1', 4, 'the quorum would depend on the zone'],
    ['a1 a2r b1 c1', 3, 'no spare replica'],
  ])('among %s with factor %i gives: %s', (names, factor, expected) => {
    expect(outcome(planReplacement(formCluster(names, factor), healthy, 'a1'))).toContain(expected);
  });

  it.each([{ caughtUp: false }, { healthyMs: null }, { healthyMs: 500 }])(
    'skips a spare with %o',
    (fault) => {
      const facts: MemberLookup = (id) =>
        id === 'a2' ? { ...healthy(id), ...fault } : healthy(id);
      expect(planReplacement(formCluster('a1 a2 b1 c1', 3), facts, 'a1')).toContain(
        'no spare replica',
      );
    },
  );
});

describe('membership requests', () => {
  const cluster = formCluster('a1 a2 b1 c1', 3);

  it('assign the same roles as in released versions when a replication factor is set', () => {
    expect(outcome(planAdd(cluster, node('d1')))).toBe('voter spare voter voter voter');
    expect(outcome(planDemote(cluster, healthy, 'a2'))).toBe('voter replica voter voter');
  });

  it('never give a configured replica another role', () => {
    expect(outcome(planAdd(cluster, node('d1r'), 'spare'))).toMatch(/replica$/);
    expect(planReplace(cluster, healthy, 'a1', node('d1r'))).toContain('-raft-role=replica');
  });

  it('refuse a spare without a replication factor', () => {
    expect(planAdd(formCluster('a1', 0), node('b1'), 'spare')).toContain(
      'needs a replication factor',
    );
  });

  it.each(['', '-1', '2.5', '33', 'three'])('refuse the factor "%s"', (text) => {
    expect(planReplication(cluster, text)).toContain('a number from 1 to 32');
  });
});

it('treats invalid placement in a greeting as missing', () => {
  const invalid = { zone: 'a\r\nb', priority: '-1', role: 'king', replication: 'x' };
  expect(declaredPlacement(invalid)).toEqual(declaredPlacement({}));
});
