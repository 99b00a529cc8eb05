// WAITAOF on real disks, while another client writes.

import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { RING_NAME } from '../../../src/store/storage/ring/frame.js';
import { scanRing } from '../../../src/store/storage/ring/scan-ring.js';
import { Cluster } from '../../harness/cluster.js';
import { ask, RespClient } from '../../harness/resp-client.js';
import { eventually } from '../../harness/waiting.js';

it("confirms a synced write, although another client's write is not synced", async () => {
  const cluster = await Cluster.start(1);
  onTestFinished(() => cluster.stop());
  await cluster.ready();
  const port = cluster.ports[0]!;
  const client = await RespClient.connect('127.0.0.1', port, 30_000);
  onTestFinished(() => client.close());
  // A node syncs its log when it begins to use its commit ring, which must not happen later.
  const ring = join(cluster.daemons[0]!.dataDir, 'appendonlydir', RING_NAME);
  await eventually('a write is in the commit ring', async () => {
    await client.call(['SET', 'lock', 'synced']);
    return existsSync(ring) && typeof scanRing(readFileSync(ring)) === 'object';
  });
  expect(await ask(port, 'CONFIG SET appendfsync no')).toBe('OK');
  await ask(port, 'SET other unsynced');
  expect(await client.call(['WAITAOF', '1', '0', '50'])).toEqual([1, 0]);

  const pipeline = [
    client.call(['SET', 'lock', 'unsynced']),
    client.call(['WAITAOF', '1', '0', '50']),
  ];
  expect(await Promise.all(pipeline)).toEqual(['OK', [0, 0]]);
  await ask(port, 'CONFIG SET appendfsync everysec');
  expect(await client.call(['WAITAOF', '1', '0', '0'])).toEqual([1, 0]);
});
