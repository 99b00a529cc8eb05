// `doctor` checks for logins whose complaints or bounces endanger the reputation of all senders.

import { countText, pluralize } from '../base/quantities.js';
import type { JobStore } from '../client/jobs/store.js';
import { readLoginStats } from '../mail/queue/login-counts.js';
import type { LoginStats } from '../mail/queue/mail-entry.js';
import type { Finding } from './findings.js';

const CHECKED_DAYS = 7;
const LOGINS_NAMED = 5;

/**
 * Gmail and Yahoo require under 0.3% complaints, and Amazon SES under 5% bounces. Fewer than
 * `countMin` cases can be chance, as for a login with little mail.
 */
const RATE_LIMITS = [
  { what: 'complaints', outcome: 'complained', of: 'delivered', percent: 0.3, countMin: 5 },
  { what: 'bounces', outcome: 'bounced', of: 'sent', percent: 5, countMin: 20 },
] as const;

export async function loginFindings(store: JobStore, namespace: string): Promise<Finding[]> {
  const { logins } = await readLoginStats(store, namespace, { days: CHECKED_DAYS });
  return RATE_LIMITS.flatMap((limit) => rateFinding(logins, limit) ?? []);
}

function rateFinding(
  logins: readonly LoginStats[],
  { what, outcome, of, percent, countMin }: (typeof RATE_LIMITS)[number],
): Finding | null {
  const above = logins
    .filter((one) => one[outcome] >= countMin && 100 * one[outcome] > percent * one[of])
    .sort((a, b) => b[outcome] - a[outcome]);
  if (above.length === 0) return null;
  const names = above
    .slice(0, LOGINS_NAMED)
    .map((one) => `${one.login} (${countText(one[outcome])} of ${countText(one[of])})`);
  if (above.length > LOGINS_NAMED)
    names.push(pluralize(above.length - LOGINS_NAMED, 'other login'));
  return {
    level: 'warning',
    member: '',
    what: `over ${percent}% ${what} in the last ${CHECKED_DAYS} days for login ${names.join(', ')}`,
    advice:
      'Providers may throttle or block the mail of all logins for this. Have the sender clean ' +
      'its list, or disable the login. helios-cli smtp logins stats shows the counts.',
  };
}
