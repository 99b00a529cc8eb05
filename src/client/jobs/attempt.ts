// One attempt at a job in a worker: runs the handler, extends the lease meanwhile, and records the
// outcome. The handler's signal is aborted when the worker stops, when the lease is lost, and at
// the time limit.

import { OperationalError } from '../../base/errors.js';
import type { Clock, Timer } from '../../platform/time/clock.js';
import { failureOf } from './failure-reason.js';
import type { Job } from './job.js';
import type { JobQueue } from './queue.js';
import { ChildResultLostError } from './results.js';

/**
 * Processes a job. Returning completes the job, and throwing fails the attempt. A handler may also
 * call ack(), nack() or release() itself. It should throw soon after `signal` is aborted.
 */
export type Handler<Payload = unknown, Result = unknown> = (
  job: Job<Payload>,
  signal: AbortSignal,
) => Result | typeof LEFT | Promise<Result | typeof LEFT>;

/** Return this from a handler to skip the ack. The job is retried when its lease expires. */
export const LEFT = Symbol.for('helios-atlas.left');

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
  /** In monotonic ms. */
  readonly startedAt: number;
  readonly #queue: JobQueue<Payload, Result>;
  readonly #job: Job<Payload>;
  readonly #options: AttemptOptions<Payload>;
  readonly #abortController = new AbortController();
  readonly #timers: Timer[] = [];
  /** The first reason for which the signal was aborted. */
  #abortCause: 'stop' | 'lost lease' | 'time limit' | null = null;
  #hasReportedLostLease = false;
  #isAbandoned = false;
  /** When the lease expires unless it is extended, monotonic ms. */
  #leasedUntil: number;
  /** False from sending an extension until the store confirms one. */
  #isExtensionConfirmed = true;
  /** `overdue`: the next extension became due while one was pending. */
  #extension: 'none' | 'pending' | 'overdue' = 'none';

  constructor(
    queue: JobQueue<Payload, Result>,
    job: Job<Payload>,
    options: AttemptOptions<Payload>,
  ) {
    this.#queue = queue;
    this.#job = job;
    this.#options = options;
    this.startedAt = options.clock.monotonic();
    this.#leasedUntil = this.startedAt + options.leaseMs;
  }

  /** Calls `onFree` as soon as the worker can take another job. */
  async run(handler: Handler<Payload, Result>, onFree: () => void): Promise<void> {
    const { clock, leaseMs, timeLimitMs, onError } = this.#options;
    this.#queue.openLeases.add(this.#job);
    this.#timers.push(clock.every(leaseMs / 3, () => void this.#extendLease()));
    const handled = this.#runHandler(handler);
    const outcome = await (timeLimitMs === undefined
      ? handled
      : this.#withTimeLimit(handled, timeLimitMs));
    try {
      // Request the next job now, so that one script call carries both the ack and the lease.
      const recorded = this.#recordOutcome(outcome);
      onFree();
      if (!(await recorded)) this.#reportLostLease();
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
    this.#abortCause ??= 'stop';
    this.#abortController.abort();
  }

  /** Releases the job although its handler still runs. The handler's outcome is then ignored. */
  async abandon(): Promise<void> {
    if (this.#abortCause === 'time limit') return;
    this.#cancelTimers();
    if (!this.#isLeaseOpen) return;
    this.#isAbandoned = true;
    await this.#queue.release(this.#job).catch((error) => this.#options.onError(error, this.#job));
  }

  get #isLeaseOpen(): boolean {
    return this.#queue.openLeases.has(this.#job);
  }

  #cancelTimers(): void {
    for (const timer of this.#timers) timer.cancel();
  }

  async #runHandler(handler: Handler<Payload, Result>): Promise<Outcome<Result>> {
    try {
      return { result: await handler(this.#job, this.#abortController.signal) };
    } catch (error) {
      return { error };
    }
  }

  /** After `ms` the attempt has failed, whatever the handler does. */
  #withTimeLimit(handled: Promise<Outcome<Result>>, ms: number): Promise<Outcome<Result>> {
    const { clock } = this.#options;
    return new Promise((resolve) => {
      let failure: Outcome<Result> | null = null;
      const timer = clock.after(ms, () => {
        const error = new OperationalError(
          'E_JOB_TIMEOUT',
          `the time limit of ${ms} ms is exceeded`,
        );
        failure = { error };
        this.#abortCause ??= 'time limit';
        this.#abortController.abort(error);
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
  async #recordOutcome(outcome: Outcome<Result>): Promise<boolean> {
    if (this.#isAbandoned) return true;
    const queue = this.#queue;
    const job = this.#job;
    const wasEnded = !this.#isLeaseOpen;
    if ('result' in outcome) {
      const { result } = outcome;
      if (result === LEFT) return true;
      if (!job.keepsResult && !wasEnded) queue.openLeases.add(job, result);
      return (await queue.ack(job, job.keepsResult ? (result as Result) : undefined)) || wasEnded;
    }
    if (this.#abortCause === 'lost lease') return false;
    if (this.#abortCause === 'stop') return wasEnded || queue.release(job);
    const { error } = outcome;
    this.#options.onError(error, job);
    const failure = failureOf(error);
    const isFinal = error instanceof ChildResultLostError && error.parentId === job.id;
    const next = await queue.nack(job, isFinal ? { ...failure, dead: true } : failure);
    return next !== 'lost' || wasEnded;
  }

  async #extendLease(): Promise<void> {
    const { clock, leaseMsOf, onError } = this.#options;
    const sentAt = clock.monotonic();
    // The store has been unreachable for a whole lease, so another worker may have the job.
    if (!this.#isExtensionConfirmed && sentAt >= this.#leasedUntil) this.#onLeaseLost();
    // Such workers keep their jobs during an outage, so their extensions would pile up.
    if (this.#options.managesLeases && this.#extension !== 'none') {
      this.#extension = 'overdue';
      return;
    }
    this.#extension = 'pending';
    this.#isExtensionConfirmed = false;
    try {
      const ms = Math.ceil(leaseMsOf(this.#job));
      this.#isExtensionConfirmed = await this.#queue.extend(this.#job, ms);
      if (this.#isExtensionConfirmed) this.#leasedUntil = sentAt + ms;
      else this.#onLeaseLost();
    } catch (error) {
      onError(error, this.#job);
    }
    this.#finishExtension();
  }

  #finishExtension(): void {
    const isOverdue = this.#extension === 'overdue';
    this.#extension = 'none';
    if (isOverdue && this.#isLeaseOpen) void this.#extendLease();
  }

  #onLeaseLost(): void {
    if (!this.#isLeaseOpen || this.#options.managesLeases) return;
    this.#abortCause ??= 'lost lease';
    this.#abortController.abort(leaseLostError());
    this.#reportLostLease();
  }

  #reportLostLease(): void {
    if (this.#hasReportedLostLease) return;
    this.#hasReportedLostLease = true;
    this.#options.onError(leaseLostError(), this.#job);
  }
}

function leaseLostError(): OperationalError {
  const text = 'the lease is lost: the job was deleted, or another worker may be running it';
  return new OperationalError('E_JOB_LEASE', text);
}
