// How long the leader regards a member as unreachable or healthy.

import { expect, it } from 'vitest';
import type { PeerStatus } from '../../../../../src/store/raft/types.js';
import type { GroupContext } from '../../../../../src/store/replica/group-context.js';
import { MemberHealth } from '../../../../../src/store/replica/membership/member-health.js';

it('a leader does not count the time for which it was paused', () => {
  let now = 0;
  const health = new MemberHealth({
    core: { term: 1, lastIndex: 5 },
    clock: { monotonic: () => now },
    links: { isUp: () => true },
  } as unknown as GroupContext);
  const peers = [
    { id: 'lost', alive: false },
    { id: 'spare', alive: true, admitted: true, state: 'replicate', match: 5 },
  ] as PeerStatus[];
  function observeAfter(ms: number) {
    now += ms;
    health.observe(peers);
    return [health.timesOf('lost').unreachableMs, health.timesOf('spare').keepsUpMs];
  }
  expect(observeAfter(0)).toEqual([0, 0]);
  expect(observeAfter(600)).toEqual([600, 600]);
  expect(observeAfter(60_000)).toEqual([0, 0]);
  expect(observeAfter(600)).toEqual([600, 600]);
});
