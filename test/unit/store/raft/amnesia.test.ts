// A node that may have lost acknowledged entries must not help to elect a leader without them. It
// votes for an empty log or one with its present UUID, and does not campaign, until a membership
// with its UUID is committed. Acknowledgements of its old data directory no longer count.

import { describe, expect, it } from 'vitest';
import { membershipOf } from '../../../../src/store/raft/membership.js';
import type { Admission, Membership, Roster } from '../../../../src/store/raft/types.js';
import { ELECTION_TICKS, Group, Member } from './group.js';

const IDS = ['a', 'b', 'c'];

function rosterOf(uuids: Readonly<Record<string, string>>, removed: string[] = []): Roster {
  const members = Object.entries(uuids).map(([id, uuid]) => {
    return { id, uuid, key: uuid, address: `${id}:1`, promote: true };
  });
  return { clusterId: 'cluster', members, removed, removedKeys: [], level: 1, vouchers: [] };
}

/** A member with an empty disk and a UUID that is in no membership. */
function newMember(id: string, uuid: string, admission: Admission = 'new'): Member {
  const member = new Member(id, membershipOf(IDS, []), { uuid });
  member.admission = admission;
  member.restart();
  return member;
}

/** Three new nodes. The first leader has seen those in `seen`. */
function newGroup(seen: string[] = IDS): Group {
  const members = IDS.map((id) => newMember(id, `${id}-1`));
  const uuids = Object.fromEntries(IDS.map((id) => [id, seen.includes(id) ? `${id}-1` : '']));
  for (const member of members) member.firstRoster = () => rosterOf(uuids);
  return new Group(...members);
}

/** c loses its disk and returns with another UUID. */
function wipeDiskOfC(group: Group, admission: Admission = 'new'): Member {
  const member = newMember('c', 'c-2', admission);
  group.members.set('c', member);
  return member;
}

const rejoinedMembership = (
  learners: string[],
): { voters: string[]; learners: string[]; roster: Roster } => ({
  voters: IDS.filter((id) => !learners.includes(id)),
  learners,
  roster: rosterOf({ a: 'a-1', b: 'b-1', c: 'c-2' }, ['c-1']),
});

function admissions(group: Group): Admission[] {
  return IDS.map((id) => group.core(id).admission);
}

describe('a new group', () => {
  it('elects a leader with empty logs, and the first entry admits the members it names', () => {
    const group = newGroup(['a', 'b']);
    group.elect('a');
    expect(admissions(group)).toEqual(['admitted', 'admitted', 'new']);
    expect(group.get('c').log[0]?.membership?.roster.members[2]?.uuid).toBe('');
  });

  it('continues if all nodes restart before anything is known to be committed', () => {
    const group = newGroup();
    group.lose('appendResponse');
    group.core('a').campaign();
    group.settle();
    for (const id of IDS) group.get(id).restart();
    group.heal();
    group.elect('b');
    expect(group.core('b').commitIndex).toBeGreaterThan(0);
  });

  it("persists each member's admission across a restart", () => {
    const group = newGroup();
    group.elect('a');
    const member = group.get('b');
    expect(member.admission).toBe('admitted');
    member.log = [];
    member.restart();
    expect(member.core.admission).toBe('admitted');
  });
});

describe('a node that lost its disk', () => {
  /** a and c have an entry that b lacks; then c loses its disk and a is isolated. */
  function groupAfterDiskLoss(admission: Admission): Group {
    const group = newGroup();
    group.elect('a');
    group.isolate('b');
    group.propose('a', 'acknowledged');
    expect(group.bodies('c')).toEqual(['acknowledged']);
    wipeDiskOfC(group, admission);
    group.forget();
    group.isolate('a');
    return group;
  }

  it.each(['new', 'joining'] as const)(
    'does not vote for a candidate with a non-empty log (%s)',
    (admission) => {
      const group = groupAfterDiskLoss(admission);
      group.tick(8 * ELECTION_TICKS);
      expect([group.core('b').role, group.core('c').role]).not.toContain('leader');
      expect(
        group.sentOf('voteResponse').filter(({ from, granted }) => from === 'c' && granted),
      ).toEqual([]);
    },
  );

  it('causes the loss of a committed entry if it is wrongly treated as admitted (control case)', () => {
    const group = groupAfterDiskLoss('admitted');
    group.tick(8 * ELECTION_TICKS);
    expect(group.core('b').role).toBe('leader');
    expect(group.bodies('b')).toEqual([]);
  });

  it('does not campaign with a partially recovered log', () => {
    const group = groupAfterDiskLoss('new');
    group.heal();
    const old = group.get('a').log[0]!;
    const member = newMember('c', 'c-2');
    member.log = [old];
    member.hardState = { term: old.term, vote: '' };
    member.restart();
    group.members.set('c', member);
    expect(member.core.admission).toBe('new');
    member.core.campaign();
    expect(member.core.role).toBe('follower');
  });

  it('votes for a candidate with an empty log, since this may be the first election', () => {
    const member = newMember('c', 'c-2');
    const group = new Group(member);
    member.core.step({
      type: 'vote',
      from: 'a',
      to: 'c',
      term: 1,
      lastIndex: 0,
      lastTerm: 0,
      transfer: false,
      voterUuid: '',
    });
    group.collect();
    expect(group.sentOf('voteResponse')).toMatchObject([{ granted: true }]);
  });

  it.each(['new', 'joining'] as const)(
    'votes for a candidate whose log contains its current UUID (%s)',
    (admission) => {
      const member = newMember('c', 'c-2', admission);
      const group = new Group(member);
      const voteRequest = { type: 'vote', from: 'a', to: 'c', lastIndex: 3, lastTerm: 1 } as const;
      member.core.step({ ...voteRequest, term: 2, transfer: false, voterUuid: 'c-1' });
      member.core.step({ ...voteRequest, term: 3, transfer: false, voterUuid: 'c-2' });
      group.collect();
      const answers = group.sentOf('voteResponse');
      expect(answers.map(({ term, granted }) => [term, granted])).toEqual([
        [2, false],
        [3, true],
      ]);
    },
  );

  it('votes for the former leader when only that leader has the first log entry', () => {
    const group = newGroup();
    group.isolate('c');
    group.lose('append');
    group.core('a').campaign();
    group.settle();
    expect(group.core('a').role).toBe('leader');
    for (const id of IDS) group.get(id).restart();
    expect(admissions(group)).toEqual(['admitted', 'new', 'new']);
    group.heal();
    group.isolate('c');
    group.tick(8 * ELECTION_TICKS, 'a', 'b');
    expect(group.core('a').role).toBe('leader');
  });

  it('does not vote while it is joining', () => {
    const member = newMember('c', 'c-2', 'joining');
    const group = new Group(member);
    member.core.step({
      type: 'vote',
      from: 'a',
      to: 'c',
      term: 1,
      lastIndex: 0,
      lastTerm: 0,
      transfer: false,
      voterUuid: '',
    });
    group.collect();
    expect(group.sentOf('voteResponse')).toMatchObject([{ granted: false }]);
    for (let i = 0; i < 5 * ELECTION_TICKS; i++) member.core.tick();
    expect(member.core.role).toBe('follower');
  });

  it('is admitted by a committed entry with its UUID, and votes again', () => {
    const group = newGroup();
    group.elect('a');
    group.propose('a', 'x');
    const member = wipeDiskOfC(group);
    const { voters, learners, roster } = rejoinedMembership(['c']);
    group.core('a').proposeMembership(voters, learners, roster);
    group.settle();
    group.tick(3);
    expect(group.bodies('c')).toEqual(['x']);
    expect(member.core.admission).toBe('admitted');
    const promoted = rejoinedMembership([]);
    group.core('a').proposeMembership(promoted.voters, promoted.learners, promoted.roster);
    group.settle();
    group.tick(3);
    group.isolate('a');
    group.tick(8 * ELECTION_TICKS, 'b', 'c');
    expect([group.core('b').role, group.core('c').role]).toContain('leader');
  });

  it('is not admitted by an uncommitted entry', () => {
    const group = newGroup();
    group.elect('a');
    const member = wipeDiskOfC(group);
    group.isolate('b');
    const { voters, learners, roster } = rejoinedMembership(['c']);
    group.core('a').proposeMembership(voters, learners, roster);
    group.settle();
    group.tick(2);
    expect(member.core.lastIndex).toBe(group.core('a').lastIndex);
    expect(member.core.admission).toBe('new');
  });

  it('has its match index reset when it rejoins with a new data directory', () => {
    const group = newGroup();
    group.elect('a');
    group.propose('a', 'x', 'y');
    const matchOfC = (): number | undefined =>
      group
        .core('a')
        .status()
        .peers.find(({ id }) => id === 'c')?.match;
    expect(matchOfC()).toBe(group.core('a').lastIndex);
    wipeDiskOfC(group);
    group.lose('append', 'heartbeat');
    const { voters, learners, roster } = rejoinedMembership(['c']);
    group.core('a').proposeMembership(voters, learners, roster);
    expect(matchOfC()).toBe(0);
  });
});

describe('the roster', () => {
  it('takes effect when appended and is undone by truncation', () => {
    const group = newGroup();
    group.elect('a');
    const before = group.core('a').membership;
    group.isolate('a');
    const moved = { ...before.roster.members[1]!, address: 'elsewhere:1' };
    const roster = { ...before.roster, members: before.roster.members.with(1, moved) };
    group.core('a').proposeMembership(IDS, [], roster);
    expect(group.core('a').membership.roster).toEqual(roster);
    group.tick(6 * ELECTION_TICKS, 'b', 'c');
    group.heal();
    group.tick(6 * ELECTION_TICKS);
    expect(IDS.map((id) => group.core(id).membership)).toEqual([before, before, before]);
  });

  it('records the UUIDs of removed members, even after a joint change', () => {
    const group = newGroup();
    group.elect('a');
    group.core('a').proposeMembership(['a'], []);
    const joint: Membership = group.core('a').membership;
    expect(joint.roster.members.map(({ id }) => id)).toEqual(IDS);
    group.settle();
    group.tick(3);
    expect(group.core('a').membership).toMatchObject({
      voters: ['a'],
      outgoing: [],
      roster: { members: [{ id: 'a' }], removed: ['b-1', 'c-1'] },
    });
  });

  it('in a received snapshot admits a new node only after the snapshot is installed on disk', () => {
    const group = newGroup();
    group.elect('a');
    group.propose('a', 'x');
    const meta = group.core('a').snapshotMeta(group.core('a').appliedIndex);
    expect(meta.membership.roster).toEqual(rosterOf({ a: 'a-1', b: 'b-1', c: 'c-1' }));
    const late = newMember('c', 'c-1');
    late.core.step({ type: 'snapshot', from: 'a', to: 'c', term: group.core('a').term, meta });
    const ready = late.core.takeReady();
    expect([ready?.snapshot?.index, ready?.admitted]).toEqual([meta.index, false]);
    expect(late.core.admission).toBe('new');
    late.core.snapshotInstalled(meta);
    expect(late.core.takeReady()?.admitted).toBe(true);
  });
});
