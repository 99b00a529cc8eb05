// Restarts each of three nodes five times on slow disks, while ioredis writes 500 times per second
// with its default settings. The errors of node-redis and redis-py, which resend nothing by
// default, are printed for a comparison with another build (HELIOS_TEST_BUILD).
//
// HELIOS_TEST_DISKS names a directory with the mount points 1, 2 and 3. Without it, the nodes delay
// their own syncs.

import { spawn } from 'node:child_process';
import { mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Redis } from 'ioredis';
import { expect, it, onTestFinished } from 'vitest';
import { Cluster } from '../../harness/cluster.js';
import { FAULT_DAEMON, injectFault } from '../../harness/faults.js';
import { freePort } from '../../harness/ports.js';
import { ask } from '../../harness/resp-client.js';
import { appendNumber, auditNumbers, writeSteadily } from '../../harness/steady-writer.js';
import { balancerConfig } from '../../harness/store-balancer.js';
import { eventually, sleep } from '../../harness/waiting.js';
import { CLIENTS, type ClientName, HAS_REDIS_PY } from './failover/clients.js';

const DISKS = process.env.HELIOS_TEST_DISKS;
const HOST = '127.0.0.1';
const ROUNDS = 5;
const WRITES_PER_SECOND = 500;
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

it.for(['direct', 'HAProxy', 'Sentinel'])(
  '%s: restarts hurt no ioredis write',
  { timeout: 600_000 },
  async (way) => {
    const cluster = await startCluster();
    const ports = way === 'HAProxy' ? [await startBalancer(cluster)] : cluster.ports;
    const sentinels = ports.map((port) => ({ host: HOST, port }));
    const clients =
      way === 'Sentinel'
        ? [new Redis({ name: 'mymaster', sentinels })]
        : ports.map((port) => new Redis(port, HOST));
    let reconnects = 0;
    const stops = clients.map((client, i) => {
      client.on('error', () => {}).on('ready', () => client.once('close', () => reconnects++));
      onTestFinished(() => client.disconnect());
      return writeSteadily(WRITES_PER_SECOND, (number) =>
        appendNumber(client, `list:${i}`, number),
      );
    });
    const mode = way === 'Sentinel' ? 'sentinel' : 'plain';
    const others = await Promise.all(OTHER_CLIENTS.map((name) => CLIENTS[name](mode, ports)));

    for (let round = 0; round < ROUNDS; round++) {
      for (const node of cluster.daemons) {
        await Promise.all(clients.map((client) => client.ping()));
        await sleep(1000);
        expect(await node.end('SIGTERM')).toBe(0);
        await node.start();
        await awaitSlowNodes(cluster);
      }
    }

    const reports = await Promise.all(stops.map((stop) => stop()));
    const outcomes = await Promise.all(others.map((writers) => writers.finish()));
    console.log(way, 'ioredis', JSON.stringify({ reconnects, reports }));
    for (const [i, name] of OTHER_CLIENTS.entries())
      console.log(way, name, JSON.stringify(outcomes[i]));
    expect(reconnects).toBeGreaterThanOrEqual(ROUNDS);
    for (const [i, { sent, failed }] of reports.entries()) {
      expect(failed).toEqual({});
      expect(await auditNumbers(clients[i]!, `list:${i}`, sent)).toEqual({ lost: 0, repeated: 0 });
    }
    for (const { recovered } of outcomes) expect(recovered).toBe(true);
  },
);
