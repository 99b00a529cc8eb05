// The gateway records who has leased jobs over HTTP, until its shard is removed.

import { expect, it, onTestFinished, vi } from 'vitest';
import { JobQueue } from '../../../src/client/jobs/queue.js';
import { write } from '../../../src/gateway/group-calls.js';
import { eventually } from '../../harness/waiting.js';
import { startGateway } from './test-gateway.js';

it('a node stops recording HTTP workers once it has no slot map and no keys', async () => {
  const gateway = await startGateway();
  const opened = vi.spyOn(JobQueue.prototype, 'presence');
  onTestFinished(() => opened.mockRestore());
  onTestFinished(() => gateway.close());
  const { slots } = gateway.group.machine;
  await gateway.call('POST', '/v1/queues/q/enqueue', { payload: 1 });
  await gateway.call('POST', '/v1/queues/q/lease', {});
  const presence = opened.mock.results[0]!.value;

  // The last shard of a cluster keeps its keys and its workers.
  slots.load(null);
  await eventually('the worker is listed', async () => {
    const { body } = await gateway.call('GET', '/v1/queues/q/workers');
    return (body.workers as readonly unknown[]).length === 1;
  });
  expect(presence.isIdle).toBe(false);

  await write(gateway.group, ['FLUSHALL']);
  slots.load(null);
  await new Promise<void>((resolve) => gateway.server.clock.endOfTurn(resolve));
  expect(presence.isIdle).toBe(true);
});
