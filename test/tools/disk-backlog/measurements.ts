// What the drill measures on the members. It reads /proc, so it needs Linux.

import { readdirSync, readFileSync, statSync } from 'node:fs';
import type { Daemon } from '../../harness/daemon.js';
import { run } from '../../harness/programs.js';
import { RespClient } from '../../harness/resp-client.js';
import { sleep } from '../../harness/waiting.js';

const CHECK_INTERVAL_MS = 20;
const CHECK_TIMEOUT_MS = 60_000;
const RATE_LIMIT_SCRIPT = `
  local count = redis.call('INCR', KEYS[1])
  if count == 1 then redis.call('EXPIRE', KEYS[1], 60) end
  return count`;

function procField({ pid }: Daemon, file: string, name: string): number {
  const text = readFileSync(`/proc/${pid}/${file}`, 'latin1');
  return Number(new RegExp(`^${name}:\\s*(\\d+)`, 'm').exec(text)![1]);
}

/** The highest resident memory of any member since its start. */
export function peakMegabytes(members: readonly Daemon[]): number {
  return Math.max(...members.map((member) => procField(member, 'status', 'VmHWM'))) / 1024;
}

/** The most bytes that a member writes to its disk during `work`. */
export async function bytesWritten(
  members: readonly Daemon[],
  work: () => Promise<unknown>,
): Promise<number> {
  const totals = () => members.map((member) => procField(member, 'io', 'write_bytes'));
  const before = totals();
  await work();
  return Math.max(...totals().map((bytes, at) => bytes - before[at]!));
}

/** Evicts the member's open files from the page cache. */
export async function dropPageCache({ pid }: Daemon): Promise<void> {
  for (const descriptor of readdirSync(`/proc/${pid}/fd`)) {
    const path = `/proc/${pid}/fd/${descriptor}`;
    if (!statSync(path, { throwIfNoEntry: false })?.isFile()) continue;
    await run('sync', ['--data', path]);
    await run('dd', [`if=${path}`, 'iflag=nocache', 'count=0']);
  }
}

/** The p99 latency in ms of rate-limit checks that are sent at a fixed rate during `work`. */
export async function rateLimitLatency(
  { port }: Daemon,
  work: () => Promise<void>,
): Promise<number> {
  const client = await RespClient.connect('127.0.0.1', port, CHECK_TIMEOUT_MS);
  const checks: Promise<number>[] = [];
  const timer = setInterval(() => {
    const sentAt = performance.now();
    const reply = client.call(['EVAL', RATE_LIMIT_SCRIPT, '1', `limit:${checks.length % 100}`]);
    checks.push(
      reply.then(
        () => performance.now() - sentAt,
        () => Number.POSITIVE_INFINITY,
      ),
    );
  }, CHECK_INTERVAL_MS);
  try {
    await Promise.all([work(), sleep(CHECK_INTERVAL_MS)]);
    const latencies = (await Promise.all(checks)).sort((a, b) => a - b);
    return latencies[Math.floor(0.99 * latencies.length)]!;
  } finally {
    clearInterval(timer);
    client.close();
  }
}
