// Runs stored schedules (src/client/jobs/slots.ts) on every node that serves the HTTP API. Each
// occurrence enqueues one job, no matter how many nodes try.

import { reasonOf } from '../base/errors.js';
import type { JobQueue } from '../client/jobs/queue.js';
import { isQueueName } from '../client/jobs/queue-names.js';
import { JobSchedule, repeatedJob } from '../client/jobs/schedule.js';
import { parsePlan, planTextsIn } from '../client/jobs/slots.js';
import type { JobStore } from '../client/jobs/store.js';
import type { Logger } from '../observe/logger.js';
import type { Clock, Timer } from '../platform/clock.js';
import { pause } from '../platform/deadline.js';

/** How often to poll for changed schedules. */
const POLL_MS = 1000;
/** Parsing a cron expression takes about 0.1 ms, so the node serves its clients in between. */
export const SCHEDULES_PER_TURN = 50;

export interface ScheduledJobsOptions {
  readonly reads: () => Pick<JobStore, 'command'>;
  readonly prefix: string;
  readonly open: (queue: string) => JobQueue;
  readonly clock: Clock;
  readonly logger: Logger;
}

interface ScheduledQueue {
  readonly queue: JobQueue;
  /** By schedule name. `text` is the stored plan; `schedule` is null if this node skips it. */
  readonly schedules: Map<string, { readonly text: string; readonly schedule: JobSchedule | null }>;
}

export class ScheduledJobs {
  readonly #options: ScheduledJobsOptions;
  /** Closing a queue stops its schedules. */
  readonly #queuesByName = new Map<string, ScheduledQueue>();
  readonly #timer: Timer;
  #isPolling = false;
  #isClosed = false;
  #startCount = 0;

  constructor(options: ScheduledJobsOptions) {
    this.#options = options;
    this.#timer = options.clock.every(POLL_MS, () => void this.#poll());
  }

  close(): void {
    this.#isClosed = true;
    this.#timer.cancel();
    this.#closeQueuesExcept(new Set());
  }

  async #poll(): Promise<void> {
    if (this.#isPolling) return;
    this.#isPolling = true;
    // A failed read or corrupt data must not stop the running schedules.
    await this.#reconcile().catch(() => {});
    this.#isPolling = false;
  }

  async #reconcile(): Promise<void> {
    const { prefix } = this.#options;
    const reads = this.#options.reads();
    const wanted = new Set<string>();
    for (const name of (await reads.command('smembers', `${prefix}schedules`)) as string[]) {
      if (!isQueueName(name)) continue;
      const settings = await reads.command('hgetall', `${prefix}{${name}}:settings`);
      const texts = planTextsIn(settings);
      if (texts.size === 0 || this.#isClosed) continue;
      wanted.add(name);
      await this.#syncSchedules(name, texts);
    }
    this.#closeQueuesExcept(wanted);
  }

  async #syncSchedules(name: string, texts: ReadonlyMap<string, string>): Promise<void> {
    if (!this.#queuesByName.has(name)) {
      this.#queuesByName.set(name, { queue: this.#options.open(name), schedules: new Map() });
    }
    const { queue, schedules } = this.#queuesByName.get(name)!;
    for (const [id, { text, schedule }] of schedules) {
      if (texts.get(id) === text) continue;
      schedule?.stop();
      schedules.delete(id);
    }
    for (const [id, text] of texts) {
      if (schedules.has(id)) continue;
      schedules.set(id, { text, schedule: this.#start(queue, id, text) });
      if (++this.#startCount % SCHEDULES_PER_TURN === 0) await pause(this.#options.clock, 0);
    }
  }

  /** Returns null if a client runs the plan, or if it is corrupt or from a newer version. */
  #start(queue: JobQueue, id: string, text: string): JobSchedule | null {
    const plan = parsePlan(text);
    if (plan?.job === undefined) return null;
    const { logger } = this.#options;
    const logFields = { queue: queue.name, schedule: id };
    const onError = (error: unknown): void =>
      logger.warn('A scheduled job is late', { ...logFields, reason: reasonOf(error) });
    const { job, ...times } = plan;
    try {
      const options = { ...times, onError };
      return new JobSchedule(queue, id, options, repeatedJob(job), plan);
    } catch (error) {
      logger.warn('A schedule cannot run', { ...logFields, reason: reasonOf(error) });
      return null;
    }
  }

  #closeQueuesExcept(wanted: ReadonlySet<string>): void {
    for (const [key, { queue }] of this.#queuesByName) {
      if (wanted.has(key)) continue;
      queue.close();
      this.#queuesByName.delete(key);
    }
  }
}
