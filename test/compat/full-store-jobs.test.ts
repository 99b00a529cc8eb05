// BullMQ with its default options meets a full store, on Helios and on a real server. Its handlers
// write, so a job that is handed out fails.

import { type Job, Queue, Worker } from 'bullmq';
import { Redis } from 'ioredis';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { type Daemon, startAlone } from '../harness/daemon.js';
import { HAS_REDIS, RedisServer } from '../harness/redis-server.js';
import { temporaryDirectory } from '../harness/temporary-directory.js';
import { eventually, until } from '../harness/waiting.js';

const JOBS = 60;
const CONCURRENCY = 3;

type Handler = (job: Job, followUps: Queue) => Promise<unknown>;

const HANDLERS: Readonly<Record<string, Handler>> = {
  'reports progress': (job) => job.updateProgress(50),
  logs: (job) => job.log('started'),
  'adds a follow-up job': (job, followUps) => followUps.add('next', job.data),
};

class Application {
  readonly queue: Queue;
  readonly #followUps: Queue;
  readonly #admin: Redis;
  readonly #connection: { host: string; port: number };
  refusedFetches = 0;

  constructor(port: number) {
    const connection = { host: '127.0.0.1', port };
    this.#connection = connection;
    this.#admin = new Redis(connection);
    this.queue = new Queue('mail', { connection });
    this.#followUps = new Queue('follow-ups', { connection });
  }

  static async withBacklog({ port }: { port: number }): Promise<Application> {
    const application = new Application(port);
    onTestFinished(() => application.#close());
    await application.makeRoom();
    await application.#admin.flushall();
    await application.#followUps.waitUntilReady();
    // The last jobs have a priority, so BullMQ fetches them from a sorted set.
    const options = (n: number) => (n < JOBS - 10 ? {} : { priority: 1 });
    await application.queue.addBulk(
      Array.from({ length: JOBS }, (_, n) => ({ name: 'send', data: n, opts: options(n) })),
    );
    return application;
  }

  /** Helios ends up just above its limit. A real server is far above, because it has overhead. */
  async fill(): Promise<void> {
    const info = await this.#admin.info('memory');
    const used = Number(/used_memory:(\d+)/.exec(info)![1]);
    await this.#admin.config('SET', 'maxmemory', info.includes('effective_maxmemory') ? used : 1);
  }

  async makeRoom(): Promise<void> {
    await this.#admin.config('SET', 'maxmemory', 0);
  }

  startWorker(handler: Handler): Worker {
    const options = { connection: this.#connection, concurrency: CONCURRENCY, runRetryDelay: 20 };
    const worker = new Worker('mail', (job) => handler(job, this.#followUps), options);
    onTestFinished(() => worker.close(true));
    return worker.on('error', ({ message }) => {
      if (message.includes('OOM')) this.refusedFetches++;
    });
  }

  async #close(): Promise<void> {
    await Promise.all([this.queue.close(), this.#followUps.close()]);
    this.#admin.disconnect();
  }
}

describe.skipIf(!HAS_REDIS)('in a full store', () => {
  let helios: Daemon;
  let peer: RedisServer;

  beforeAll(async () => {
    helios = await startAlone(temporaryDirectory(), []);
    peer = await RedisServer.start(temporaryDirectory());
  });
  afterAll(() => Promise.all([helios.kill(), peer.kill()]));

  describe.each(Object.entries(HANDLERS))('a handler that %s', (_, handler) => {
    test('fails no job if its worker starts there, and all complete once there is room', async () => {
      for (const server of [peer, helios]) {
        const application = await Application.withBacklog(server);
        const { queue } = application;
        await application.fill();
        application.startWorker(handler);
        await until(() => application.refusedFetches > 2 * CONCURRENCY);
        expect(await queue.getJobCountByTypes('waiting', 'prioritized')).toBe(JOBS);
        await application.makeRoom();
        await eventually(
          'all jobs complete',
          async () => (await queue.getCompletedCount()) === JOBS,
        );
      }
    });

    test('fails no more jobs than on the real server if its worker was running', async () => {
      const failures: number[] = [];
      for (const server of [peer, helios]) {
        const application = await Application.withBacklog(server);
        const { queue } = application;
        const filled = Promise.withResolvers<void>();
        application.startWorker((...args) => filled.promise.then(() => handler(...args)));
        await eventually('jobs run', async () => (await queue.getActiveCount()) === CONCURRENCY);
        await application.fill();
        filled.resolve();
        await eventually('no job runs', async () => (await queue.getActiveCount()) === 0);
        failures.push(await queue.getFailedCount());
      }
      expect(failures[1]).toBeLessThanOrEqual(failures[0]!);
    });
  });

  test.each<[string, (queue: Queue) => Promise<unknown>]>([
    ['resume', (queue) => queue.resume()],
    ['clean', (queue) => queue.clean(0, 10, 'prioritized')],
    ['drain', (queue) => queue.drain()],
    ['remove', (queue) => queue.remove('1')],
  ])('%s works as on the real server', async (_, action) => {
    const results: unknown[] = [];
    for (const server of [peer, helios]) {
      const application = await Application.withBacklog(server);
      await application.fill();
      await action(application.queue);
      results.push(await application.queue.getJobCounts());
    }
    expect(results[1]).toEqual(results[0]);
  });

  test('a queue can be paused just above the limit, which the real server refuses', async () => {
    const pause = async (server: { port: number }): Promise<unknown> => {
      const application = await Application.withBacklog(server);
      await application.fill();
      return application.queue.pause().then(() => application.queue.isPaused(), String);
    };
    expect([await pause(peer), await pause(helios)]).toEqual([
      expect.stringContaining('OOM'),
      true,
    ]);
  });
});
