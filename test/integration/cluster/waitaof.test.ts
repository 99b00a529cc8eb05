// WAITAOF on real disks, while another client writes.

import { expect, it, onTestFinished } from 'vitest';
import { Cluster } from '../../harness/cluster.js';
import { ask, RespClient } from '../../harness/resp-client.js';

it("confirms a synced write, although another client's write is not synced", async () => {
  const cluster = await Cluster.start(1);
  onTestFinished(() => cluster.stop());
  await cluster.ready();
  const port = cluster.ports[0]!;
  const client = await RespClient.connect('127.0.0.1', port, 30_000);
  onTestFinished(() => client.close());
  await client.call(['SET', 'lock', 'synced']);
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
