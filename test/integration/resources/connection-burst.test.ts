// The kernel queues a burst of connections while a daemon is too busy to accept them.

import { spawn } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { Cluster } from '../../harness/cluster.js';
import { type Daemon, END_WITH_PARENT } from '../../harness/daemon.js';
import { freePorts } from '../../harness/ports.js';
import { REPOSITORY } from '../../harness/repository.js';
import { RespClient } from '../../harness/resp-client.js';
import { eventually } from '../../harness/waiting.js';

/** More than Node's default backlog of 511. */
const BURST = 700;
const KERNEL_LIMIT = '/proc/sys/net/core/somaxconn';
const kernelAllowsBurst =
  existsSync(KERNEL_LIMIT) && Number(readFileSync(KERNEL_LIMIT, 'latin1')) >= BURST;

/** Suspends the process, and returns how many connections of a burst are established meanwhile. */
async function connectWhileSuspended(pid: number, port: number): Promise<number> {
  process.kill(pid, 'SIGSTOP');
  const attempts = await Promise.allSettled(
    Array.from({ length: BURST }, () => RespClient.connect('127.0.0.1', port, 2000)),
  );
  const established = attempts.filter((attempt) => attempt.status === 'fulfilled');
  for (const { value } of established) value.close();
  process.kill(pid, 'SIGCONT');
  return established.length;
}

describe.skipIf(!kernelAllowsBurst)('a burst of connections', () => {
  let cluster: Cluster;
  let store: Daemon;
  let httpPort: number;

  beforeAll(async () => {
    [httpPort] = (await freePorts(1)) as [number];
    cluster = await Cluster.prepare([[1]], [`-gateway-listen=127.0.0.1:${httpPort}`]);
    store = await cluster.startAll();
  });
  afterAll(() => cluster.stop());

  it.each(['RESP', 'HTTP'])("is queued on the store's %s port", async (name) => {
    const port = name === 'RESP' ? store.port : httpPort;
    expect(await connectWhileSuspended(store.pid, port)).toBe(BURST);
  });

  it.each([
    ['helios-smtp', ['--smtp-host=127.0.0.1', '--smtp-port=PORT', '--next-hop-host=127.0.0.1']],
    ['helios-proxy', ['--smtp-host=127.0.0.1', '--smtp-port=PORT']],
    ['helios-policy', ['--policy-listen=127.0.0.1:PORT']],
  ])('is queued for %s', async (program, flags) => {
    const [port] = (await freePorts(1)) as [number];
    const args = ['--metrics-port=0', ...flags.map((flag) => flag.replace('PORT', String(port)))];
    const child = spawn(join(REPOSITORY, 'bin', program), args, {
      env: {
        ...process.env,
        NODE_OPTIONS: END_WITH_PARENT,
        VALKEY_URL: `valkey://127.0.0.1:${store.port}`,
      },
      stdio: ['pipe', 'ignore', 'inherit'],
    });
    onTestFinished(() => void child.kill('SIGKILL'));
    (await eventually('the port opens', () => RespClient.connect('127.0.0.1', port, 1000))).close();
    expect(await connectWhileSuspended(child.pid!, port)).toBe(BURST);
  });
});
