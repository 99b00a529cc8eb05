// Restarts each of three nodes five times on slow disks, and transfers leadership five times, under
// writes, pops and check-and-set. The longest pauses are printed for a comparison with another
// build (HELIOS_TEST_BUILD). So are the errors of node-redis and redis-py, which resend nothing.
//
// HELIOS_TEST_DISKS names a directory with the mount points 1, 2 and 3. Without it, the nodes delay
// their own syncs. HELIOS_TEST_ROUNDS shortens the drill.

import { spawn } from 'node:child_process';
import { mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Redis } from 'ioredis';
import { expect, it, onTestFinished } from 'vitest';
import { Cluster } from '../../harness/cluster.js';
import { FAULT_DAEMON, injectFault } from '../../harness/faults.js';
import { freePort } from '../../harness/ports.js';
import { ask } from '../../harness/resp-client.js';
import { SentinelPool } from '../../harness/sentinel-pool.js';
import { balancerConfig } from '../../harness/store-balancer.js';
import { eventually, sleep } from '../../harness/waiting.js';
import { CLIENTS, type ClientName, HAS_REDIS_PY } from './failover/clients.js';
import { appendNumbers, checkAndSet, passJobs, type StopWorkload } from './restart-workloads.js';

const DISKS = process.env.HELIOS_TEST_DISKS;
const HOST = '127.0.0.1';
const ROUNDS = Number(process.env.HELIOS_TEST_ROUNDS ?? 5);
const OTHER_CLIENTS: ClientName[] = HAS_REDIS_PY ? ['node-redis', 'redis-py'] : ['node-redis'];

async function startCluster(): Promise<Cluster> {
  const all = [1, 2, 3];
  const options = DISKS === undefined ? { command: FAULT_DAEMON } : {};
  const cluster = await Cluster.prepare([all, all, all], [], options);
  for (const number of DISKS === undefined ? [] : all) {
    const directory = mkdtempSync(join(DISKS!, String(number), 'node-'));
    onTestFinished(() => rmSync(directory, { recursive: true }));
    symlinkSync(directory, cluster.daemons[number - 1]!.dataDir);
  }
  onTestFinished(() => cluster.stop());
  await cluster.startAll();
  await awaitSlowNodes(cluster);
  return cluster;
}

async function awaitSlowNodes(cluster: Cluster): Promise<void> {
  await cluster.ready();
  if (DISKS !== undefined) return;
  for (const node of cluster.daemons) expect(await injectFault(node, 'slow 12')).toBe(true);
}

async function startBalancer({ directory, ports }: Cluster): Promise<number> {
  const port = await freePort();
  writeFileSync(join(directory, 'haproxy.cfg'), balancerConfig(port, ports));
  const haproxy = spawn('haproxy', ['-db', '-f', 'haproxy.cfg'], {
    cwd: directory,
    stdio: 'ignore',
  });
  onTestFinished(() => void haproxy.kill('SIGKILL'));
  await eventually(
    'HAProxy listens',
    async () => (await ask(port, 'PING').catch(String)) === 'PONG',
  );
  return port;
}

/** Calls `onDone` after each event, once the clients have recovered. */
async function transferAndRestart(
  cluster: Cluster,
  clients: readonly Redis[],
  onDone: (event: string) => void,
): Promise<void> {
  const settle = async (event: string): Promise<void> => {
    await Promise.all(clients.map((client) => client.ping()));
    await sleep(1000);
    onDone(event);
  };
  await settle('start');
  for (let round = 0; round < ROUNDS; round++) {
    const leader = await cluster.leader();
    expect(await ask(leader.port, 'FAILOVER')).toBe('OK');
    expect(await cluster.leader()).not.toBe(leader);
    await settle('transfer');
    for (const node of cluster.daemons) {
      const role = node === (await cluster.leader()) ? 'leader' : 'follower';
      expect(await node.end('SIGTERM')).toBe(0);
      await node.start();
      await awaitSlowNodes(cluster);
      await settle(`${role} restart`);
    }
  }
}

it.for(['direct', 'HAProxy', 'Sentinel', 'switch-master'])(
  '%s: restarts and transfers fail, lose and repeat nothing',
  { timeout: 600_000 },
  async (way) => {
    const cluster = await startCluster();
    const ports = way === 'HAProxy' ? [await startBalancer(cluster)] : cluster.ports;
    const failoverDetector = way === 'switch-master';
    const mode = way === 'Sentinel' || failoverDetector ? 'sentinel' : 'plain';
    const sentinels = ports.map((port) => ({ host: HOST, port }));
    const clients: Redis[] = [];
    let reconnects = 0;
    const connect = (): Redis => {
      const client =
        mode === 'sentinel'
          ? new Redis({ name: 'mymaster', sentinels, failoverDetector })
          : new Redis(ports[clients.length % ports.length]!, HOST);
      client.on('error', () => {}).on('ready', () => client.once('close', () => reconnects++));
      onTestFinished(() => client.disconnect());
      clients.push(client);
      return client;
    };
    let longestMs = 0;
    const workloads = new Map<string, StopWorkload>();
    for (const key of way === 'direct' ? ['list1', 'list2', 'list3'] : ['list']) {
      workloads.set(
        key,
        appendNumbers(connect(), key, (ms) => {
          longestMs = Math.max(longestMs, ms);
        }),
      );
    }
    workloads.set('jobs', passJobs(connect(), [connect(), connect(), connect()], 'jobs'));
    workloads.set('counter', checkAndSet([connect(), connect(), connect()], 'counter'));
    if (failoverDetector) {
      const pool = await SentinelPool.connect(ports);
      onTestFinished(() => pool.close());
      workloads.set('pool', passJobs(pool, [pool, pool, pool], 'pool'));
    }
    const otherNames = failoverDetector ? [] : OTHER_CLIENTS;
    const others = await Promise.all(otherNames.map((name) => CLIENTS[name](mode, ports)));

    const pauses: Record<string, number[]> = {};
    await transferAndRestart(cluster, clients, (event) => {
      pauses[event] = [...(pauses[event] ?? []), Math.round(longestMs)].sort((a, b) => a - b);
      longestMs = 0;
    });

    console.log(way, 'longest pause of each event, in ms', JSON.stringify(pauses));
    const audits = [...workloads].map(async ([name, stop]) => ({ name, ...(await stop()) }));
    for (const { name, sent, ...faults } of await Promise.all(audits)) {
      console.log(way, name, sent, JSON.stringify(faults));
      expect.soft(sent, name).toBeGreaterThan(0);
      expect.soft(faults, name).toEqual({ failed: {}, lost: 0, repeated: 0 });
    }
    for (const [i, writers] of others.entries()) {
      const { failed, recovered } = await writers.finish();
      console.log(way, otherNames[i], JSON.stringify(failed));
      expect.soft(recovered).toBe(true);
    }
    expect(reconnects).toBeGreaterThanOrEqual(ROUNDS);
  },
);
