// HAProxy cuts a node's connections 500 to 750 ms after its port closes. A stopping node keeps the
// port open until it has answered every write, because any script or transaction can pop a job.

import { spawn } from 'node:child_process';
import { rmSync, writeFileSync } from 'node:fs';
import { createConnection } from 'node:net';
import { join } from 'node:path';
import { Redis } from 'ioredis';
import { describe, expect, it, onTestFinished } from 'vitest';
import { Cluster } from '../../harness/cluster.js';
import type { Daemon } from '../../harness/daemon.js';
import { FAULT_DAEMON, injectFault } from '../../harness/faults.js';
import { freePorts } from '../../harness/ports.js';
import { hasPrograms } from '../../harness/programs.js';
import { ask, RespClient } from '../../harness/resp-client.js';
import { balancerConfig } from '../../harness/store-balancer.js';
import { temporaryDirectory } from '../../harness/temporary-directory.js';
import { eventually } from '../../harness/waiting.js';

const JOBS = 5000;
const POPS: Record<string, (client: RespClient) => Promise<unknown>> = {
  script: (client) => client.call(['EVAL', "return redis.call('LPOP', KEYS[1])", '1', 'jobs']),
  transaction: async (client) => {
    const commands = [['MULTI'], ['LPOP', 'jobs'], ['EXEC']];
    return (await Promise.all(commands.map((command) => client.call(command)))).at(-1);
  },
};

async function startBehindBalancer(flags: string[]) {
  const timeouts = ['-raft-election-timeout=3s', '-write-timeout=30s'];
  const cluster = await Cluster.start(3, [...timeouts, ...flags], { command: FAULT_DAEMON });
  onTestFinished(() => cluster.stop());
  await cluster.ready();
  const leader = await cluster.leader();
  await ask(leader.port, `RPUSH jobs ${Array.from({ length: JOBS }, (_, i) => i).join(' ')}`);
  const [port] = (await freePorts(1)) as [number];
  const directory = temporaryDirectory();
  writeFileSync(join(directory, 'haproxy.cfg'), balancerConfig(port, cluster.ports));
  const haproxy = spawn('haproxy', ['-db', '-f', 'haproxy.cfg'], { cwd: directory });
  onTestFinished(() => {
    haproxy.kill('SIGKILL');
    rmSync(directory, { recursive: true });
  });
  // HAProxy counts each node as up until its first check.
  for (const node of cluster.daemons) {
    const isChecked = async () => /cmdstat_raft.primary/.test(await ask(node.port, 'INFO all'));
    await eventually(`HAProxy checks ${node.id}`, isChecked);
  }
  return { cluster, leader, port };
}

async function nodeOf(client: RespClient): Promise<string | undefined> {
  return /raft_node_id:(\S+)/.exec(String(await client.call(['INFO', 'raft'])))?.[1];
}

/** Keeps the other connections open, so that `balance leastconn` tries every node. */
function connectTo(node: Daemon, port: number): Promise<RespClient> {
  return eventually(`a connection reaches ${node.id}`, async () => {
    const client = await RespClient.connect('127.0.0.1', port, 30_000);
    onTestFinished(() => client.close());
    return (await nodeOf(client)) === node.id && client;
  });
}

describe.skipIf(!hasPrograms('haproxy'))('a planned stop behind HAProxy', () => {
  it('loses no job while a client with maintenance notifications delays it', async () => {
    const { cluster, leader, port } = await startBehindBalancer([]);
    let notifications = '';
    const subscriber = createConnection(leader.port, '127.0.0.1');
    subscriber.on('data', (chunk) => (notifications += chunk)).on('error', () => {});
    subscriber.write('HELLO 3\r\nCLIENT MAINT_NOTIFICATIONS ON\r\n');
    await eventually('the client has subscribed', () => notifications.endsWith('+OK\r\n'));
    const workers = await Promise.all(Object.values(POPS).map(() => connectTo(leader, port)));
    // The followers commit at once, and the stopping node replies when it has synced too.
    await injectFault(leader, 'slow 150');

    const exited = leader.end('SIGTERM');
    const received = await Promise.all(Object.values(POPS).map((pop, i) => work(workers[i]!, pop)));
    await exited;

    expect(notifications).toContain('MOVING');
    for (const count of received) expect(count).toBeGreaterThan(0);
    const left = Number(await ask(cluster.others(leader)[0]!.port, 'LLEN jobs'));
    expect(received[0]! + received[1]! + left).toBe(JOBS);
  });

  it('leaves ioredis at the address of the balancer', async () => {
    const { cluster, leader, port } = await startBehindBalancer([]);
    const redis = new Redis(port, '127.0.0.1').on('error', () => {});
    onTestFinished(() => redis.disconnect());
    expect(await redis.incr('count')).toBe(1);
    await leader.end('SIGTERM');
    await cluster.leader();
    expect(await redis.incr('count')).toBe(2);
    expect(redis.stream.remotePort).toBe(port);
  });

  it('loses no job whose commit outlasts the health checks', async () => {
    const { cluster, leader, port } = await startBehindBalancer(['-report-primary']);
    const stopping = cluster.others(leader)[0]!;
    const workers = await Promise.all(Object.values(POPS).map(() => connectTo(stopping, port)));
    await injectFault(stopping, 'stall');
    const popped = Promise.allSettled(Object.values(POPS).map((pop, i) => pop(workers[i]!)));
    const twoAreTaken = async () => Number(await ask(leader.port, 'LLEN jobs')) === JOBS - 2;
    await eventually('the pops commit', twoAreTaken);

    const exited = stopping.end('SIGTERM');
    const isDraining = async () =>
      /shutting down/.test(await ask(stopping.port, 'RAFT.READY').catch(String));
    await eventually('the node refuses new commands', isDraining);
    const checks = async () =>
      Number(/cmdstat_raft.primary:calls=(\d+)/.exec(await ask(stopping.port, 'INFO all'))![1]);
    const before = await checks();
    await eventually('HAProxy checks four more times', async () => (await checks()) >= before + 4);
    const newcomers = await Promise.all(
      [1, 2, 3, 4, 5, 6].map(() => RespClient.connect('127.0.0.1', port, 30_000)),
    );
    expect(await Promise.all(newcomers.map(nodeOf))).not.toContain(stopping.id);
    for (const client of newcomers) client.close();
    await injectFault(stopping, 'flow');

    expect(await popped).toMatchObject([{ status: 'fulfilled' }, { status: 'fulfilled' }]);
    await exited;
  });
});

/** Pops until the connection ends, and returns the number of jobs received. */
async function work(client: RespClient, pop: (client: RespClient) => Promise<unknown>) {
  for (let received = 0; ; received++) {
    const job = await pop(client).catch(() => null);
    if (job === null || !/^\d+$/.test(String(job))) return received;
  }
}
