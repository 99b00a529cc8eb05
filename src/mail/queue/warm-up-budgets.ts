// The daily budgets of addresses that warm up: their steps, and the operator's view of them.
// deliver/scheduling/lua/warm-up.lua spends and adjusts them.

import { hash } from 'node:crypto';
import type { JobStore } from '../../client/jobs/store.js';
import { QueueLayout } from '../queue-layout.js';
import type { WarmUpBudget } from './mail-entry.js';

/** The budget that all destinations share which are neither built in nor a configured host. */
const OTHER_PROVIDERS = 'others';

/** The reason of a message that waits for a budget ends with this text. */
export const BUDGET_REASON = 'is warming up, and mail waits for its budget';

const DAY_MS = 86_400_000;

/**
 * In recipients a day at one provider. Twilio SendGrid's automated warm-up allows an address 20
 * messages an hour at all providers together, adds 40% a day, and advises a new warm-up after 30
 * idle days: https://www.twilio.com/docs/sendgrid/concepts/reputation/warm-up-ip-addresses
 */
export const WARM_UP = {
  BUDGET_FIRST: 100,
  BUDGET_GROWTH: 1.4,
  /** One transaction of the default size. */
  BUDGET_MIN: 50,
  /** Reached after 28 good days. This budget limits nothing. */
  BUDGET_WARM: 1_000_000,
  BUDGET_TTL_MS: 30 * DAY_MS,
  DAY_MS,
};

/** The fields that operators see. The counts are those of `day`, in days since 1970. */
interface StoredBudget {
  readonly field: string;
  readonly limit: number;
  readonly day: number;
  readonly used: number;
  readonly hasShrunk: boolean;
  readonly isFixed?: boolean;
}

/** The pool address of a delivery, for its warm-up budget. */
export interface SourcePath {
  readonly address: string;
  readonly warmsUp: boolean;
  /** The name of the destination, without the address. */
  readonly destination: string;
  /** The built-in provider or the configured host, whatever rule names the destination. */
  readonly provider: string | undefined;
  readonly recipients: number;
  /** The message's ID, if its pool has an overflow. */
  readonly claim?: string | undefined;
  /** No running node has the address. */
  readonly isAbsent?: boolean | undefined;
  /** Other mail gets the budget first. */
  readonly yields?: boolean | undefined;
}

/**
 * The field of the budget that a delivery spends. Small destinations share one, which also bounds
 * the number of budgets. `ruleBudget` is the field that 0.12.0 used.
 */
export function budgetsOf(source?: SourcePath): { budget?: string; ruleBudget?: string } {
  if (!source?.warmsUp) return {};
  const { address, provider, destination } = source;
  if (provider === undefined) return { budget: budgetField(address, OTHER_PROVIDERS) };
  return { budget: budgetField(address, provider), ruleBudget: budgetField(address, destination) };
}

export function budgetField(address: string, provider: string): string {
  return `${address} ${provider}`;
}

/** The names of the lists in which mail waits for this budget begin with this text. */
export function budgetParking({ address, provider }: WarmUpBudget): string {
  return hash('sha1', budgetField(address, provider), 'hex').slice(0, 12);
}

/**
 * The recipients that a budget allows within `ms`, if every day is a good one. `doctor` also runs as
 * a reader, who may run no script, so a test keeps this sum equal to what lua/warm-up.lua spends.
 */
export function budgetWithin(
  { limit, state, used }: WarmUpBudget,
  now: number,
  ms: number,
): number {
  const growth = state === 'fixed' ? 1 : WARM_UP.BUDGET_GROWTH;
  const todayMs = DAY_MS - (now % DAY_MS);
  let total = Math.min(Math.max(0, limit - used), (limit * Math.min(ms, todayMs)) / DAY_MS);
  let daily = state === 'halved' ? limit : limit * growth;
  for (let leftMs = ms - todayMs; leftMs > 0; leftMs -= DAY_MS, daily *= growth)
    total += daily * Math.min(1, leftMs / DAY_MS);
  return total;
}

export async function readBudgets(
  store: Pick<JobStore, 'command'>,
  namespace: string,
  now: number,
): Promise<WarmUpBudget[]> {
  const key = new QueueLayout(namespace).key('budgets');
  const texts = (await store.command('hvals', key)) as string[];
  return texts
    .map((text) => JSON.parse(text) as StoredBudget)
    .sort((a, b) => (a.field < b.field ? -1 : 1))
    .map((stored) => {
      const [address = '', provider = ''] = stored.field.split(' ');
      const isToday = stored.day >= Math.floor(now / DAY_MS);
      const used = isToday ? stored.used : 0;
      return { address, provider, state: stateOf(stored, isToday), limit: stored.limit, used };
    });
}

function stateOf(
  { isFixed, limit, hasShrunk }: StoredBudget,
  isToday: boolean,
): WarmUpBudget['state'] {
  if (isFixed) return 'fixed';
  if (limit >= WARM_UP.BUDGET_WARM) return 'warm';
  return hasShrunk && isToday ? 'halved' : 'warming';
}
