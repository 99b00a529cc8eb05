// How long the leader regards a member as unreachable or healthy.

import { expect, it } from 'vitest';
import { CONDITION } from '../../../../../src/base/protocol/conditions.js';
import type { PeerStatus } from '../../../../../src/store/raft/types.js';
import type { SupervisionContext } from '../../../../../src/store/supervision/context.js';
import { GroupHealth } from '../../../../../src/store/supervision/health/group-health.js';
import { HealthHistory } from '../../../../../src/store/supervision/health/health-history.js';

function observingLeader() {
  let now = 0;
  const context = {
    core: { term: 1, lastIndex: 5, id: 'a', membership: { voters: ['a', 'b', 'lost'] } },
    clock: { monotonic: () => now },
    links: { isUp: () => true },
  } as unknown as SupervisionContext;
  const health = new GroupHealth(context, () => 0);
  const times = new HealthHistory(context, health);
  const peers = [
    { id: 'lost', alive: false, match: 1 },
    { id: 'spare', alive: true, admitted: true, state: 'replicate', match: 5 },
  ] as PeerStatus[];
  function observeAfter(ms: number) {
    now += ms;
    times.observe(peers);
    return [times.timesOf('lost').lostMs, times.timesOf('spare').keepsUpMs];
  }
  return { health, peers, observeAfter };
}

it('an acknowledgement between two observations restarts the time as a lost member', () => {
  const { peers, observeAfter } = observingLeader();
  observeAfter(0);
  peers[0] = { ...peers[0]!, match: 5 };
  expect(observeAfter(600)).toEqual([0, 600]);
  expect(observeAfter(600)).toEqual([600, 1200]);
});

it('a leader does not count the time for which it was paused, or no quorum worked', () => {
  const { health, observeAfter } = observingLeader();
  expect(observeAfter(0)).toEqual([0, 0]);
  expect(observeAfter(600)).toEqual([600, 600]);
  expect(observeAfter(60_000)).toEqual([0, 0]);
  expect(observeAfter(600)).toEqual([600, 600]);
  for (const id of ['b', 'lost']) health.onReport(id, { conditions: CONDITION['disk-stalled'] });
  expect(observeAfter(600)).toEqual([null, 1200]);
});
