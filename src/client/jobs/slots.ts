// Stores a queue's schedules and the time of each schedule's last run. Processes claim a run by
// compare-and-set on that time, so each run enqueues exactly one job.

import { parseJson } from '../../base/text/json.js';
import { entriesOfHash } from './hash-scan.js';
import type { PreparedJob } from './job.js';
import type { QueueKeys } from './keys.js';
import * as lua from './lua/texts.js';
import { queueScript, REFUSE_IF_FULL } from './lua.js';
import type { QueueSteps } from './steps.js';
import type { JobStore } from './store.js';

const claimRunScript = queueScript('jobs_slot', lua.takeSlot, REFUSE_IF_FULL);
const savePlanScript = queueScript('jobs_save_plan', lua.savePlan, REFUSE_IF_FULL);

export interface ScheduleSlot {
  /** The store's current time in ms. */
  readonly now: number;
  /** Occurrences up to this time are settled. Null for a new schedule. */
  readonly last: number | null;
  /** Time of the last run, if an edit or a skipped occurrence has advanced `last` since. */
  readonly lastRun?: number | undefined;
  /** True if this server-side schedule has been deleted or replaced. */
  readonly isWithdrawn: boolean;
}

/** The job template of a server-side schedule, which the Helios nodes run. */
export interface JobTemplate {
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
  readonly overlap?: 'allow' | 'skip';
  /** Present only in server-side schedules. */
  readonly job?: JobTemplate;
}

export interface ListedSlot extends Pick<ScheduleSlot, 'last' | 'lastRun'> {
  readonly name: string;
  readonly plan: SchedulePlan;
}

const PLAN_PREFIX = 'schedule:';

function slotFields(name: string): string[] {
  return [`slot:${name}`, `slot: ${name}`];
}

/** Parses the values of slotFields(); see lua/passing.lua. */
function parsePosition(
  values: readonly (string | null | undefined)[],
): Pick<ScheduleSlot, 'last' | 'lastRun'> {
  const [slot, passed] = values;
  if (slot == null) return { last: null };
  const [passedSlot, lastRun] = passed?.split(' ') ?? [];
  return { last: Number(slot), lastRun: passedSlot === slot ? Number(lastRun) : undefined };
}

function hasSameTimes(known: string | null, plan: SchedulePlan): boolean {
  const timesOf = ({ cron, timeZone = 'UTC', everyMs }: SchedulePlan): string =>
    cron === undefined ? String(everyMs) : `${cron} ${timeZone}`;
  return timesOf(parsePlan(known ?? '') ?? {}) === timesOf(plan);
}

/** The unparsed plans in the reply to HGETALL, by schedule name. */
export function planTextsIn(settings: unknown): Map<string, string> {
  const texts = new Map<string, string>();
  for (const [field, text] of entriesOfHash(settings)) {
    if (field.startsWith(PLAN_PREFIX)) texts.set(field.slice(PLAN_PREFIX.length), text);
  }
  return texts;
}

/** The schedules in the reply to HGETALL, without damaged ones. */
export function parseSchedules(settings: unknown): ListedSlot[] {
  const fields = new Map(entriesOfHash(settings));
  return [...fields]
    .filter(([field]) => field.startsWith(PLAN_PREFIX))
    .flatMap(([field, text]) => {
      const name = field.slice(PLAN_PREFIX.length);
      const position = parsePosition(slotFields(name).map((each) => fields.get(each)));
      const plan = parsePlan(text);
      return plan === null ? [] : [{ name, plan, ...position }];
    })
    .sort((a, b) => (a.name < b.name ? -1 : 1));
}

export function parsePlan(text: string): SchedulePlan | null {
  const plan = parseJson(text);
  return typeof plan === 'object' ? (plan as SchedulePlan | null) : null;
}

export class JobSlots {
  readonly #store: Pick<JobStore, 'command'>;
  readonly #steps: QueueSteps;
  readonly #settingsKey: string;
  readonly #keys: QueueKeys;
  readonly #registerQueue: () => Promise<unknown>;
  readonly #registerScheduledQueue: () => Promise<unknown>;

  /** `list` adds the queue to the `queues` set, and `enlist` adds it to the `schedules` set. */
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
    this.#settingsKey = keys.named('settings');
    this.#registerQueue = list;
    this.#registerScheduledQueue = enlist;
  }

  /**
   * Reads a schedule's state, and publishes a client-side `plan` so that operators can see it.
   * Different times count as an edit only if the schedule `isStarting`. Otherwise two releases that
   * run side by side would cancel each other's occurrences.
   */
  async look(name: string, plan: SchedulePlan, isStarting = false): Promise<ScheduleSlot> {
    const { known, ...slot } = await this.#read(name);
    const isCurrent = known === JSON.stringify(plan);
    if (plan.job !== undefined) return { ...slot, isWithdrawn: !isCurrent };
    if (isCurrent || parsePlan(known ?? '')?.job !== undefined)
      return { ...slot, isWithdrawn: false };
    await this.#savePlan(name, plan, isStarting && !hasSameTimes(known, plan));
    const { now, last, lastRun } = await this.#read(name);
    return { now, last, lastRun, isWithdrawn: false };
  }

  /**
   * Claims the run at time `at`, and adds `job` unless the job `previousId` is unfinished. Returns
   * false if another process has advanced past `last`.
   */
  async take(
    name: string,
    last: number | null,
    at: number,
    job?: PreparedJob,
    previousId = '',
  ): Promise<boolean> {
    if (job !== undefined) await this.#registerQueue();
    const args = [name, last ?? '', at, previousId, ...(job?.args ?? [])];
    return (await this.#steps.run(claimRunScript, args, job && this.#keys.of(job))) === '1';
  }

  async all(): Promise<ListedSlot[]> {
    return parseSchedules(await this.#store.command('hgetall', this.#settingsKey));
  }

  /** Creates or replaces a server-side schedule. */
  async keep(name: string, plan: SchedulePlan): Promise<void> {
    await this.#registerQueue();
    const known = await this.#store.command('hget', this.#settingsKey, PLAN_PREFIX + name);
    await this.#savePlan(name, plan, !hasSameTimes(known as string | null, plan));
    await this.#registerScheduledQueue();
  }

  /** Deletes a schedule; false if it is unknown. A running JobSchedule registers itself again. */
  async forget(name: string): Promise<boolean> {
    const fields = [PLAN_PREFIX + name, ...slotFields(name)];
    // HDEL cannot tell, because a repeat finds nothing to delete.
    const values = (await this.#store.command('hmget', this.#settingsKey, ...fields)) as unknown[];
    await this.#store.command('hdel', this.#settingsKey, ...fields);
    return values.some((value) => value !== null);
  }

  async #read(name: string): Promise<Omit<ScheduleSlot, 'isWithdrawn'> & { known: string | null }> {
    const fields = [PLAN_PREFIX + name, ...slotFields(name)];
    const [time, [known = null, ...position]] = await Promise.all([
      this.#store.command('time') as Promise<[string, string]>,
      this.#store.command('hmget', this.#settingsKey, ...fields) as Promise<(string | null)[]>,
    ]);
    const now = Number(time[0]) * 1_000 + Math.floor(Number(time[1]) / 1_000);
    return { now, known, ...parsePosition(position) };
  }

  async #savePlan(name: string, plan: SchedulePlan, hasNewTimes: boolean): Promise<void> {
    await this.#steps.run(savePlanScript, [name, JSON.stringify(plan), hasNewTimes ? 1 : 0]);
  }
}
