// What operators change of a queue: its jobs, dead letters, limits, pause.

import { integer, invalid, word } from './job.js';
import type { QueueKeys } from './keys.js';
import { type JobState, QueueView } from './queue-view.js';
import { loadStates } from './records.js';
import { eachJob } from './repair.js';
import { configure, hold, remove, retry } from './scripts.js';
import type { QueueSteps } from './steps.js';
import type { JobStore } from './store.js';

export interface Limits {
  /** Most jobs that are leased at the same time. */
  readonly concurrency?: number;
  /** A full bucket has `capacity` jobs, and `perSecond` are added. */
  readonly rate?: { readonly capacity: number; readonly perSecond: number };
}

/**
 * What a limit is about: leases of the whole queue, of each group without limits of its own, of one
 * group; or the jobs that are added.
 */
export type Scope = 'queue' | 'groups' | 'enqueue' | { readonly group: string };

const STEP_JOBS = 500;
/** Dead jobs that are changed at the same time, in several steps. */
const PAGE_JOBS = 4 * STEP_JOBS;

export class QueueAdmin<Payload = unknown> extends QueueView<Payload> {
  readonly #steps: QueueSteps;

  constructor(store: JobStore, keys: QueueKeys, steps: QueueSteps) {
    super(store, keys);
    this.#steps = steps;
  }

  /** Removes jobs, also leased ones. Resolves with whether each was there. */
  remove(ids: readonly string[]): Promise<boolean[]> {
    return this.#each(ids, (some) => this.#remove(some, 'wld'));
  }

  /** Removes jobs that wait for a worker: ready, delayed and held ones. */
  cancel(ids: readonly string[]): Promise<boolean[]> {
    return this.#each(ids, (some) => this.#remove(some, 'w'));
  }

  /**
   * Changes all jobs that are in a place now, some at a time. `change` tells for each whether it
   * has left the place. Resolves with their number.
   */
  async eachIn(
    place: JobState,
    change: (ids: readonly string[]) => Promise<readonly boolean[]>,
  ): Promise<number> {
    const { [place]: total } = await this.stats();
    let count = 0;
    let left = 0;
    while (count + left < total) {
      const limit = Math.min(STEP_JOBS, total - count - left);
      const ids = await this.ids(place, { offset: left, limit });
      if (ids.length === 0) break;
      const changed = (await change(ids)).filter(Boolean).length;
      count += changed;
      left += ids.length - changed;
    }
    return count;
  }

  /** Removes the jobs that are there now. */
  removeAll(): Promise<void> {
    return eachJob(this.store, this.keys, (ids) => this.remove(ids));
  }

  /** Makes dead and delayed jobs ready now. Dead ones get all their attempts again. */
  retry(ids: readonly string[]): Promise<boolean[]> {
    return this.#each(ids, (some) => this.#steps.each(retry, ['dw', ...some]));
  }

  /** Makes only delayed jobs ready now. */
  hurry(ids: readonly string[]): Promise<boolean[]> {
    return this.#each(ids, (some) => this.#steps.each(retry, ['w', ...some]));
  }

  /** Makes dead, delayed and held jobs ready now. Dead ones get all their attempts again. */
  runNow(ids: readonly string[]): Promise<boolean[]> {
    return this.#each(ids, (some) => this.#steps.each(retry, ['dwh', ...some]));
  }

  /** Keeps ready and delayed jobs from workers until they are released. */
  hold(ids: readonly string[]): Promise<boolean[]> {
    return this.#each(ids, (some) => this.#steps.each(hold, some));
  }

  /** Makes held jobs ready. */
  release(ids: readonly string[]): Promise<boolean[]> {
    return this.#each(ids, (some) => this.#steps.each(retry, ['h', ...some]));
  }

  /** Makes all jobs ready that are dead now. Resolves with their number. */
  retryDead(): Promise<number> {
    return this.#allDead(0, (ids) => this.retry(ids));
  }

  /** Removes jobs that are dead. */
  purge(ids: readonly string[]): Promise<boolean[]> {
    return this.#each(ids, (some) => this.#remove(some, 'd'));
  }

  /** Deletes the jobs that have been dead for longer. Resolves with their number. */
  purgeDead({ olderThanMs = 0 } = {}): Promise<number> {
    return this.#allDead(olderThanMs, (ids) => this.purge(ids));
  }

  /** Jobs are still accepted, but not leased. */
  async pause(): Promise<void> {
    await this.#steps.run(configure, ['paused', '1', '']);
  }

  async resume(): Promise<void> {
    await this.#steps.run(configure, ['paused', '0', '']);
  }

  /** Null removes the limits. Those of leases hold back no job of another group. */
  async limit(scope: Scope, limits: Limits | null): Promise<void> {
    const group = typeof scope === 'object' ? word('group', scope.group) : '';
    await this.#steps.run(configure, [
      fieldOf(scope),
      limits === null ? '' : textOf(limits),
      group,
    ]);
  }

  async limits(scope: Scope): Promise<Limits | null> {
    const field = fieldOf(scope);
    const text = (await this.store.command('hget', this.keys.named('settings'), field)) as
      | string
      | null;
    const [concurrency, capacity, perSecond] = (text ?? '').split(' ').map(Number);
    if (text === null) return null;
    return {
      ...(Number.isNaN(concurrency) ? {} : { concurrency: concurrency! }),
      ...(Number.isNaN(capacity) ? {} : { rate: { capacity: capacity!, perSecond: perSecond! } }),
    };
  }

  /** `places`: those of the scripts; l for leased. */
  async #remove(ids: readonly string[], places: string): Promise<boolean[]> {
    const states = await loadStates(this.store, this.keys, ids);
    const keys = ids.map((id, at) => this.keys.of({ id, parts: states[at]?.job.parts ?? 0 }));
    const digits = keys.flatMap((group) => group.map((_, at) => (at === 0 ? '1' : '0')));
    return this.#steps.each(remove, [places, ...digits], keys.flat());
  }

  async #each(
    ids: readonly string[],
    run: (some: readonly string[]) => Promise<boolean[]>,
  ): Promise<boolean[]> {
    for (const id of ids) word('id', id);
    const steps: Promise<boolean[]>[] = [];
    for (let at = 0; at < ids.length; at += STEP_JOBS) {
      steps.push(run(ids.slice(at, at + STEP_JOBS)));
    }
    return (await Promise.all(steps)).flat();
  }

  /** In steps, so that the store is never busy for long. Jobs that die meanwhile stay. */
  async #allDead(
    olderThanMs: number,
    run: (ids: readonly string[]) => Promise<boolean[]>,
  ): Promise<number> {
    const dead = this.keys.named('dead');
    const until = (await this.now()) - olderThanMs;
    let count = 0;
    let left = 0;
    for (;;) {
      const range = ['-inf', until, 'LIMIT', left, PAGE_JOBS];
      const ids = (await this.store.command('zrangebyscore', dead, ...range)) as string[];
      if (ids.length === 0) return count;
      const done = (await run(ids)).filter(Boolean).length;
      count += done;
      left += ids.length - done;
    }
  }
}

function fieldOf(scope: Scope): string {
  if (typeof scope === 'object') return `limit:${scope.group}`;
  return { queue: 'limit:', groups: 'limit: group', enqueue: 'limit: enqueue' }[scope];
}

function textOf({ concurrency, rate }: Limits): string {
  if (concurrency !== undefined) integer('concurrency', concurrency, 0, 1e9);
  if (rate === undefined) return `${concurrency ?? '-'} - -`;
  integer('capacity', rate.capacity, 1, 1e9);
  if (!(rate.perSecond > 0 && rate.perSecond <= 1e9)) {
    throw invalid(`perSecond must be above 0 and at most 1000000000, not ${rate.perSecond}`);
  }
  return `${concurrency ?? '-'} ${rate.capacity} ${rate.perSecond}`;
}
