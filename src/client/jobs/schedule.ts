// Enqueues recurring jobs by cron expression or interval.

import { OperationalError, reasonOf } from '../../base/errors.js';
import {
  aFunction,
  anObject,
  argumentError,
  aSignal,
  aString,
  checkOptions,
  numberFrom,
  type OptionKinds,
  oneOf,
} from '../../base/library/options.js';
import type { Clock, Timer } from '../../platform/time/clock.js';
import { isoTime } from '../../platform/time/iso-time.js';
import { guardErrorCallback } from '../calls/error-callback.js';
import { type CronTimes, cronTimes, intervalTimes } from '../platform/calendar.js';
import {
  checkIdentifier,
  invalidJobError,
  type NewJob,
  type PreparedJob,
  prepareJobTree,
} from './job.js';
import { JsonText } from './json-text.js';
import type { JobQueue } from './queue.js';
import type { JobTemplate, ListedSlot, SchedulePlan, ScheduleSlot } from './slots.js';

export interface ScheduleOptions {
  /** `minute hour day month weekday`, with seconds before them if there are six fields. */
  readonly cron: string;
  /** Time zone of `cron`, such as Europe/Berlin. Default: UTC */
  readonly timeZone: string;
  /** A fixed interval, aligned to the Unix epoch. Set either this or `cron`. */
  readonly everyMs: number;
  /** Which runs to catch up on if they are more than a minute overdue. Default: `latest` */
  readonly missed: 'latest' | 'all' | 'skip';
  /** `skip` drops an occurrence while the previous job is waiting or running. Default: `allow` */
  readonly overlap?: 'allow' | 'skip';
  /** Stops the schedule, like stop(). */
  readonly signal: AbortSignal;
  /** Called on store errors; the schedule keeps running. Default: emit a process warning */
  readonly onError: (error: unknown) => void;
  readonly clock: Clock;
}

/** The template for a schedule's jobs. Job ids derive from the schedule name and run time. */
export type RepeatedJob<Payload = unknown> = Omit<
  NewJob<Payload>,
  'id' | 'idempotencyKey' | 'delayMs' | 'runAt' | 'children' | 'evenIfChildrenDie' | 'parts'
>;

const OPTION_KINDS: OptionKinds<ScheduleOptions> = {
  cron: aString,
  timeZone: aString,
  everyMs: numberFrom(100),
  missed: oneOf('latest', 'all', 'skip'),
  overlap: oneOf('allow', 'skip'),
  signal: aSignal,
  onError: aFunction,
  clock: anObject,
};

const MISSED_AFTER_MS = 60_000;
/** A last run this far in the future was recorded under a wrong clock, and is reset. */
const FUTURE_RUN_MS_MAX = 86_400_000;
const RETRY_DELAY_MS = 1_000;
const WAIT_MS_MAX = 3_600_000;

export class JobSchedule<Payload = unknown, Result = unknown> {
  readonly name: string;
  readonly #queue: JobQueue<Payload, Result>;
  readonly #buildJob: (at: number) => RepeatedJob<Payload>;
  readonly #runTimes: CronTimes;
  readonly #plan: SchedulePlan;
  readonly #missedRunPolicy: ScheduleOptions['missed'];
  readonly #onError: (error: unknown) => void;
  readonly #clock: Clock;
  #timer: Timer | null = null;
  #isStarting = true;
  #isStopped = false;
  readonly #stopSignals: readonly (AbortSignal | undefined)[];
  readonly #onAbort = (): void => this.stop();

  /**
   * Starts the schedule. Any number of processes can run the same schedule; each run enqueues
   * exactly one job.
   *
   * @param job A job template, or a function that builds one from the run time in ms.
   * @param kept The stored plan of a server-side schedule. No job is added while it differs.
   * @throws `E_JOB` if the name, options or template are invalid.
   * @example
   * new JobSchedule(queue, 'report', { cron: '0 3 * * *' }, { payload: 'daily' });
   */
  constructor(
    queue: JobQueue<Payload, Result>,
    name: string,
    options: Partial<ScheduleOptions>,
    job: RepeatedJob<Payload> | ((at: number) => RepeatedJob<Payload>),
    kept?: SchedulePlan,
  ) {
    this.name = checkIdentifier('name', name);
    this.#queue = queue;
    this.#buildJob = typeof job === 'function' ? job : () => job;
    const given = checkOptions<ScheduleOptions>(
      'E_JOB',
      'new JobSchedule(queue, name, when)',
      options,
      OPTION_KINDS,
    );
    const { signal, clock, onError, ...plan } = given;
    this.#plan = kept ?? plan;
    this.#runTimes = runTimesOf(plan);
    this.#missedRunPolicy = plan.missed ?? 'latest';
    this.#clock = clock ?? queue.clock;
    this.#onError = guardErrorCallback(
      onError ??
        ((error) => process.emitWarning(`schedule ${name}: ${reasonOf(error)}`, 'HeliosWarning')),
    );
    // Validate the template now instead of at the first run.
    if (typeof job !== 'function') this.#prepareJob(0);
    this.#stopSignals = [queue.closing, signal];
    for (const end of this.#stopSignals) {
      end?.addEventListener('abort', this.#onAbort);
      if (end?.aborted) this.#isStopped = true;
    }
    void this.#run();
  }

  /** Stops the schedule in this process only. */
  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
    for (const end of this.#stopSignals) end?.removeEventListener('abort', this.#onAbort);
  }

  async #run(): Promise<void> {
    if (this.#isStopped) return;
    const waitMs = await this.#enqueueIfDue().catch((error: unknown) => {
      if (!this.#isStopped) this.#onError(error);
      return RETRY_DELAY_MS;
    });
    if (this.#isStopped || waitMs === null) return;
    this.#timer = this.#clock.after(Math.min(waitMs, WAIT_MS_MAX), () => void this.#run());
  }

  /** Resolves with the delay in ms until the next check, or null if the schedule has ended. */
  async #enqueueIfDue(): Promise<number | null> {
    const { slots } = this.#queue;
    const slot = await slots.look(this.name, this.#plan, this.#isStarting);
    this.#isStarting = false;
    const { now, last, lastRun, isWithdrawn } = slot;
    // The node stops the schedule at its next poll, unless the same plan is back by then.
    if (isWithdrawn) return RETRY_DELAY_MS;
    if (last === null || last > now + FUTURE_RUN_MS_MAX) {
      await slots.take(this.name, last, now);
      return 0;
    }
    const next = this.#nextRunTime({ now, last });
    if (next === null) return null;
    if (next > now) return next - now;
    const previousId = this.#plan.overlap === 'skip' ? jobIdForRun(this.name, lastRun ?? last) : '';
    await slots.take(this.name, last, next, this.#prepareJob(next), previousId);
    return 0;
  }

  #nextRunTime({ now, last }: Pick<ScheduleSlot, 'now' | 'last'>): number | null {
    const next = this.#runTimes.next(last!);
    const missedUntil = now - MISSED_AFTER_MS;
    if (next === null || next > missedUntil || this.#missedRunPolicy === 'all') return next;
    return this.#missedRunPolicy === 'skip'
      ? this.#runTimes.next(missedUntil)
      : this.#runTimes.latest(missedUntil);
  }

  #prepareJob(at: number): PreparedJob {
    const job: NewJob = this.#buildJob(at);
    if (!anObject.fits(job)) throw argumentError('E_JOB', 'a schedule', job, 'a job');
    if (job.children?.length) throw invalidJobError('a scheduled job cannot have children');
    if (job.id !== undefined) throw invalidJobError('a scheduled job cannot have an id of its own');
    return prepareJobTree({ ...job, id: jobIdForRun(this.name, at) }, at, this.#queue.resultMs)[0]!;
  }
}

/** When the next job is due; null if never, or if the expression was damaged. */
export function nextRunAt({ plan, last }: ListedSlot, now: number): number | null {
  try {
    return runTimesOf(plan).next(last ?? now);
  } catch {
    return null;
  }
}

/** The timing fields of a schedule. */
export type PlanTimes = {
  readonly [K in Exclude<keyof SchedulePlan, 'job'>]?: SchedulePlan[K] | undefined;
};

/** Builds the plan of a server-side schedule. Throws E_JOB if it is invalid. */
export function serverSidePlan(name: string, times: PlanTimes, job: JobTemplate): SchedulePlan {
  const plan = checkOptions('E_JOB', 'a schedule', times as Partial<ScheduleOptions>, OPTION_KINDS);
  runTimesOf(plan);
  prepareJobTree({ ...repeatedJob(job), id: jobIdForRun(checkIdentifier('name', name), 0) }, 0, 1);
  return { ...plan, job };
}

function jobIdForRun(name: string, at: number): string {
  return `${name}@${isoTime(at)}`;
}

export function repeatedJob({ payloadText, ...job }: JobTemplate): RepeatedJob {
  return { ...job, payload: new JsonText(payloadText) };
}

function runTimesOf({ cron, timeZone = 'UTC', everyMs }: SchedulePlan): CronTimes {
  if ((cron === undefined) === (everyMs === undefined)) {
    throw invalidJobError('a schedule needs either cron or everyMs');
  }
  if (cron === undefined) return intervalTimes(everyMs!);
  try {
    return cronTimes(cron, timeZone);
  } catch (error) {
    throw new OperationalError('E_JOB', `cron ${JSON.stringify(cron)}: ${reasonOf(error)}`);
  }
}
