// The applications of the restart drill. Each runs until it is stopped, and then audits its data.

import type { Redis } from 'ioredis';
import {
  appendNumber,
  auditNumbers,
  type WriteReport,
  writeSteadily,
} from '../../harness/steady-writer.js';
import { sleep } from '../../harness/waiting.js';

export interface Audit extends WriteReport {
  readonly lost: number;
  readonly repeated: number;
}

export type StopWorkload = () => Promise<Audit>;

interface Caller {
  call(name: string, ...args: string[]): Promise<unknown>;
}

/** Appends 500 numbers per second, and reports the latency of each write. */
export function appendNumbers(
  client: Redis,
  key: string,
  onLatency: (ms: number) => void,
): StopWorkload {
  const stop = writeSteadily(500, async (number) => {
    const sentAt = performance.now();
    await appendNumber(client, key, number);
    onLatency(performance.now() - sentAt);
  });
  return async () => {
    const report = await stop();
    return { ...report, ...(await auditNumbers(client, key, report.sent)) };
  };
}

/** Pushes 20 jobs per second to workers that wait in BLPOP. */
export function passJobs(producer: Caller, workers: readonly Caller[], key: string): StopWorkload {
  const stop = writeSteadily(20, (number) => producer.call('RPUSH', key, String(number)));
  const jobs: string[] = [];
  let isStopped = false;
  const working = workers.map(async (worker) => {
    for (;;) {
      const isLast = isStopped;
      const popped = (await worker.call('BLPOP', key, '1')) as string[] | null;
      if (popped !== null) jobs.push(popped[1]!);
      else if (isLast) return;
    }
  });
  return async () => {
    const report = await stop();
    isStopped = true;
    await Promise.all(working);
    const { size } = new Set(jobs);
    return { ...report, lost: report.sent - size, repeated: jobs.length - size };
  };
}

/** The clients compete to increment one counter, in back-to-back transactions with WATCH. */
export function checkAndSet(clients: readonly Redis[], key: string): StopWorkload {
  let sent = 0;
  let isStopped = false;
  const working = clients.map(async (client) => {
    while (!isStopped) {
      await client.watch(key);
      const next = Number(await client.get(key)) + 1;
      await sleep(10);
      if ((await client.multi().set(key, next).exec()) !== null) sent++;
    }
  });
  return async () => {
    isStopped = true;
    await Promise.all(working);
    const excess = Number(await clients[0]!.get(key)) - sent;
    return { sent, failed: {}, lost: Math.max(0, -excess), repeated: Math.max(0, excess) };
  };
}
