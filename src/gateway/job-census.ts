// Keeps the statistics of all job queues for the dashboards that poll them. A refresh reads only
// the queues that were written, and those whose counts have changed with time.

import { QueueKeys } from '../client/jobs/keys.js';
import {
  displayName,
  queueName,
  type StatsOrProblem,
  statsOrProblem,
} from '../client/jobs/queue-names.js';
import { QueueView } from '../client/jobs/queue-view.js';
import type { Clock, Timer } from '../platform/time/clock.js';
import { type QueueSource, QueueWatch } from './queue-watch.js';

/** Idle timeout after which the census removes its keyspace listener. */
const UNUSED_MS_MAX = 300_000;

export interface CountedQueue {
  readonly name: string;
  /** Differs from the name only if that is invalid. */
  readonly shown: string;
  stats: StatsOrProblem;
}

export class JobCensus {
  byName: CountedQueue[] = [];
  /** Ranked by dead jobs, and then by waiting jobs. */
  byUrgency: CountedQueue[] = [];
  readonly #source: QueueSource;
  readonly #clock: Clock;
  readonly #watch: QueueWatch;
  readonly #queues = new Map<string, CountedQueue>();
  /** When the counts of a queue change without a write, in the store's time. */
  readonly #staleAt = new Map<string, number>();
  #unusedTimer: Timer | null = null;

  constructor(source: QueueSource, clock: Clock) {
    this.#source = source;
    this.#clock = clock;
    this.#watch = new QueueWatch(source, 'queues');
  }

  /** `now` is the store's time in Unix ms. */
  async refresh(now: number): Promise<void> {
    this.#unusedTimer?.cancel();
    this.#unusedTimer = this.#clock.after(UNUSED_MS_MAX, () => this.#watch.reset());
    try {
      const { changed, removed } = await this.#watch.poll();
      this.#remove(removed);
      const stale = new Set(changed);
      for (const [name, at] of this.#staleAt) if (at <= now) stale.add(name);
      for (const name of stale) await this.#count(name, now);
      // The lists are almost in order, so sorting them takes one pass.
      if (stale.size > 0) this.byUrgency.sort(byUrgency);
      if (changed.size > 0) this.byName.sort(byName);
    } catch (error) {
      this.#watch.reset();
      throw error;
    }
  }

  /** Reads the present statistics of one queue. */
  statsOf(name: string): Promise<StatsOrProblem> {
    return statsOrProblem(async () => this.viewOf(name).stats());
  }

  /** Throws E_JOB for an invalid name. */
  viewOf(name: string): QueueView {
    return new QueueView(this.#source.reads(), this.#keysOf(name));
  }

  close(): void {
    this.#unusedTimer?.cancel();
    this.#watch.reset();
  }

  #keysOf(name: string): QueueKeys {
    return new QueueKeys(this.#source.prefix, queueName(name));
  }

  #remove(names: ReadonlySet<string>): void {
    if (names.size === 0) return;
    for (const name of names) {
      this.#queues.delete(name);
      this.#staleAt.delete(name);
    }
    this.byName = this.byName.filter(({ name }) => !names.has(name));
    this.byUrgency = this.byUrgency.filter(({ name }) => !names.has(name));
  }

  async #count(name: string, now: number): Promise<void> {
    const stats = await this.statsOf(name);
    const staleAt = this.#watch.isListening ? await this.#nextChange(name, stats, now) : null;
    // A later refresh may have overtaken this one.
    if (!this.#watch.listed.has(name)) return;
    if (staleAt === null) this.#staleAt.delete(name);
    else this.#staleAt.set(name, staleAt);
    const known = this.#queues.get(name);
    if (known !== undefined) {
      known.stats = stats;
      return;
    }
    const queue = { name, shown: displayName(name), stats };
    this.#queues.set(name, queue);
    this.byName.push(queue);
    this.byUrgency.push(queue);
  }

  /** The earliest time after `now` at which the counts may change by themselves; null for never. */
  async #nextChange(name: string, stats: StatsOrProblem, now: number): Promise<number | null> {
    if (stats.leased > 0 || stats.refused > 0) return now;
    if (stats.delayed === 0) return null;
    const reads = this.#source.reads();
    const key = this.#keysOf(name).named('delayed');
    const first = await reads.command('zrangebyscore', key, `(${now}`, '+inf', 'LIMIT', 0, 1);
    const [id] = first as readonly string[];
    return id === undefined ? now : Number(await reads.command('zscore', key, id));
  }
}

function byName({ name: a }: CountedQueue, { name: b }: CountedQueue): number {
  return a < b ? -1 : Number(a > b);
}

function byUrgency(a: CountedQueue, b: CountedQueue): number {
  return (
    b.stats.dead - a.stats.dead ||
    digitCount(b.stats.ready) - digitCount(a.stats.ready) ||
    byName(a, b)
  );
}

/** Ranking by order of magnitude keeps dashboard rows from moving under the pointer. */
function digitCount(jobs: number): number {
  return String(jobs).length;
}
