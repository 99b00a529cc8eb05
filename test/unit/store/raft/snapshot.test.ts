// When snapshots are requested, installed, ignored or refused.

import { describe, expect, it } from 'vitest';
import { ELECTION_TICKS, entries, Group, Member, voters } from './group.js';

const ABC = voters('a', 'b', 'c');
const meta = (index: number, term: number, membership = ABC) => ({ index, term, membership });

/** Leader a has compacted entries that c lacks. */
function groupWithLaggingFollower(): Group {
  const group = Group.of('a', 'b', 'c');
  group.elect('a');
  group.isolate('c');
  for (let i = 0; i < 10; i++) group.propose('a', `${i}`);
  group.get('a').compact();
  group.heal();
  return group;
}

/** Sends a's snapshot to c, as the driver does. */
function sendSnapshot(group: Group): void {
  const { snapshot, core } = group.get('a');
  group.core('c').step({ type: 'snapshot', from: 'a', to: 'c', term: core.term, meta: snapshot });
  core.snapshotSent('c', true);
  group.collect();
}

function installSnapshot(group: Group): void {
  const member = group.get('c');
  member.snapshot = member.installing!;
  member.log = [];
  member.core.snapshotInstalled(member.installing!);
  group.settle();
}

const progressOf = (group: Group, id: string) =>
  group
    .core('a')
    .status()
    .peers.find((peer) => peer.id === id)!;

describe('a follower that needs compacted entries', () => {
  it('gets the snapshot, then the entries after it', () => {
    const group = groupWithLaggingFollower();
    group.tick(3);
    expect(group.get('a').snapshotsWanted).toEqual(['c']);
    expect(progressOf(group, 'c').state).toBe('snapshot');
    sendSnapshot(group);
    installSnapshot(group);
    group.propose('a', 'after');
    group.tick(2);
    expect(progressOf(group, 'c').state).toBe('replicate');
    expect(group.bodies('c')).toEqual(['after']);
    expect(group.core('c').commitIndex).toBe(group.core('a').commitIndex);
  });

  it('gets entries as soon as it has the snapshot, even if the sender did not report the end', () => {
    const group = groupWithLaggingFollower();
    group.tick(3);
    const { snapshot, core } = group.get('a');
    group.core('c').step({ type: 'snapshot', from: 'a', to: 'c', term: core.term, meta: snapshot });
    group.collect();
    installSnapshot(group);
    expect(progressOf(group, 'c').state).toBe('replicate');
  });

  it('gets another snapshot after a failure, once it answers a heartbeat', () => {
    const group = groupWithLaggingFollower();
    group.tick(3);
    group.core('a').snapshotSent('c', false);
    expect(progressOf(group, 'c').state).toBe('probe');
    group.tick(3);
    expect(group.get('a').snapshotsWanted).toEqual(['c', 'c']);
  });

  it('gets no snapshot while it does not respond', () => {
    const group = groupWithLaggingFollower();
    group.isolate('c');
    group.tick(4 * ELECTION_TICKS);
    expect(group.get('a').snapshotsWanted).toEqual([]);
  });

  it('gets a snapshot if the log was compacted while its appends were in flight', () => {
    const group = Group.of('a', 'b', 'c');
    group.elect('a');
    group.propose('a', 'first');
    group.isolate('c');
    for (let i = 0; i < 10; i++) group.propose('a', `${i}`);
    group.get('a').compact();
    group.heal();
    group.tick(3);
    expect(group.get('a').snapshotsWanted).toEqual(['c']);
  });

  it('handles only heartbeats while it installs a snapshot', () => {
    const group = groupWithLaggingFollower();
    group.tick(3);
    sendSnapshot(group);
    const { core } = group.get('c');
    group.propose('a', 'while installing');
    expect(core.lastIndex).toBe(group.get('a').snapshot.index);
    expect(core.entriesFrom(1, 1000)).toEqual([]);
    group.isolate('c');
    group.tick(5 * ELECTION_TICKS, 'c');
    expect(core.role).toBe('follower');
    group.heal();
    installSnapshot(group);
    group.tick(3);
    expect(group.bodies('c')).toEqual(['while installing']);
  });

  it('keeps its old state if it crashes during the installation', () => {
    const group = groupWithLaggingFollower();
    group.tick(3);
    sendSnapshot(group);
    group.get('c').restart();
    expect(group.core('c').lastIndex).toBe(1);
    group.tick(3);
    expect(group.core('a').status().peers).toHaveLength(2);
  });

  it('needs no snapshot if the leader kept the entries in memory', () => {
    const group = Group.of('a', 'b', 'c');
    group.elect('a');
    group.isolate('c');
    for (let i = 0; i < 10; i++) group.propose('a', `${i}`);
    group.get('a').compact(2);
    group.heal();
    group.tick(3);
    expect(group.get('a').snapshotsWanted).toEqual([]);
    expect(group.bodies('c')).toHaveLength(10);
  });
});

describe('a received snapshot', () => {
  const receive = (member: Member, index: number, term: number, membership = ABC) => {
    const message = {
      type: 'snapshot',
      from: 'b',
      to: 'a',
      term: 5,
      meta: meta(index, term, membership),
    } as const;
    member.core.step(message);
    const ready = member.core.takeReady()!;
    if (ready.token > 0) member.core.appended(ready.token);
    return ready;
  };

  it('whose entries are in the log only advances the commit index', () => {
    const member = new Member('a', ABC, {}, entries(1, 1, 2, 2));
    const ready = receive(member, 3, 2);
    expect(ready.snapshot).toBeNull();
    expect([member.core.commitIndex, member.core.lastIndex]).toEqual([3, 4]);
    expect(ready.afterDurable).toMatchObject([{ accepted: true, index: 3 }]);
  });

  it('is not acknowledged before it is installed, even if it arrives twice', () => {
    const member = new Member('a', ABC, {}, entries(1));
    receive(member, 3, 4);
    const message = { type: 'snapshot', from: 'b', to: 'a', term: 5, meta: meta(3, 4) } as const;
    member.core.step(message);
    expect(member.core.takeReady()).toBeNull();
    member.core.snapshotInstalled(meta(3, 4));
    expect(member.core.takeReady()!.messages).toMatchObject([{ accepted: true, index: 3 }]);
  });

  it('that conflicts with the log replaces the whole log', () => {
    const member = new Member('a', ABC, {}, entries(1, 1, 2, 2));
    expect(receive(member, 3, 4).snapshot).toEqual(meta(3, 4));
    expect([member.core.commitIndex, member.core.lastIndex]).toEqual([3, 3]);
  });

  it('older than the commit index is not installed', () => {
    const member = new Member('a', ABC, {}, entries(1, 1, 2, 2));
    receive(member, 3, 2);
    const ready = receive(member, 2, 1);
    expect(ready.snapshot).toBeNull();
    expect(ready.messages).toMatchObject([{ accepted: true, index: 3 }]);
  });

  it('at a committed index with another term stops the node', () => {
    const member = new Member('a', ABC, {}, entries(1, 1, 2, 2));
    receive(member, 3, 2);
    expect(receive(member, 2, 3).fault).toContain('lacks committed entry 2');
  });

  it('from an older leader is refused with the new term', () => {
    const member = new Member('a', ABC, {}, [], { term: 6, vote: '' });
    expect(receive(member, 3, 2)).toMatchObject({
      snapshot: null,
      messages: [{ accepted: false, term: 6 }],
    });
  });

  it('replaces the membership, even a newer one in the log', () => {
    const config = { ...entries(1, 2)[1]!, kind: 'config', membership: voters('a') } as const;
    const member = new Member('a', ABC, {}, [entries(1)[0]!, config]);
    expect(member.core.membership).toEqual(voters('a'));
    receive(member, 9, 4, voters('a', 'b'));
    expect(member.core.membership).toEqual(voters('a', 'b'));
  });
});

describe('compaction', () => {
  it('keeps the term and membership of its last index, even after a restart', () => {
    const group = groupWithLaggingFollower();
    const member = group.get('a');
    const { index } = member.snapshot;
    expect(member.core.snapshotMeta(index)).toEqual(meta(index, 1));
    member.restart();
    expect([member.core.lastIndex, member.core.commitIndex]).toEqual([index, index]);
    expect(member.core.membership).toEqual(ABC);
  });
});
