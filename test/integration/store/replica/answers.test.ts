// A member answers a peer's read request on arrival, without waiting for its next turn.

import { afterEach, expect, it } from 'vitest';
import { type Clock, systemClock } from '../../../../src/platform/time/clock.js';
import { systemPlatform } from '../../../../src/store/platform/platform.js';
import { eventually } from '../../../harness/waiting.js';
import { NodeGroup } from './in-process-nodes.js';

const READS = 200;

let group: NodeGroup;
afterEach(() => group.stop());

it('leader and follower answer peer read requests without an extra event loop turn', async () => {
  /** Counted per node, excluding one turn for each tick and poll. */
  const turns = new Map<string, number>();
  group = await NodeGroup.start(3, ['-raft-election-timeout=1s'], (id) => {
    const count = (more: number, run: () => void) => (): void => {
      turns.set(id, (turns.get(id) ?? 0) + more);
      run();
    };
    const clock: Clock = {
      ...systemClock,
      endOfTurn: (run) => systemClock.endOfTurn(count(1, run)),
      every: (ms, run) => systemClock.every(ms, count(-1, run)),
    };
    return { ...systemPlatform, clock };
  });
  await eventually('all serve', () =>
    Promise.all(group.nodes.map(({ client }) => client.incr('a'))),
  );
  const value = await group.nodes[0]!.client.get('a');
  for (const reader of group.nodes) {
    turns.clear();
    for (let at = 0; at < READS; at++) expect(await reader.client.get('a')).toBe(value);
    turns.delete(reader.id);
    expect(Math.max(0, ...turns.values())).toBeLessThan(READS / 4);
  }
});
