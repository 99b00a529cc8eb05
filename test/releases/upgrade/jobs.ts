// Enqueues and processes jobs with a released library version while the cluster is upgraded.

import { pathToFileURL } from 'node:url';
import { Redis } from 'ioredis';
import type { JobQueue, JobWorker, RedisJobStore } from '../../../src/client/jobs/jobs.js';
import { jobsLibraryOf } from '../../harness/releases.js';
import { eventually, sleep } from '../../harness/waiting.js';

interface Library {
  readonly JobQueue: typeof JobQueue;
  readonly JobWorker: typeof JobWorker;
  readonly RedisJobStore: typeof RedisJobStore;
}

const PAUSE_MS = 20;

export class JobLoad {
  done = 0;
  readonly #pending = new Set<number>();
  readonly #queue: JobQueue;
  readonly #worker: JobWorker;
  readonly #clients: readonly Redis[];
  #isStopped = false;
  readonly #adding: Promise<void>;

  private constructor(library: Library, ports: readonly number[]) {
    this.#clients = ports.slice(0, 2).map((_, at) => failoverClient(ports, at));
    const [producerQueue, workerQueue] = this.#clients.map((client) => {
      return new library.JobQueue(new library.RedisJobStore(client), 'upgrade');
    }) as [JobQueue, JobQueue];
    this.#queue = producerQueue;
    this.#worker = new library.JobWorker(workerQueue, async ({ payload }) => {
      this.#pending.delete((payload as { n: number }).n);
      this.done++;
    });
    this.#adding = this.#add();
  }

  static async begin(checkout: string, ports: readonly number[]): Promise<JobLoad> {
    const file = pathToFileURL(jobsLibraryOf(checkout)).href;
    return new JobLoad((await import(file)) as Library, ports);
  }

  get missing(): number {
    return this.#pending.size;
  }

  async end(): Promise<void> {
    this.#isStopped = true;
    await this.#adding;
    await eventually('all jobs are done', () => this.#pending.size === 0, 60_000);
    await this.#worker.stop();
    for (const client of this.#clients) client.disconnect();
  }

  async #add(): Promise<void> {
    for (let n = 0; !this.#isStopped; n++) {
      this.#pending.add(n);
      // The idempotency key makes it safe to retry after a lost reply.
      const job = { payload: { n }, idempotencyKey: `job-${n}` };
      await eventually('the job is added', () => this.#queue.enqueue(job).then(() => true), 60_000);
      await sleep(PAUSE_MS);
    }
  }
}

/** A client that fails over to the next node. */
function failoverClient(ports: readonly number[], first: number): Redis {
  let at = first;
  const client = new Redis({ port: ports[at]!, maxRetriesPerRequest: null });
  client.on('close', () => {
    at = (at + 1) % ports.length;
    client.options.port = ports[at]!;
  });
  client.on('error', () => {});
  return client;
}
