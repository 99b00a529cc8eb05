// Membership changes through the log: joint consensus, learners, removal of the leader.

import { describe, expect, it } from 'vitest';
import { membershipOf } from '../../../../src/store/raft/membership.js';
import { ELECTION_TICKS, entries, Group, Member, voters } from './group.js';

const EMPTY_MEMBERSHIP = membershipOf([], []);

/** Members a, b and c, led by a, and nodes that are not members. */
function groupWith(...others: string[]): Group {
  const abc = voters('a', 'b', 'c');
  const members = ['a', 'b', 'c'].map((id) => new Member(id, abc));
  const group = new Group(...members, ...others.map((id) => new Member(id, EMPTY_MEMBERSHIP)));
  group.elect('a');
  return group;
}

function changeMembership(group: Group, leader: string, to: string[], learners: string[] = []) {
  const result = group.core(leader).proposeMembership(to, learners);
  group.settle();
  group.tick(3);
  return result;
}

describe('the first entry of a log', () => {
  it('is the initial membership, so that nodes without data learn it', () => {
    const group = groupWith('d');
    changeMembership(group, 'a', ['a', 'b', 'c'], ['d']);
    expect(group.get('d').log[0]).toMatchObject({
      kind: 'config',
      membership: voters('a', 'b', 'c'),
    });
    expect(group.core('d').snapshotMeta(1).membership).toEqual(voters('a', 'b', 'c'));
  });
});

describe('a membership change', () => {
  it('adds a learner, which receives all entries but does not count towards the quorum', () => {
    const group = groupWith('d');
    group.propose('a', 'x');
    expect(changeMembership(group, 'a', ['a', 'b', 'c'], ['d'])).toMatchObject({ kind: 'config' });
    expect(group.bodies('d')).toEqual(['x']);
    group.isolate('b', 'c');
    const before = group.core('a').commitIndex;
    group.propose('a', 'y');
    expect(group.core('a').commitIndex).toBe(before);
  });

  it('of one voter takes one step', () => {
    const group = groupWith('d');
    changeMembership(group, 'a', ['a', 'b', 'c', 'd']);
    const configs = group.get('d').log.filter(({ kind }) => kind === 'config');
    expect(configs.map(({ membership }) => membership)).toEqual([
      voters('a', 'b', 'c'),
      voters('a', 'b', 'c', 'd'),
    ]);
  });

  it('of several voters goes through a joint membership, which ends by itself', () => {
    const group = groupWith('d', 'e');
    changeMembership(group, 'a', ['a', 'd', 'e']);
    const configs = group
      .get('a')
      .log.filter(({ kind }) => kind === 'config')
      .slice(1);
    expect(configs.map(({ membership }) => membership)).toEqual([
      { ...voters('a', 'd', 'e'), outgoing: ['a', 'b', 'c'] },
      voters('a', 'd', 'e'),
    ]);
    group.isolate('b', 'c');
    group.propose('a', 'x');
    expect(group.bodies('d')).toEqual(['x']);
  });

  it('needs both majorities while the membership is joint', () => {
    const group = groupWith('d', 'e');
    group.isolate('d', 'e');
    const before = group.core('a').commitIndex;
    changeMembership(group, 'a', ['a', 'd', 'e']);
    expect(group.core('a').commitIndex).toBe(before);
    expect(group.core('a').membership.outgoing).toEqual(['a', 'b', 'c']);
    group.heal();
    group.tick(5);
    expect(group.core('a').membership).toEqual(voters('a', 'd', 'e'));
  });

  it('started by one leader is finished by the next', () => {
    const group = groupWith('d', 'e');
    group.core('a').proposeMembership(['b', 'd', 'e'], []);
    group.deliver();
    group.isolate('a');
    group.tick(6 * ELECTION_TICKS);
    group.heal();
    group.tick(6 * ELECTION_TICKS);
    const leader = ['b', 'c', 'd', 'e'].find((id) => group.core(id).role === 'leader')!;
    expect(group.core(leader).membership).toEqual(voters('b', 'd', 'e'));
  });

  it('takes effect when appended and is undone by truncation', () => {
    const group = groupWith();
    group.isolate('a');
    group.core('a').proposeMembership(['a', 'b'], []);
    group.settle();
    expect(group.core('a').membership).toEqual(voters('a', 'b'));
    group.tick(3 * ELECTION_TICKS, 'b', 'c');
    group.heal();
    group.tick(3);
    expect(group.core('a').membership).toEqual(voters('a', 'b', 'c'));
  });

  it.each([
    ['b', ['a', 'b'], 'not leader'],
    ['a', [], 'no voters would remain'],
    ['a', ['c', 'b', 'a'], 'nothing to change'],
  ])('proposed on %s as %j is refused: %s', (at, to, reason) => {
    expect(groupWith().core(at).proposeMembership(to, [])).toBe(reason);
  });

  it('is refused during another change, during a transfer, and before the first commit of a term', () => {
    const group = groupWith();
    group.isolate('a');
    const { core } = group.get('a');
    core.proposeMembership(['a', 'b'], []);
    expect(core.proposeMembership(['a'], [])).toBe('another change is in progress');
    const second = groupWith();
    second.isolate('b', 'c');
    second.core('a').propose('batch', 1, () => 'x');
    second.core('a').transferLeadership('b');
    expect(second.core('a').proposeMembership(['a'], [])).toBe('leadership is being transferred');
    const abc = voters('a', 'b', 'c');
    const third = new Group(...['a', 'b', 'c'].map((id) => new Member(id, abc, {}, entries(1))));
    third.lose('append');
    third.elect('a');
    expect(third.core('a').proposeMembership(['a'], [])).toBe(
      'leader has not committed in its term yet',
    );
  });

  it('that removes the leader makes it transfer leadership and step down', () => {
    const group = groupWith();
    changeMembership(group, 'a', ['b', 'c']);
    expect(group.core('a').role).toBe('follower');
    const leaders = ['b', 'c'].filter((id) => group.core(id).role === 'leader');
    expect(leaders).toHaveLength(1);
    group.tick(5 * ELECTION_TICKS);
    expect(group.core('a').role).toBe('follower');
    expect(group.core(leaders[0]!).role).toBe('leader');
  });

  it('that removes the leader transfers leadership even while entries are in flight', () => {
    const group = groupWith();
    group.core('a').proposeMembership(['b', 'c'], []);
    group.collect();
    group.core('a').propose('batch', 10, () => 'x');
    // Lose all acknowledgements but that of the membership, so that no follower has the whole log.
    group.loses = ({ type, ...rest }) =>
      type === 'appendResponse' && 'index' in rest && rest.index > 2;
    group.settle();
    expect(group.core('a').role).toBe('leader');
    expect(group.core('a').status().transferee).not.toBe('');
    group.heal();
    group.tick(2);
    expect(group.core('a').role).toBe('follower');
    expect([group.core('b').role, group.core('c').role]).toContain('leader');
    expect(group.bodies('b')).toEqual(['x']);
  });

  it('that removes the leader makes it step down even without a successor', () => {
    const group = groupWith();
    group.core('a').proposeMembership(['b', 'c'], []);
    group.collect();
    group.core('a').propose('batch', 10, () => 'x');
    group.loses = ({ type, ...rest }) =>
      type === 'appendResponse' && 'index' in rest && rest.index > 2;
    group.settle();
    group.tick(ELECTION_TICKS - 1, 'a');
    expect(group.core('a').role).toBe('leader');
    group.tick(1, 'a');
    expect(group.core('a').role).toBe('follower');
  });

  it('that removes the leader is committed without counting the leader', () => {
    const group = groupWith();
    group.isolate('c');
    group.core('a').proposeMembership(['b', 'c'], []);
    group.settle();
    group.tick(2);
    expect(group.core('a').commitIndex).toBe(1);
  });

  it('that removes the leader still completes if the leader was partitioned before replicating it', () => {
    const ab = voters('a', 'b');
    const group = new Group(new Member('a', ab), new Member('b', ab));
    group.elect('a');
    group.isolate('a');
    group.core('a').proposeMembership(['b'], []);
    group.settle();
    group.tick(3 * ELECTION_TICKS);
    group.heal();
    group.tick(6 * ELECTION_TICKS);
    expect(group.core('b').role).toBe('leader');
    expect(group.core('b').membership).toEqual(voters('b'));
  });

  it.each([[['a', 'b']], [['a']]])('to %j is announced to the removed members', (left) => {
    const group = groupWith();
    changeMembership(group, 'a', left);
    expect(group.core('c').membership).toEqual(voters(...left));
    group.tick(10 * ELECTION_TICKS);
    expect([group.core('a').role, group.core('a').term]).toEqual(['leader', 1]);
  });

  it('demotes a voter to a learner', () => {
    const group = groupWith('d');
    changeMembership(group, 'a', ['a', 'b', 'd'], ['c']);
    const { core } = group.get('a');
    expect(core.membership).toEqual(membershipOf(['a', 'b', 'd'], ['c']));
    expect(core.status().peers.map(({ id, learner }) => [id, learner])).toEqual([
      ['b', false],
      ['c', true],
      ['d', false],
    ]);
  });
});

describe('a node that is not a member', () => {
  it('does not vote or acknowledge', () => {
    const group = groupWith('d');
    group.core('b').campaign();
    group.isolate('a', 'b', 'c');
    const { core } = group.get('a');
    group.core('a').propose('batch', 1, () => 'x');
    group.settle();
    const commit = core.commitIndex;
    for (const from of ['d', 'e', 'f']) {
      core.step({
        type: 'appendResponse',
        from,
        to: 'a',
        term: 1,
        accepted: true,
        index: 2,
        hintIndex: 0,
        hintTerm: 0,
      });
      core.step({
        type: 'appendResponse',
        from,
        to: 'a',
        term: 99,
        accepted: false,
        index: 2,
        hintIndex: 0,
        hintTerm: 0,
      });
    }
    group.settle();
    expect([core.commitIndex, core.term, core.role]).toEqual([commit, 1, 'leader']);
  });
});
