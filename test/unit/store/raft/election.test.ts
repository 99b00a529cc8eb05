// Elections: who may campaign and who may vote (Raft paper 5.2, 5.4.1; Raft thesis 9.6).

import { describe, expect, it } from 'vitest';
import { membershipOf } from '../../../../src/store/raft/membership.js';
import type { Message } from '../../../../src/store/raft/messages.js';
import { type Body, ELECTION_TICKS, entries, Group, Member, voters } from './group.js';

const ABC = voters('a', 'b', 'c');

function vote(from: string, to: string, term: number, lastIndex = 0, lastTerm = 0) {
  return {
    type: 'vote',
    from,
    to,
    term,
    lastIndex,
    lastTerm,
    transfer: false,
    voterUuid: '',
  } as const;
}

/** Responses sent at once and those sent after the write is durable. */
function takeResponses(member: Member): { now: Message<Body>[]; durable: Message<Body>[] } {
  const ready = member.core.takeReady();
  return { now: [...(ready?.messages ?? [])], durable: [...(ready?.afterDurable ?? [])] };
}

describe('an election', () => {
  it.each([1, 2, 3, 4, 5])('in a healthy group of %i succeeds', (size) => {
    const ids = ['a', 'b', 'c', 'd', 'e'].slice(0, size);
    const group = Group.of(...ids);
    group.elect('a');
    for (const id of ids) expect(group.core(id).leader).toBe('a');
    expect(group.core('a').term).toBe(1);
  });

  it('needs a majority', () => {
    const group = Group.of('a', 'b', 'c', 'd', 'e');
    group.isolate('c', 'd', 'e');
    group.core('a').campaign();
    group.settle();
    expect(group.core('a').role).toBe('precandidate');
    expect(group.core('a').term).toBe(0);
  });

  it('starts after a random time of one to two election timeouts without a leader', () => {
    const waits = new Set<number>();
    for (const id of 'abcdefghijklmnop') {
      const member = new Member(id, voters(id, 'z'));
      let ticks = 0;
      while (member.core.role === 'follower') {
        member.core.tick();
        ticks++;
      }
      expect(ticks).toBeGreaterThanOrEqual(ELECTION_TICKS);
      expect(ticks).toBeLessThan(2 * ELECTION_TICKS);
      waits.add(ticks);
    }
    expect(waits.size).toBeGreaterThan(3);
  });

  it('is followed by an entry of the new term that gets committed', () => {
    const group = Group.of('a', 'b', 'c');
    group.elect('a');
    group.core('b').campaign();
    group.tick(2 * ELECTION_TICKS, 'b', 'c');
    expect(group.get('a').log.map(({ kind }) => kind)[0]).toBe('config');
    const leader = group.core('a').leader;
    expect(group.core(leader).commitIndex).toBe(group.core(leader).lastIndex);
  });

  it('spreads its term to a node that is not campaigning, which stays a follower', () => {
    const group = Group.of('a', 'b', 'c');
    group.core('a').step(vote('b', 'a', 5));
    group.core('c').step(vote('b', 'c', 5));
    group.settle();
    const candidate = group.core('b');
    expect(candidate.term).toBe(5);
    expect(candidate.role).toBe('follower');
  });
});

describe('a vote', () => {
  it('is granted once per term, and again to the same candidate', () => {
    const member = new Member('a', ABC);
    const granted = (from: string): boolean | undefined => {
      member.core.step(vote(from, 'a', 2));
      const { now, durable } = takeResponses(member);
      const answer = [...now, ...durable].find(({ type }) => type === 'voteResponse');
      return answer?.type === 'voteResponse' ? answer.granted : undefined;
    };
    expect(granted('b')).toBe(true);
    expect(granted('c')).toBe(false);
    expect(granted('b')).toBe(true);
  });

  it('is sent only when it is durable', () => {
    const member = new Member('a', ABC);
    member.core.step(vote('b', 'a', 2));
    const ready = member.core.takeReady()!;
    expect(ready.hardState).toEqual({ term: 2, vote: 'b' });
    expect(ready.messages).toEqual([]);
    expect(ready.afterDurable).toMatchObject([{ type: 'voteResponse', granted: true, term: 2 }]);
  });

  it('survives a restart', () => {
    const member = new Member('a', ABC);
    member.core.step(vote('b', 'a', 2));
    member.persist(member.core.takeReady()!);
    member.restart();
    member.core.step(vote('c', 'a', 2));
    const { now } = takeResponses(member);
    expect(now).toMatchObject([{ type: 'voteResponse', granted: false }]);
  });

  it('for oneself counts only when it is durable, and other votes are requested only then', () => {
    const group = Group.of('a', 'b', 'c');
    group.get('a').holdDisk = true;
    group.core('a').campaign();
    group.settle();
    expect(group.core('a').role).toBe('candidate');
    expect(group.sentOf('vote')).toEqual([]);
    group.flush('a');
    group.settle();
    expect(group.core('a').role).toBe('leader');
  });

  it.each([
    // voter's log, candidate's last index and term
    [[1, 1], 2, 1, true],
    [[1, 1], 3, 1, true],
    [[1, 1], 1, 2, true],
    [[1, 1], 1, 1, false],
    [[1, 2], 9, 1, false],
    [[], 0, 0, true],
  ])(
    'by a node with log terms %j for a candidate whose log ends at (%i, term %i) is granted: %s',
    (terms, index, term, granted) => {
      const member = new Member('a', ABC, {}, entries(...terms));
      member.core.step(vote('b', 'a', 3, index, term));
      const { durable } = takeResponses(member);
      expect(durable).toMatchObject([{ type: 'voteResponse', granted }]);
    },
  );

  it('is refused to a candidate with an old term, which learns the new one', () => {
    const member = new Member('a', ABC, {}, [], { term: 7, vote: '' });
    member.core.step(vote('b', 'a', 3));
    expect(takeResponses(member).now).toMatchObject([{ granted: false, term: 7 }]);
  });

  it('is refused if a leader was heard within an election timeout', () => {
    const group = Group.of('a', 'b', 'c');
    group.elect('a');
    group.core('b').step(vote('c', 'b', 9, 99, 9));
    expect(group.core('b').term).toBe(1);
    group.isolate('a');
    group.tick(ELECTION_TICKS, 'b');
    group.core('b').step(vote('c', 'b', 9, 99, 9));
    expect(group.core('b').term).toBe(9);
  });

  it('is granted by a learner, whose membership may be outdated', () => {
    const learner = new Member('d', membershipOf(['a'], ['d']));
    learner.core.step(vote('a', 'd', 1));
    expect(takeResponses(learner).durable).toMatchObject([{ granted: true }]);
    for (let i = 0; i < 5 * ELECTION_TICKS; i++) learner.core.tick();
    expect(learner.core.role).toBe('follower');
  });
});

describe('pre-vote', () => {
  it('keeps a disconnected node from raising its term, so the leader stays when it returns', () => {
    const group = Group.of('a', 'b', 'c');
    group.elect('a');
    group.isolate('c');
    group.tick(20 * ELECTION_TICKS);
    expect(group.core('c').term).toBe(1);
    group.heal();
    group.tick(5);
    expect([group.core('a').role, group.core('a').term]).toEqual(['leader', 1]);
    expect(group.core('c').leader).toBe('a');
  });

  it('is refused to a node with an older log, which therefore does not disturb the group', () => {
    const group = Group.of('a', 'b', 'c');
    group.elect('a');
    group.isolate('c');
    group.propose('a', 'x');
    group.isolate('a');
    group.core('c').campaign();
    group.settle();
    group.heal();
    group.isolate('a');
    group.tick(ELECTION_TICKS, 'b');
    group.core('c').campaign();
    group.settle();
    expect(group.core('c').role).not.toBe('leader');
    expect(group.core('b').term).toBe(1);
  });

  it('resolves a group in which one node has the higher term and another the longer log', () => {
    const ab = voters('a', 'b');
    const a = new Member('a', ab, {}, entries(1), { term: 9, vote: 'a' });
    const b = new Member('b', ab, {}, entries(1, 1, 1), { term: 1, vote: '' });
    const group = new Group(a, b);
    group.tick(10 * ELECTION_TICKS);
    expect(b.core.role).toBe('leader');
    expect(b.core.term).toBeGreaterThan(9);
  });

  it('responses that arrive during the real campaign are ignored', () => {
    const group = Group.of('a', 'b', 'c');
    group.lose('voteResponse');
    group.core('a').campaign();
    group.settle();
    expect(group.core('a').role).toBe('candidate');
    const late = { type: 'preVoteResponse', from: 'c', to: 'a', term: 1, granted: true } as const;
    group.core('a').step(late);
    expect(group.core('a').role).toBe('candidate');
  });

  it('prevents a split vote when two nodes campaign at the same time', () => {
    const group = Group.of('a', 'b', 'c');
    group.isolate('c');
    group.core('a').campaign();
    group.core('b').campaign();
    group.settle();
    expect([group.core('b').role, group.core('b').term]).toEqual(['leader', 1]);
  });
});

describe('a leader', () => {
  it('steps down if it hears no quorum for an election timeout', () => {
    const group = Group.of('a', 'b', 'c', 'd', 'e');
    group.elect('a');
    group.isolate('c', 'd', 'e');
    group.tick(3 * ELECTION_TICKS, 'a');
    expect(group.core('a').role).toBe('follower');
  });

  it('remains leader while it hears from a quorum', () => {
    const group = Group.of('a', 'b', 'c', 'd', 'e');
    group.elect('a');
    group.isolate('d', 'e');
    group.tick(10 * ELECTION_TICKS, 'a', 'b', 'c');
    expect(group.core('a').role).toBe('leader');
  });

  it('with an old term learns the new one from any member', () => {
    const group = Group.of('a', 'b', 'c');
    group.elect('a');
    group.isolate('a');
    group.tick(3 * ELECTION_TICKS, 'b', 'c');
    group.heal();
    expect(group.core('a').role).toBe('leader');
    group.tick(1, 'a');
    expect(group.core('a').role).toBe('follower');
    expect(group.core('a').term).toBe(group.core('b').term);
  });

  it('steps down for a node with a higher term, which can then follow again', () => {
    const group = Group.of('a', 'b', 'c');
    group.elect('a');
    const stuck = new Member('c', ABC, {}, group.get('c').log, { term: 7, vote: 'c' });
    group.members.set('c', stuck);
    group.tick(5 * ELECTION_TICKS);
    const leaders = [...group.members.values()].filter(({ core }) => core.role === 'leader');
    expect(leaders).toHaveLength(1);
    expect(leaders[0]!.core.term).toBeGreaterThan(7);
    for (const { core } of group.members.values()) expect(core.leader).toBe(leaders[0]!.id);
  });

  it('whose connections closed is replaced within a quarter of the election timeout', () => {
    const group = Group.of('a', 'b', 'c');
    group.elect('a');
    group.isolate('a');
    group.core('b').linkDown('a');
    group.core('c').linkDown('a');
    group.tick(Math.ceil(ELECTION_TICKS / 4), 'b', 'c');
    expect([group.core('b').role, group.core('c').role]).toContain('leader');
  });

  it('remains leader if only one member loses its connection to it', () => {
    const group = Group.of('a', 'b', 'c');
    group.elect('a');
    group.core('b').linkDown('a');
    group.tick(3 * ELECTION_TICKS);
    expect([group.core('a').role, group.core('a').term]).toEqual(['leader', 1]);
    expect(group.core('b').leader).toBe('a');
  });
});

describe('a single-node group', () => {
  it('elects itself at the first tick and commits when its disk has the entry', () => {
    const group = Group.of('a');
    group.tick(1);
    expect(group.core('a').role).toBe('leader');
    group.get('a').holdDisk = true;
    group.propose('a', 'x');
    expect(group.bodies('a')).toEqual([]);
    group.flush('a');
    group.settle();
    expect(group.bodies('a')).toEqual(['x']);
  });

  it('does not restart its campaign while a slow disk writes its vote', () => {
    const group = Group.of('a');
    group.get('a').holdDisk = true;
    group.tick(100);
    expect([group.core('a').role, group.core('a').term]).toEqual(['candidate', 1]);
    group.flush('a');
    group.settle();
    expect(group.core('a').role).toBe('leader');
  });
});

describe('a liveness message', () => {
  /** A member that follows `b` in term 1, and the ticks it still waits before it campaigns. */
  function follower(): { member: Member; ticksUntilCampaign: () => number } {
    const member = new Member('a', ABC);
    member.core.step({
      type: 'heartbeat',
      from: 'b',
      to: 'a',
      term: 1,
      commitIndex: 0,
      readRound: 0,
    });
    const ticksUntilCampaign = (): number => {
      let ticks = 0;
      while (member.core.role === 'follower') {
        member.core.tick();
        ticks++;
      }
      return ticks;
    };
    return { member, ticksUntilCampaign };
  }

  it.each([
    ['of the leader', 'b', 1, true],
    ['of the leader from an earlier term', 'b', 0, false],
    ['of another member', 'c', 1, false],
    ['of a later term', 'b', 2, false],
  ])('postpones an election only if from the current leader: %s', (_, from, term, postpones) => {
    const { member, ticksUntilCampaign } = follower();
    for (let i = 0; i < 10 * ELECTION_TICKS && member.core.role === 'follower'; i++) {
      member.core.tick();
      member.core.noteLiveness(from, term);
    }
    expect(member.core.role).toBe(postpones ? 'follower' : 'precandidate');
    expect(member.core.term).toBe(1);
    if (postpones) expect(ticksUntilCampaign()).toBeGreaterThanOrEqual(ELECTION_TICKS);
  });

  it('keeps a leader with busy followers in office, but confirms no reads', () => {
    const group = Group.of('a', 'b', 'c');
    group.elect('a');
    group.isolate('a');
    const leader = group.core('a');
    leader.readIndex(7);
    for (let i = 0; i < 5 * ELECTION_TICKS; i++) {
      group.tick(1, 'a');
      leader.noteLiveness('b', leader.term);
    }
    expect(leader.role).toBe('leader');
    expect(group.get('a').reads).toEqual([]);
    group.tick(2 * ELECTION_TICKS, 'a');
    expect(leader.role).toBe('follower');
  });
});
