// `doctor` checks for waiting mail that will expire unless the operator acts: behind a warm-up
// budget, behind a rate, or for a destination that blocks our address.

import { QUOTED_REPLY } from '../../base/reports/advice-commands.js';
import { countText, formatDuration, pluralize } from '../../base/text/quantities.js';
import { escapeControls } from '../../base/text/visible-text.js';
import { lookAtCluster } from '../../client/coordination/cluster.js';
import { clockOf, type JobStore } from '../../client/jobs/store.js';
import type { Finding } from '../../diagnostics/findings.js';
import { QueueCensus } from '../queue/census.js';
import { blockOf } from '../queue/destination-status.js';
import {
  type BudgetForecast,
  type ExpiryForecast,
  ExpiryForecaster,
  type RateForecast,
} from '../queue/expiry-forecast.js';
import type { DestinationStatus } from '../queue/mail-entry.js';
import { OUTAGE_MESSAGES } from '../queue/stalled-mail.js';

/** Of each kind, the worst first. */
const FINDINGS_MAX = 3;
/** A pause that has ended longer ago has had no mail to probe it. */
const PROBE_DUE_MS = 60_000;
const BLOCK_ADVICE =
  'The mail waits until queue.max_age. Have the address delisted, or give the mail another pool ' +
  'or a smarthost. Then run helios-cli queue flush.';

export async function waitingFindings(
  store: JobStore,
  namespace: string,
  restricted: readonly DestinationStatus[],
): Promise<Finding[]> {
  const { nodes } = await lookAtCluster(store, namespace);
  const forecaster = new ExpiryForecaster(store, namespace, nodes);
  return [
    ...(await blockFindings(store, namespace, restricted)),
    ...worstOf(await forecaster.budgets()).map(budgetFinding),
    ...worstOf(await forecaster.rates()).map(rateFinding),
  ];
}

function worstOf<T extends ExpiryForecast>(forecasts: readonly T[]): T[] {
  return forecasts.toSorted((a, b) => b.expiring - a.expiring).slice(0, FINDINGS_MAX);
}

function levelOf(endangered: number): Finding['level'] {
  return endangered >= OUTAGE_MESSAGES ? 'problem' : 'warning';
}

function expiryText({ expiring, waiting, firstMs }: ExpiryForecast, unit: string): string {
  const share = `about ${countText(expiring)} of ${pluralize(waiting, unit)}`;
  return `${share} will expire, the first in ${formatDuration(firstMs)}`;
}

function budgetFinding(forecast: BudgetForecast): Finding {
  const { budgets, expiring, neededPerDay } = forecast;
  const { address, provider } = budgets[0]!;
  const addresses = budgets.map((one) => one.address).join(', ');
  const limit = budgets.reduce((sum, one) => sum + one.limit, 0);
  return {
    level: levelOf(expiring),
    member: '',
    what:
      `the warm-up budget of ${addresses} at ${provider} is ${countText(limit)} a day: ` +
      expiryText(forecast, 'waiting recipient'),
    advice:
      'Give the pool an overflow pool, or raise queue.max_age. If the provider will take that ' +
      `much from the address, run helios-cli queue budget ${address} ${provider} ${neededPerDay}.`,
  };
}

function rateFinding(forecast: RateForecast): Finding {
  const { destination, rate, isLearned, expiring } = forecast;
  const remedy = isLearned
    ? 'The destination throttles us. Add an address to the pool'
    : 'Raise the rate in next_hop.limits or queue.destination_rate';
  return {
    level: levelOf(expiring),
    member: '',
    what:
      `${destination} is limited to ${pluralize(Math.round(rate), 'message')} per minute: ` +
      expiryText(forecast, 'waiting message'),
    advice: `${remedy}, or raise queue.max_age. For shared settings, use helios-cli smtp settings apply FILE.`,
  };
}

async function blockFindings(
  store: JobStore,
  namespace: string,
  restricted: readonly DestinationStatus[],
): Promise<Finding[]> {
  const since = clockOf(store).now() - PROBE_DUE_MS;
  const blocks = new Map(
    restricted.flatMap((status) => {
      const block = (status.until ?? 0) > since ? blockOf(status) : null;
      return block === null ? [] : [[status.destination, block] as const];
    }),
  );
  if (blocks.size === 0) return [];
  const counts = await new QueueCensus(store, namespace).read('destinations');
  return counts
    .filter(({ name }) => blocks.has(name))
    .sort((a, b) => b.waiting - a.waiting)
    .slice(0, FINDINGS_MAX)
    .map(({ name, waiting }) => {
      const { addresses, reply } = blocks.get(name)!;
      const what =
        `${name} blocks ${addresses || 'the address of the mail nodes'}, ` +
        `with ${pluralize(waiting, 'message')} waiting; ${QUOTED_REPLY}${escapeControls(reply)}`;
      return { level: levelOf(waiting), member: '', what, advice: BLOCK_ADVICE };
    });
}
