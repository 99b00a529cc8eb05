// Estimates how much of the mail behind a warm-up budget or a rate cannot leave before
// queue.max_age. It reads a sample, so its cost does not grow with the backlog.
// deliver/scheduling/slot-store.ts describes the keys.

import type { ClusterNode } from '../../client/coordination/view.js';
import { JobQueue } from '../../client/jobs/queue.js';
import { type JobStore, storeTime } from '../../client/jobs/store.js';
import { MESSAGE_QUEUE, QueueLayout } from '../queue-layout.js';
import { GROUP_PREFIX, PACED_MARK, type PoolFacts } from './destination-status.js';
import type { WarmUpBudget } from './mail-entry.js';
import type { MailPayload } from './queue.js';
import { budgetParking, budgetWithin, readBudgets } from './warm-up-budgets.js';

/** In recipients for a budget, and in messages for a rate. */
export interface ExpiryForecast {
  readonly waiting: number;
  readonly expiring: number;
  /** The time until the first of them expires. */
  readonly firstMs: number;
  /** The daily amount with which all would leave in time. */
  readonly neededPerDay: number;
}

export interface BudgetForecast extends ExpiryForecast {
  /** Those of one pool's addresses at one provider. */
  readonly budgets: readonly WarmUpBudget[];
}

export interface RateForecast extends ExpiryForecast {
  /** With the address, for the mail of a pool. */
  readonly destination: string;
  /** Messages per minute. */
  readonly rate: number;
  readonly isLearned: boolean;
}

/** Stands for `amount` waiting recipients or messages. */
interface SampledMail {
  readonly leftMs: number;
  readonly amount: number;
}

const SAMPLE_SIZE = 20;
const GROUPS_MAX = 100;
const MINUTE_MS = 60_000;
const DAY_MS = 86_400_000;

export class ExpiryForecaster {
  readonly #store: JobStore;
  readonly #namespace: string;
  readonly #layout: QueueLayout;
  readonly #nodes: readonly ClusterNode[];
  /** Infinity while no delivering node runs. */
  readonly #maxAgeMs: number;

  constructor(store: JobStore, namespace: string, nodes: readonly ClusterNode[]) {
    this.#store = store;
    this.#namespace = namespace;
    this.#layout = new QueueLayout(namespace);
    this.#nodes = nodes.filter(({ isRunning }) => isRunning);
    this.#maxAgeMs = Math.min(
      ...this.#nodes.flatMap(({ facts }) => Number(facts.max_age_ms) || []),
    );
  }

  async budgets(): Promise<BudgetForecast[]> {
    if (this.#maxAgeMs === Infinity) return [];
    const now = await storeTime(this.#store);
    const all = await readBudgets(this.#store, this.#namespace, now);
    const forecasts = this.#byPoolAndProvider(all).map(async (budgets) => {
      const samples = await Promise.all(
        budgets.map((one) => this.#sample('recipients', budgetParking(one), now)),
      );
      const capacity = (ms: number): number =>
        budgets.reduce((sum, one) => sum + budgetWithin(one, now, ms), 0);
      return { budgets, ...forecast(samples.flat(), capacity) };
    });
    return (await Promise.all(forecasts)).filter(({ expiring }) => expiring > 0);
  }

  async rates(): Promise<RateForecast[]> {
    if (this.#maxAgeMs === Infinity) return [];
    const key = this.#layout.messages.named('held');
    const held = (await this.#store.command('zrevrange', key, 0, GROUPS_MAX - 1)) as string[];
    const groups = held.filter((group) => group.startsWith(GROUP_PREFIX));
    if (groups.length === 0) return [];
    const now = await storeTime(this.#store);
    const forecasts = groups.map(async (group) => {
      const name = group.slice(GROUP_PREFIX.length);
      const record = await this.#store.command('hget', this.#layout.key('destinations'), name);
      const { rate = 0 } = JSON.parse(String(record ?? '{}')) as { rate?: number };
      const sample = rate > 0 ? await this.#sample('messages', `${group} `, now) : [];
      return {
        destination: name.replace(PACED_MARK, ''),
        rate,
        isLearned: group.includes(PACED_MARK),
        ...forecast(sample, (ms) => 1 + (rate * ms) / MINUTE_MS),
      };
    });
    return (await Promise.all(forecasts)).filter(({ expiring }) => expiring > 0);
  }

  /** The addresses of a pool share its mail, although each message waits at only one of them. */
  #byPoolAndProvider(all: readonly WarmUpBudget[]): WarmUpBudget[][] {
    const pools = this.#nodes.flatMap(({ facts }) =>
      Object.values((facts.pools ?? {}) as PoolFacts),
    );
    const poolOf = (address: string): number => pools.findIndex((pool) => address in pool);
    const inUse = all.filter(({ address }) => poolOf(address) >= 0);
    return [...Map.groupBy(inUse, (one) => `${poolOf(one.address)} ${one.provider}`).values()];
  }

  /** Mail behind a budget is parked, and mail behind a rate is ready. Both sets are lexical. */
  async #sample(
    unit: 'recipients' | 'messages',
    prefix: string,
    now: number,
  ): Promise<SampledMail[]> {
    const store = this.#store;
    const isParked = unit === 'recipients';
    const key = isParked ? this.#layout.key('parked') : this.#layout.messages.named('ready');
    const count = Number(await store.command('zlexcount', key, `[${prefix}`, `(${prefix}~`));
    if (count === 0) return [];
    const first = Number(await store.command('zlexcount', key, '-', `(${prefix}`));
    const size = Math.min(count, SAMPLE_SIZE);
    const { admin } = new JobQueue(store, MESSAGE_QUEUE, { prefix: this.#namespace });
    const sample = Array.from({ length: size }, async (_, at) => {
      const rank = first + Math.floor(((at + 0.5) * count) / size);
      const [member = ''] = (await store.command('zrange', key, rank, rank)) as string[];
      const job = member.startsWith(prefix) ? await admin.get(member.split(' ').at(-1)!) : null;
      const facts = (job?.payload as MailPayload | null)?.facts;
      // A parking list still names the mail that was held, deleted or has expired.
      if (facts === undefined || job?.place !== (isParked ? 'delayed' : 'ready')) return [];
      const leftMs = Math.max(0, facts.receivedAt + this.#maxAgeMs - now);
      return { leftMs, amount: ((isParked ? facts.envelope.to.length : 1) * count) / size };
    });
    return (await Promise.all(sample)).flat();
  }
}

/** `capacity` tells how much can leave within a time. The oldest mail leaves first. */
function forecast(
  sample: readonly SampledMail[],
  capacity: (ms: number) => number,
): ExpiryForecast {
  let waiting = 0;
  let expiring = 0;
  let firstMs = Infinity;
  let neededPerDay = 0;
  for (const { leftMs, amount } of sample.toSorted((a, b) => a.leftMs - b.leftMs)) {
    waiting += amount;
    expiring = Math.max(expiring, Math.floor(waiting - capacity(leftMs)));
    if (expiring > 0) firstMs = Math.min(firstMs, leftMs);
    neededPerDay = Math.max(neededPerDay, (waiting * DAY_MS) / Math.max(leftMs, MINUTE_MS));
  }
  return { waiting: Math.round(waiting), expiring, firstMs, neededPerDay: Math.ceil(neededPerDay) };
}
