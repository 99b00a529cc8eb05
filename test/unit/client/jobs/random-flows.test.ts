// Applies random flows, schedule edits and administrative actions to a queue and to a model of the
// manual. A job may run only if the model says so, and every job must be in the model's state.

import { expect, it } from 'vitest';
import type { Job, NewJob } from '../../../../src/client/jobs/job.js';
import { JobQueue } from '../../../../src/client/jobs/queue.js';
import { JobSchedule } from '../../../../src/client/jobs/schedule.js';
import { isoTime } from '../../../../src/platform/time/iso-time.js';
import { Rng } from '../../../../src/store/base/rng.js';
import { MemoryJobStore } from '../../../../src/testing/memory-store.js';
import { TestClock } from '../../../../src/testing/test-clock.js';
import { FlowModel } from './flow-model.js';

const MINUTE = 60_000;
const STEPS = 250;
const SEEDS = 12 * Number(process.env.HELIOS_TEST_SCALE ?? 1);
/** Few ids, so that flows share and reuse them. */
const IDS = [...'abcdefghijkl'];

class RandomRun {
  readonly clock = new TestClock();
  readonly store = new MemoryJobStore(this.clock);
  readonly queue = new JobQueue(this.store, 'q');
  readonly model = new FlowModel();
  readonly #rng: Rng;
  readonly #leases = new Map<string, Job>();
  #schedule: { running: JobSchedule; everyMs: number; overlap: string } | null = null;
  #lastScheduledId = '';

  constructor(seed: number) {
    this.#rng = new Rng(seed);
  }

  async step(): Promise<void> {
    const work = [this.#enqueue, this.#lease, this.#finish, this.#administer];
    await this.#pick([...work, ...work, this.#finish, this.#remove, this.#edit, this.#wait]).call(
      this,
    );
    const ids = (await this.store.command('hkeys', 'helios:jobs:{q}:state')) as string[];
    const actual = (await this.queue.admin.outlines(ids)).map(({ id, place }) => `${id} ${place}`);
    const expected = [...this.model.jobs.values()].map(
      (job) => `${job.id} ${this.model.stateOf(job, this.clock.now())}`,
    );
    expect(actual.sort()).toEqual(expected.sort());
  }

  #pick<T>(choices: readonly T[]): T {
    return choices[this.#rng.below(choices.length)]!;
  }

  #randomFlow(ancestors: readonly string[]): NewJob {
    const id = this.#pick(IDS.filter((each) => !ancestors.includes(each)));
    const length = this.#rng.below(3 - ancestors.length);
    return {
      id,
      payload: this.#pick(['small', 'large'.repeat(300)]),
      attempts: this.#pick([1, 1, 2]),
      evenIfChildrenDie: this.#rng.below(4) === 0,
      children: Array.from({ length }, () => this.#randomFlow([...ancestors, id])),
      ...(this.#rng.below(5) === 0 && { runAt: this.clock.now() + 3 * MINUTE }),
    };
  }

  async #enqueue(): Promise<void> {
    const flows = Array.from({ length: this.#pick([1, 1, 2]) }, () => this.#randomFlow([]));
    await this.queue.enqueueAll(flows);
    this.model.enqueue(flows);
  }

  async #lease(): Promise<void> {
    const { queue, model, clock } = this;
    const ready = [...model.jobs.values()].filter(
      (job) => model.stateOf(job, clock.now()) === 'ready',
    );
    const jobs = await queue.lease({ max: 2, leaseMs: 86_400_000 });
    expect(jobs).toHaveLength(Math.min(2, ready.length));
    for (const job of jobs) {
      const modelled = model.jobs.get(job.id)!;
      expect(ready).toContain(modelled);
      const results = modelled.dependencies.map(({ result }) => result);
      const found = await queue.childResults(job).catch((error) => error.code);
      expect(found).toEqual(results.includes(1n) ? 'E_JOB_GONE' : results);
      modelled.phase = 'leased';
      this.#leases.set(job.id, job);
    }
  }

  async #finish(): Promise<void> {
    const leased = [...this.model.jobs.values()].filter(({ phase }) => phase === 'leased');
    if (leased.length === 0) return;
    const job = this.#pick(leased);
    const lease = this.#leases.get(job.id)!;
    if (this.#rng.below(3) === 0) {
      await this.queue.nack(lease, { reason: 'failed', delayMs: 0 });
      this.model.fail(job);
    } else {
      const result = this.#pick([lease.token, job.id, null, undefined, 1n]);
      await this.queue.ack(lease, result);
      this.model.complete(job, result);
    }
  }

  async #remove(): Promise<void> {
    const [action, phases] = this.#pick([
      ['cancel', ['waiting']],
      ['purge', ['dead']],
      ['remove', ['waiting', 'leased', 'dead']],
    ] as const);
    const ids = [...new Set([1, 2, 3].map(() => this.#pick([...IDS, ...this.model.jobs.keys()])))];
    expect(await this.queue.admin[action](ids)).toEqual(this.model.remove(ids, phases));
  }

  async #administer(): Promise<void> {
    const { queue, model } = this;
    if (model.jobs.size === 0) return;
    const job = this.#pick([...model.jobs.values()]);
    const action = this.#pick(['retry', 'retry', 'release', 'hold', 'change'] as const);
    if (action === 'change') {
      const runAt = this.clock.now() + this.#pick([-1, 2]) * MINUTE;
      await queue.change(job.id, { runAt, priority: this.#rng.below(10) });
      model.postpone(job, runAt);
      return;
    }
    await queue.admin[action]([job.id]);
    model[action](job);
  }

  async #edit(): Promise<void> {
    this.#schedule?.running.stop();
    const plan = {
      everyMs: this.#pick([3, 5, 7]) * MINUTE,
      overlap: this.#pick(['allow', 'skip'] as const),
      missed: this.#pick(['all', 'latest', 'skip'] as const),
    };
    const running = new JobSchedule(this.queue, 'tick', plan, { payload: 0, attempts: 1 });
    this.#schedule = { ...plan, running };
    await this.clock.advance(0);
  }

  async #wait(): Promise<void> {
    for (let minutes = this.#pick([1, 4]); minutes > 0; minutes -= 1) {
      await this.clock.advance(MINUTE);
      if (this.#schedule === null || this.clock.now() % this.#schedule.everyMs !== 0) continue;
      const previous = this.model.jobs.get(this.#lastScheduledId);
      if (this.#schedule.overlap === 'skip' && previous && previous.phase !== 'dead') {
        this.model.seen.add('skipped occurrence');
        continue;
      }
      this.#lastScheduledId = `tick@${isoTime(this.clock.now())}`;
      this.model.enqueue([{ id: this.#lastScheduledId, payload: 0, attempts: 1 }]);
    }
  }
}

it('no job runs unless the manual says that it may', { timeout: SEEDS * 20_000 }, async () => {
  const seen = new Set<string>();
  for (let seed = 1; seed <= SEEDS; seed += 1) {
    const run = new RandomRun(seed);
    for (let step = 0; step < STEPS; step += 1) {
      await run.step().catch((cause) => {
        throw new Error(`seed ${seed}, step ${step}`, { cause });
      });
    }
    run.queue.close();
    await run.queue.admin.removeAll();
    const keys = (await run.store.command('keys', '*')) as string[];
    expect(keys.filter((key) => /:(?:links|job:|delayed|ready|dead)/.test(key))).toEqual([]);
    for (const transition of run.model.seen) seen.add(transition);
  }
  expect([...seen].sort()).toEqual([
    'refused retry',
    'revived parent',
    'skipped occurrence',
    'spared child',
  ]);
});
