// Adds jobs to a queue, and keeps the queue in the list of all queues.

import { OperationalError, reasonOf } from '../../base/errors.js';
import { shareClass } from '../../base/library/package-copies.js';
import { isStoreFull } from '../../base/protocol/error-replies.js';
import type { Clock } from '../../platform/time/clock.js';
import { unlessAborted } from '../../platform/time/deadline.js';
import { writeEvenIfFull } from './full-store.js';
import type { BatchTiming } from './group-commit.js';
import { type NewJob, type PreparedJob, prepareJobTree, splitIntoSteps } from './job.js';
import type { QueueKeys } from './keys.js';
import { enqueue, enqueueEvenIfFull } from './scripts.js';
import { Batch, type QueueSteps } from './steps.js';
import { entropyOf, type JobStore } from './store.js';

export interface AddOptions {
  /** Stops waiting for the store. A job that was already sent may still be added. */
  readonly signal?: AbortSignal;
  /** Adds the job even if the store is out of memory. For a job that replaces a finished one. */
  readonly evenIfFull?: boolean;
}

/** `E_JOB_LIMIT`: the enqueue rate limit is exceeded. Retry after `retryAfterMs`. */
export class EnqueueLimitedError extends OperationalError {
  static {
    shareClass(EnqueueLimitedError, 'EnqueueLimitedError');
  }

  readonly retryAfterMs: number;

  constructor(queue: string, retryAfterMs: number) {
    super(
      'E_JOB_LIMIT',
      `queue ${queue} has reached its rate limit; retry after ${retryAfterMs} ms`,
    );
    this.retryAfterMs = retryAfterMs;
  }
}

export interface EnqueueOutcome {
  readonly id: string;
  /** `unknown`: the job was sent, but not confirmed. Enqueue it again under this `id`. */
  readonly state: 'added' | 'not-added' | 'unknown';
}

/** `E_JOB_PARTIAL`: enqueueAll() failed after it had added some jobs. `cause` has the reason. */
export class PartialEnqueueError extends OperationalError {
  static {
    shareClass(PartialEnqueueError, 'PartialEnqueueError');
  }

  /** One for each job of the call, in the same order. */
  readonly outcomes: readonly EnqueueOutcome[];

  constructor(outcomes: readonly EnqueueOutcome[], cause: unknown) {
    const added = outcomes.filter(({ state }) => state === 'added').length;
    const message = `added ${added} of ${outcomes.length} jobs, then failed: ${reasonOf(cause)}`;
    super('E_JOB_PARTIAL', message, { cause });
    this.outcomes = outcomes;
  }
}

function outcomeOf([root]: readonly PreparedJob[], state: EnqueueOutcome['state']): EnqueueOutcome {
  return { id: root!.id, state };
}

export function missingPartError(id: string): OperationalError {
  return new OperationalError('E_JOB_PART', `job ${id}: one of its parts is not in the store`);
}

export function isMissingPart(error: unknown): boolean {
  return error instanceof OperationalError && error.code === 'E_JOB_PART';
}

interface ProducerParts {
  readonly name: string;
  readonly store: JobStore;
  readonly steps: QueueSteps;
  readonly keys: QueueKeys;
  readonly timing: BatchTiming;
  readonly options: {
    readonly prefix: string;
    readonly idempotencyMs: number;
    readonly resultMs: number;
    readonly clock: Clock;
  };
  /** Wakes an idle worker that leases through the same `steps`. False if there is none. */
  readonly wakeWorker: () => boolean;
}

/** How long an interrupted move can be finished. A finished move deletes its receipts. */
const RECEIPT_TTL_MS = 365 * 86_400_000;

export class JobProducer {
  readonly #parts: ProducerParts;
  readonly #batch: Batch<PreparedJob, string>;
  readonly #copyBatch: Batch<PreparedJob, string>;
  #registration: Promise<void> | null = null;

  constructor(parts: ProducerParts) {
    this.#parts = parts;
    const sizeOf = (job: PreparedJob): number => job.size;
    this.#batch = new Batch(parts.timing, (jobs) => this.#send(jobs), sizeOf);
    this.#copyBatch = new Batch(parts.timing, (jobs) => this.#send(jobs, 'copies'), sizeOf);
  }

  async enqueue(job: NewJob, { signal, evenIfFull }: AddOptions = {}): Promise<string> {
    signal?.throwIfAborted();
    const jobs = this.#prepare(job);
    const [own] = jobs as [PreparedJob];
    const adding =
      jobs.length === 1 && !evenIfFull
        ? this.#batch.add(own)
        : this.#send(jobs, 'all', evenIfFull).then(([first]) => first!);
    return this.#parseReply(own, await unlessAborted(adding, signal));
  }

  /** Adds a moved job, whose `idempotencyKey` is its receipt. False if its id is taken. */
  async enqueueCopy(job: NewJob): Promise<boolean> {
    const [own] = this.#prepare(job) as [PreparedJob];
    const reply = await this.#copyBatch.add(own);
    if (reply === '-') return false;
    this.#parseReply(own, reply);
    return true;
  }

  async deleteReceipts(receipts: readonly string[]): Promise<void> {
    const { store, keys } = this.#parts;
    await store.command('del', ...receipts.map((receipt) => keys.idempotency(receipt)));
  }

  async enqueueAll(jobs: readonly NewJob[], options: AddOptions): Promise<string[]> {
    const families = jobs.map((job) => this.#prepare(job));
    const outcomes: EnqueueOutcome[] = [];
    let confirmedSteps = 0;
    try {
      for (const step of splitIntoSteps(families)) {
        options.signal?.throwIfAborted();
        await this.#addStep(step, options, outcomes);
        confirmedSteps += 1;
      }
    } catch (error) {
      if (confirmedSteps === 0) throw error;
      const unsent = families
        .slice(outcomes.length)
        .map((family) => outcomeOf(family, 'not-added'));
      throw new PartialEnqueueError([...outcomes, ...unsent], error);
    }
    return outcomes.map(({ id }) => id);
  }

  /** Appends an outcome for each flow, even if it rejects. */
  async #addStep(
    step: readonly PreparedJob[][],
    { signal, evenIfFull }: AddOptions,
    outcomes: EnqueueOutcome[],
  ): Promise<void> {
    const adding = this.#send(step.flat(), 'all', evenIfFull);
    const words = await unlessAborted(adding, signal).catch((error: unknown) => {
      const state = isStoreFull(error) ? 'not-added' : 'unknown';
      outcomes.push(...step.map((family) => outcomeOf(family, state)));
      throw error;
    });
    const refusals: unknown[] = [];
    let at = 0;
    for (const family of step) {
      try {
        outcomes.push({ id: this.#parseReply(family[0]!, words[at]!), state: 'added' });
      } catch (error) {
        outcomes.push(outcomeOf(family, 'not-added'));
        refusals.push(error);
      }
      at += family.length;
    }
    if (refusals.length > 0) throw refusals[0];
  }

  /** Lists the queue, unless this producer has done so before. */
  registerOnce(): Promise<void> {
    this.#registration ??= this.register();
    return this.#registration;
  }

  async register(evenIfFull = false): Promise<void> {
    const { store, name, options } = this.#parts;
    const key = `${options.prefix}queues`;
    store.declareKeys?.([['queue-key', key]]);
    try {
      if (evenIfFull) await writeEvenIfFull(store, 'sadd', key, name);
      else await store.command('sadd', key, name);
    } catch (error) {
      this.#registration = null;
      throw error;
    }
  }

  #prepare(job: NewJob): PreparedJob[] {
    const { store, options } = this.#parts;
    return prepareJobTree(job, options.clock.now(), options.resultMs, entropyOf(store));
  }

  #parseReply({ id }: PreparedJob, reply: string): string {
    if (reply === '+') return id;
    if (reply === '?') throw missingPartError(id);
    if (!reply.startsWith('!')) return reply;
    throw new EnqueueLimitedError(this.#parts.name, Number(reply.slice(1)));
  }

  /** lua/enqueue.lua describes the modes. */
  async #send(
    jobs: readonly PreparedJob[],
    mode?: 'all' | 'copies',
    evenIfFull = false,
  ): Promise<string[]> {
    const { steps, options, wakeWorker } = this.#parts;
    // Register the queue first, so that every queue with jobs is listed.
    await (evenIfFull ? this.register(true) : this.registerOnce());
    const keyTtlMs = mode === 'copies' ? RECEIPT_TTL_MS : options.idempotencyMs;
    const args = [keyTtlMs, ...jobs.flatMap((job) => job.args)];
    if (mode !== undefined) args.push(mode);
    const keys = jobs.flatMap((job) => keysOfNewJob(this.#parts.keys, job));
    // If a worker in this process is idle, the same script call leases the job to it.
    const isTaken = !evenIfFull && jobs.some(({ isReady }) => isReady) && wakeWorker();
    const adding = isTaken
      ? steps.handOver(args, keys, jobs)
      : steps.run(evenIfFull ? enqueueEvenIfFull : enqueue, args, keys, jobs);
    const words = (await adding).split(' ');
    // The script created the queue, so it may have been deleted since it was registered.
    // The jobs are added even if this fails, and the next enqueue then registers the queue.
    if (words.length > jobs.length) await this.register(true).catch(() => {});
    return words;
  }
}

export function keysOfNewJob(keys: QueueKeys, job: PreparedJob): string[] {
  const own = keys.of(job);
  return job.idempotencyKey === undefined ? own : [...own, keys.idempotency(job.idempotencyKey)];
}
