// Continuous load on a sharded cluster: writes, jobs and mail. Each kind remembers what was
// acknowledged, and `finish` fails unless all of that arrived.

import assert from 'node:assert/strict';
import { Cluster as RedisCluster } from 'ioredis';
import type * as Jobs from '../../../src/client/jobs/jobs.js';
import { queueIdOf, sendOne } from '../../e2e/smtp/client.js';
import type { Sink } from '../../e2e/smtp/next-hop.js';
import { jobsLibraryOf } from '../../harness/releases.js';
import { keyIn } from '../../harness/shards.js';
import { eventually, sleep } from '../../harness/waiting.js';
import { Writer } from '../../tools/chaos/groups/writer.js';

export interface Workload {
  readonly name: string;
  /** The number of acknowledged operations. */
  count(): number;
  finish(): Promise<void>;
}

/** Pause between operations, because nine processes share the machine with other tests. */
const PAUSE_MS = 400;
/** Longer than the lease of a job or message whose worker was stopped. */
const DRAIN_MS = 120_000;

/** Appends to a list whose slot is in the range. */
export function writeLoad(ports: readonly number[], first: number, last: number): Workload {
  const writer = new Writer(keyIn(first, last), ports);
  let isStopped = false;
  const running = writer.run(() => isStopped, PAUSE_MS);
  return {
    name: `writes to slots ${first}-${last}`,
    count: () => writer.acknowledged.size,
    async finish() {
      isStopped = true;
      await running;
      assert.equal(await writer.check(), null);
    },
  };
}

/** Calls `step` with 0, 1, 2 and so on. Returns a function that stops the loop. */
function repeat(step: (n: number) => Promise<unknown>): () => Promise<void> {
  let isStopped = false;
  const running = (async () => {
    for (let n = 0; !isStopped; n++) {
      // A step that fails was not acknowledged, so nothing is expected of it.
      await step(n).catch(() => {});
      await sleep(PAUSE_MS);
    }
  })();
  return () => {
    isStopped = true;
    return running;
  };
}

/** Runs the producer from one checkout and the worker from another. */
export async function jobLoad(
  ports: readonly number[],
  name: string,
  checkouts: { readonly producer: string; readonly worker: string },
): Promise<Workload> {
  const client = new RedisCluster(ports.map((port) => ({ host: '127.0.0.1', port })));
  client.on('error', () => {});
  const open = async (checkout: string) => {
    const library: typeof Jobs = await import(jobsLibraryOf(checkout));
    return { library, queue: new library.JobQueue(new library.RedisJobStore(client), name) };
  };
  const producer = await open(checkouts.producer);
  const { library, queue } = await open(checkouts.worker);
  const added: number[] = [];
  const done = new Set<unknown>();
  const options = { concurrency: 4, leaseMs: 5000, onError() {} };
  const worker = new library.JobWorker(queue, ({ payload }) => void done.add(payload), options);
  const stop = repeat((n) => producer.queue.enqueue({ payload: n }).then(() => added.push(n)));
  return {
    name: `jobs in ${name}`,
    count: () => added.length,
    async finish() {
      await stop();
      await eventually(`all ${name} are done`, () => added.every((n) => done.has(n)), DRAIN_MS);
      await worker.stop();
      client.disconnect();
    },
  };
}

export function mailLoad(smtpPorts: readonly number[], sink: Sink): Workload {
  const accepted: string[] = [];
  const stop = repeat(async (n) => {
    const id = queueIdOf(await sendOne(smtpPorts[n % smtpPorts.length]!));
    if (id !== '') accepted.push(id);
  });
  return {
    name: 'messages',
    count: () => accepted.length,
    async finish() {
      await stop();
      const arrived = (): boolean => {
        const counts = sink.counts();
        return accepted.every((id) => counts.has(id));
      };
      await eventually('all accepted mail arrives', arrived, DRAIN_MS);
      assert.equal(sink.received.length, sink.counts().size, 'a message arrived twice');
    },
  };
}
