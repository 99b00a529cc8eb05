// Processes payments in the background. Each payment is a job in a shared queue, so another node
// retries it if its worker crashes.

import { JobQueue, JobWorker, RedisJobStore } from 'helios-atlas/jobs';
import { HttpError } from './http-error.mjs';

export class Payments {
  constructor(redis, node) {
    this.redis = redis;
    this.queue = new JobQueue(new RedisJobStore(redis), 'payments');
    this.worker = new JobWorker(this.queue, (job) => this.settle(job.id, job.payload, node), {
      concurrency: 5,
      leaseMs: 5000,
      onError: (error) => console.error(`${node}: ${error.message}`),
    });
  }

  async order(email, { amount }) {
    if (!Number.isInteger(amount) || amount <= 0) {
      throw new HttpError(422, 'amount must be a positive integer, in cents');
    }
    return { id: await this.queue.enqueue({ payload: { email, amount } }), status: 'pending' };
  }

  /** A job can run twice after a crash. HSETNX makes settling idempotent. */
  async settle(id, { email, amount }, node) {
    const payment = JSON.stringify({ id, amount, settled_by: node });
    if ((await this.redis.hsetnx(`web:payments:${email}`, id, payment)) === 1) {
      await this.redis.hincrby('web:totals', node, 1);
    }
  }

  async of(email) {
    return (await this.redis.hvals(`web:payments:${email}`)).map((text) => JSON.parse(text));
  }

  /** How many payments each node has settled. */
  async report() {
    return { at: new Date().toISOString(), settled: await this.redis.hgetall('web:totals') };
  }

  async stop() {
    await this.worker.stop();
    this.queue.close();
  }
}
