// What a member does about placement settings that differ from its cluster's.

import { expect, it } from 'vitest';
import { ZONES_LEVEL } from '../../../../../src/base/feature-levels.js';
import {
  OwnPlacement,
  type OwnPlacementParts,
} from '../../../../../src/store/replica/membership/own-placement.js';

const OLD_MEMBERS = 'raft.priority and raft.replication need version 0.4.0 on all members';

it.each([
  [ZONES_LEVEL, {}, []],
  [ZONES_LEVEL, { zone: 'east', priority: '7' }, ['place a east 7']],
  [ZONES_LEVEL, { role: 'replica' }, ['Ignoring raft.role']],
  [ZONES_LEVEL, { replication: '3' }, []],
  [ZONES_LEVEL, { replication: '5' }, ['Ignoring raft.replication']],
  [ZONES_LEVEL - 1, { zone: 'east' }, []],
  [ZONES_LEVEL - 1, { priority: '7' }, [OLD_MEMBERS]],
  [ZONES_LEVEL - 1, { replication: '3' }, [OLD_MEMBERS]],
])('at level %i under a silent leader, %j leads once to %j', (level, profile, expected) => {
  const events: string[] = [];
  const roster = { level, replication: 3, members: [{ id: 'a', promote: true }, { id: 'b' }] };
  let now = 0;
  const placement = new OwnPlacement({
    nodeId: 'a',
    profile,
    core: { leader: 'b', membership: { voters: ['a', 'b'], roster } },
    clock: { monotonic: () => now },
    health: { standingOf: () => ({ inSync: true }) },
    logger: { warn: (message: string) => events.push(message.split(':')[0]!) },
    askLeader: (words: string[]) => new Promise(() => events.push(words.join(' '))),
  } as unknown as OwnPlacementParts);
  for (; now < 5000; now += 50) placement.poll();
  expect(events).toEqual(expected);
});
