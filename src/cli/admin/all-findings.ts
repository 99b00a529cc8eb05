// Collects the findings of all health checks, for `status` and `doctor`.

import { restrictedDestinations } from '../../mail/queue/destination-status.js';
import type { StoreView } from './cluster-view.js';
import { type Finding, findingsIn } from './findings.js';
import { mailFindings, pauseFindings } from './mail-findings.js';
import { policyFindings } from './mail-limits.js';
import { placementFindings } from './placement-findings.js';
import { queueSizeFindings } from './queue-size-findings.js';
import { recoveryFindings } from './recovery-findings.js';
import type { CliSession } from './session.js';
import { shardSyncFindings } from './shards/shard-sync.js';
import { slotFindings } from './shards/slot-findings.js';

/** Sorts problems before warnings. A null mail `namespace` skips the mail and slot checks. */
export async function allFindings(
  session: CliSession,
  view: StoreView,
  namespace: string | null,
): Promise<Finding[]> {
  const users = namespace === null ? [] : await mailServiceFindings(session, view, namespace);
  const slots = namespace === null ? [] : await slotFindings(session);
  const shared = await shardSyncFindings(session, view);
  const found = [
    ...recoveryFindings(view),
    ...slots,
    ...users,
    ...findingsIn(view),
    ...placementFindings(view),
    ...shared,
  ];
  return found.sort((a, b) => Number(b.level === 'problem') - Number(a.level === 'problem'));
}

async function mailServiceFindings(
  session: CliSession,
  { leader }: StoreView,
  namespace: string,
): Promise<Finding[]> {
  // Without a leader, the mail keys cannot be read.
  if (leader === '') return [];
  try {
    return [
      ...(await mailFindings(session, namespace)),
      ...pauseFindings(await restrictedDestinations(await session.store(), namespace), Date.now()),
      ...(await queueSizeFindings(session, namespace)),
      ...(await policyFindings(session, namespace)),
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
