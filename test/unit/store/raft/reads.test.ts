// Linearizable reads on the leader and on followers.

import { describe, expect, it } from 'vitest';
import { membershipOf } from '../../../../src/store/raft/membership.js';
import { ELECTION_TICKS, entries, Group, Member, voters } from './group.js';

const ABC = voters('a', 'b', 'c');

describe('a linearizable read', () => {
  it.each(['a', 'b'])('on %s gets the commit index', (at) => {
    const group = Group.of('a', 'b', 'c');
    group.elect('a');
    group.propose('a', 'x');
    group.core(at).readIndex(7);
    group.settle();
    expect(group.get(at).reads).toEqual([{ id: 7, index: 2 }]);
  });

  it('shares one heartbeat round with all local and forwarded reads of the same event loop turn', () => {
    const group = Group.of('a', 'b', 'c');
    group.elect('a');
    group.forget();
    for (const id of [1, 2, 3]) group.core('b').readIndex(id);
    group.collect();
    for (const id of [4, 5]) group.core('a').readIndex(id);
    for (const message of group.queue.splice(0)) group.core(message.to).step(message);
    group.settle();
    expect(group.sentOf('readIndex')).toHaveLength(1);
    // One response is enough for a majority of three, so only one member is asked.
    expect(group.sentOf('heartbeat')).toHaveLength(1);
    expect(group.get('b').reads.map(({ id }) => id)).toEqual([1, 2, 3]);
    expect(group.get('a').reads.map(({ id }) => id)).toEqual([4, 5]);
  });

  it('needs no heartbeat round if the reader and the leader form a quorum', () => {
    const group = Group.of('a', 'b', 'c');
    group.elect('a');
    group.settle();
    group.isolate('c');
    group.forget();
    group.core('b').readIndex(1);
    group.settle();
    expect(group.get('b').reads).toEqual([{ id: 1, index: 1 }]);
    expect(group.sentOf('heartbeat')).toEqual([]);
  });

  it.each([
    ['one of five voters', membershipOf(['a', 'b', 'c', 'd', 'e'], [])],
    ['a learner', membershipOf(['a', 'c', 'd'], ['b'])],
  ])('on %s is not answered while the leader has no quorum', (_, membership) => {
    const ids = [...membership.voters, ...membership.learners];
    const group = new Group(...ids.map((id) => new Member(id, membership)));
    group.elect('a');
    group.settle();
    group.isolate(...ids.filter((id) => id !== 'a' && id !== 'b'));
    group.core('b').readIndex(1);
    group.settle();
    expect(group.get('b').reads).toEqual([]);
    group.heal();
    group.tick(2);
    expect(group.get('b').reads).toMatchObject([{ id: 1 }]);
  });

  it('is confirmed by the other member if the first one is silent', () => {
    const group = Group.of('a', 'b', 'c');
    group.elect('a');
    group.settle();
    for (const silent of ['b', 'c']) {
      group.isolate(silent);
      group.core('a').readIndex(1);
      group.tick(2);
      expect(group.get('a').reads.splice(0)).toMatchObject([{ id: 1 }]);
      group.heal();
    }
  });

  it('contacts the remaining members only after waiting a full tick', () => {
    const group = new Group(
      ...['a', 'b', 'c'].map((id) => new Member(id, ABC, { heartbeatTicks: 5 })),
    );
    group.elect('a');
    group.settle();
    group.forget();
    const heartbeats: number[] = [];
    group.lose('heartbeatResponse');
    group.core('a').readIndex(1);
    for (let ticks = 0; ticks < 3; ticks++) {
      group.settle();
      heartbeats.push(group.sentOf('heartbeat').length);
      group.core('a').tick();
    }
    expect(heartbeats).toEqual([1, 1, 3]);
  });

  it("waits for the first commit in the leader's term", () => {
    const group = new Group(...['a', 'b', 'c'].map((id) => new Member(id, ABC, {}, entries(1, 1))));
    group.lose('append');
    group.elect('a');
    group.core('a').readIndex(1);
    group.core('b').readIndex(2);
    group.settle();
    group.core('a').step({ type: 'readIndex', from: 'c', to: 'a', term: 2, id: 3 });
    group.tick(2);
    expect(group.get('a').reads).toEqual([]);
    group.heal();
    group.tick(3);
    expect(group.get('a').reads).toEqual([{ id: 1, index: 3 }]);
  });

  it('is not answered by an isolated leader, and refused when it steps down', () => {
    const group = Group.of('a', 'b', 'c');
    group.elect('a');
    group.isolate('a');
    group.core('a').readIndex(1);
    group.settle();
    expect(group.get('a').reads).toEqual([]);
    group.tick(3 * ELECTION_TICKS, 'a');
    expect(group.get('a').reads).toEqual([{ id: 1, index: -1 }]);
  });

  it('is not confirmed by the response to an earlier heartbeat', () => {
    const group = Group.of('a', 'b', 'c');
    group.elect('a');
    group.core('a').readIndex(1);
    group.collect();
    const delayed = group.queue.splice(0).filter(({ to }) => to === 'b');
    // b answers the round of read 1 late, when a may be deposed. It confirms read 1 but not read 2.
    group.isolate('b', 'c');
    group.core('a').readIndex(2);
    group.settle();
    group.heal();
    for (const message of delayed) group.core('b').step(message);
    group.collect();
    const answers = group.queue.splice(0).filter(({ type }) => type === 'heartbeatResponse');
    expect(answers).toHaveLength(1);
    // Delivered twice, as after a reconnect.
    for (const message of [...answers, ...answers]) group.core('a').step(message);
    group.collect();
    expect(group.get('a').reads.map(({ id }) => id)).toEqual([1]);
  });

  it('is not confirmed by a heartbeat response of an older term', () => {
    const group = Group.of('a', 'b', 'c');
    group.elect('a');
    group.core('a').transferLeadership('b');
    group.settle();
    group.core('b').transferLeadership('a');
    group.settle();
    group.isolate('b', 'c');
    group.core('a').readIndex(1);
    group.collect();
    for (const from of ['b', 'c']) {
      const answer = { type: 'heartbeatResponse', from, to: 'a', term: 1, readRound: 2 } as const;
      const stale = { ...answer, promised: true, admitted: true };
      group.core('a').step(stale);
    }
    group.collect();
    expect([group.core('a').term, group.get('a').reads]).toEqual([3, []]);
  });

  it('on a node without a leader is refused at once', () => {
    const group = Group.of('a', 'b', 'c');
    group.core('b').readIndex(1);
    group.settle();
    expect(group.get('b').reads).toEqual([{ id: 1, index: -1 }]);
  });

  it('forwarded to a leader that gets replaced is refused', () => {
    const group = Group.of('a', 'b', 'c');
    group.elect('a');
    group.isolate('a');
    group.core('b').readIndex(1);
    group.settle();
    group.core('b').linkDown('a');
    group.settle();
    expect(group.get('b').reads).toEqual([{ id: 1, index: -1 }]);
  });

  it('whose request was lost is refused after an election timeout', () => {
    const group = Group.of('a', 'b', 'c');
    group.elect('a');
    group.lose('readIndex');
    group.core('b').readIndex(1);
    group.tick(ELECTION_TICKS + 1);
    expect(group.get('b').reads).toEqual([{ id: 1, index: -1 }]);
  });

  it('ignores responses to requests from before a restart', () => {
    const group = Group.of('a', 'b', 'c');
    group.elect('a');
    group.core('b').readIndex(1);
    group.collect();
    const id = group.sentOf('readIndex')[0]!.id;
    const stale = {
      type: 'readIndexResponse',
      from: 'a',
      to: 'b',
      term: 1,
      id: id + 1,
      index: 1,
    } as const;
    group.core('b').step(stale);
    group.collect();
    expect(group.get('b').reads).toEqual([]);
  });

  it('is answered for learners too', () => {
    const membership = membershipOf(['a', 'b'], ['c']);
    const group = new Group(...['a', 'b', 'c'].map((id) => new Member(id, membership)));
    group.elect('a');
    group.core('c').readIndex(1);
    group.settle();
    expect(group.get('c').reads).toEqual([{ id: 1, index: 1 }]);
  });
});

describe('a single-node group', () => {
  it('reads at once when it has applied everything that may have been acknowledged', () => {
    const group = new Group(new Member('a', voters('a'), {}, entries(1, 1)));
    const { core } = group.get('a');
    expect(core.canReadNow).toBe(false);
    core.campaign();
    group.get('a').holdDisk = true;
    group.collect();
    group.flush('a');
    group.get('a').holdDisk = true;
    group.collect();
    expect([core.role, core.canReadNow]).toEqual(['leader', false]);
    group.flush('a');
    group.settle();
    expect([core.appliedIndex, core.canReadNow]).toEqual([3, true]);
    core.readIndex(1);
    group.settle();
    expect(group.get('a').reads).toEqual([{ id: 1, index: 3 }]);
  });

  it('is required for immediate reads: canReadNow is false on the leader of two nodes', () => {
    const group = Group.of('a', 'b');
    group.elect('a');
    expect(group.core('a').canReadNow).toBe(false);
  });
});
