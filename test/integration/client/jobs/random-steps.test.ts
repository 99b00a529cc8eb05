// Random steps of several workers, checked against a model. Replies get lost, so that steps are
// repeated; workers die between any two commands; the clock jumps in both directions.

import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { Lease } from '../../../../src/client/jobs/job.js';
import { JobQueue } from '../../../../src/client/jobs/queue.js';
import { ONLY_IN } from '../../../../src/client/jobs/queue-admin.js';
import { Rng } from '../../../../src/store/base/rng.js';
import { FUZZ_SEED, SCALE, sampleOf } from '../../../harness/scale.js';
import { Model } from './model.js';
import { SERVERS, type TestServer } from './test-store.js';

const STEPS = 700 * SCALE;
const HOUR = 3_600_000;

class Trial {
  readonly #rng = new Rng(FUZZ_SEED);
  readonly #server: TestServer;
  readonly #model = new Model(3);
  /** Each worker with the leases that it knows of. */
  readonly #workers: { readonly queue: JobQueue; leases: Lease[] }[];
  #enqueued = 0;
  #acked = 0;
  #removed = 0;

  constructor(server: TestServer) {
    this.#server = server;
    const options = { random: () => 0.5, backoffMs: 100 };
    this.#workers = [0, 1, 2].map(() => ({
      queue: new JobQueue(server.store, 'q', options),
      leases: [],
    }));
    server.store.losesReply = () => this.#below(5) === 0;
  }

  async run(): Promise<void> {
    await this.#setTime(1_800_000_000_000);
    await this.#workers[0]!.queue.admin.limit('groups', { concurrency: this.#model.limit });
    for (let step = 0; step < STEPS; step++) {
      await this.#step();
      if (step % 10 === 0) await this.#compare();
    }
    await this.#drain();
  }

  /** Drains the queue, and checks that every job was acknowledged, removed or dead-lettered. */
  async #drain(): Promise<void> {
    const [worker] = this.#workers;
    this.#model.paused = false;
    await worker!.queue.admin.resume();
    const held = this.#model.in('held').map(({ id }) => id);
    expect(await worker!.queue.admin.release(held)).toEqual(
      held.map((id) => this.#model.unhold(id)),
    );
    while (
      ['ready', 'delayed', 'leased'].some((place) => this.#model.in(place as 'ready').length)
    ) {
      await this.#setTime(this.#model.now + HOUR);
      await this.#lease(0, 100);
      while (worker!.leases.length > 0) await this.#ack(0);
    }
    await this.#compare();
    expect(this.#acked + this.#removed + this.#model.in('dead').length).toBe(this.#enqueued);
  }

  #below(bound: number): number {
    return this.#rng.below(bound);
  }

  #pick<T>(items: readonly T[]): T {
    return items[this.#below(items.length)]!;
  }

  async #setTime(ms: number): Promise<void> {
    this.#model.now = ms;
    await this.#server.store.setTime(ms);
  }

  async #step(): Promise<void> {
    const by = this.#below(this.#workers.length);
    const { admin } = this.#workers[by]!.queue;
    const choice = this.#below(100);
    if (choice < 30) return this.#enqueue(by);
    if (choice < 50) return this.#lease(by, 1 + this.#below(8));
    if (choice < 65) return this.#ack(by);
    if (choice < 73) return this.#giveBack(by);
    if (choice < 76) return this.#extend(by);
    if (choice < 90) return this.#setTime(this.#model.now + this.#pick([1, 50, 99, 100, 1_000]));
    if (choice < 91) return this.#setTime(this.#model.now + this.#pick([HOUR, -HOUR]));
    // The worker crashes and restarts, forgetting its leases.
    if (choice < 93) this.#workers[by]!.leases = [];
    else if (choice < 95) {
      this.#model.paused = !this.#model.paused;
      await (this.#model.paused ? admin.pause() : admin.resume());
    } else if (this.#model.jobs.size > 0) {
      const id = this.#pick([...this.#model.jobs.keys()]);
      if (choice < 97) expect(await admin.retry([id])).toEqual([this.#model.retry(id)]);
      else if (choice < 98) expect(await admin.hold([id])).toEqual([this.#model.hold(id)]);
      else if (choice < 99) expect(await admin.release([id])).toEqual([this.#model.unhold(id)]);
      else await this.#remove(by, id);
    }
  }

  /** Half of the removals expect one of two states. */
  async #remove(by: number, id: string): Promise<void> {
    const states = ['ready', 'delayed', 'held', 'leased', 'dead'] as const;
    const expected = this.#below(2) === 0 ? [this.#pick(states), this.#pick(states)] : undefined;
    const { place, until } = this.#model.jobs.get(id)!;
    const isDue = (place === 'delayed' || place === 'leased') && until <= this.#model.now;
    const isRemoved = expected?.includes(isDue ? 'ready' : place) ?? true;
    expect(await this.#workers[by]!.queue.admin[ONLY_IN](expected).remove([id])).toEqual([
      isRemoved,
    ]);
    if (!isRemoved) return;
    this.#model.jobs.delete(id);
    this.#removed++;
  }

  async #enqueue(by: number): Promise<void> {
    const { queue } = this.#workers[by]!;
    // A step moves at most about a hundred jobs that are due, and the model moves all.
    if (this.#model.in('delayed').length + this.#model.in('leased').length > 90) return;
    const jobs = Array.from({ length: 1 + this.#below(4) }, () => ({
      id: String(this.#enqueued++),
      group: this.#pick(['', '', 'a', 'b', 'ab']),
      priority: this.#below(3),
      attempts: 1 + this.#below(3),
      delayMs: this.#pick([0, 0, 100, 2_000]),
    }));
    const added = jobs.map((job) => queue.enqueue({ payload: payloadOf(job.id), ...job }));
    const ids = await Promise.all(added);
    expect(ids).toEqual(jobs.map(({ id }) => id));
    for (const { delayMs, ...job } of jobs) this.#model.add(job, delayMs);
  }

  async #lease(by: number, max: number): Promise<void> {
    const worker = this.#workers[by]!;
    const leaseMs = this.#pick([100, 1_000]);
    if (!this.#model.paused) this.#model.passTime();
    const choices = this.#model.choices();
    const jobs = await worker.queue.lease({ max, leaseMs });
    const possible = [...choices.values()].reduce((sum, ids) => sum + ids.length, 0);
    expect(jobs).toHaveLength(Math.min(max, possible));
    for (const [group, ids] of choices) {
      const given = jobs.filter((job) => job.group === group).map(({ id }) => id);
      expect(given).toEqual(ids.slice(0, given.length));
    }
    for (const { id, token, tries, payload } of jobs) {
      expect(payload).toBe(payloadOf(id));
      expect(tries).toBe(this.#model.jobs.get(id)!.tries);
      this.#model.lease(id, token, leaseMs);
    }
    worker.leases.push(...jobs);
  }

  #takeLease(by: number): Lease | undefined {
    const { leases } = this.#workers[by]!;
    return leases.splice(this.#below(Math.max(1, leases.length)), 1)[0];
  }

  /** Acknowledges either one job or all of the worker's jobs in one batch. */
  async #ack(by: number): Promise<void> {
    const { queue, leases } = this.#workers[by]!;
    const one = this.#takeLease(by);
    if (one === undefined) return;
    const some = [one, ...(this.#below(3) === 0 ? leases.splice(0) : [])];
    const mine = some.filter(({ id, token }) => this.#model.held(id, token) !== undefined);
    const done = await Promise.all(some.map((lease) => queue.ack(lease)));
    expect(some.filter((_, at) => done[at])).toEqual(mine);
    for (const { id } of mine) this.#model.jobs.delete(id);
    this.#acked += mine.length;
  }

  async #extend(by: number): Promise<void> {
    const lease = this.#takeLease(by);
    if (lease === undefined) return;
    const { queue, leases } = this.#workers[by]!;
    leases.push(lease);
    const job = this.#model.held(lease.id, lease.token);
    const isLeased = job?.place === 'leased';
    expect(await queue.extend(lease, 500)).toBe(isLeased);
    if (isLeased) job.until = this.#model.now + 500;
  }

  async #giveBack(by: number): Promise<void> {
    const lease = this.#takeLease(by);
    if (lease === undefined) return;
    const { queue } = this.#workers[by]!;
    const job = this.#model.held(lease.id, lease.token);
    if (this.#below(3) === 0) {
      expect(await queue.release(lease)).toBe(job !== undefined);
      if (job !== undefined) this.#model.release(job);
      return;
    }
    const result = await queue.nack(lease, { reason: 'no' });
    if (job === undefined) return expect(result).toBe('lost');
    const tries = job.place === 'leased' ? job.tries + 1 : job.tries;
    this.#model.nack(job, 100 * 2 ** (tries - 1));
    expect(result).toBe(job.place === 'dead' ? 'dead' : 'retry');
  }

  async #compare(): Promise<void> {
    const { now } = this.#model;
    const stats = await this.#workers[0]!.queue.admin.stats();
    const moving = [...this.#model.in('leased'), ...this.#model.in('delayed')];
    const due = moving.filter((job) => job.until <= now).length;
    const later = (place: 'leased' | 'delayed'): number =>
      this.#model.in(place).filter((job) => job.until > now).length;
    expect(stats).toMatchObject({
      ready: this.#model.in('ready').length + due,
      dead: this.#model.in('dead').length,
      held: this.#model.in('held').length,
      delayed: later('delayed'),
      leased: later('leased'),
      paused: this.#model.paused,
      totals: { enqueued: this.#enqueued, acked: this.#acked, damaged: 0 },
    });
  }
}

/** Some payloads are large enough to be stored in a separate key. */
function payloadOf(id: string): string {
  return id.endsWith('7') ? id.repeat(1_000) : id;
}

describe.each(sampleOf(SERVERS))('random queue operations on %s', (_, start) => {
  let server: TestServer;
  beforeAll(async () => {
    server = await start();
  });
  afterAll(() => server.close());

  it(`give the same results as the reference model (HELIOS_FUZZ_SEED=${FUZZ_SEED})`, async () => {
    await new Trial(server).run();
  });
});
