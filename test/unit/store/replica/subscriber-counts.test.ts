// Members know how many subscribers the others have: from a new link on, and after each change.

import { expect, test } from 'vitest';
import { BODY_OFFSET } from '../../../../src/store/peer/frame.js';
import {
  decodeSubscribers,
  type SubscriberUpdate,
} from '../../../../src/store/peer/subscribers-codec.js';
import { membershipOf } from '../../../../src/store/raft/membership.js';
import { SubscriberCounts } from '../../../../src/store/replica/subscriber-counts.js';

interface TestMember {
  readonly counts: SubscriberCounts;
  readonly channels: Map<string, { size: number }>;
  set(name: string, size: number): void;
}

/** A member whose frames arrive at `peer()` at once. */
function member(id: string, peer: () => SubscriberCounts): TestMember {
  const channels = new Map<string, { size: number }>();
  const counts = new SubscriberCounts({
    core: { id, membership: membershipOf(['a', 'b'], []) },
    links: {
      isUp: () => true,
      isSending: () => false,
      sendFrame: (_to, frame) =>
        peer().onPeer(id, decodeSubscribers(frame.subarray(BODY_OFFSET)) as SubscriberUpdate),
    },
    schedule: () => {},
  });
  counts.own = (kind) => (kind === 'channels' ? channels : []);
  const set = (name: string, size: number): void => {
    if (size === 0) channels.delete(name);
    else channels.set(name, { size });
    counts.changed('channels', name, size);
  };
  return { counts, channels, set };
}

const a: TestMember = member('a', () => b.counts);
const b: TestMember = member('b', () => a.counts);

test('sends changed subscriber counts once per turn', () => {
  a.set('news', 2);
  expect(b.counts.countOf('channels', 'news')).toBe(0);
  a.counts.flush();
  expect(b.counts.countOf('channels', 'news')).toBe(2);
  expect([...b.counts.names('channels')]).toEqual(['news']);
  a.set('news', 0);
  a.counts.flush();
  expect([...b.counts.names('channels')]).toEqual([]);
});

test('resends all counts in batches over a new link, replacing the old counts', () => {
  a.set('gone', 1);
  a.counts.flush();
  a.channels.delete('gone');
  for (let i = 0; i < 10_000; i++) a.channels.set(`c${i}`, { size: 1 });
  a.counts.onLinkUp('b');
  expect(b.counts.countOf('channels', 'gone')).toBe(0);
  a.counts.flush();
  const first = [...b.counts.names('channels')].length;
  expect(first).toBeLessThan(10_000);
  // Changes during the resync are sent too, whether or not their batch has already gone out.
  a.set('c1', 5);
  a.set('c9999', 0);
  for (let i = 0; i < 3; i++) a.counts.flush();
  expect([...b.counts.names('channels')].length).toBe(9999);
  expect(b.counts.countOf('channels', 'c1')).toBe(5);
});

test('the subscriber count of a channel includes matching patterns and excludes unreachable members', () => {
  a.counts.changed('patterns', 'n*', 3);
  a.counts.changed('patterns', 'x*', 1);
  a.counts.flush();
  expect(b.counts.countMatching('news')).toBe(3);
  b.counts.onLinkDown('a');
  expect(b.counts.countMatching('news')).toBe(0);
});

test('a member learns the keys that clients of another member wait for', () => {
  const { counts } = member('a', () => b.counts);
  counts.ownWaitedKeys = () => ['old'];
  counts.onLinkUp('b');
  counts.changed('waitedKeys', 'new', 1);
  counts.flush();
  for (const name of ['old', 'new']) expect(b.counts.countOf('waitedKeys', name)).toBe(1);
});
