// The connections and workers of one measurement, which are closed together.

import { once } from 'node:events';
import { Queue, Worker, type WorkerOptions } from 'bullmq';
import { Redis } from 'ioredis';

export class AppClients {
  readonly port: number;
  readonly #closers: (() => unknown)[] = [];

  constructor(port: number) {
    this.port = port;
  }

  async connect(port = this.port): Promise<Redis> {
    // BullMQ's workers require unlimited retries.
    const redis = new Redis(port, '127.0.0.1', { maxRetriesPerRequest: null });
    this.onClose(() => redis.disconnect());
    await once(redis, 'ready');
    return redis;
  }

  connectMany(count: number): Promise<Redis[]> {
    return Promise.all(Array.from({ length: count }, () => this.connect()));
  }

  /** A BullMQ queue, and a worker whose handler returns immediately. */
  async bullmq(
    options: Omit<WorkerOptions, 'connection'> = {},
  ): Promise<{ queue: Queue; worker: Worker }> {
    const queue = new Queue('bench', { connection: await this.connect() });
    const connection = await this.connect();
    const worker = new Worker('bench', () => Promise.resolve(), { ...options, connection });
    this.onClose(() => worker.close());
    await worker.waitUntilReady();
    return { queue, worker };
  }

  onClose(close: () => unknown): void {
    this.#closers.push(close);
  }

  async close(): Promise<void> {
    for (const close of this.#closers.splice(0).reverse()) await close();
  }
}
