// Applications leave a leader that cannot serve them, and keep a node that is only slow.

import { Cluster as ClusterClient, Redis } from 'ioredis';
import { expect, it, onTestFinished } from 'vitest';
import { connectStore } from '../../../src/client/connection/connect-store.js';
import { Cluster } from '../../harness/cluster.js';
import type { Daemon } from '../../harness/daemon.js';
import { FAULT_DAEMON, injectFault } from '../../harness/faults.js';
import { ask } from '../../harness/resp-client.js';
import { eventually } from '../../harness/waiting.js';

/** Longer than the tests, so that no timeout can be what moves a client. */
const NO_TIMEOUT_MS = 600_000;

async function start(...flags: string[]) {
  const cluster = await Cluster.start(3, flags, { command: FAULT_DAEMON });
  onTestFinished(() => cluster.stop(/was removed from the cluster/));
  await cluster.ready();
  const leader = await cluster.leader();
  return { cluster, leader, others: cluster.others(leader) };
}

const addressOf = ({ port }: Daemon) => ({ host: '127.0.0.1', port });

async function openStore(nodes: readonly Daemon[]) {
  const warnings: string[] = [];
  const store = await connectStore(`valkey://${nodes.map(({ port }) => `127.0.0.1:${port}`)}`, {
    commandTimeoutMs: NO_TIMEOUT_MS,
    onWarning: (message) => warnings.push(message),
  });
  onTestFinished(() => store.close());
  return { store, warnings };
}

it('Sentinel and Cluster clients without timeouts leave a leader whose disk hangs', async () => {
  const { leader, others } = await start('-cluster-enabled=yes');
  const nodes = [leader, ...others].map(addressOf);
  const clients = [new Redis({ name: 'mymaster', sentinels: nodes }), new ClusterClient(nodes)];
  for (const client of clients) onTestFinished(() => client.on('error', () => {}).disconnect());
  for (const client of clients) await client.on('error', () => {}).set('a', 'before');

  expect(await injectFault(leader, 'stall')).toBe(true);

  const writeAgain = async (client: Redis | ClusterClient): Promise<void> => {
    await expect(client.set('a', 'during')).rejects.toThrow(/^UNKNOWN/);
    await eventually('it writes again', () => client.set('a', 'after'));
  };
  await Promise.all(clients.map(writeAgain));
  expect(await ask(leader.port, 'INFO raft')).toContain('disk-stalled');
  await injectFault(leader, 'flow');
});

it('a removed leader names no primary, and redirects Cluster clients', async () => {
  const { leader, others } = await start('-cluster-enabled=yes');
  const remove = () => ask(others[0]!.port, `RAFT.REMOVEPEER ${leader.id}`);
  await eventually('the leader is removed', async () => (await remove()) === 'OK');
  const moved = new RegExp(`^MOVED 15495 127.0.0.1:(${others.map(({ port }) => port).join('|')})`);
  await eventually('it redirects', async () => moved.test(await ask(leader.port, 'SET a 1')));
  expect(await ask(leader.port, 'CLUSTER NODES')).not.toContain('master');
  expect(await ask(leader.port, 'CLUSTER SLOTS')).toMatch(/^CLUSTERDOWN/);
  expect(await ask(leader.port, 'SENTINEL MASTERS')).toBe('');
  const { store } = await openStore([leader, ...others]);
  expect(await store.command('set', 'a', '1')).toBe('OK');
});

it('connectStore waits for a busy node, and leaves a frozen one', async () => {
  const { cluster, leader, others } = await start();
  const ofLeader = await openStore([leader, ...others]);
  const ofFollower = await openStore([...others, leader]);
  const ids = () =>
    Promise.all([ofLeader, ofFollower].map((each) => each.store.command('client', 'id')));
  const before = await ids();

  for (const [node, { store }] of [
    [leader, ofLeader],
    [others[0]!, ofFollower],
  ] as const) {
    const busy = injectFault(node, 'busy 3000');
    await eventually('the node is busy', async () => !(await injectFault(node, 'flow')));
    expect(await store.command('set', 'a', '1')).toBe('OK');
    await busy;
  }
  expect(await ids()).toEqual(before);

  await cluster.ready();
  leader.pause();
  await expect(ofLeader.store.command('set', 'a', '2')).rejects.toMatchObject({
    code: 'E_STORE_UNKNOWN',
  });
  expect(await ofLeader.store.command('set', 'a', '3')).toBe('OK');
  expect([ofLeader.warnings, ofFollower.warnings]).toEqual([
    ['Left an unavailable store node'],
    [],
  ]);
  leader.resume();
});
