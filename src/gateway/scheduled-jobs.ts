// Runs stored schedules (src/client/jobs/slots.ts) on every node that serves the HTTP API. Each
// occurrence enqueues one job, no matter how many nodes try.

import { reasonOf } from '../base/errors.js';
import type { JobQueue } from '../client/jobs/queue.js';
import { isQueueName } from '../client/jobs/queue-names.js';
import { JobSchedule, repeatedJob } from '../client/jobs/schedule.js';
import { parsePlan, planTextsIn } from '../client/jobs/slots.js';
import type { Logger } from '../observe/logger.js';
import type { Clock, Timer } from '../platform/time/clock.js';
import { pause } from '../platform/time/deadline.js';
import { type QueueSource, QueueWatch } from './queue-watch.js';

/** How often to poll for changed schedules. */
const POLL_MS = 1000;
/** Parsing a cron expression takes about 0.1 ms, so the node serves its clients in between. */
export const SCHEDULES_PER_TURN = 50;

export interface ScheduledJobsOptions {
  readonly source: QueueSource;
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
  readonly #watch: QueueWatch;
  readonly #timer: Timer;
  #scheduleCount = 0;
  #isPolling = false;
  #isClosed = false;
  #startCount = 0;

  constructor(options: ScheduledJobsOptions) {
    this.#options = options;
    this.#watch = new QueueWatch(options.source, 'schedules', '}:settings');
    this.#timer = options.clock.every(POLL_MS, () => void this.#poll());
  }

  close(): void {
    this.#isClosed = true;
    this.#timer.cancel();
    this.#watch.reset();
    for (const name of this.#queuesByName.keys()) this.#closeQueue(name);
  }

  async #poll(): Promise<void> {
    if (this.#isPolling) return;
    this.#isPolling = true;
    // A failed read or corrupt data must not stop the running schedules.
    await this.#reconcile().catch(() => this.#watch.reset());
    this.#isPolling = false;
  }

  async #reconcile(): Promise<void> {
    const { prefix, reads } = this.#options.source;
    const { changed, removed } = await this.#watch.poll(this.#scheduleCount);
    for (const name of removed) this.#closeQueue(name);
    for (const name of changed) {
      if (!isQueueName(name)) continue;
      const texts = planTextsIn(await reads().command('hgetall', `${prefix}{${name}}:settings`));
      if (texts.size === 0 || this.#isClosed) this.#closeQueue(name);
      else await this.#syncSchedules(name, texts);
    }
  }

  async #syncSchedules(name: string, texts: ReadonlyMap<string, string>): Promise<void> {
    if (!this.#queuesByName.has(name)) {
      this.#queuesByName.set(name, { queue: this.#options.open(name), schedules: new Map() });
    }
    const { queue, schedules } = this.#queuesByName.get(name)!;
    this.#scheduleCount += texts.size - schedules.size;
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

  #closeQueue(name: string): void {
    const scheduled = this.#queuesByName.get(name);
    if (scheduled === undefined) return;
    scheduled.queue.close();
    this.#scheduleCount -= scheduled.schedules.size;
    this.#queuesByName.delete(name);
  }
}
