// An idle cluster sleeps, and still serves clients and expires keys.

import { expect, it, onTestFinished } from 'vitest';
import { until } from '../../../harness/waiting.js';
import { NodeGroup } from './in-process-nodes.js';

it.each([1, 3])('an idle cluster of %d sleeps, and still expires keys', async (size) => {
  const group = await NodeGroup.start(size);
  onTestFinished(() => group.stop());
  const members = group.nodes.map(({ components }) => components);
  await until(() => members.every(({ replica }) => replica.timers.asleep));
  expect(await group.nodes[0]!.client.set('key', 'value', 'PX', 20)).toBe('OK');
  await until(() => members.every(({ machine }) => machine.keyspace.stats.expired === 1));
  if (size > 1)
    await until(() => members.some(({ leaderWatch }) => leaderWatch.quorumContact.confirmedAt > 0));
});
