// Calls of lease() in the same turn of the event loop share a step, so that many workers that take
// one job each cost little more than one that takes many.

import type { Clock } from '../../platform/clock.js';
import type { Job } from './job.js';
import { Batch, type QueueSteps } from './steps.js';

interface Asked {
  readonly max: number;
  readonly leaseMs: number;
}

/** Reads the jobs that were leased. `states`: their texts, if they are known. */
type Load = (
  token: string,
  ids: readonly string[],
  states: readonly (string | null)[] | null,
) => Promise<Job[]>;

const JOBS_MAX = 1_000;

export class SharedLeases {
  readonly #steps: QueueSteps;
  readonly #load: Load;
  readonly #calls: Batch<Asked, Job[] | number>;

  constructor(steps: QueueSteps, clock: Clock, load: Load) {
    this.#steps = steps;
    this.#load = load;
    this.#calls = new Batch(clock, (asked) => this.#share(asked));
  }

  /**
   * Resolves with the jobs; or, if there is none, with the ms after which there may be one, -1 if
   * only a wake-up can tell.
   */
  ask(max: number, leaseMs: number): Promise<Job[] | number> {
    return this.#calls.add({ max, leaseMs });
  }

  async #share(asked: readonly Asked[]): Promise<readonly (Job[] | number)[]> {
    if (asked.length === 1) return [await this.#take(asked[0]!.max, asked[0]!.leaseMs)];
    const replies = new Map<Asked, Job[] | number>();
    const durations = new Set(asked.map(({ leaseMs }) => leaseMs));
    const step = async (leaseMs: number): Promise<void> => {
      const same = asked.filter((each) => each.leaseMs === leaseMs);
      const wanted = same.reduce((sum, { max }) => sum + max, 0);
      const found = await this.#take(Math.min(wanted, JOBS_MAX), leaseMs);
      for (const each of same) {
        const own = typeof found === 'number' ? [] : found.splice(0, each.max);
        // Another step has to tell whether there are more jobs.
        replies.set(each, typeof found === 'number' ? found : own.length > 0 ? own : 0);
      }
    };
    await Promise.all([...durations].map(step));
    return asked.map((each) => replies.get(each)!);
  }

  async #take(max: number, leaseMs: number): Promise<Job[] | number> {
    const reply = await this.#steps.lease([max, leaseMs]);
    const [text, ...states] = (Array.isArray(reply) ? reply : [reply]) as [string];
    if (/^-?\d+$/.test(text)) return Number(text);
    const [token = '', ...ids] = text.split('\n');
    const jobs = await this.#load(token, ids, states.length === 0 ? null : states);
    // All were damaged.
    return jobs.length === 0 ? 0 : jobs;
  }
}
