// Client timeouts exclude the time during which the event loop was stalled.

import { afterEach, expect, it } from 'vitest';
import { systemPlatform } from '../../../../src/store/platform/platform.js';
import { sleep, until } from '../../../harness/waiting.js';
import { NodeGroup } from './in-process-nodes.js';

let group: NodeGroup;
afterEach(() => group?.stop());

it('a pending write does not time out because the node was paused', async () => {
  let skipped = 0;
  const clock = { ...systemPlatform.clock, monotonic: () => performance.now() + skipped };
  const platform = { ...systemPlatform, clock };
  group = await NodeGroup.start(3, ['-write-timeout=30s'], () => platform);
  const [one] = group.nodes;
  await one!.client.set('key', 'before');
  await group.end('node-2');
  await group.end('node-3');
  const write = one!.client.set('key', 'after');
  await until(() => one!.components.writes.proposals.bytes > 0);
  skipped = 60_000;
  // Allow a few timeout checks to run.
  await sleep(300);
  await Promise.all([group.run('node-2'), group.run('node-3')]);
  expect(await write).toBe('OK');
});
