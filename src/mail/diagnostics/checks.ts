// What mail adds to `doctor` and the dashboard. To add a check, list it in mailServiceFindings.

import type { JobStore } from '../../client/jobs/store.js';
import type { StoreView } from '../../diagnostics/cluster-view.js';
import type { ProductChecks } from '../../diagnostics/diagnose.js';
import type { Finding } from '../../diagnostics/findings.js';
import { restrictedDestinations } from '../queue/destination-status.js';
import { backlogFindings } from './backlog-findings.js';
import { greylistFindings } from './greylist-findings.js';
import { listFindings } from './list-findings.js';
import { loginFindings } from './login-findings.js';
import { mailFindings, pauseFindings, policyFindings } from './mail-findings.js';
import { mailQueueFigures } from './queue-figures.js';
import { queueSizeFindings } from './queue-size-findings.js';
import { mailConfigFindings } from './setting-findings.js';
import { waitingFindings } from './waiting-findings.js';
import { webhookFindings } from './webhook-findings.js';

export const MAIL_CHECKS: ProductChecks = {
  name: 'mail',
  findings: mailServiceFindings,
  figures: mailQueueFigures,
};

async function mailServiceFindings(
  connect: () => Promise<JobStore>,
  { leader, at }: Pick<StoreView, 'leader' | 'at'>,
  namespace: string,
  db = 0,
): Promise<Finding[]> {
  // Without a leader, the mail keys cannot be read.
  if (leader === '') return [];
  try {
    const store = await connect();
    const restricted = await restrictedDestinations(store, namespace);
    return [
      ...(await mailFindings(store, namespace)),
      ...(await backlogFindings(store, namespace)),
      ...(await waitingFindings(store, namespace, restricted)),
      ...pauseFindings(restricted, at),
      ...(await listFindings(store, namespace, db)),
      ...(await loginFindings(store, namespace)),
      ...(await webhookFindings(store, namespace)),
      ...(await queueSizeFindings(store, namespace)),
      ...(await policyFindings(store, namespace)),
      ...(await greylistFindings(store, namespace)),
      ...(await mailConfigFindings(store, namespace)),
    ];
  } catch (error) {
    // Only a warning, because the store may be healthy. Strip the internal command name.
    const [, code = '', why = ''] = /^(?:\w+: )?(?:([A-Z]+) )?(.*)$/s.exec(
      (error as Error).message,
    )!;
    const what = `the mail nodes could not be checked: ${why}`;
    const advice =
      code === 'NOPERM' ? 'Log in as a user who may read the mail keys.' : 'Try another node.';
    return [{ level: 'warning', member: '', what, advice }];
  }
}
