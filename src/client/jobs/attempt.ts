// One attempt at a job in a worker: runs the handler, extends the lease meanwhile, and records the
// outcome. The handler's signal is aborted when the worker stops, when the lease is lost, and at
// the time limit.

import { OperationalError, reasonOf } from '../../base/errors.js';
import type { Clock, Timer } from '../../platform/clock.js';
import type { Job } from './job.js';
import type { JobQueue } from './queue.js';

/**
 * Processes a job. Returning completes the job, and throwing fails the attempt. A handler may also
 * call ack(), nack() or release() itself. It should throw soon after `signal` is aborted.
 */
export type Handler<Payload = unknown, Result = unknown> = (
  job: Job<Payload>,
  signal: AbortSignal,
) => Result | typeof LEFT | Promise<Result | typeof LEFT>;

/** Return this from a handler to skip the ack. The job is retried when its lease expires. */
export const LEFT = Symbol('left to its lease');

/** How long a handler has to react to its signal. */
export const ABORT_MS = 2_000;

/** See WorkerOptions. */
interface AttemptOptions<Payload> {
  readonly leaseMs: number;
  readonly leaseMsOf: (job: Job<Payload>) => number;
  readonly timeLimitMs?: number;
  readonly managesLeases?: boolean;
  readonly onError: (error: unknown, job: Job<Payload>) => void;
  readonly clock: Clock;
}

type Outcome<Result> = { readonly result: Result | typeof LEFT } | { readonly error: unknown };

export class Attempt<Payload, Result> {
  readonly #queue: JobQueue<Payload, Result>;
  readonly #job: Job<Payload>;
  readonly #options: AttemptOptions<Payload>;
  readonly #aborting = new AbortController();
  readonly #timers: Timer[] = [];
  /** The first reason for which the signal was aborted. */
  #cause: 'stop' | 'lost lease' | 'time limit' | null = null;
  #hasReportedLoss = false;
  #isAbandoned = false;
  /** When the lease expires unless it is extended, monotonic ms. */
  #leasedUntil: number;
  /** False from sending an extension until the store confirms one. */
  #isConfirmed = true;

  constructor(
    queue: JobQueue<Payload, Result>,
    job: Job<Payload>,
    options: AttemptOptions<Payload>,
  ) {
    this.#queue = queue;
    this.#job = job;
    this.#options = options;
    this.#leasedUntil = options.clock.monotonic() + options.leaseMs;
  }

  /** Calls `onFree` as soon as the worker can take another job. */
  async run(handler: Handler<Payload, Result>, onFree: () => void): Promise<void> {
    const { clock, leaseMs, timeLimitMs, onError } = this.#options;
    this.#queue.openLeases.add(this.#job);
    this.#timers.push(clock.every(leaseMs / 3, () => void this.#extend()));
    const handled = this.#handle(handler);
    const outcome = await (timeLimitMs === undefined ? handled : this.#limit(handled, timeLimitMs));
    try {
      // The next job is requested in the same turn, so that the store gets both in one step.
      const recorded = this.#record(outcome);
      onFree();
      if (!(await recorded)) this.#reportLoss();
    } catch (error) {
      // The lease will expire, and the job runs again.
      onError(error, this.#job);
    } finally {
      this.#cancelTimers();
      this.#queue.openLeases.delete(this.#job);
    }
  }

  /** Tells the handler that the worker is stopping. */
  stop(): void {
    this.#cause ??= 'stop';
    this.#aborting.abort();
  }

  /** Releases the job although its handler still runs. The handler's outcome is then ignored. */
  async abandon(): Promise<void> {
    if (this.#cause === 'time limit') return;
    this.#cancelTimers();
    if (!this.#isOpen) return;
    this.#isAbandoned = true;
    await this.#queue.release(this.#job).catch((error) => this.#options.onError(error, this.#job));
  }

  get #isOpen(): boolean {
    return this.#queue.openLeases.has(this.#job);
  }

  #cancelTimers(): void {
    for (const timer of this.#timers) timer.cancel();
  }

  async #handle(handler: Handler<Payload, Result>): Promise<Outcome<Result>> {
    try {
      return { result: await handler(this.#job, this.#aborting.signal) };
    } catch (error) {
      return { error };
    }
  }

  /** After `ms` the attempt has failed, whatever the handler does. */
  #limit(handled: Promise<Outcome<Result>>, ms: number): Promise<Outcome<Result>> {
    const { clock } = this.#options;
    return new Promise((resolve) => {
      let failure: Outcome<Result> | null = null;
      const timer = clock.after(ms, () => {
        const error = new OperationalError(
          'E_JOB_TIMEOUT',
          `the time limit of ${ms} ms is exceeded`,
        );
        failure = { error };
        this.#cause ??= 'time limit';
        this.#aborting.abort(error);
        this.#timers.push(clock.after(ABORT_MS, () => resolve({ error })));
      });
      this.#timers.push(timer);
      void handled.then((outcome) => {
        timer.cancel();
        resolve(failure ?? outcome);
      });
    });
  }

  /** Resolves with false if the lease turns out to be lost. */
  async #record(outcome: Outcome<Result>): Promise<boolean> {
    if (this.#isAbandoned) return true;
    const queue = this.#queue;
    const job = this.#job;
    const wasEnded = !this.#isOpen;
    if ('result' in outcome) {
      const { result } = outcome;
      if (result === LEFT) return true;
      return (await queue.ack(job, job.keepsResult ? (result as Result) : undefined)) || wasEnded;
    }
    if (this.#cause === 'lost lease') return false;
    if (this.#cause === 'stop') return wasEnded || queue.release(job);
    this.#options.onError(outcome.error, job);
    return (await queue.nack(job, { reason: reasonOf(outcome.error) })) !== 'lost' || wasEnded;
  }

  async #extend(): Promise<void> {
    const { clock, leaseMsOf, onError } = this.#options;
    const sentAt = clock.monotonic();
    // The store has been unreachable for a whole lease, so another worker may have the job.
    if (!this.#isConfirmed && sentAt >= this.#leasedUntil) this.#loseLease();
    this.#isConfirmed = false;
    try {
      const ms = leaseMsOf(this.#job);
      this.#isConfirmed = await this.#queue.extend(this.#job, ms);
      if (this.#isConfirmed) this.#leasedUntil = sentAt + ms;
      else this.#loseLease();
    } catch (error) {
      onError(error, this.#job);
    }
  }

  #loseLease(): void {
    if (!this.#isOpen || this.#options.managesLeases) return;
    this.#cause ??= 'lost lease';
    this.#aborting.abort(leaseLost());
    this.#reportLoss();
  }

  #reportLoss(): void {
    if (this.#hasReportedLoss) return;
    this.#hasReportedLoss = true;
    this.#options.onError(leaseLost(), this.#job);
  }
}

function leaseLost(): OperationalError {
  const text = 'the lease is lost: the job was deleted, or another worker may be running it';
  return new OperationalError('E_JOB_LEASE', text);
}
