// What a member does about placement settings that differ from its cluster's.

import { expect, it } from 'vitest';
import {
  PlacementReporter,
  type PlacementReporterDeps,
} from '../../../../../src/store/supervision/membership/placement-reporter.js';

it.each([
  [{}, []],
  [{ zone: 'east', priority: '7' }, ['place a east 7']],
  [{ role: 'replica' }, ['Ignoring raft.role']],
  [{ replication: '3' }, []],
  [{ replication: '5' }, ['Ignoring raft.replication']],
])('under a silent leader, %j leads once to %j', (profile, expected) => {
  const events: string[] = [];
  const roster = { replication: 3, members: [{ id: 'a', promote: true }, { id: 'b' }] };
  let now = 0;
  const placement = new PlacementReporter({
    nodeId: 'a',
    profile,
    core: { leader: 'b', membership: { voters: ['a', 'b'], roster } },
    clock: { monotonic: () => now },
    health: { fitnessOf: () => ({ inSync: true }) },
    logger: { warn: (message: string) => events.push(message.split(':')[0]!) },
    askLeader: (words: string[]) => new Promise(() => events.push(words.join(' '))),
  } as unknown as PlacementReporterDeps);
  for (; now < 5000; now += 50) placement.poll();
  expect(events).toEqual(expected);
});
