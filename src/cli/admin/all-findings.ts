// What is wrong with the members, and with the programs that use them, for `status` and `doctor`.

import type { StoreView } from './cluster-view.js';
import { type Finding, findingsIn } from './findings.js';
import { mailFindings } from './mail-findings.js';
import { policyFindings } from './mail-limits.js';
import { placementFindings } from './placement-findings.js';
import { queueSizeFindings } from './queue-size-findings.js';
import { recoveryFindings } from './recovery-findings.js';
import type { CliSession } from './session.js';
import { shardSyncFindings } from './shards/shard-sync.js';
import { slotFindings } from './shards/slot-findings.js';

/** `namespace`: that of the mail nodes; null: only the members count. Problems come first. */
export async function allFindings(
  session: CliSession,
  view: StoreView,
  namespace: string | null,
): Promise<Finding[]> {
  const users = namespace === null ? [] : await findingsOfUsers(session, view, namespace);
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

async function findingsOfUsers(
  session: CliSession,
  { leader }: StoreView,
  namespace: string,
): Promise<Finding[]> {
  // Nothing can be asked then.
  if (leader === '') return [];
  try {
    return [
      ...(await mailFindings(session, namespace)),
      ...(await queueSizeFindings(session, namespace)),
      ...(await policyFindings(session, namespace)),
    ];
  } catch (error) {
    // The members may still be fine. Before its error is the command, which nobody has typed.
    const [, code = '', why = ''] = /^(?:\w+: )?(?:([A-Z]+) )?(.*)$/s.exec(
      (error as Error).message,
    )!;
    const what = `the mail nodes could not be checked: ${why}`;
    const advice =
      code === 'NOPERM' ? 'Log in as a user who may read the mail keys.' : 'Try another node.';
    return [{ level: 'warning', member: '', what, advice }];
  }
}
