// A follower commits what it and the leader have synced, and reads cover what was announced.

import { describe, expect, it } from 'vitest';
import { membershipOf } from '../../../../src/store/raft/membership.js';
import type { Announcement } from '../../../../src/store/raft/messages.js';
import { entries, Group, Member } from './group.js';

/** A group that `a` leads, and whose acknowledgements are lost from now on. */
function groupOf(voters: string): Group {
  const membership = membershipOf([...voters], []);
  const group = new Group(...[...voters].map((id) => new Member(id, membership)));
  group.elect('a');
  group.tick();
  group.lose('appendResponse');
  group.forget();
  return group;
}

function writeAt(group: Group, follower: string): number {
  const { index } = group.core('a').propose('batch', 10, () => 'x')!;
  group.core('a').noteWritesOf(follower, index);
  group.settle();
  return index;
}

describe('a follower with a write in the log', () => {
  it.each(['a', 'b'])('commits it before the leader, once %s has synced it too', (slow) => {
    const group = groupOf('abc');
    group.get(slow).holdDisk = true;
    const index = writeAt(group, 'b');
    expect(group.core('b').commitIndex).toBe(index - 1);
    group.flush(slow);
    group.settle();
    const commits = [...'abc'].map((id) => group.core(id).commitIndex);
    expect(commits).toEqual([index - 1, index, index - 1]);
  });

  it('gets the announcement instead of a commit notification', () => {
    const group = groupOf('abc');
    group.heal();
    writeAt(group, 'b');
    expect(group.sentOf('announcement').map(({ to }) => to)).toEqual(['b']);
    expect(group.sentOf('heartbeat').map(({ to }) => to)).toEqual(['c']);
  });

  it('learns the commit after its connection has lost the announcement', () => {
    const group = groupOf('abc');
    group.lose('announcement');
    const index = writeAt(group, 'b');
    group.core('a').unreachable('b');
    group.settle();
    expect(group.core('b').commitIndex).toBe(index);
  });

  it('gets announcements only while it is dependable', () => {
    const group = groupOf('abc');
    group.core('a').notePeerHealth('b', false);
    const index = writeAt(group, 'b');
    expect(group.sentOf('announcement')).toEqual([]);
    group.core('a').notePeerHealth('b', true);
    group.settle();
    expect(group.core('b').commitIndex).toBe(index);
  });

  it('gets no announcement until it has reported its admission', () => {
    const group = groupOf('abc');
    const report = { from: 'b', to: 'a', term: 1, readRound: 1, promised: false, admitted: false };
    group.core('a').step({ type: 'heartbeatResponse', ...report });
    writeAt(group, 'b');
    expect(group.sentOf('announcement')).toEqual([]);
  });

  it('gets no announcement with four voters', () => {
    const group = groupOf('abcd');
    writeAt(group, 'b');
    expect(group.sentOf('announcement')).toEqual([]);
  });
});

describe('an announcement', () => {
  it.each([
    ['commits the synced entries of its term', 'admitted', {}, 2],
    ['needs an admitted receiver', 'joining', {}, 0],
    ['needs the UUID of the receiver', 'admitted', { voterUuid: 'b-0' }, 0],
    ['commits no entry of an earlier term', 'admitted', { term: 2 }, 0],
  ] as const)('%s', (_, admission, changes, committed) => {
    const member = new Member('b', membershipOf([...'abc'], []), { uuid: 'b-1' }, entries(1, 1));
    member.admission = admission;
    member.restart();
    const message: Announcement = {
      type: 'announcement',
      from: 'a',
      to: 'b',
      term: 1,
      index: 3,
      voterUuid: 'b-1',
    };
    member.core.step({ ...message, ...changes });
    expect(member.core.commitIndex).toBe(committed);
  });

  it('does not let its sender commit alone after it has stepped down', () => {
    const group = groupOf('abc');
    const index = writeAt(group, 'b');
    group.get('a').holdDisk = true;
    group.propose('a', 'y');
    group.isolate('a');
    group.core('a').resign();
    group.flush('a');
    expect(group.core('a').commitIndex).toBe(index - 1);
  });
});

describe('a read after a follower has committed', () => {
  it.each(['a', 'b', 'c'])('at %s gets the announced index', (id) => {
    const group = groupOf('abc');
    const index = writeAt(group, 'b');
    group.core(id).readIndex(1);
    group.settle();
    expect(group.get(id).reads).toEqual([{ id: 1, index }]);
    expect(group.core(id).commitIndex).toBe(id === 'a' ? index - 1 : index);
  });

  it('waits at a leader that has just become the only voter', () => {
    const group = groupOf('ab');
    writeAt(group, 'b');
    group.core('a').proposeMembership(['a'], ['b']);
    expect(group.core('a').canReadNow).toBe(false);
    group.settle();
    expect([group.core('a').canReadNow, group.bodies('a')]).toEqual([true, ['x']]);
  });
});
