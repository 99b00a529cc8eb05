// `doctor` checks for logins whose complaints or bounces endanger the reputation of all senders.

import { concurrencyLimit } from '../../base/async/concurrency-limit.js';
import { countText, pluralize } from '../../base/text/quantities.js';
import type { JobStore } from '../../client/jobs/store.js';
import type { Finding } from '../../diagnostics/findings.js';
import { JUDGED_DAYS, readLoginStats, readProviderCounts } from '../queue/login-counts.js';
import type { LoginStats } from '../queue/mail-entry.js';

const LOGINS_NAMED = 5;
const CONCURRENT_LOGINS = 16;

interface RateLimit {
  readonly what: string;
  readonly percent: number;
  /** Fewer cases can be chance, as for a login with little mail. */
  readonly countMin: number;
}

/** Gmail and Yahoo require under 0.3% complaints, and Amazon SES under 5% bounces. */
const COMPLAINTS: RateLimit = { what: 'complaints', percent: 0.3, countMin: 5 };
const BOUNCES: RateLimit = { what: 'bounces', percent: 5, countMin: 20 };

interface LoginRate {
  readonly login: string;
  readonly count: number;
  readonly total: number;
  /** Undefined for the rate of all the login's mail. */
  readonly provider?: string;
}

export async function loginFindings(store: JobStore, namespace: string): Promise<Finding[]> {
  const { logins } = await readLoginStats(store, namespace, { days: JUDGED_DAYS });
  const inTurn = concurrencyLimit(CONCURRENT_LOGINS);
  const complaints = await Promise.all(
    logins
      .filter(({ complained }) => complained >= COMPLAINTS.countMin)
      .map((stats) => inTurn(() => complaintRate(store, namespace, stats))),
  );
  const bounces = logins.map(({ login, bounced, sent }) => ({
    login,
    count: bounced,
    total: sent,
  }));
  return [...rateFindings(complaints, COMPLAINTS), ...rateFindings(bounces, BOUNCES)];
}

/**
 * A provider takes the rate of the mail that it has received itself, and some report nothing. So
 * the worst provider above the limit counts, and otherwise all mail.
 */
async function complaintRate(
  store: JobStore,
  namespace: string,
  { login, complained, delivered }: LoginStats,
): Promise<LoginRate> {
  const [worst] = (await readProviderCounts(store, namespace, login))
    .map((one) => ({ login, count: one.complained, total: one.delivered, provider: one.provider }))
    .filter((rate) => isAbove(rate, COMPLAINTS))
    .sort((a, b) => b.count / b.total - a.count / a.total);
  return worst ?? { login, count: complained, total: delivered };
}

function isAbove({ count, total }: LoginRate, { percent, countMin }: RateLimit): boolean {
  return count >= countMin && 100 * count > percent * total;
}

function rateFindings(rates: readonly LoginRate[], limit: RateLimit): Finding[] {
  const above = rates.filter((rate) => isAbove(rate, limit)).sort((a, b) => b.count - a.count);
  if (above.length === 0) return [];
  const names = above.slice(0, LOGINS_NAMED).map(({ login, count, total, provider }) => {
    const where = provider === undefined ? '' : ` at ${provider}`;
    return `${login} (${countText(count)} of ${countText(total)}${where})`;
  });
  if (above.length > LOGINS_NAMED)
    names.push(pluralize(above.length - LOGINS_NAMED, 'other login'));
  const { percent, what } = limit;
  return [
    {
      level: 'warning',
      member: '',
      what: `over ${percent}% ${what} in the last ${JUDGED_DAYS} days for login ${names.join(', ')}`,
      advice:
        'Providers may throttle or block the mail of all logins for this. Have the sender clean ' +
        'its list, or disable the login. helios-cli smtp logins stats shows the counts.',
    },
  ];
}
