// Clients prefer the store nodes of their own zone, fall back to others, and return.

import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { keySlot } from '../../../src/base/protocol/key-slot.js';
import { TIMES } from '../../../src/client/calls/times.js';
import { connectStore } from '../../../src/client/connection/connect-store.js';
import { JobQueue, type JobStore, JobWorker } from '../../../src/client/jobs/jobs.js';
import { type Clock, systemClock } from '../../../src/platform/time/clock.js';
import { startNode, testYaml } from '../../e2e/smtp/node.js';
import { Cluster } from '../../harness/cluster.js';
import type { Daemon } from '../../harness/daemon.js';
import { freePort } from '../../harness/ports.js';
import { ask } from '../../harness/resp-client.js';
import { addressOf, ShardNodes } from '../../harness/shards.js';
import { eventually, until } from '../../harness/waiting.js';

const clock: Clock = {
  ...systemClock,
  every: (ms, run) => systemClock.every(ms === TIMES.refresh ? 500 : ms, run),
};
const shards = new ShardNodes();
let cluster: Cluster;
/** A follower, and the last host of the URL. */
let local: Daemon;
let url: string;

beforeAll(async () => {
  cluster = await Cluster.start(3, ['-availability-zone=east']);
  const leader = await cluster.leader();
  await cluster.ready();
  local = cluster.daemons.find((node) => node !== leader)!;
  const remote = cluster.daemons.filter((node) => node !== local);
  for (const { port } of remote) await ask(port, 'CONFIG SET availability-zone west');
  url = `valkey://${[...remote, local].map(addressOf).join(',')}`;
});
afterAll(async () => {
  await shards.stop();
  await cluster.stop();
});

async function mailStore(): Promise<JobStore> {
  const yaml = testYaml({
    store: '{ zone: east, command_timeout: 5s }',
    queue: '{ concurrency: 0 }',
  });
  const node = await startNode({ id: 'mx', storeUrl: url, nextHopPort: 1, yaml, clock });
  onTestFinished(() => node.stop());
  return node.service.store;
}

/** Resolves once the local node receives the store's commands. No command may fail or repeat. */
async function writeUntilLocal(store: JobStore): Promise<void> {
  await ask(local.port, 'CONFIG RESETSTAT');
  let expected = Number(await store.command('incr', 'b'));
  await eventually('the local node is used', async () => {
    const replies = [store.command('incr', 'b'), store.command('strlen', 'b')];
    const [count] = await Promise.all(replies).catch((error: unknown) => [error]);
    expect.soft(count).toBe(++expected);
    return (await ask(local.port, 'INFO commandstats')).includes('cmdstat_strlen');
  });
}

async function loseLocalNodeAndReturn(store: JobStore): Promise<void> {
  await writeUntilLocal(store);
  await local.kill();
  await eventually('another zone is used', () => store.command('incr', 'b'));
  await local.start();
  await cluster.ready();
  await writeUntilLocal(store);
}

it('an SMTP node uses the store node in its zone, switches when that node fails, and returns when it recovers', async () => {
  await loseLocalNodeAndReturn(await mailStore());
});

it('runs a library worker in its own zone, including its blocking connection', async () => {
  const store = await connectStore(url, { zone: 'east' });
  const queue = new JobQueue(store, 'zones');
  const seen: unknown[] = [];
  const worker = new JobWorker(queue, async ({ payload }) => void seen.push(payload), {
    onError: (error) => seen.push(error),
  });
  await writeUntilLocal(store);
  await eventually('the worker waits locally', async () =>
    new RegExp(`cmd=bzpopmin .* node=${local.id}$`, 'm').test(await ask(local.port, 'CLIENT LIST')),
  );
  await queue.enqueue({ payload: 'job' });
  await until(() => seen.length > 0);
  await worker.stop();
  store.close();
  expect(seen).toEqual(['job']);
});

it('warns about a zone without nodes, and uses another', async () => {
  const warnings: string[] = [];
  const store = await connectStore(url, {
    zone: 'north',
    onWarning: (text) => warnings.push(text),
  });
  await until(() => warnings.length > 0);
  expect(warnings).toEqual(['No healthy store node in the local zone; using other zones']);
  expect(await store.command('set', 'b', 0)).toBe('OK');
  store.close();
});

it('says why connectStore fails', async () => {
  const closed = `valkey://127.0.0.1:${await freePort()}`;
  await expect(connectStore(closed, { connectTimeoutMs: 50 })).rejects.toThrow('cannot reach');
  await expect(connectStore(closed, { tls: {} })).rejects.toThrow('expected valkeys://');
});

it('uses the local follower of a shard, and the leader of a shard without local nodes', async () => {
  const second = await shards.start('second');
  const shard = await ask(local.port, `GROUPS ADD ${addressOf(second)}`);
  await ask(local.port, `GROUPS MOVE ${keySlot('a')} ${shard}`);
  await eventually('the slot has moved', async () => (await ask(second.port, 'EXISTS a')) === '0');
  const store = await mailStore();
  await eventually('cluster mode', () => store.command('set', 'a', 'second shard'));
  await loseLocalNodeAndReturn(store);
  expect(await store.command('get', 'a')).toBe('second shard');
  expect(await ask(second.port, 'GET a')).toBe('second shard');
});
