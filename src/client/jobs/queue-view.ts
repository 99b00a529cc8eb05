// Read-only access to a queue's statistics and jobs. It uses plain commands instead of scripts,
// which would go through the Raft log.

import {
  aBoolean,
  anyValue,
  type OptionKinds,
  requireOptions,
} from '../../base/library/options.js';
import { checkIdentifier, integer, invalidJobError, type Job, type StoredData } from './job.js';
import type { KeyName, QueueKeys } from './keys.js';
import { HELD_UNTIL, RECENT_MINUTES } from './lua.js';
import { type WorkerInfo, workersOf } from './presence.js';
import { type JobRecord, loadData, loadMovedData, loadStates, PAYLOAD_OFFSET } from './records.js';
import { type StoreCommands, storeTime } from './store.js';

export interface QueueStats {
  /** Jobs that can be leased now, subject to limits. */
  readonly ready: number;
  readonly delayed: number;
  /** Jobs on hold until they are released or their children complete. */
  readonly held: number;
  readonly leased: number;
  readonly dead: number;
  readonly paused: boolean;
  /** Jobs rejected by the enqueue rate limit in the last ten minutes. */
  readonly refused: number;
  /** Counters since the queue was created. */
  readonly totals: Readonly<Record<CounterName, number>>;
}

const COUNTER_NAMES = [
  'enqueued',
  'refused',
  'leased',
  'acked',
  'nacked',
  'expired',
  'dead',
  'damaged',
] as const;
type CounterName = (typeof COUNTER_NAMES)[number];

export const NO_STATS: QueueStats = {
  ready: 0,
  delayed: 0,
  held: 0,
  leased: 0,
  dead: 0,
  paused: false,
  refused: 0,
  totals: Object.fromEntries(COUNTER_NAMES.map((name) => [name, 0])) as QueueStats['totals'],
};

const REFUSAL_FIELDS = Array.from({ length: RECENT_MINUTES }, (_, minute) => `refused:${minute}`);

export type JobState = 'ready' | 'delayed' | 'held' | 'leased' | 'dead';

export interface JobInfo<Payload = unknown> extends Omit<Job<Payload>, 'token'> {
  readonly place: JobState;
  /** The due time, lease expiry or dead-letter time in ms. Null if a ready or held job is due. */
  readonly at: number | null;
  /**
   * The stack trace of the failure that killed the job, if its worker reported one. A last line
   * `Details: ` has the error's code and cause. A job that will be retried has only that line.
   */
  readonly stack?: string;
}

export interface Range {
  readonly offset?: number;
  /** Maximum number of jobs, up to 1,000. Default: 100 */
  readonly limit?: number;
  readonly newestFirst?: boolean;
}

/** A job without its payload and headers. */
export type JobOutline = Omit<JobInfo, keyof StoredData> & {
  /** Size of payload and headers in bytes. */
  readonly size: number;
};

export interface JobBrief extends JobOutline {
  /** Enqueue time in ms, on the producer's clock. 0 if the job's data is corrupt. */
  readonly enqueuedAt: number;
  /** The first characters of the payload's JSON. */
  readonly start: string;
}

const NO_DATA: StoredData = {
  payload: null,
  payloadText: 'null',
  headers: {},
  enqueuedAt: 0,
  keepsResult: false,
  children: 0,
};
const PAGE_SIZE = 500;
const PREVIEW_LENGTH = 200;
/** Length of the data suffix that contains the enqueue time. */
const SUFFIX_LENGTH = 30;
/** Bounds the search for the oldest job. */
const SEARCHED_GROUPS_MAX = 50;
const PRIORITY_COUNT = 10;

export interface JobPage {
  readonly jobs: readonly JobOutline[];
  /** Cursor of the next page, or '0' after the last page. */
  readonly next: string;
}

/** The sorted set and score range that hold the jobs of each state. */
const RANGE_BY_STATE = {
  ready: ['ready', '-inf', '+inf'],
  delayed: ['delayed', '-inf', `(${HELD_UNTIL}`],
  held: ['delayed', HELD_UNTIL, '+inf'],
  leased: ['tokens', '-inf', '+inf'],
  dead: ['dead', '-inf', '+inf'],
} as const;

const RANGE_KINDS: OptionKinds<Range> = {
  offset: anyValue,
  limit: anyValue,
  newestFirst: aBoolean,
};
const RANGE_SYNONYMS = { start: 'offset', count: 'limit', max: 'limit' };

export const GET_ALL = Symbol.for('helios-atlas.get-all');

export function requireJobState(place: JobState): void {
  if (Object.hasOwn(RANGE_BY_STATE, place)) return;
  const states = Object.keys(RANGE_BY_STATE).join(', ');
  throw invalidJobError(`the state must be one of ${states}, not ${String(place)}`);
}

export class QueueView<Payload = unknown> {
  protected readonly store: StoreCommands;
  protected readonly keys: QueueKeys;
  readonly #parsePayloads: boolean;

  constructor(store: StoreCommands, keys: QueueKeys, parsePayloads = true) {
    this.#parsePayloads = parsePayloads;
    this.store = store;
    this.keys = keys;
  }

  async stats(): Promise<QueueStats> {
    const key = this.keys.named.bind(this.keys);
    const read = (name: string, ...args: (string | number)[]): Promise<unknown> =>
      this.store.command(name, ...args);
    const now = await this.now();
    // Jobs with an expired delay or lease count as ready, even before a script requeues them.
    const [waiting, later, due, held, leased, expired, deadCount, paused, counts] =
      await Promise.all([
        read('zcard', key('ready')),
        read('zcount', key('delayed'), `(${now}`, `(${HELD_UNTIL}`),
        read('zcount', key('delayed'), '-inf', now),
        read('zcount', key('delayed'), HELD_UNTIL, '+inf'),
        read('zcard', key('tokens')),
        this.#countExpiredLeases(now),
        read('zcard', key('dead')),
        read('hget', key('settings'), 'paused'),
        read('hmget', key('counts'), ...COUNTER_NAMES, ...REFUSAL_FIELDS) as Promise<
          (string | null)[]
        >,
      ]);
    return {
      ready: Number(waiting) + Number(due) + expired,
      delayed: Number(later),
      held: Number(held),
      // Leases from older versions are not in `tokens`, so the difference can be negative.
      leased: Math.max(0, Number(leased) - expired),
      dead: Number(deadCount),
      paused: Number(paused) === 1,
      refused: refusedSince(now - RECENT_MINUTES * 60_000, counts.slice(COUNTER_NAMES.length)),
      totals: Object.fromEntries(
        COUNTER_NAMES.map((name, at) => [name, Number(counts[at])]),
      ) as QueueStats['totals'],
    };
  }

  /** Returns a job, or null if it does not exist. Completed jobs are deleted. */
  async get(id: string): Promise<JobInfo<Payload> | null> {
    return (await this.#loadJobs([checkIdentifier('id', id)]))[0] ?? null;
  }

  /** Like get() for several jobs. Not part of the public API. */
  [GET_ALL](ids: readonly string[]): Promise<JobInfo<Payload>[]> {
    return this.#loadJobs(ids);
  }

  /** Lists the jobs in a state. Dead and delayed jobs are sorted by time, ready jobs by group. */
  async list(place: JobState, range: Range = {}): Promise<JobInfo<Payload>[]> {
    const jobs = await this.#loadJobs(await this.ids(place, range));
    return jobs.filter((job) => job.place === place);
  }

  /** Like list(), but reads only the start of each payload. */
  async briefs(place: JobState, range: Range = {}): Promise<JobBrief[]> {
    const found = (await this.#loadOutlines(await this.ids(place, range))).filter(
      ([job]) => job.place === place,
    );
    return Promise.all(
      found.map(async ([job, { data }]) => ({
        ...job,
        ...(await this.#readPreview(job.id, data)),
      })),
    );
  }

  /** Lists the workers that are busy, or were within the last few seconds. */
  workers(): Promise<WorkerInfo[]> {
    return workersOf(this.store, this.keys);
  }

  /** Returns the enqueue time of the oldest ready job in ms, or null if no job is ready. */
  async oldest(): Promise<number | null> {
    const groups = await Promise.all(
      ['turns', 'held'].map((name) =>
        this.store.command('zrange', this.keys.named(name as KeyName), 0, SEARCHED_GROUPS_MAX - 1),
      ),
    );
    const firsts = (groups as string[][]).flat().map((group) => this.#firstIdPerPriority(group));
    const ids = [...(await Promise.all(firsts)).flat(), ...(await this.#dueJobIds(0, 1))];
    const states = await loadStates(this.store, this.keys, ids);
    const ends = ids.map((id, at) => this.#readPreview(id, states[at]?.data ?? null));
    const times = (await Promise.all(ends)).map(({ enqueuedAt }) => enqueuedAt);
    const known = times.filter((time) => time > 0);
    return known.length === 0 ? null : Math.min(...known);
  }

  async #firstIdPerPriority(group: string): Promise<string[]> {
    const ids: string[] = [];
    for (let digit = 0; digit < PRIORITY_COUNT; digit += 1) {
      const range = [`[${group} ${digit}`, `(${group}!`, 'LIMIT', 0, 1];
      const [member] = (await this.store.command(
        ...(['zrangebylex', this.keys.named('ready'), ...range] as const),
      )) as string[];
      if (member === undefined) break;
      const [, position = '', id = ''] = member.split(' ');
      ids.push(id);
      digit = Number(position[0]);
    }
    return ids;
  }

  /** Like list(), but returns only the job ids. */
  async ids(place: JobState, range: Range): Promise<string[]> {
    requireOptions('E_JOB', 'list(state, range)', range, RANGE_KINDS, RANGE_SYNONYMS);
    requireJobState(place);
    const { newestFirst = false } = range;
    const offset = integer('offset', range.offset ?? 0, 0, 2 ** 40);
    const limit = integer('limit', range.limit ?? 100, 1, 1_000);
    const [key, least, most] = RANGE_BY_STATE[place];
    const from = place === 'delayed' ? `(${await this.now()}` : least;
    const members = (await this.store.command(
      newestFirst ? 'zrevrangebyscore' : 'zrangebyscore',
      this.keys.named(key),
      ...(newestFirst ? [most, from] : [from, most]),
      'LIMIT',
      offset,
      limit,
    )) as string[];
    if (place !== 'ready') return members;
    const ids = members.map((member) => member.split(' ')[2] ?? '');
    if (ids.length === limit) return ids;
    const before = Number(await this.store.command('zcard', this.keys.named('ready')));
    return [...ids, ...(await this.#dueJobIds(Math.max(0, offset - before), limit - ids.length))];
  }

  /** Lists jobs whose delay or lease has expired, but that no script has requeued yet. */
  async #dueJobIds(offset: number, limit: number): Promise<string[]> {
    const now = await this.now();
    const read = (name: KeyName, ...range: (string | number)[]): Promise<string[]> =>
      this.store.command('zrangebyscore', this.keys.named(name), ...range) as Promise<string[]>;
    const delayed = await read('delayed', '-inf', now, 'LIMIT', offset, limit);
    if (delayed.length === limit || offset > 0) return delayed;
    const leases = await read('leased', '-inf', now, 'LIMIT', 0, limit);
    const expired = leases.map((lease) =>
      lease.startsWith(' ')
        ? read('tokens', lease.slice(1), lease.slice(1), 'LIMIT', 0, limit)
        : [lease],
    );
    return [...delayed, ...(await Promise.all(expired)).flat()].slice(0, limit);
  }

  /** Reads only the start and end of a job's data. `data` is null unless it is stored inline. */
  async #readPreview(
    id: string,
    data: string | null,
  ): Promise<Pick<JobBrief, 'enqueuedAt' | 'start'>> {
    const read = (from: number, to: number): Promise<unknown> =>
      this.store.command('getrange', this.keys.job(id), from, to);
    const length = PAYLOAD_OFFSET + PREVIEW_LENGTH;
    const [first, last] = (
      data === null
        ? await Promise.all([read(0, length - 1), read(-SUFFIX_LENGTH, -1)])
        : [data, data.slice(-SUFFIX_LENGTH)]
    ) as [string, string];
    const [payload = ''] = first.slice(PAYLOAD_OFFSET).split(',"headers":{');
    const [, time = 0] = /"at":(\d+)}$/.exec(last) ?? [];
    return { enqueuedAt: Number(time), start: payload.slice(0, PREVIEW_LENGTH) };
  }

  /** Iterates over all jobs like HSCAN: start with cursor '0', and expect duplicates. */
  async scan(from: string): Promise<JobPage> {
    const page = ['hscan', this.keys.named('state'), from, 'COUNT', PAGE_SIZE] as const;
    const [next, pairs] = (await this.store.command(...page)) as [string, string[]];
    const ids = pairs.filter((_, at) => at % 2 === 0);
    return { jobs: await this.outlines(ids), next: String(next) };
  }

  /** Returns the first `bytes` of each payload's JSON. */
  async beginnings(ids: readonly string[], bytes: number): Promise<string[]> {
    const start = PAYLOAD_OFFSET;
    const states = await loadStates(this.store, this.keys, ids);
    const read = (id: string, at: number): unknown =>
      states[at]?.data?.slice(start, start + bytes) ??
      this.store.command('getrange', this.keys.job(id), start, start + bytes - 1);
    const texts = (await Promise.all(ids.map(read))) as string[];
    const missing = [...ids.keys()].filter((at) => states[at] !== null && texts[at] === '');
    for (const [at, data] of await loadMovedData(this.store, this.keys, ids, missing)) {
      texts[at] = data.slice(start, start + bytes);
    }
    return texts;
  }

  /** Counts jobs whose lease has expired but that have not been requeued yet. */
  async #countExpiredLeases(now: number): Promise<number> {
    const read = (name: string, key: KeyName, ...args: (string | number)[]): Promise<unknown> =>
      this.store.command(name, this.keys.named(key), ...args);
    const ended = await read('zrangebyscore', 'leased', '-inf', now, 'LIMIT', 0, PAGE_SIZE);
    const counts = (ended as string[]).map((ending) =>
      ending.startsWith(' ') ? read('zcount', 'tokens', ending.slice(1), ending.slice(1)) : 1,
    );
    return (await Promise.all(counts)).reduce<number>((sum, count) => sum + Number(count), 0);
  }

  /** Returns the store's current time in Unix ms. */
  now(): Promise<number> {
    return storeTime(this.store);
  }

  /** Returns jobs without their payloads and headers, skipping unknown ids. */
  async outlines(ids: readonly string[]): Promise<JobOutline[]> {
    return (await this.#loadOutlines(ids)).map(([outline]) => outline);
  }

  async #loadOutlines(ids: readonly string[]): Promise<(readonly [JobOutline, JobRecord])[]> {
    if (ids.length === 0) return [];
    const scores = (name: KeyName, members = ids): Promise<(string | null)[]> =>
      this.store.command('zmscore', this.keys.named(name), ...members) as Promise<
        (string | null)[]
      >;
    const [states, delayed, tokens, dead] = await Promise.all([
      loadStates(this.store, this.keys, ids),
      scores('delayed'),
      scores('tokens'),
      scores('dead'),
    ]);
    const now = await this.now();
    const ends = await scores(
      'leased',
      ids.map((id, i) => (Number(tokens?.[i] ?? -1) < 0 ? id : ` ${tokens![i]}`)),
    );
    return ids.flatMap((id, i): (readonly [JobOutline, JobRecord])[] => {
      const state = states[i] ?? null;
      if (state === null) return [];
      const due = Number(delayed?.[i] ?? 0);
      const waiting = due <= now ? 'ready' : due < HELD_UNTIL ? 'delayed' : 'held';
      const isLeased = Number(ends[i] ?? 0) > now;
      const place = state.isDead ? 'dead' : isLeased ? 'leased' : waiting;
      const held = due - HELD_UNTIL > now ? due - HELD_UNTIL : 0;
      const times = { ready: 0, held, delayed: due, leased: ends[i], dead: dead?.[i] };
      const { token: _, ...job } = state.job;
      const at = Number(times[place] ?? 0) || null;
      return [[{ id, place, at, size: state.size, ...job }, state]];
    });
  }

  async #loadJobs(ids: readonly string[]): Promise<JobInfo<Payload>[]> {
    const found = await this.#loadOutlines(ids);
    const known = found.map(([{ id }]) => id);
    const states = found.map(([, state]) => state);
    const data = await loadData(this.store, this.keys, known, states, this.#parsePayloads);
    const jobs = found.map(([{ size: _, ...job }, { stack }], i) => ({
      ...job,
      ...(stack === '' ? {} : { stack: stack.replaceAll('\t', '\n') }),
      ...(data[i] ?? NO_DATA),
    }));
    return jobs as JobInfo<Payload>[];
  }
}

/** Sums the rejections after time `ms`. Each item of `minutes` is `<minute> <count>` or null. */
function refusedSince(ms: number, minutes: readonly (string | null)[]): number {
  return minutes.reduce((sum, text) => {
    const [minute = 0, count = 0] = (text ?? '').split(' ').map(Number);
    return minute * 60_000 > ms ? sum + count : sum;
  }, 0);
}
