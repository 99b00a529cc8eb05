// A job queue in the store. Each operation is one atomic Lua script call (scripts.ts), and
// operations in the same turn of the event loop are batched.

import { setMaxListeners } from 'node:events';
import {
  aBoolean,
  aFunction,
  anObject,
  anyValue,
  argumentError,
  aSignal,
  aString,
  checkOptions,
  numberFrom,
  type OptionKinds,
  requireDeletionOptions,
  requireNoOptions,
  requireOptions,
  wholeFrom,
} from '../../base/library/options.js';
import type { Clock } from '../../platform/time/clock.js';
import { callPathOf } from '../calls/call-path.js';
import { argsOf, change, type JobChanges } from './change.js';
import { EventFeed } from './event-feed.js';
import { JobEvents } from './events.js';
import { type BatchTiming, perTurnTiming, type QueueTiming } from './group-commit.js';
import {
  checkIdentifier,
  DATA_BYTES_MAX,
  DELAY_MS_MAX,
  encodeFailure,
  integer,
  invalidJobError,
  type Job,
  type JobData,
  jobTooLargeError,
  type Lease,
  type NewJob,
  prepareFollower,
  type StoredData,
  serializeJobData,
} from './job.js';
import { JobFeed } from './job-feed.js';
import { QueueKeys } from './keys.js';
import type { LanePolicy } from './lanes.js';
import { HELD_UNTIL } from './lua.js';
import { OpenLeases } from './open-leases.js';
import { JobParts } from './parts.js';
import { Presence } from './presence.js';
import { type AddOptions, JobProducer, keysOfNewJob, missingPartError } from './producer.js';
import { QueueAdmin, type RemoveOptions } from './queue-admin.js';
import { queueName } from './queue-names.js';
import { type JobRecord, loadData, loadStates, readStates } from './records.js';
import {
  decodeChildResult,
  encodeResult,
  JobResults,
  type ResultOptions,
  WITHHELD,
} from './results.js';
import { drop, extend, nack, progress } from './scripts.js';
import { SharedLeases } from './shared-leases.js';
import { JobSlots } from './slots.js';
import { Batch, QueueSteps, type StepOptions } from './steps.js';
import { clockOf, entropyOf, type JobStore, lifecycleOf } from './store.js';
import { WakeUps } from './wake-ups.js';

export { EnqueueLimitedError } from './producer.js';

export interface QueueOptions extends StepOptions {
  /** Prefix of all keys. Default: `helios:jobs:` */
  readonly prefix: string;
  /** How long idempotency keys are remembered. Default: 1 day */
  readonly idempotencyMs: number;
  /** Retry delay after the first failure. It doubles with each failure. Default: 1,000 */
  readonly backoffMs: number;
  /** Upper bound of the retry delay, before 10% jitter. Default: 10 minutes */
  readonly backoffMaxMs: number;
  /** How long the results of `keepResult` jobs are kept. Default: 1 hour */
  readonly resultMs?: number;
  /**
   * If false, leased and listed jobs have only `payloadText`, and `payload` is null. Parsed
   * payloads can take many times the memory of their text. Default: true
   */
  readonly parsePayloads?: boolean;
  readonly clock: Clock;
  readonly random: () => number;
}

export interface LeaseOptions {
  /** Maximum number of jobs, up to 1,000. Default: 1 */
  readonly max?: number;
  /**
   * Limits the total size of the jobs' payloads and headers, as stored. The first job is leased
   * even if it is larger. Unlimited by default.
   */
  readonly maxBytes?: number | undefined;
  /** Lease duration, after which another worker can take the jobs. Default: 30,000 */
  readonly leaseMs?: number;
  /** How long to wait if no job is ready. Default: 0 */
  readonly waitMs?: number;
  /** Cancels the wait. */
  readonly signal?: AbortSignal;
}

export interface Failure<Payload = unknown> {
  readonly reason: string;
  /**
   * A stack trace. If the job dies, its first 2,000 characters are kept. A last line that starts
   * with `Details: ` is also kept between attempts. Default: none
   */
  readonly stack?: string;
  /** Retry delay. Default: the queue's exponential backoff */
  readonly delayMs?: number;
  /** Moves the job to the dead-letter queue without further attempts. Default: false */
  readonly dead?: boolean;
  /** Holds the job until it is released, if it has attempts left. Default: false */
  readonly held?: boolean;
  /** Replaces the job's payload and headers. */
  readonly data?: JobData<Payload>;
  /** A follow-up job, enqueued atomically with the failure. */
  readonly follower?: Omit<NewJob<Payload>, 'idempotencyKey'>;
}

/** The property of a queue that returns its QueueCalls. It is not part of the public API. */
export const VIA = Symbol.for('helios-atlas.via');

export const MOVE_TARGET = Symbol.for('helios-atlas.move-target');

/** The calls of a queue, sent through another view of its store, with other deadlines. */
export interface QueueCalls {
  enqueue(job: NewJob): Promise<string>;
  extend(lease: Lease, leaseMs: number): Promise<boolean>;
  readonly admin: QueueAdmin;
}

const DEFAULTS: Required<Omit<QueueOptions, 'clock' | 'random'>> = {
  prefix: 'helios:jobs:',
  timeoutMs: 10_000,
  idempotencyMs: 86_400_000,
  backoffMs: 1_000,
  backoffMaxMs: 600_000,
  resultMs: 3_600_000,
  parsePayloads: true,
  onDamage: () => {},
};

/** Names each field, since this is several times faster than spreading the objects. */
function leasedJob(id: string, token: string, { job }: JobRecord, data: StoredData): Job {
  const { group, priority, parts, isInline, tries, attempts, reason } = job;
  const { payload, payloadText, headers, enqueuedAt, keepsResult, children } = data;
  return {
    id,
    token,
    group,
    priority,
    parts,
    isInline,
    tries,
    attempts,
    reason,
    payload,
    payloadText,
    headers,
    enqueuedAt,
    keepsResult,
    children,
  };
}

function leaseExtender(steps: QueueSteps, timing: BatchTiming): QueueCalls['extend'] {
  const batch = new Batch<readonly [id: string, token: string, ms: number], boolean>(
    timing,
    (extensions) => steps.each(extend, extensions.flat()),
  );
  return ({ id, token }, ms) => batch.add([id, token, integer('leaseMs', ms, 1, LEASE_MS_MAX)]);
}

/** A completed job and its encoded result. */
interface CompletedJob {
  readonly lease: Lease;
  readonly text: string | null;
}

const OPTION_KINDS: OptionKinds<QueueOptions> = {
  prefix: aString,
  timeoutMs: numberFrom(1),
  idempotencyMs: wholeFrom(1),
  backoffMs: numberFrom(0),
  backoffMaxMs: numberFrom(0),
  resultMs: wholeFrom(1, DELAY_MS_MAX),
  parsePayloads: aBoolean,
  onDamage: aFunction,
  clock: anObject,
  random: aFunction,
};

const ADD_KINDS: OptionKinds<AddOptions> = { signal: aSignal, evenIfFull: aBoolean };
/** Other libraries take a job's options as the last argument. */
const ADD_SYNONYMS = {
  delay: 'job.delayMs',
  delayMs: 'job.delayMs',
  runAt: 'job.runAt',
  priority: 'job.priority',
  attempts: 'job.attempts',
  jobId: 'job.id',
};
const LEASE_KINDS: OptionKinds<LeaseOptions> = {
  max: anyValue,
  maxBytes: anyValue,
  leaseMs: anyValue,
  waitMs: anyValue,
  signal: aSignal,
};
const FAILURE_KINDS: OptionKinds<Failure> = {
  reason: aString,
  stack: aString,
  delayMs: anyValue,
  dead: aBoolean,
  held: aBoolean,
  data: anObject,
  follower: anObject,
};

/** Null if `given` is a lease. */
function leaseError(call: string, given: Lease): Error | null {
  if (given?.token !== undefined) return null;
  return argumentError('E_JOB', call, given, 'the leased job, or its { id, token }');
}

function requireLease(call: string, given: Lease): void {
  const error = leaseError(call, given);
  if (error !== null) throw error;
}

export const LEASE_WITHIN = Symbol.for('helios-atlas.lease-within');

interface LeaseRoom {
  reserve(bytes: number): Promise<void>;
  release(): void;
}

export const LEASE_MS_MAX = 86_400_000;
/** Attempts to delete a queue to which producers keep adding jobs. */
const DELETE_ATTEMPTS_MAX = 10;

/**
 * A job queue with at-least-once delivery: a job runs again if its lease expires before it is
 * acknowledged. The `Payload` and `Result` types are not validated at run time.
 *
 * @throws `E_JOB` if the name or an option is invalid.
 * @example
 * const queue = new JobQueue<{ to: string }>(store, 'emails');
 * await queue.enqueue({ payload: { to: 'ann@example.org' }, delayMs: 60_000 });
 */
export class JobQueue<Payload = unknown, Result = unknown> {
  readonly name: string;
  readonly admin: QueueAdmin<Payload>;
  readonly parts: JobParts;
  /** Job events from all producers and workers of this queue. */
  readonly events: JobEvents<Result>;
  /** The stored state of schedules. Used by JobSchedule. */
  readonly slots: JobSlots;
  /** Leases held by this process. Used by JobWorker. */
  readonly openLeases = new OpenLeases();
  readonly #options: Required<QueueOptions>;
  readonly #store: JobStore;
  readonly #keys: QueueKeys;
  readonly #steps: QueueSteps;
  readonly #leases: SharedLeases;
  readonly #wakeUps: WakeUps;
  readonly #results: JobResults;
  readonly #producer: JobProducer;
  readonly #ackBatch: Batch<CompletedJob, boolean>;
  readonly #extend: QueueCalls['extend'];
  readonly #closeController = new AbortController();

  constructor(
    store: JobStore,
    name: string,
    options: Partial<QueueOptions> = {},
    timing?: QueueTiming,
    lanes?: LanePolicy,
  ) {
    this.name = queueName(name);
    // Each schedule adds an abort listener, and Node.js warns above 10 listeners.
    setMaxListeners(0, this.#closeController.signal);
    const own = { clock: clockOf(store), random: () => entropyOf(store).seed48() / 2 ** 48 };
    const given = checkOptions(
      'E_JOB',
      'new JobQueue(store, name, options)',
      options,
      OPTION_KINDS,
    );
    this.#options = { ...DEFAULTS, ...own, ...given };
    const { prefix, clock, timeoutMs } = this.#options;
    const { writes, leases, blockDelayMs } = timing ?? perTurnTiming(clock);
    this.#store = callPathOf(store).within(timeoutMs);
    this.#keys = new QueueKeys(prefix, name);
    this.#steps = new QueueSteps(this.#store, this.#keys, clock, this.#options);
    this.#leases = new SharedLeases(
      this.#steps,
      leases,
      { load: (...found) => this.#loadJobs(...found), release: (job) => this.release(job) },
      lanes,
    );
    this.#wakeUps = new WakeUps(store, this.#keys, clock, blockDelayMs);
    this.#producer = new JobProducer({
      name: this.name,
      store: this.#store,
      steps: this.#steps,
      keys: this.#keys,
      timing: writes,
      options: this.#options,
      wakeWorker: () => this.#wakeUps.call(),
    });
    this.#ackBatch = new Batch(writes, (jobs) => this.#ack(jobs));
    this.#extend = leaseExtender(this.#steps, writes);
    const feed = new EventFeed(this.#store, this.#keys, clock);
    this.#results = new JobResults(this.#store, this.#keys, clock, feed);
    this.events = new JobEvents(this.#store, this.#keys, clock);
    const list = (): Promise<unknown> => this.#producer.registerOnce();
    const enlist = (): Promise<unknown> => {
      const key = `${prefix}schedules`;
      store.declareKeys?.([['queue-key', key]]);
      // The queue may have been deleted since `list` has registered it.
      return Promise.all([this.#producer.register(), this.#store.command('sadd', key, name)]);
    };
    this.slots = new JobSlots(this.#store, this.#steps, this.#keys, list, enlist);
    this.parts = new JobParts(this.#store, this.#keys);
    this.admin = new QueueAdmin({
      store: this.#store,
      keys: this.#keys,
      steps: this.#steps,
      register: () => this.#producer.register(true),
      parsePayloads: this.#options.parsePayloads,
    });
    lifecycleOf(store).onClose(this, () => this.close());
  }

  /**
   * Adds a job and returns its id. For a duplicate `idempotencyKey`, returns the original job's id.
   *
   * @throws `E_JOB` if the job is invalid.
   * @throws EnqueueLimitedError if the enqueue rate limit is exceeded.
   */
  async enqueue(job: NewJob<Payload>, options: AddOptions = {}): Promise<string> {
    requireOptions('E_JOB', 'enqueue(job, options)', options, ADD_KINDS, ADD_SYNONYMS);
    return this.#producer.enqueue(job, options);
  }

  /**
   * Adds jobs in atomic batches of up to 1,000 jobs and 1 MB, and returns their ids. Throws like
   * enqueue(), or PartialEnqueueError if a batch after the first fails.
   */
  async enqueueAll(jobs: readonly NewJob<Payload>[], options: AddOptions = {}): Promise<string[]> {
    requireOptions('E_JOB', 'enqueueAll(jobs, options)', options, ADD_KINDS, ADD_SYNONYMS);
    if (!Array.isArray(jobs)) throw argumentError('E_JOB', 'enqueueAll(jobs)', jobs, 'an array');
    return this.#producer.enqueueAll(jobs, options);
  }

  /**
   * Waits for the return value of a job that was added with `keepResult`.
   *
   * @throws NoResultError if the job is dead-lettered, deleted, or unfinished after `waitMs`.
   * @example
   * const id = await queue.enqueue({ payload, keepResult: true });
   * const result = await queue.result(id, { waitMs: 5_000 });
   */
  async result(id: string, options: ResultOptions = {}): Promise<Result> {
    return (await this.#results.wait(id, options)) as Result;
  }

  /** Updates a waiting job. Returns false if the job is running, completed or dead. */
  async change(id: string, changes: JobChanges<Payload>): Promise<boolean> {
    const key = this.#keys.job(checkIdentifier('id', id));
    const reply = Number(await this.#steps.run(change, argsOf(changes), [key]));
    if (reply > 1) throw jobTooLargeError(reply);
    return reply === 1;
  }

  /**
   * Deletes a waiting job, and its descendants that nothing else needs. Returns false if the job is
   * running, completed or dead.
   */
  async cancel(id: string, options: RemoveOptions = {}): Promise<boolean> {
    return (await this.admin.cancel([id], options))[0]!;
  }

  /** Reports progress to callers awaiting the result. Returns false if the lease is lost. */
  async progress(lease: Lease, value: unknown): Promise<boolean> {
    requireLease('progress(lease)', lease);
    const text = JSON.stringify(value) as string | undefined;
    if (text === undefined) throw invalidJobError('progress must be a JSON value');
    return (await this.#steps.run(progress, [lease.id, lease.token, `~${text}`])) === '1';
  }

  /**
   * Returns the results of a job's children in order. With `evenIfChildrenDie`, a missing result is
   * undefined.
   *
   * @throws NoResultError if a child's result could not be stored. A worker does not retry that.
   */
  async childResults<Child = Result>(job: Job<Payload>): Promise<(Child | undefined)[]> {
    const first = job.parts - job.children;
    const parts = Array.from({ length: job.children }, (_, at) =>
      this.parts.get(job.id, first + at),
    );
    return (await Promise.all(parts)).map((part) => decodeChildResult(job.id, part) as Child);
  }

  /** Leases ready jobs. Call ack(), nack() or release() for each, or use a JobWorker instead. */
  lease(options: LeaseOptions = {}): Promise<Job<Payload>[]> {
    return this[LEASE_WITHIN](options, null);
  }

  /** Like lease(). The HTTP API holds `room` for the jobs during each attempt, but not in between. */
  async [LEASE_WITHIN](options: LeaseOptions, room: LeaseRoom | null): Promise<Job<Payload>[]> {
    const { clock } = this.#options;
    requireOptions('E_JOB', 'lease(options)', options, LEASE_KINDS);
    const max = integer('max', options.max ?? 1, 1, 1_000);
    const { maxBytes } = options;
    if (maxBytes !== undefined) integer('maxBytes', maxBytes, 1, Number.MAX_SAFE_INTEGER);
    const leaseMs = integer('leaseMs', options.leaseMs ?? 30_000, 1, LEASE_MS_MAX);
    const deadline = clock.monotonic() + integer('waitMs', options.waitMs ?? 0, 0, LEASE_MS_MAX);
    // The first job may exceed `maxBytes`.
    const bytesMax = Math.min(max * DATA_BYTES_MAX, Math.max(maxBytes ?? Infinity, DATA_BYTES_MAX));
    for (;;) {
      if (room !== null) await room.reserve(bytesMax);
      const { jobs, dueMs } = await this.#leases.ask({
        max,
        maxBytes,
        leaseMs,
        caller: 'once',
      });
      if (jobs.length > 0) return jobs as Job<Payload>[];
      room?.release();
      // The script spent its work budget on throttled groups or due jobs, so call it again.
      if (dueMs === 0) continue;
      const left = deadline - clock.monotonic();
      if (left <= 0 || options.signal?.aborted || this.#closeController.signal.aborted) return [];
      await this.#wakeUps.wait(left, Number.isFinite(dueMs) ? dueMs : left, options.signal);
    }
  }

  /** Extends a lease to `leaseMs` from now. Returns false if the lease is lost. */
  async extend(lease: Lease, leaseMs: number): Promise<boolean> {
    requireLease('extend(lease)', lease);
    return this.#extend(lease, leaseMs);
  }

  /** Completes a job and stores `result` if it is wanted. Returns false if the lease is lost. */
  ack(lease: Lease, result?: Result): Promise<boolean> {
    const error = leaseError('ack(lease)', lease);
    if (error !== null) return Promise.reject(error);
    const withheld = this.openLeases.withheldResult(lease);
    this.openLeases.delete(lease);
    const send = (text: string | null): Promise<boolean> => this.#ackBatch.add({ lease, text });
    if (result !== undefined) return send(encodeResult(result));
    if (withheld === undefined) return send(null);
    // The store refuses the first ack if a flow has adopted the job and needs its result.
    return send(WITHHELD).then((isAcked) => isAcked || send(encodeResult(withheld)));
  }

  /**
   * Fails an attempt. Returns `retry` if the job will run again, `dead` if it was dead-lettered, or
   * `lost` if the lease is lost.
   */
  async nack(lease: Lease, failure: Failure<Payload>): Promise<'retry' | 'dead' | 'lost'> {
    if (typeof failure?.reason !== 'string') {
      throw invalidJobError(
        'nack(lease, failure) expects a failure such as { reason: error.message }',
      );
    }
    requireLease('nack(lease)', lease);
    requireOptions('E_JOB', 'nack(lease, failure)', failure, FAILURE_KINDS);
    const { backoffMs, backoffMaxMs, random } = this.#options;
    const { delayMs, dead = false, held = false } = failure;
    if (held && !dead) return this.#endLease(lease, 'retry', [HELD_UNTIL, HELD_UNTIL, 1], failure);
    const delay =
      delayMs === undefined
        ? [backoffMs, backoffMaxMs, 0.9 + 0.2 * random()]
        : [integer('delayMs', delayMs, 0, DELAY_MS_MAX), delayMs, 1];
    return this.#endLease(lease, dead ? 'dead' : 'retry', delay, failure);
  }

  /** Requeues a job without using up an attempt. Returns false if the lease is lost. */
  release(lease: Lease): Promise<boolean>;
  async release(lease: Lease, options?: unknown): Promise<boolean> {
    requireNoOptions('E_JOB', 'release(lease)', options);
    requireLease('release(lease)', lease);
    return (await this.#endLease(lease, 'release', [0, 0, 1], { reason: '' })) !== 'lost';
  }

  /** Makes a waiting worker of this process look for jobs now, along with this turn's acks. */
  wakeWorker(): void {
    this.#wakeUps.call();
  }

  get clock(): Clock {
    return this.#options.clock;
  }

  get resultMs(): number {
    return this.#options.resultMs;
  }

  /** Creates the job source of a JobWorker. */
  feed(): JobFeed<Payload> {
    return new JobFeed({
      leases: this.#leases,
      wakeUps: this.#wakeUps,
      clock: this.#options.clock,
      closing: this.#closeController.signal,
      isAcking: () => !this.#ackBatch.isEmpty,
    });
  }

  /** Creates the heartbeat that lists a worker in `admin.workers()`. */
  presence(name: string): Presence {
    return new Presence(this.#store, this.#keys, this.#options.clock, name);
  }

  /**
   * Deletes the queue with its jobs and settings. With `onlyEmpty`, returns false instead if the
   * queue has jobs. The next enqueue recreates the queue.
   */
  async delete(options: { onlyEmpty?: boolean } = {}): Promise<boolean> {
    const kinds = { onlyEmpty: aBoolean };
    requireDeletionOptions('E_JOB', 'delete(options)', options, kinds, 'onlyEmpty');
    const { onlyEmpty = false } = options;
    for (let attempt = 0; attempt < DELETE_ATTEMPTS_MAX; attempt += 1) {
      if (!onlyEmpty) await this.admin.removeAll();
      // Unregister first, so that a concurrent enqueue registers the queue again.
      await this.#store.command('srem', `${this.#options.prefix}queues`, this.name);
      if ((await this.#steps.run(drop, [])) === '1') {
        await this.#store.command('del', this.#keys.workers);
        return true;
      }
      await this.#producer.register(true);
      if (onlyEmpty) return false;
    }
    throw invalidJobError(`queue ${this.name} keeps receiving jobs; stop its producers first`);
  }

  /** Aborted when the queue is closed. */
  get closing(): AbortSignal {
    return this.#closeController.signal;
  }

  /**
   * Cancels waits and schedules, and closes blocking connections. Workers take no more jobs. The
   * store stays open.
   */
  close(): void {
    this.#closeController.abort();
    this.#wakeUps.close();
    this.#results.close();
    this.events.close();
  }

  /** For move.ts. Not part of the public API. */
  get [MOVE_TARGET](): Pick<JobProducer, 'enqueueCopy' | 'deleteReceipts'> {
    return this.#producer;
  }

  /** Batches are timed by `timing`, by default per turn. */
  [VIA](view: JobStore, timing = perTurnTiming(this.clock)): QueueCalls {
    const options = this.#options;
    const keys = this.#keys;
    const store = callPathOf(view).within(options.timeoutMs);
    const steps = new QueueSteps(store, keys, options.clock, options);
    const parts = { name: this.name, store, steps, keys, options, timing: timing.writes };
    const producer = new JobProducer({ ...parts, wakeWorker: () => false });
    return {
      enqueue: (job) => producer.enqueue(job),
      extend: leaseExtender(steps, timing.writes),
      admin: new QueueAdmin({ store, keys, steps, register: () => producer.register(true) }),
    };
  }

  async #ack(jobs: readonly CompletedJob[]): Promise<boolean[]> {
    if (jobs.length > 1 && new Set(jobs.map(({ lease }) => lease.id)).size < jobs.length) {
      return (await Promise.all(jobs.map((job) => this.#ack([job])))).flat();
    }
    const runs: { token: string; keys: number; ids: string[] }[] = [];
    const keys: string[] = [];
    const results: string[] = [];
    for (const { lease, text } of jobs) {
      if (text !== null) results.push(lease.id, text);
      const own = this.#keys.of(lease);
      keys.push(...own);
      const last = runs.at(-1);
      if (last?.token === lease.token && last.keys === own.length) last.ids.push(lease.id);
      else runs.push({ token: lease.token, keys: own.length, ids: [lease.id] });
    }
    const args = runs.flatMap((run) => [run.token, run.keys, run.ids.length, ...run.ids]);
    if (results.length > 0) args.push('', ...results);
    return this.#steps.ack(
      args,
      keys,
      jobs.map(({ lease }) => lease),
    );
  }

  async #endLease(
    lease: Lease & Partial<Job>,
    what: 'retry' | 'dead' | 'release',
    delay: readonly number[],
    { reason, stack, data, follower }: Failure,
  ): Promise<'retry' | 'dead' | 'lost'> {
    const { id, token, keepsResult, children } = lease;
    const args = [token, what, ...delay, encodeFailure(reason, stack)];
    args.push(data === undefined ? '' : serializeJobData(data, { keepsResult, children }));
    const next = follower && prepareFollower(follower, this.clock.now(), entropyOf(this.#store));
    this.openLeases.delete({ id, token });
    const reply = await this.#steps.run(
      nack,
      [...args, ...(next?.args ?? [])],
      [this.#keys.job(id), ...(next === undefined ? [] : keysOfNewJob(this.#keys, next))],
      [lease],
    );
    if (reply === '?') throw missingPartError(next?.id ?? '');
    return reply === 'w' ? 'retry' : reply === 'd' ? 'dead' : 'lost';
  }

  /** Loads the data of leased jobs. Jobs with missing or corrupt data are dead-lettered. */
  async #loadJobs(
    token: string,
    ids: readonly string[],
    texts: readonly (string | null)[] | null,
  ): Promise<Job[]> {
    let states: readonly (JobRecord | null)[];
    let data: readonly (StoredData | null)[];
    try {
      states = texts ? readStates(texts) : await loadStates(this.#store, this.#keys, ids);
      data = await loadData(this.#store, this.#keys, ids, states, this.#options.parsePayloads);
    } catch (error) {
      // Release the jobs, so that other workers need not wait for the leases to expire.
      await Promise.allSettled(ids.map((id) => this.release({ id, token })));
      throw error;
    }
    const jobs: Job[] = [];
    for (const [at, id] of ids.entries()) {
      const state = states[at];
      const found = data[at];
      if (state && found) jobs.push(leasedJob(id, token, state, found));
      else await this.#deadLetterCorrupt({ id, token });
    }
    return jobs;
  }

  async #deadLetterCorrupt(lease: Lease): Promise<void> {
    const reason = 'damaged: its data is missing or not what was stored';
    const next = await this.nack(lease, { reason, dead: true });
    // A lost lease means that the job was deleted, not corrupted.
    if (next === 'dead') this.#options.onDamage(lease.id, reason);
  }
}
