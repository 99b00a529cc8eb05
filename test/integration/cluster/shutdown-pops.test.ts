// A load balancer cuts a node's connections once its port closes, so no pop may be in flight then.

import { expect, it, onTestFinished } from 'vitest';
import { Cluster } from '../../harness/cluster.js';
import { FAULT_DAEMON, injectFault } from '../../harness/faults.js';
import { ask, RespClient } from '../../harness/resp-client.js';
import { eventually } from '../../harness/waiting.js';

it('a stopping node answers its pops before it closes its port, and starts no more', async () => {
  const cluster = await Cluster.start(3, ['-raft-election-timeout=2s'], { command: FAULT_DAEMON });
  onTestFinished(() => cluster.stop());
  await cluster.ready();
  const leader = await cluster.leader();
  const stopping = cluster.others(leader)[0]!;
  const connect = () => RespClient.connect('127.0.0.1', stopping.port, 30_000);
  const worker = await connect();
  const idleWorker = await connect();
  await ask(stopping.port, 'RPUSH jobs a b');

  await injectFault(stopping, 'slow 600');
  const events: unknown[] = [];
  const popped = worker.call(['BRPOP', 'jobs', '0']).then((reply) => events.push(reply));
  await eventually('the pop commits', async () => (await ask(leader.port, 'LLEN jobs')) === '1');
  const exited = stopping.end('SIGTERM');
  await eventually('the port closes', async () => {
    const client = await connect().catch(() => null);
    client?.close();
    return client === null;
  });
  events.push('closed');
  await expect(idleWorker.call(['BRPOP', 'jobs', '0'])).rejects.toThrow();
  await Promise.all([popped, exited]);

  expect(events).toEqual([['jobs', 'b'], 'closed']);
  expect(await ask(leader.port, 'LLEN jobs')).toBe('1');
});
