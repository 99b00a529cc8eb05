// Client-side caching through one follower, while another takes writes and the leader is killed.

import { afterAll, beforeAll, expect, it } from 'vitest';
import { Cluster } from '../../harness/cluster.js';
import { RawClient } from '../../harness/raw-client.js';
import { ask } from '../../harness/resp-client.js';
import { eventually } from '../../harness/waiting.js';

const WRITES = 100;
const INVALIDATION = '>2\r\n$10\r\ninvalidate\r\n*1\r\n$6\r\ncached\r\n';

let cluster: Cluster;

beforeAll(async () => {
  cluster = await Cluster.start(3);
});

afterAll(() => cluster.stop());

it('a client gets the invalidation for an acknowledged write before its next reply', async () => {
  const leader = await cluster.leader();
  const [near, far] = cluster.others(leader);
  const cache = new RawClient(near!.port).lines('HELLO 3', 'CLIENT TRACKING ON');
  await cache.answer(/\+OK\r\n$/);
  await cache.expect(cache.received);
  for (let i = 0; i < WRITES; i++) {
    const value = String(100 + i);
    cache.lines('GET cached');
    await cache.expect(i === 0 ? '_\r\n' : `$3\r\n${99 + i}\r\n`);
    if (i === WRITES / 2) await leader.kill();
    await eventually('the write is acknowledged', async () => {
      return (await ask(far!.port, `SET cached ${value}`)) === 'OK';
    });
    cache.lines('GET other');
    await cache.expect(`${INVALIDATION}_\r\n`);
  }
  expect(cache.ended).toBe(false);
  cache.destroy();
});
