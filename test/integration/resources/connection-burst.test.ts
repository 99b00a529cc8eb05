// The kernel queues a burst of connections while a daemon is too busy to accept them.

import { existsSync, readFileSync } from 'node:fs';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { Cluster } from '../../harness/cluster.js';
import type { Daemon } from '../../harness/daemon.js';
import { freePorts } from '../../harness/ports.js';
import { RespClient } from '../../harness/resp-client.js';
import { startMailProgram } from './mail-program.js';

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
    const { pid, port } = await startMailProgram(program, flags, store);
    expect(await connectWhileSuspended(pid, port)).toBe(BURST);
  });
});
