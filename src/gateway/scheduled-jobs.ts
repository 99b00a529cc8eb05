// Runs the schedules that are kept in the store (src/client/jobs/slots.ts), at every node with the
// HTTP API. Each time has one job, whichever node is first.

import { reasonOf } from '../base/errors.js';
import type { JobQueue } from '../client/jobs/queue.js';
import { isQueueName } from '../client/jobs/queue-names.js';
import { JobSchedule, repeatedJob } from '../client/jobs/schedule.js';
import { planOf, planTextsIn } from '../client/jobs/slots.js';
import type { JobStore } from '../client/jobs/store.js';
import type { Logger } from '../observe/logger.js';
import type { Clock, Timer } from '../platform/clock.js';

/** How soon a change counts. */
const LOOK_MS = 1000;

export interface ScheduledJobsOptions {
  /** Reads the data. */
  readonly reads: () => Pick<JobStore, 'command'>;
  readonly prefix: string;
  readonly open: (queue: string) => JobQueue;
  readonly clock: Clock;
  readonly logger: Logger;
}

interface ScheduledQueue {
  readonly queue: JobQueue;
  /** By name, with the stored plan. `schedule` is null if this node does not run the plan. */
  readonly schedules: Map<string, { readonly text: string; readonly schedule: JobSchedule | null }>;
}

export class ScheduledJobs {
  readonly #options: ScheduledJobsOptions;
  /** By queue name. Closing a queue stops its schedules. */
  readonly #running = new Map<string, ScheduledQueue>();
  readonly #timer: Timer;
  #isLooking = false;

  constructor(options: ScheduledJobsOptions) {
    this.#options = options;
    this.#timer = options.clock.every(LOOK_MS, () => void this.#look());
  }

  close(): void {
    this.#timer.cancel();
    this.#keepOnly(new Set());
  }

  async #look(): Promise<void> {
    if (this.#isLooking) return;
    this.#isLooking = true;
    // Data that others have damaged is no reason to end those that run.
    await this.#compare().catch(() => {});
    this.#isLooking = false;
  }

  async #compare(): Promise<void> {
    const { prefix } = this.#options;
    const reads = this.#options.reads();
    const wanted = new Set<string>();
    for (const name of (await reads.command('smembers', `${prefix}schedules`)) as string[]) {
      if (!isQueueName(name)) continue;
      const settings = await reads.command('hgetall', `${prefix}{${name}}:settings`);
      const texts = planTextsIn(settings);
      if (texts.size === 0) continue;
      wanted.add(name);
      this.#update(name, texts);
    }
    this.#keepOnly(wanted);
  }

  #update(name: string, texts: ReadonlyMap<string, string>): void {
    if (!this.#running.has(name)) {
      this.#running.set(name, { queue: this.#options.open(name), schedules: new Map() });
    }
    const { queue, schedules } = this.#running.get(name)!;
    for (const [of, { text, schedule }] of schedules) {
      if (texts.get(of) === text) continue;
      schedule?.stop();
      schedules.delete(of);
    }
    for (const [of, text] of texts) {
      if (!schedules.has(of)) schedules.set(of, { text, schedule: this.#begin(queue, of, text) });
    }
  }

  /** Null for a plan that programs run themselves, is damaged, or comes from a later version. */
  #begin(queue: JobQueue, of: string, text: string): JobSchedule | null {
    const plan = planOf(text);
    if (plan?.job === undefined) return null;
    const { logger } = this.#options;
    const about = { queue: queue.name, schedule: of };
    const onError = (error: unknown): void =>
      logger.warn('A scheduled job is late', { ...about, reason: reasonOf(error) });
    const { job, ...times } = plan;
    try {
      const options = { ...times, onError };
      return new JobSchedule(queue, of, options, repeatedJob(job), plan);
    } catch (error) {
      logger.warn('A schedule cannot run', { ...about, reason: reasonOf(error) });
      return null;
    }
  }

  #keepOnly(wanted: ReadonlySet<string>): void {
    for (const [key, { queue }] of this.#running) {
      if (wanted.has(key)) continue;
      queue.close();
      this.#running.delete(key);
    }
  }
}
