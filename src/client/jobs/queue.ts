// A queue of jobs in the store: producers add jobs, workers lease them. Each call is one atomic
// step (scripts.ts). Calls of the same turn of the event loop travel together.
//
// Every job is done at least once. It is done twice only if a lease ends before its holder has
// acknowledged: because the holder died, or because it took longer than the lease.

import { setMaxListeners } from 'node:events';
import { OperationalError } from '../../base/errors.js';
import {
  aFunction,
  anObject,
  aText,
  checkOptions,
  numberFrom,
  type OptionKinds,
} from '../../base/options.js';
import { type Clock, systemClock } from '../../platform/clock.js';
import { unlessAborted } from '../../platform/deadline.js';
import { systemEntropy } from '../../platform/entropy.js';
import { argsOf, change, type JobChanges } from './change.js';
import { EventFeed } from './event-feed.js';
import { JobEvents } from './events.js';
import { writeEvenIfFull } from './full-store.js';
import { eachTurn, type QueueTiming } from './group-commit.js';
import {
  DELAY_MS_MAX,
  dataOf,
  integer,
  invalid,
  type Job,
  type JobData,
  type Lease,
  lineOf,
  type NewJob,
  type PreparedJob,
  prepare,
  prepareAll,
  type StoredData,
  stepsOf,
  tooLarge,
  word,
} from './job.js';
import { JobFeed } from './job-feed.js';
import { QueueKeys } from './keys.js';
import { OpenLeases } from './open-leases.js';
import { JobParts } from './parts.js';
import { Presence } from './presence.js';
import { QueueAdmin } from './queue-admin.js';
import { queueName } from './queue-names.js';
import { type JobRecord, loadData, loadStates, readStates } from './records.js';
import { JobResults, type ResultOptions, resultOf, textOf } from './results.js';
import { drop, enqueue, enqueueEvenIfFull, extend, nack, progress } from './scripts.js';
import { SharedLeases } from './shared-leases.js';
import { JobSlots } from './slots.js';
import { Batch, QueueSteps, type StepOptions } from './steps.js';
import { answering, type JobStore } from './store.js';
import { WakeUps } from './wake-ups.js';

export interface QueueOptions extends StepOptions {
  /** Start of all keys. */
  readonly prefix: string;
  /** How long idempotency keys are remembered. */
  readonly idempotencyMs: number;
  /** Delay after the first failure. It doubles with each further one, up to `backoffMaxMs`. */
  readonly backoffMs: number;
  readonly backoffMaxMs: number;
  /** How long the results of jobs are kept that ask for it; an hour by default. */
  readonly resultMs?: number;
  readonly clock: Clock;
  readonly random: () => number;
}

export interface AddOptions {
  /** Ends the wait for the store. */
  readonly signal?: AbortSignal;
  /** Adds the job even if the store is out of memory. For a job that replaces a finished one. */
  readonly evenIfFull?: boolean;
}

export interface LeaseOptions {
  /** Most jobs; 1 by default. */
  readonly max?: number;
  /** Time after which the jobs are given to somebody else; 30 s by default. */
  readonly leaseMs?: number;
  /** How long to wait for the first job; not at all by default. */
  readonly waitMs?: number;
  /** Ends the wait. */
  readonly signal?: AbortSignal;
}

export interface Failure<Payload = unknown> {
  readonly reason: string;
  /** Instead of the backoff of the queue. */
  readonly delayMs?: number;
  /** No further attempt. */
  readonly dead?: boolean;
  /** What the job has from now on. */
  readonly data?: JobData<Payload>;
  /** Added in the same step, so that it is neither lost nor added twice. */
  readonly follower?: Omit<NewJob<Payload>, 'idempotencyKey'>;
}

/** The queue accepts no more jobs for a moment, since its limit says so. */
export class EnqueueLimited extends OperationalError {
  readonly retryAfterMs: number;

  constructor(queue: string, retryAfterMs: number) {
    super(
      'E_JOB_LIMIT',
      `queue ${queue} has reached its rate limit; retry after ${retryAfterMs} ms`,
    );
    this.retryAfterMs = retryAfterMs;
  }
}

const DEFAULTS: Required<QueueOptions> = {
  prefix: 'helios:jobs:',
  timeoutMs: 10_000,
  idempotencyMs: 86_400_000,
  backoffMs: 1_000,
  backoffMaxMs: 600_000,
  resultMs: 3_600_000,
  onDamage: () => {},
  clock: systemClock,
  random: () => systemEntropy.seed48() / 2 ** 48,
};

function partMissing(id: string): OperationalError {
  return new OperationalError('E_JOB_PART', `job ${id}: one of its parts is not in the store`);
}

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

/** A job that is done, and the text of its result. */
interface Ended {
  readonly lease: Lease;
  readonly text: string | null;
}

const KINDS: OptionKinds<QueueOptions> = {
  prefix: aText,
  timeoutMs: numberFrom(1),
  idempotencyMs: numberFrom(1),
  backoffMs: numberFrom(0),
  backoffMaxMs: numberFrom(0),
  resultMs: numberFrom(1, DELAY_MS_MAX),
  onDamage: aFunction,
  clock: anObject,
  random: aFunction,
};

export const LEASE_MS_MAX = 86_400_000;
/** The first byte of a text that says why there is no result. */
const REFUSED = '!'.charCodeAt(0);
/** While others add jobs, a queue cannot be deleted. */
const DELETIONS_MAX = 10;

/**
 * `Payload`: what its jobs have. `Result`: what the handlers of its workers return. Both are only
 * for the compiler.
 */
export class JobQueue<Payload = unknown, Result = unknown> {
  readonly name: string;
  readonly admin: QueueAdmin<Payload>;
  readonly parts: JobParts;
  /** What happens to the jobs, whoever adds and does them. */
  readonly events: JobEvents<Result>;
  /** The times of repeated jobs, for JobSchedule. */
  readonly slots: JobSlots;
  /** For JobWorker. */
  readonly openLeases = new OpenLeases();
  readonly #options: Required<QueueOptions>;
  readonly #store: JobStore;
  readonly #keys: QueueKeys;
  readonly #steps: QueueSteps;
  readonly #leases: SharedLeases;
  readonly #wakeUps: WakeUps;
  readonly #results: JobResults;
  readonly #added: Batch<PreparedJob, string>;
  readonly #acked: Batch<Ended, boolean>;
  readonly #extended: Batch<readonly [Lease, number], boolean>;
  #listed: Promise<unknown> | null = null;
  readonly #closing = new AbortController();

  constructor(
    store: JobStore,
    name: string,
    options: Partial<QueueOptions> = {},
    timing?: QueueTiming,
  ) {
    this.name = queueName(name);
    // Each schedule listens, and Node.js warns above 10 listeners.
    setMaxListeners(0, this.#closing.signal);
    const own = store.clock === undefined ? {} : { clock: store.clock };
    this.#options = { ...DEFAULTS, ...own, ...checkOptions('E_JOB', options, KINDS) };
    const { prefix, clock, timeoutMs } = this.#options;
    const { writes, leases, blockDelayMs } = timing ?? eachTurn(clock);
    this.#store = answering(store, timeoutMs, clock);
    this.#keys = new QueueKeys(prefix, name);
    this.#steps = new QueueSteps(this.#store, this.#keys, clock, this.#options);
    this.#leases = new SharedLeases(this.#steps, leases, (...found) => this.#load(...found));
    this.#wakeUps = new WakeUps(store, this.#keys.named('wake'), clock, blockDelayMs);
    this.#added = new Batch(
      writes,
      (jobs) => this.#enqueue(jobs),
      (job) => job.size,
    );
    this.#acked = new Batch(writes, (jobs) => this.#ack(jobs));
    this.#extended = new Batch(writes, (extensions) =>
      this.#steps.each(
        extend,
        extensions.flatMap(([{ id, token }, ms]) => [id, token, ms]),
      ),
    );
    const feed = new EventFeed(this.#store, this.#keys, clock);
    this.#results = new JobResults(this.#store, this.#keys, clock, feed);
    this.events = new JobEvents(this.#store, this.#keys, clock);
    const list = (): Promise<unknown> => (this.#listed ??= this.#list());
    const enlist = (): Promise<unknown> => this.#store.command('sadd', `${prefix}schedules`, name);
    this.slots = new JobSlots(this.#store, this.#steps, this.#keys, list, enlist);
    this.parts = new JobParts(this.#store, this.#keys);
    this.admin = new QueueAdmin(this.#store, this.#keys, this.#steps);
  }

  /**
   * Resolves with the id of the job, or of the one that has its idempotency key. Rejects with E_JOB
   * if the job is not valid, and with EnqueueLimited. An aborted `signal` ends the wait; the job
   * may be there all the same, unless it was aborted before.
   */
  async enqueue(job: NewJob<Payload>, { signal, evenIfFull }: AddOptions = {}): Promise<string> {
    signal?.throwIfAborted();
    const { clock, resultMs } = this.#options;
    const jobs = prepareAll(job, clock.now(), resultMs);
    const [own] = jobs as [PreparedJob];
    const adding =
      jobs.length === 1 && !evenIfFull
        ? this.#added.add(own)
        : this.#enqueue(jobs, { isWhole: true, evenIfFull }).then(([first]) => first!);
    return this.#idOf(own, await unlessAborted(adding, signal));
  }

  /**
   * Adds jobs in steps of up to 1,000, each of which adds all of its jobs or none. Resolves with
   * their ids, as enqueue() does. Give them ids if you may have to repeat this.
   */
  async enqueueAll(
    jobs: readonly NewJob<Payload>[],
    { signal, evenIfFull }: AddOptions = {},
  ): Promise<string[]> {
    const { clock, resultMs } = this.#options;
    const families = jobs.map((job) => prepareAll(job, clock.now(), resultMs));
    const ids: string[] = [];
    for (const step of stepsOf(families)) {
      signal?.throwIfAborted();
      const words = await unlessAborted(
        this.#enqueue(step.flat(), { isWhole: true, evenIfFull }),
        signal,
      );
      let at = 0;
      for (const family of step) {
        ids.push(this.#idOf(family[0]!, words[at]!));
        at += family.length;
      }
    }
    return ids;
  }

  /**
   * What the handler of a job returned that was added with `keepResult`. Rejects with NoResult if
   * the job dies or is deleted, or has not ended in time.
   */
  async result(id: string, options: ResultOptions = {}): Promise<Result> {
    return (await this.#results.wait(id, options)) as Result;
  }

  /** Changes a job that waits for a worker. False if it does not: it runs, has ended or died. */
  async change(id: string, changes: JobChanges<Payload>): Promise<boolean> {
    const key = this.#keys.job(word('id', id));
    const reply = Number(await this.#steps.run(change, argsOf(changes), [key]));
    if (reply > 1) throw tooLarge(reply);
    return reply === 1;
  }

  /** Deletes a job that waits for a worker. False if it does not. */
  async cancel(id: string): Promise<boolean> {
    return (await this.admin.cancel([id]))[0]!;
  }

  /** Tells who waits for the result how far the job is. False if the lease is lost. */
  async progress(lease: Lease, value: unknown): Promise<boolean> {
    const text = JSON.stringify(value) as string | undefined;
    if (text === undefined) throw invalid('progress must be a JSON value');
    return (await this.#steps.run(progress, [lease.id, lease.token, `~${text}`])) === '1';
  }

  /** What the children of a job returned, in their order; undefined for one that died. */
  async childResults<Child = Result>(job: Job<Payload>): Promise<(Child | undefined)[]> {
    const first = job.parts - job.children;
    const parts = Array.from({ length: job.children }, (_, at) =>
      this.parts.get(job.id, first + at),
    );
    return (await Promise.all(parts)).map((text) =>
      text === null || text[0] === REFUSED ? undefined : (resultOf(job.id, String(text)) as Child),
    );
  }

  async lease(options: LeaseOptions = {}): Promise<Job<Payload>[]> {
    const { clock } = this.#options;
    const max = integer('max', options.max ?? 1, 1, 1_000);
    const leaseMs = integer('leaseMs', options.leaseMs ?? 30_000, 1, LEASE_MS_MAX);
    const deadline = clock.monotonic() + integer('waitMs', options.waitMs ?? 0, 0, LEASE_MS_MAX);
    for (;;) {
      const { jobs, dueMs } = await this.#leases.ask({ max, leaseMs, keepsWatching: false });
      if (jobs.length > 0) return jobs as Job<Payload>[];
      // The step was used up by groups at their limits, or by jobs that had to be moved.
      if (dueMs === 0) continue;
      const left = deadline - clock.monotonic();
      if (left <= 0 || options.signal?.aborted || this.#closing.signal.aborted) return [];
      await this.#wakeUps.wait(left, Number.isFinite(dueMs) ? dueMs : left, options.signal);
    }
  }

  /** False if the lease is lost: it has ended, and the job may have been given to somebody else. */
  extend(lease: Lease, leaseMs: number): Promise<boolean> {
    return this.#extended.add([lease, integer('leaseMs', leaseMs, 1, LEASE_MS_MAX)]);
  }

  /**
   * The job is done. `result` is for those who wait for it, if the job keeps its result. False if
   * the lease is lost.
   */
  ack(lease: Lease, result?: Result): Promise<boolean> {
    this.openLeases.delete(lease);
    return this.#acked.add({ lease, text: result === undefined ? null : textOf(result) });
  }

  /**
   * The attempt has failed. Resolves with what follows: another attempt, or none because this was
   * the last one.
   */
  async nack(lease: Lease, failure: Failure<Payload>): Promise<'retry' | 'dead' | 'lost'> {
    const { backoffMs, backoffMaxMs, random } = this.#options;
    const { delayMs, dead = false } = failure;
    const delay =
      delayMs === undefined
        ? [backoffMs, backoffMaxMs, 0.9 + 0.2 * random()]
        : [integer('delayMs', delayMs, 0, DELAY_MS_MAX), delayMs, 1];
    return this.#giveBack(lease, dead ? 'dead' : 'retry', delay, failure);
  }

  /** Gives the job back. The attempt does not count. False if the lease is lost. */
  async release(lease: Lease): Promise<boolean> {
    return (await this.#giveBack(lease, 'release', [0, 0, 1], { reason: '' })) !== 'lost';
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

  /** For JobWorker. */
  feed(): JobFeed<Payload> {
    return new JobFeed({
      leases: this.#leases,
      wakeUps: this.#wakeUps,
      clock: this.#options.clock,
      closing: this.#closing.signal,
      isAcking: () => !this.#acked.isEmpty,
    });
  }

  /** For a worker that tells operators who it is. */
  presence(name: string): Presence {
    return new Presence(this.#store, this.#keys, this.#options.clock, name);
  }

  /**
   * Deletes the queue with its jobs and settings. Resolves with false if it has jobs and only an
   * empty one is to be deleted. It is there again with the next job that somebody adds.
   */
  async delete({ onlyEmpty = false } = {}): Promise<boolean> {
    for (let attempt = 0; attempt < DELETIONS_MAX; attempt += 1) {
      if (!onlyEmpty) await this.admin.removeAll();
      // A job that is added from here on puts the queue into the list again.
      await this.#store.command('srem', `${this.#options.prefix}queues`, this.name);
      if ((await this.#steps.run(drop, [])) === '1') {
        await this.#store.command('del', this.#keys.workers);
        return true;
      }
      await this.#list(true);
      if (onlyEmpty) return false;
    }
    throw invalid(`queue ${this.name} keeps receiving jobs; stop its producers first`);
  }

  /** Aborted when the queue is closed. */
  get closing(): AbortSignal {
    return this.#closing.signal;
  }

  /** Ends all waits and schedules, and closes the connections that wait. */
  close(): void {
    this.#closing.abort();
    this.#wakeUps.close();
    this.#results.close();
    this.events.close();
  }

  #idOf({ id }: PreparedJob, word: string): string {
    if (word === '+') return id;
    if (word === '?') throw partMissing(id);
    if (word.startsWith('!')) throw new EnqueueLimited(this.name, Number(word.slice(1)));
    return word;
  }

  /** `isWhole`: all or none. */
  async #enqueue(
    jobs: readonly PreparedJob[],
    {
      isWhole = false,
      evenIfFull = false,
    }: { isWhole?: boolean; evenIfFull?: boolean | undefined } = {},
  ): Promise<string[]> {
    // Before the first job, so that no queue with jobs is missing in the list.
    await (evenIfFull ? this.#list(true) : (this.#listed ??= this.#list()));
    const args = [this.#options.idempotencyMs, ...jobs.flatMap((job) => job.args)];
    if (isWhole) args.push('all');
    const keys = jobs.flatMap((job) => this.#keysOf(job));
    // A worker of this process that waits gets its job in the same step.
    const isTaken = !evenIfFull && jobs.some(({ isReady }) => isReady) && this.#wakeUps.call();
    const adding = isTaken
      ? this.#steps.handOver(args, keys)
      : this.#steps.run(evenIfFull ? enqueueEvenIfFull : enqueue, args, keys);
    const words = (await adding).split(' ');
    // Somebody may have deleted it since it was listed.
    if (words.length > jobs.length) await this.#list(true);
    return words;
  }

  async #list(evenIfFull = false): Promise<void> {
    const key = `${this.#options.prefix}queues`;
    try {
      if (evenIfFull) await writeEvenIfFull(this.#store, 'sadd', key, this.name);
      else await this.#store.command('sadd', key, this.name);
    } catch (error) {
      this.#listed = null;
      throw error;
    }
  }

  #keysOf({ idempotencyKey: key, ...job }: PreparedJob): string[] {
    const keys = this.#keys.of(job);
    return key === undefined ? keys : [...keys, this.#keys.idempotency(key)];
  }

  async #ack(jobs: readonly Ended[]): Promise<boolean[]> {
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
    return this.#steps.ack(args, keys);
  }

  async #giveBack(
    { id, token, keepsResult, children }: Lease & Partial<Job>,
    what: 'retry' | 'dead' | 'release',
    delay: readonly number[],
    { reason, data, follower }: Failure,
  ): Promise<'retry' | 'dead' | 'lost'> {
    const args = [token, what, ...delay, lineOf(reason)];
    args.push(data === undefined ? '' : dataOf(data, { keepsResult, children }));
    const next = follower && prepare(follower, this.#options.clock.now());
    this.openLeases.delete({ id, token });
    const reply = await this.#steps.run(
      nack,
      [...args, ...(next?.args ?? [])],
      [this.#keys.job(id), ...(next === undefined ? [] : this.#keysOf(next))],
    );
    if (reply === '?') throw partMissing(next?.id ?? '');
    return reply === 'w' ? 'retry' : reply === 'd' ? 'dead' : 'lost';
  }

  /** The leased jobs with their data. Those without are set aside. */
  async #load(
    token: string,
    ids: readonly string[],
    texts: readonly (string | null)[] | null,
  ): Promise<Job[]> {
    let states: readonly (JobRecord | null)[];
    let data: readonly (StoredData | null)[];
    try {
      states = texts ? readStates(texts) : await loadStates(this.#store, this.#keys, ids);
      data = await loadData(this.#store, this.#keys, ids, states);
    } catch (error) {
      // Nobody holds them, and others must not wait until the leases end.
      await Promise.allSettled(ids.map((id) => this.release({ id, token })));
      throw error;
    }
    const jobs: Job[] = [];
    for (const [at, id] of ids.entries()) {
      const state = states[at];
      const found = data[at];
      if (state && found) jobs.push(leasedJob(id, token, state, found));
      else await this.#setAside({ id, token });
    }
    return jobs;
  }

  async #setAside(lease: Lease): Promise<void> {
    const reason = 'damaged: its data is missing or not what was stored';
    const next = await this.nack(lease, { reason, dead: true });
    // Otherwise somebody has removed the job.
    if (next === 'dead') this.#options.onDamage(lease.id, reason);
  }
}
