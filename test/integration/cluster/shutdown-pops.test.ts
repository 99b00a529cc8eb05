// A load balancer cuts a node's connections once its port closes, so no pop may be in flight then.

import { expect, it, onTestFinished } from 'vitest';
import { Cluster } from '../../harness/cluster.js';
import { FAULT_DAEMON, injectFault } from '../../harness/faults.js';
import { ask, RespClient } from '../../harness/resp-client.js';
import { eventually } from '../../harness/waiting.js';

const LATER_POPS = ['BRPOP jobs 0', 'RPOP jobs', 'LMPOP 1 jobs LEFT'];

// With maxmemory, commands also pass through the backpressure gate.
it.each(['0', '100mb'])(
  'a stopping node with maxmemory %s answers its pops before it closes its port, and starts no more',
  async (maxmemory) => {
    const flags = ['-raft-election-timeout=2s', `-maxmemory=${maxmemory}`];
    const cluster = await Cluster.start(3, flags, { command: FAULT_DAEMON });
    onTestFinished(() => cluster.stop());
    await cluster.ready();
    const leader = await cluster.leader();
    const stopping = cluster.others(leader)[0]!;
    const connect = () => RespClient.connect('127.0.0.1', stopping.port, 30_000);
    const worker = await connect();
    const idleWorkers = await Promise.all(LATER_POPS.map(connect));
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
    const later = idleWorkers.map((client, i) => client.call(LATER_POPS[i]!.split(' ')));
    const outcomes = await Promise.allSettled(later);
    await Promise.all([popped, exited]);

    expect(events).toEqual([['jobs', 'b'], 'closed']);
    expect(outcomes).toMatchObject(LATER_POPS.map(() => ({ status: 'rejected' })));
    expect(await ask(leader.port, 'LLEN jobs')).toBe('1');
  },
);
