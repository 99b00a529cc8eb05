// Leases jobs from a queue and runs a handler on them concurrently.

import {
  aBoolean,
  aFunction,
  anObject,
  aSignal,
  aString,
  checkOptions,
  numberFrom,
  type OptionKinds,
  requireFunction,
  requireNumber,
  wholeFrom,
} from '../../base/library/options.js';
import { systemProcess } from '../../platform/process.js';
import type { Clock } from '../../platform/time/clock.js';
import { pause, settledWithin } from '../../platform/time/deadline.js';
import { guardErrorCallback } from '../calls/error-callback.js';
import { ABORT_MS, Attempt, type Handler } from './attempt.js';
import { describeFailure } from './failure-reason.js';
import { Isolation } from './isolation.js';
import type { Job } from './job.js';
import type { Presence } from './presence.js';
import { type JobQueue, LEASE_MS_MAX } from './queue.js';

export { type Handler, LEFT } from './attempt.js';

export interface WorkerOptions<Payload = unknown> {
  /** Maximum number of jobs that this worker runs at once. Default: 1 */
  readonly concurrency: number;
  /** Lease duration: how soon other workers take over after a crash. Default: 30,000 */
  readonly leaseMs: number;
  /** Returns the lease duration for each renewal of a running job. Default: `leaseMs` */
  readonly leaseMsOf: (job: Job<Payload>) => number;
  /** An attempt that takes longer is aborted and counts as failed. No limit by default. */
  readonly timeLimitMs?: number;
  /**
   * For handlers whose work cannot be undone halfway: a lost lease does not abort the signal, and
   * stop() does not release a job while its handler runs.
   */
  readonly managesLeases?: boolean;
  /** The worker's name in the dashboard and CLI. Default: `<hostname>:<pid>` */
  readonly name: string;
  /**
   * Called for store errors, failed attempts and lost leases, with the job if there is one. The
   * worker goes on. By default Node.js prints a warning.
   */
  readonly onError: (error: unknown, job: Job<Payload> | null) => void;
  readonly clock: Clock;
  /** Stops the worker, as stop() does. */
  readonly signal?: AbortSignal;
}

const DEFAULTS: Omit<WorkerOptions, 'leaseMsOf' | 'clock'> = {
  concurrency: 1,
  leaseMs: 30_000,
  name: `${systemProcess.hostname}:${systemProcess.pid}`,
  onError: (error, job) => {
    const what = job === null ? 'the queue' : `job ${job.id}, attempt ${job.tries + 1}`;
    process.emitWarning(`${what}: ${describeFailure(error)}`, 'HeliosWarning');
  },
};

const OPTION_KINDS: OptionKinds<WorkerOptions> = {
  concurrency: numberFrom(1),
  leaseMs: wholeFrom(1, LEASE_MS_MAX),
  leaseMsOf: aFunction,
  timeLimitMs: numberFrom(1, 2 ** 31 - 1),
  managesLeases: aBoolean,
  name: aString,
  onError: aFunction,
  clock: anObject,
  signal: aSignal,
};

const RETRY_DELAY_MS = 500;
const DRAIN_MS = 10_000;

export class JobWorker<Payload = unknown, Result = unknown> {
  readonly #queue: JobQueue<Payload, Result>;
  readonly #handler: Handler<Payload, Result>;
  readonly #options: WorkerOptions<Payload>;
  readonly #activeAttempts = new Map<Attempt<Payload, Result>, Promise<void>>();
  readonly #stopController = new AbortController();
  /** Settles when the jobs that outlasted a stop have been aborted and released. */
  #abortCompleted: Promise<void> | null = null;
  readonly #leaseLoop: Promise<void>;
  readonly #presence: Presence;
  readonly #isolation: Isolation;
  #runningHandlers = 0;
  #wakeLeaseLoop: () => void = () => {};

  /**
   * Starts processing jobs immediately. The worker renews each lease while the handler runs, and
   * retries failed jobs with the queue's backoff.
   *
   * @throws `E_JOB` if an option is invalid.
   * @example
   * const worker = new JobWorker(queue, ({ payload }) => send(payload), { concurrency: 10 });
   * process.once('SIGTERM', () => worker.stop());
   */
  constructor(
    queue: JobQueue<Payload, Result>,
    handler: Handler<Payload, Result>,
    options: Partial<WorkerOptions<Payload>> = {},
  ) {
    this.#queue = queue;
    this.#handler = handler;
    const given = checkOptions<WorkerOptions<Payload>>(
      'E_JOB',
      'new JobWorker(queue, handler, options)',
      options,
      OPTION_KINDS,
    );
    requireFunction('E_JOB', 'new JobWorker(queue, handler)', handler);
    const { leaseMs } = { ...DEFAULTS, ...given };
    const { clock } = queue;
    const onError = guardErrorCallback(given.onError ?? DEFAULTS.onError);
    this.#options = { ...DEFAULTS, clock, leaseMsOf: () => leaseMs, ...given, onError };
    this.#isolation = new Isolation(this.#options.clock, this.#activeAttempts);
    this.#presence = queue.presence(this.#options.name);
    given.signal?.addEventListener('abort', () => void this.stop());
    if (given.signal?.aborted) this.#stopController.abort();
    this.#leaseLoop = this.#runLeaseLoop();
  }

  /** Number of jobs that are running or being acknowledged. */
  get active(): number {
    return this.#activeAttempts.size;
  }

  /**
   * Takes no more jobs, and gives the running ones `drainMs` to finish. The rest are aborted and
   * released without using up an attempt. Call it again to wait for handlers that still run.
   */
  async stop(drainMs = DRAIN_MS): Promise<void> {
    const waitMs = requireNumber('E_JOB', 'stop(drainMs)', drainMs);
    this.#stopController.abort();
    this.#wakeLeaseLoop();
    this.#isolation.stop();
    const { clock } = this.#options;
    // The wait is bounded because a lease request keeps retrying while the store is down.
    await settledWithin(clock, this.#leaseLoop, ABORT_MS);
    const ended = Promise.all(this.#activeAttempts.values()).finally(() => this.#presence.close());
    if (await settledWithin(clock, ended, waitMs)) return;
    this.#abortCompleted ??= this.#abortAttempts(ended);
    await this.#abortCompleted;
  }

  async #abortAttempts(ended: Promise<unknown>): Promise<void> {
    const { clock, managesLeases } = this.#options;
    for (const attempt of this.#activeAttempts.keys()) attempt.stop();
    if ((await settledWithin(clock, ended, ABORT_MS)) || managesLeases) return;
    this.#presence.close();
    const released = [...this.#activeAttempts.keys()].map((attempt) => attempt.abandon());
    await settledWithin(clock, Promise.all(released), ABORT_MS);
  }

  get #isOver(): boolean {
    return this.#stopController.signal.aborted || this.#queue.closing.aborted;
  }

  async #runLeaseLoop(): Promise<void> {
    const { concurrency, leaseMs, onError } = this.#options;
    const { signal } = this.#stopController;
    const feed = this.#queue.feed();
    while (!this.#isOver) {
      const max = Math.min(Math.floor(concurrency) - this.#runningHandlers, 1_000);
      if (max <= 0) {
        await new Promise<void>((resolve) => (this.#wakeLeaseLoop = resolve));
        continue;
      }
      try {
        const jobs = await feed.next(max, leaseMs, signal, this.#isolation.caller);
        if (this.#isOver) {
          await Promise.all(jobs.map((job) => this.#queue.release(job)));
        } else {
          const [first] = jobs.map((job) => this.#startAttempt(job));
          await this.#isolation.afterLease(feed, first);
        }
      } catch (error) {
        onError(error, null);
        if (!this.#isOver) await pause(this.#options.clock, RETRY_DELAY_MS);
      }
    }
    feed.close();
    void Promise.all(this.#activeAttempts.values()).finally(() => this.#presence.close());
  }

  #startAttempt(job: Job<Payload>): Attempt<Payload, Result> {
    this.#runningHandlers += 1;
    this.#presence.took(job.id, Number.POSITIVE_INFINITY);
    const attempt = new Attempt(this.#queue, job, this.#options);
    const onFree = (): void => {
      this.#runningHandlers -= 1;
      this.#wakeLeaseLoop();
    };
    const run = attempt.run(this.#handler, onFree).finally(() => {
      this.#presence.ended(job.id);
      this.#activeAttempts.delete(attempt);
      // The lease loop may be waiting for jobs other than suspects.
      if (this.#isolation.ended(attempt)) this.#queue.wakeWorker();
    });
    this.#activeAttempts.set(attempt, run);
    this.#isolation.started(attempt, job);
    return attempt;
  }
}
