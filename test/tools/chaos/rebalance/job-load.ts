// A producer and a worker on one queue. Every acknowledged job must run exactly once.

import assert from 'node:assert/strict';
import { Cluster as RedisCluster } from 'ioredis';
import { type Job, JobQueue, JobWorker, RedisJobStore } from '../../../../src/client/jobs/jobs.js';
import { keyIn } from '../../../harness/shards.js';
import { eventually, sleep } from '../../../harness/waiting.js';
import type { Workload } from '../../../releases/upgrade/sharded-load.js';

const PAUSE_MS = 200;
/** Longer than a failover, because a job runs again if its lease expires or its ack times out. */
const LEASE_MS = 60_000;

/** The queue's slot is between `first` and `last`. */
export function exactJobLoad(ports: readonly number[], first: number, last: number): Workload {
  const client = new RedisCluster(ports.map((port) => ({ host: '127.0.0.1', port })));
  client.on('error', () => {});
  const queue = new JobQueue(new RedisJobStore(client), keyIn(first, last), {
    timeoutMs: LEASE_MS,
  });
  const added: number[] = [];
  const done = new Set<unknown>();
  const repeats: string[] = [];
  const errors: string[] = [];
  const handle = ({ payload, tries }: Job): void => {
    if (done.has(payload)) repeats.push(`job ${payload}, attempt ${tries + 1}`);
    done.add(payload);
  };
  const worker = new JobWorker(queue, handle, {
    concurrency: 4,
    leaseMs: LEASE_MS,
    onError: (error, job) => errors.push(job ? `job ${job.payload}: ${error}` : String(error)),
  });
  let isOver = false;
  const producing = (async () => {
    for (let n = 0; !isOver; n++) {
      await queue.enqueue({ payload: n }).then(
        () => added.push(n),
        () => {},
      );
      await sleep(PAUSE_MS);
    }
  })();
  return {
    name: `jobs in slots ${first}-${last}`,
    count: () => added.length,
    async finish() {
      isOver = true;
      await producing;
      const isEmpty = async (): Promise<boolean> => {
        const { ready, delayed, leased } = await queue.admin.stats();
        return ready + delayed + leased === 0;
      };
      await eventually('the queue is empty', isEmpty, 3 * LEASE_MS);
      await worker.stop();
      queue.close();
      client.disconnect();
      assert.deepEqual(
        added.filter((n) => !done.has(n)),
        [],
        'jobs were lost',
      );
      assert.deepEqual(repeats, [], `jobs ran twice: ${[...repeats, ...errors].join('\n')}`);
    },
  };
}
