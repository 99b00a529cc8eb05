// What a leader sends while its driver lets it hold messages back.

import { beforeEach, expect, it } from 'vitest';
import { Group } from './group.js';

let group: Group;
const lastIndexes = (...ids: string[]) => ids.map((id) => group.core(id).lastIndex);

beforeEach(() => {
  group = Group.of('a', 'b', 'c');
  group.elect('a');
  group.core('a').held = 'entries';
});

it('commits with one follower, and sends the other everything at once', () => {
  group.propose('a', 'x');
  group.propose('a', 'y');
  expect(['a', 'b', 'c'].map((id) => group.bodies(id))).toEqual([['x', 'y'], ['x', 'y'], []]);
  group.core('a').sendHeld();
  const { messages } = group.core('a').takeReady()!;
  expect(messages).toMatchObject([{ to: 'c', entries: [{ body: 'x' }, { body: 'y' }] }]);
});

it('sends to two of four followers', () => {
  group = Group.of('a', 'b', 'c', 'd', 'e');
  group.elect('a');
  group.core('a').held = 'entries';
  group.propose('a', 'x');
  expect(group.bodies('a')).toEqual(['x']);
  expect(lastIndexes('b', 'c', 'd', 'e')).toEqual([2, 2, 1, 1]);
});

it('replaces a follower that has stalled, once the held entries are sent', () => {
  group.get('b').holdDisk = true;
  group.propose('a', 'x');
  expect(group.bodies('a')).toEqual([]);
  group.core('a').sendHeld();
  group.settle();
  group.propose('a', 'y');
  expect(group.bodies('a')).toEqual(['x', 'y']);
});

it('does not count on a follower whose link is down', () => {
  group.isolate('b');
  group.core('a').unreachable('b');
  group.propose('a', 'x');
  expect(group.bodies('a')).toEqual(['x']);
});

it('lets the next entry carry the commit index', () => {
  group.core('a').held = 'entries and notices';
  group.propose('a', 'x');
  expect(group.bodies('b')).toEqual([]);
  group.propose('a', 'y');
  expect(group.bodies('b')).toEqual(['x']);
  group.core('a').held = 'nothing';
  group.settle();
  for (const id of ['b', 'c']) expect(group.bodies(id)).toEqual(['x', 'y']);
});

it('sends the held entries ahead of a long command', () => {
  group.propose('a', 'x');
  for (const notice of group.core('a').commitNotices()) group.core(notice.to).step(notice);
  group.isolate('a');
  group.settle();
  expect(group.bodies('c')).toEqual(['x']);
});

it('holds nothing back from the target of a leadership transfer', () => {
  group.propose('a', 'x');
  group.core('a').transferLeadership('c');
  group.settle();
  expect(group.core('c').role).toBe('leader');
});
