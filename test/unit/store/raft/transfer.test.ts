// Leadership transfer: valid targets, and what ends a transfer.

import { describe, expect, it } from 'vitest';
import { membershipOf } from '../../../../src/store/raft/membership.js';
import { ELECTION_TICKS, Group, Member, voters } from './group.js';

function ledByA(): Group {
  const group = Group.of('a', 'b', 'c');
  group.elect('a');
  group.propose('a', 'x');
  return group;
}

describe('leadership transfer', () => {
  it('makes the named voter leader although the others still hear from the old leader', () => {
    const group = ledByA();
    expect(group.core('a').transferLeadership('c')).toBe(true);
    group.settle();
    expect([group.core('c').role, group.core('a').role]).toEqual(['leader', 'follower']);
    expect(group.core('a').leader).toBe('c');
  });

  it('without a target selects the most up-to-date active voter', () => {
    const group = ledByA();
    group.tick(1);
    group.isolate('b');
    group.propose('a', 'y');
    expect(group.core('a').transferLeadership(null)).toBe(true);
    group.settle();
    expect(group.core('c').role).toBe('leader');
  });

  it('waits until the target has the whole log, and refuses proposals meanwhile', () => {
    const group = ledByA();
    group.isolate('c');
    group.propose('a', 'y');
    group.core('a').transferLeadership('c');
    group.settle();
    expect(group.sentOf('timeoutNow')).toEqual([]);
    expect(group.core('a').propose('batch', 1, () => 'z')).toBeNull();
    expect(group.core('a').status().transferee).toBe('c');
    group.heal();
    group.tick(2);
    expect(group.core('c').role).toBe('leader');
    expect(group.bodies('c')).toEqual(['x', 'y']);
  });

  it('times out after an election timeout', () => {
    const group = ledByA();
    group.isolate('c');
    group.propose('a', 'y');
    group.core('a').transferLeadership('c');
    group.tick(ELECTION_TICKS, 'a', 'b');
    expect(group.core('a').role).toBe('leader');
    expect(group.core('a').propose('batch', 1, () => 'z')).not.toBeNull();
  });

  it('is refused to the leader itself, to unknown nodes, to learners, and by a follower', () => {
    const membership = membershipOf(['a', 'b'], ['c']);
    const group = new Group(...['a', 'b', 'c'].map((id) => new Member(id, membership)));
    group.elect('a');
    for (const to of ['a', 'x', 'c']) expect(group.core('a').transferLeadership(to)).toBe(false);
    expect(group.core('b').transferLeadership(null)).toBe(false);
    expect(Group.of('a').core('a').transferLeadership(null)).toBe(false);
  });

  it('is ignored by a target whose log is not durable up to the last entry', () => {
    const group = ledByA();
    const { core } = group.get('b');
    const timeoutNow = { type: 'timeoutNow', from: 'a', to: 'b', term: 1 } as const;
    core.step({ ...timeoutNow, lastIndex: 9, lastTerm: 1 });
    core.step({ ...timeoutNow, lastIndex: 2, lastTerm: 7 });
    expect(core.role).toBe('follower');
    core.step({ ...timeoutNow, lastIndex: 2, lastTerm: 1 });
    expect(core.role).toBe('candidate');
  });

  it('is refused once its target is no longer a voter', () => {
    const group = ledByA();
    group.isolate('c');
    group.propose('a', 'y');
    group.core('a').transferLeadership('c');
    group.tick(ELECTION_TICKS, 'a', 'b');
    group.core('a').proposeMembership(['a', 'b'], []);
    group.settle();
    expect(group.core('a').transferLeadership('c')).toBe(false);
  });

  it('delays the end of a joint membership', () => {
    const group = Group.of('a', 'b', 'c', 'd', 'e');
    group.elect('a');
    group.core('a').proposeMembership(['a', 'b', 'c'], []);
    group.get('b').holdDisk = true;
    group.core('a').transferLeadership('b');
    const joint = group.core('a').lastIndex;
    group.settle();
    expect(group.core('a').commitIndex).toBe(joint);
    expect(group.core('a').lastIndex).toBe(joint);
    group.flush('b');
    group.settle();
    expect(group.core('b').role).toBe('leader');
    expect(group.core('b').membership).toEqual(voters('a', 'b', 'c'));
  });

  it('that timed out allows the joint membership to end', () => {
    const group = Group.of('a', 'b', 'c', 'd', 'e');
    group.elect('a');
    group.core('a').proposeMembership(['a', 'b', 'c'], []);
    group.get('b').holdDisk = true;
    group.core('a').transferLeadership('b');
    group.settle();
    expect(group.core('a').membership.outgoing).toHaveLength(5);
    group.tick(ELECTION_TICKS, 'a', 'c', 'd', 'e');
    expect(group.core('a').membership).toEqual(voters('a', 'b', 'c'));
  });
});
