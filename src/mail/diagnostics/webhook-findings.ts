// The `doctor` check for logins whose own webhook fails, lags or has lost events.

import { countText, pluralize } from '../../base/text/quantities.js';
import type { JobStore } from '../../client/jobs/store.js';
import type { Finding } from '../../diagnostics/findings.js';
import { LoginOutboxes } from '../history/login-outboxes.js';

const LOGINS_NAMED = 5;

export async function webhookFindings(store: JobStore, namespace: string): Promise<Finding[]> {
  const behind = [...(await new LoginOutboxes(store, namespace).health())]
    .filter(([, { needsAttention }]) => needsAttention)
    .sort(([, a], [, b]) => b.waiting - a.waiting);
  if (behind.length === 0) return [];
  const names = behind.slice(0, LOGINS_NAMED).map(([login, { waiting, dropped, failure }]) => {
    const lost = dropped > 0 ? `${countText(dropped)} dropped` : '';
    const details = [`${pluralize(waiting, 'event')} waiting`, lost, failure];
    return `${login} (${details.filter(Boolean).join(', ')})`;
  });
  if (behind.length > LOGINS_NAMED)
    names.push(pluralize(behind.length - LOGINS_NAMED, 'other login'));
  return [
    {
      level: 'warning',
      member: '',
      what: `the webhook is behind for login ${names.join(', ')}`,
      advice:
        'Have the endpoint repaired, then run helios-cli smtp logins webhook test NAME. ' +
        'Other logins are not affected.',
    },
  ];
}
