// An SMTP node with Redis Cluster as its store. Every script must stay within one slot.

import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { Daemon } from '../../harness/daemon.js';
import { HAS_REDIS } from '../../harness/redis-server.js';
import { eventually } from '../../harness/waiting.js';
import { largeMessage, sendOne } from './client.js';
import { type Sink, startSink } from './next-hop.js';
import { httpJson, perClientLimit, startNode, testYaml } from './node.js';
import { removeStore, startCluster, urlOf } from './store.js';

describe.skipIf(!HAS_REDIS)('Redis Cluster', () => {
  let store: Daemon;
  let sink: Sink;

  beforeAll(async () => {
    store = await startCluster();
    sink = await startSink();
  });

  afterAll(async () => {
    await sink?.close();
    await removeStore(store);
  });

  it('supports rate limits, queueing, delivery and the node list with three masters', async () => {
    const yaml = testYaml({ limits: perClientLimit(6) });
    const plan = { id: 'node-1', storeUrl: urlOf(store), nextHopPort: sink.port, yaml };
    const node = await startNode(plan);
    try {
      await eventually('the cluster is connected', () => node.storeUp);
      const large = largeMessage(200_000);
      const bodies = [undefined, undefined, undefined, undefined, undefined, large];
      const replies = await Promise.all(
        bodies.map((body) => sendOne(node.smtpPort, body === undefined ? {} : { body })),
      );
      expect(replies.every((reply) => reply.startsWith('250 '))).toBe(true);
      expect(await sendOne(node.smtpPort)).toMatch(/^421 4\.7\.0 /);
      await sink.until(() => sink.received.length === 6);
      await eventually('the queue is empty', async () => {
        const queue = await httpJson(node.httpPort, '/queue');
        return queue.pending === 0 && queue.leased === 0 && queue.failed === 0;
      });
      await eventually('the node is listed', async () => {
        const { nodes } = await httpJson(node.httpPort, '/nodes');
        return (nodes as unknown[]).length === 1;
      });
    } finally {
      await node.stop();
    }
  });
});
