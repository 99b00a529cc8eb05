// What a node without other members does differently.

import { afterEach, expect, it } from 'vitest';
import type { Clock } from '../../../../src/platform/time/clock.js';
import { ServerPort } from '../../../../src/store/member/server-port.js';
import { systemPlatform } from '../../../../src/store/platform/platform.js';
import { until } from '../../../harness/waiting.js';
import { NodeGroup } from './in-process-nodes.js';

let group: NodeGroup;

afterEach(() => group.stop());

it.each([1, 3])(
  'only a single node hides an expired key before the expiry is logged (nodes: %i)',
  async (size) => {
    group = await NodeGroup.start(size);
    for (const { client, components } of group.nodes) {
      await client.get('k');
      expect(new ServerPort(components).safeExpiryTime(components.time.now()) > 0).toBe(size === 1);
    }
  },
);

it('a single node runs no periodic timer more often than every 50 ms', async () => {
  const timers = new Set<{ readonly ms: number }>();
  const every: Clock['every'] = (ms, run) => {
    const period = { ms };
    const timer = systemPlatform.clock.every(ms, run);
    timers.add(period);
    return {
      cancel() {
        timers.delete(period);
        timer.cancel();
      },
    };
  };
  const clock = { ...systemPlatform.clock, every };
  group = await NodeGroup.start(1, [], () => ({ ...systemPlatform, clock }));
  await group.nodes[0]!.client.set('k', 'v');
  const shortest = (): number => Math.min(...[...timers].map(({ ms }) => ms));
  await until(() => shortest() >= 50);
  expect(shortest()).toBe(50);
});
