// The schedules of a queue, and the times at which their jobs are added. The queue remembers the
// last time of each name, and a step adds a job only if that is still what its caller knows. So
// each time has one job, however many processes try.

import type { PreparedJob } from './job.js';
import type { QueueKeys } from './keys.js';
import * as lua from './lua/texts.js';
import { NEW_WORK, queueScript } from './lua.js';
import type { QueueSteps } from './steps.js';
import type { JobStore } from './store.js';

const take = queueScript('jobs_slot', lua.takeSlot, NEW_WORK);

export interface ScheduleSlot {
  /** By the clock of the store, ms. */
  readonly now: number;
  /** The last time that has a job, or the first time that somebody asked; null before that. */
  readonly last: number | null;
  /** Somebody has deleted or changed the schedule that nodes run. */
  readonly isOver: boolean;
}

/** The job of a schedule that programs need not run, since the nodes of Helios do. */
export interface KeptJob {
  readonly payloadText: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly priority: number;
  readonly group: string;
  readonly attempts: number;
  readonly keepResult: boolean;
}

export interface SchedulePlan {
  readonly cron?: string;
  readonly timeZone?: string;
  readonly everyMs?: number;
  readonly missed?: 'latest' | 'all' | 'skip';
  /** Missing if programs add the jobs. */
  readonly job?: KeptJob;
}

export interface ListedSlot {
  readonly name: string;
  readonly plan: SchedulePlan;
  readonly last: number | null;
}

const PLAN = 'schedule:';

function fieldsIn(settings: unknown): Map<string, string> {
  // ioredis makes an object of the reply.
  return Array.isArray(settings)
    ? new Map(
        (settings as string[]).flatMap((name, at) => (at % 2 ? [] : [[name, settings[at + 1]]])),
      )
    : new Map(Object.entries(settings as Record<string, string>));
}

/** The unparsed plans in the reply to HGETALL, by schedule name. */
export function planTextsIn(settings: unknown): Map<string, string> {
  const texts = new Map<string, string>();
  for (const [field, text] of fieldsIn(settings)) {
    if (field.startsWith(PLAN)) texts.set(field.slice(PLAN.length), text);
  }
  return texts;
}

/** The schedules in the reply to HGETALL, without damaged ones. */
export function plansIn(settings: unknown): ListedSlot[] {
  const fields = fieldsIn(settings);
  return [...fields]
    .filter(([field]) => field.startsWith(PLAN))
    .flatMap(([field, text]) => {
      const name = field.slice(PLAN.length);
      const last = fields.get(`slot:${name}`);
      const plan = planOf(text);
      return plan === null ? [] : [{ name, plan, last: last === undefined ? null : Number(last) }];
    })
    .sort((a, b) => (a.name < b.name ? -1 : 1));
}

export function planOf(text: string): SchedulePlan | null {
  try {
    const plan: unknown = JSON.parse(text);
    return typeof plan === 'object' ? (plan as SchedulePlan | null) : null;
  } catch {
    return null;
  }
}

export class JobSlots {
  readonly #store: Pick<JobStore, 'command'>;
  readonly #steps: QueueSteps;
  readonly #settings: string;
  readonly #keys: QueueKeys;
  readonly #list: () => Promise<unknown>;
  readonly #enlist: () => Promise<unknown>;

  /**
   * `list` puts the queue into the list of queues, `enlist` into that of queues whose schedules the
   * nodes run.
   */
  constructor(
    store: Pick<JobStore, 'command'>,
    steps: QueueSteps,
    keys: QueueKeys,
    list: () => Promise<unknown>,
    enlist: () => Promise<unknown>,
  ) {
    this.#store = store;
    this.#steps = steps;
    this.#keys = keys;
    this.#settings = keys.named('settings');
    this.#list = list;
    this.#enlist = enlist;
  }

  /** `plan`: what operators see of the schedule, or its whole plan if that is kept. */
  async look(name: string, plan: SchedulePlan): Promise<ScheduleSlot> {
    const fields = [`slot:${name}`, PLAN + name];
    const [time, [last, known]] = await Promise.all([
      this.#store.command('time') as Promise<[string, string]>,
      this.#store.command('hmget', this.#settings, ...fields) as Promise<(string | null)[]>,
    ]);
    const text = JSON.stringify(plan);
    const isOver = plan.job !== undefined && known !== text;
    if (known !== text && !isOver && planOf(known ?? '')?.job === undefined)
      await this.#store.command('hset', this.#settings, PLAN + name, text);
    const now = Number(time[0]) * 1_000 + Math.floor(Number(time[1]) / 1_000);
    return { now, last: last == null ? null : Number(last), isOver };
  }

  /** False if somebody else has gone on from `last`. */
  async take(name: string, last: number | null, at: number, job?: PreparedJob): Promise<boolean> {
    if (job !== undefined) await this.#list();
    const args = [name, last ?? '', at, ...(job?.args ?? [])];
    return (await this.#steps.run(take, args, job && this.#keys.of(job))) === '1';
  }

  async all(): Promise<ListedSlot[]> {
    return plansIn(await this.#store.command('hgetall', this.#settings));
  }

  /** From now on the nodes of Helios run this schedule, in place of the former one. */
  async keep(name: string, plan: SchedulePlan): Promise<void> {
    await this.#list();
    await this.#store.command('hset', this.#settings, PLAN + name, JSON.stringify(plan));
    await this.#enlist();
  }

  /** False if there is none. One that programs run is there again with its next job. */
  async forget(name: string): Promise<boolean> {
    const fields = [PLAN + name, `slot:${name}`];
    return Number(await this.#store.command('hdel', this.#settings, ...fields)) > 0;
  }
}
