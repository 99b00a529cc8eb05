// Queue administration: bulk job changes, the dead-letter queue, limits and pausing.

import {
  aBoolean,
  anyValue,
  argumentError,
  type OptionKinds,
  requireDeletionOptions,
  requireFunction,
  requireNoOptions,
  requireNumber,
} from '../../base/library/options.js';
import { checkIdentifier, invalidJobError } from './job.js';
import { JOURNAL, type Journaled } from './journal.js';
import type { QueueKeys } from './keys.js';
import { decodeLimits, encodeLimits, type Limits, limitField, type Scope } from './limits.js';
import { type JobState, QueueView, requireJobState } from './queue-view.js';
import { forEachJobBatch } from './repair.js';
import { configure, hold, remove, retry } from './scripts.js';
import type { QueueSteps } from './steps.js';
import { type JobStore, nullIfDenied } from './store.js';

export interface RemoveOptions {
  /** Also deletes a parent's unfinished descendants that nothing else needs. Default: true */
  readonly withChildren?: boolean | undefined;
}

export interface PurgeOptions {
  /** Deletes only jobs that have been dead for at least this long. Default: 0 */
  readonly olderThanMs?: number;
  /** Also deletes the descendants of dead parents that could still run. Default: false */
  readonly withChildren?: boolean | undefined;
}

export const ONLY_IN = Symbol.for('helios-atlas.only-in');

interface AdminParts {
  readonly store: JobStore;
  readonly keys: QueueKeys;
  readonly steps: QueueSteps;
  /** Adds the queue to the list of all queues. */
  readonly register: () => Promise<void>;
  readonly parsePayloads?: boolean;
}

/** The job states that each method deletes: w waiting, l leased, d dead. */
const DELETED_PLACES = { removeIdle: 'wed', remove: 'wld', cancel: 'w', purge: 'd' } as const;
/** The job states that each method makes ready: d dead, w delayed, h held. */
const READIED_PLACES = { retry: 'dw', hurry: 'w', runNow: 'dwh', release: 'h' } as const;
const JOBS_PER_BATCH = 500;
/** Holding a ready job takes many commands, and the store's other clients wait for the script. */
const STATE_CHANGES_PER_BATCH = 125;

const REMOVE_KINDS: OptionKinds<RemoveOptions> = { withChildren: aBoolean };
const PURGE_KINDS: OptionKinds<PurgeOptions> = { olderThanMs: anyValue, withChildren: aBoolean };

/** A single id would otherwise be read as a list of one-letter ids. */
function requireIds(method: string, ids: readonly string[]): void {
  if (!Array.isArray(ids)) throw argumentError('E_JOB', `${method}(ids)`, ids, 'an array of ids');
}

export class QueueAdmin<Payload = unknown> extends QueueView<Payload> {
  readonly #parts: AdminParts;
  readonly #steps: QueueSteps;
  /** The argument of lua/expected.lua. */
  readonly #expected: string;

  constructor(parts: AdminParts, expected: readonly (JobState | number)[] = []) {
    super(parts.store, parts.keys, parts.parsePayloads);
    this.#parts = parts;
    this.#steps = parts.steps;
    this.#expected = expected.join(' ');
  }

  /**
   * Returns an admin whose changes skip a job unless it is in one of `states`, and a job that
   * has died after `failedUntil`. The script that changes the job checks both. Not part of the
   * public API.
   */
  [ONLY_IN](states: readonly JobState[] | undefined, failedUntil?: number): QueueAdmin<Payload> {
    if (states === undefined) return this;
    return new QueueAdmin(
      this.#parts,
      failedUntil === undefined ? states : [...states, failedUntil],
    );
  }

  /** Removes jobs in any state, including leased. Returns whether each job existed. */
  remove(ids: readonly string[], options: RemoveOptions = {}): Promise<boolean[]> {
    return this.#remove(ids, 'remove', options);
  }

  /** Removes jobs that wait for a worker: ready, delayed and held ones. */
  cancel(ids: readonly string[], options: RemoveOptions = {}): Promise<boolean[]> {
    return this.#remove(ids, 'cancel', options);
  }

  /**
   * Calls `change` on batches of all jobs in a state. `change` returns whether each job left that
   * state. Returns the number of changed jobs.
   */
  async eachIn(
    place: JobState,
    change: (ids: readonly string[]) => Promise<readonly boolean[]>,
  ): Promise<number> {
    requireJobState(place);
    requireFunction('E_JOB', 'eachIn(state, change)', change);
    const { [place]: total } = await this.stats();
    let count = 0;
    let offset = 0;
    for (let seen = 0; seen < total;) {
      const ids = await this.ids(place, { offset, limit: Math.min(JOBS_PER_BATCH, total - seen) });
      if (ids.length === 0) break;
      const done = await change(ids);
      const skipped = ids.filter((_, at) => !done[at]);
      seen += ids.length;
      count += ids.length - skipped.length;
      // A job that was skipped because it has left the state is no longer ahead of the others.
      offset += (await this.outlines(skipped)).filter((job) => job.place === place).length;
    }
    return count;
  }

  /** Whether each job keeps its result or belongs to a flow. `ids` must not be empty. */
  async areAwaited(ids: readonly string[]): Promise<boolean[]> {
    const links = await this.store.command('hmget', this.keys.named('links'), ...ids);
    return (links as readonly (string | null)[]).map((link) => link !== null);
  }

  /** Removes all current jobs. */
  removeAll(): Promise<void>;
  async removeAll(filter?: unknown): Promise<void> {
    requireNoOptions('E_JOB', 'removeAll()', filter);
    return forEachJobBatch(this.store, this.keys, (ids) => this.remove(ids));
  }

  /** Makes dead and delayed jobs ready, and resets the attempts of dead jobs. */
  retry(ids: readonly string[]): Promise<boolean[]>;
  retry(ids: readonly string[], options?: unknown): Promise<boolean[]> {
    return this.#move('retry', ids, options);
  }

  /** Makes delayed jobs ready immediately. */
  hurry(ids: readonly string[]): Promise<boolean[]>;
  hurry(ids: readonly string[], options?: unknown): Promise<boolean[]> {
    return this.#move('hurry', ids, options);
  }

  /** Like retry(), but also releases held jobs. */
  runNow(ids: readonly string[]): Promise<boolean[]>;
  runNow(ids: readonly string[], options?: unknown): Promise<boolean[]> {
    return this.#move('runNow', ids, options);
  }

  /** Keeps ready and delayed jobs, and jobs with an expired lease, from workers until release(). */
  hold(ids: readonly string[]): Promise<boolean[]>;
  hold(ids: readonly string[], options?: unknown): Promise<boolean[]> {
    return this.#move('hold', ids, options);
  }

  /** Ends the hold of jobs. Each is ready again, or delayed if it is not due yet. */
  release(ids: readonly string[]): Promise<boolean[]>;
  release(ids: readonly string[], options?: unknown): Promise<boolean[]> {
    return this.#move('release', ids, options);
  }

  /**
   * Like the method named `change`, but writes journal entries. `removeIdle` spares jobs whose lease
   * is running. Not part of the public API.
   */
  [JOURNAL](
    change: 'hold' | 'release' | 'remove' | 'removeIdle',
    jobs: readonly Journaled[],
  ): Promise<boolean[]> {
    const ids = jobs.map(({ id }) => checkIdentifier('id', id));
    if (change === 'remove' || change === 'removeIdle') return this.#remove(ids, change, {}, jobs);
    // Released mail is tried at once, so its hold drops the time of its next attempt.
    if (change === 'hold') return this.#steps.each(hold, [this.#expected, 0, ...ids], [], jobs);
    return this.#steps.each(retry, [this.#expected, 'h', ...ids], [], jobs);
  }

  /** Retries every job in the dead-letter queue. Returns the number of jobs. */
  retryDead(): Promise<number>;
  async retryDead(filter?: unknown): Promise<number> {
    requireNoOptions('E_JOB', 'retryDead()', filter);
    return this.#changeDeadJobs(0, (ids) => this.retry(ids));
  }

  /** Removes jobs that are dead. */
  purge(ids: readonly string[], options: RemoveOptions = {}): Promise<boolean[]> {
    return this.#remove(ids, 'purge', options);
  }

  /** Deletes jobs that have been dead for at least `olderThanMs`. Returns the number of jobs. */
  async purgeDead(options: PurgeOptions = {}): Promise<number> {
    requireDeletionOptions('E_JOB', 'purgeDead(options)', options, PURGE_KINDS, 'olderThanMs');
    const { olderThanMs = 0, withChildren = false } = options;
    const ageMs = Math.ceil(requireNumber('E_JOB', 'purgeDead({ olderThanMs })', olderThanMs));
    if (ageMs < 0) throw invalidJobError(`olderThanMs is ${ageMs}; expected at least 0`);
    return this.#changeDeadJobs(ageMs, (ids) => this.purge(ids, { withChildren }));
  }

  /** Stops leasing jobs until resume(). Enqueueing still works. Creates a missing queue. */
  pause(): Promise<void>;
  async pause(scope?: unknown): Promise<void> {
    requireNoOptions('E_JOB', 'pause()', scope);
    await this.#steps.run(configure, ['paused', '1', '']);
    // An unlisted queue would hide its pause. A concurrent delete() unlists first, so this is last.
    await this.#parts.register().catch(nullIfDenied);
  }

  resume(): Promise<void>;
  async resume(scope?: unknown): Promise<void> {
    requireNoOptions('E_JOB', 'resume()', scope);
    await this.#steps.run(configure, ['paused', '0', '']);
  }

  /**
   * Sets the limits of a scope, or removes them if null. A throttled group never blocks other
   * groups.
   *
   * @example
   * await queue.admin.limit('groups', { rate: { capacity: 10, perSecond: 10 } });
   */
  async limit(scope: Scope, limits: Limits | null): Promise<void> {
    const field = limitField(scope, 'limit(scope)');
    const group = typeof scope === 'object' ? scope.group : '';
    const text = limits === null ? '' : encodeLimits(limits);
    await this.#steps.run(configure, [field, text, group]);
  }

  async limits(scope: Scope): Promise<Limits | null> {
    const field = limitField(scope, 'limits(scope)');
    const text = await this.store.command('hget', this.keys.named('settings'), field);
    return text === null ? null : decodeLimits(String(text));
  }

  async #move(
    method: keyof typeof READIED_PLACES | 'hold',
    ids: readonly string[],
    options: unknown,
  ): Promise<boolean[]> {
    requireIds(method, ids);
    requireNoOptions('E_JOB', `${method}(ids)`, options);
    return this.#inBatches(ids, STATE_CHANGES_PER_BATCH, (batch) =>
      method === 'hold'
        ? this.#steps.each(hold, [this.#expected, 1, ...batch])
        : this.#steps.each(retry, [this.#expected, READIED_PLACES[method], ...batch]),
    );
  }

  async #remove(
    ids: readonly string[],
    method: keyof typeof DELETED_PLACES,
    options: RemoveOptions,
    jobs?: readonly Journaled[],
  ): Promise<boolean[]> {
    requireIds(method, ids);
    requireDeletionOptions('E_JOB', `${method}(options)`, options, REMOVE_KINDS);
    const args = [
      this.#expected,
      DELETED_PLACES[method],
      options.withChildren === false ? '0' : '1',
    ];
    // A batch may remove the jobs of another batch, as descendants.
    const removed = new Set(
      await this.#inBatches(ids, JOBS_PER_BATCH, (batch) => this.#removeBatch(batch, args, jobs)),
    );
    return ids.map((id) => removed.delete(id));
  }

  /** Returns the ids of the removed jobs, including descendants. */
  async #removeBatch(
    ids: readonly string[],
    args: readonly string[],
    jobs?: readonly Journaled[],
  ): Promise<string[]> {
    const removed: string[][] = [];
    for (let keys = ids.map((id) => this.keys.job(id)); keys.length > 0;) {
      const [handled, ...found] = (await this.#steps.run(remove, args, keys, jobs)).split(' ');
      removed.push(found);
      keys = keys.slice(Number(handled));
    }
    return removed.flat();
  }

  /** Batches that arrive together would run back to back, and keep other clients waiting. */
  async #inBatches<T>(
    ids: readonly string[],
    size: number,
    run: (batch: readonly string[]) => Promise<T[]>,
  ): Promise<T[]> {
    for (const id of ids) checkIdentifier('id', id);
    const results: T[][] = [];
    for (let at = 0; at < ids.length; at += size) {
      results.push(await run(ids.slice(at, at + size)));
    }
    return results.flat();
  }

  /** Works in pages so that the store is never blocked for long. Skips newly dead jobs. */
  async #changeDeadJobs(
    olderThanMs: number,
    run: (ids: readonly string[]) => Promise<boolean[]>,
  ): Promise<number> {
    const dead = this.keys.named('dead');
    const until = (await this.now()) - olderThanMs;
    let count = 0;
    let left = 0;
    for (;;) {
      const range = ['-inf', until, 'LIMIT', left, JOBS_PER_BATCH];
      const ids = (await this.store.command('zrangebyscore', dead, ...range)) as string[];
      if (ids.length === 0) return count;
      const done = (await run(ids)).filter(Boolean).length;
      count += done;
      left += ids.length - done;
    }
  }
}
