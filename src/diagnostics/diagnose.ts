// Runs all checks, for `helios-cli doctor` and the dashboard. Each collects the input its own way.
//
// The CLI logs in to each member. A node has no password, so gateway/diagnosis/ polls its own shard
// over the Raft links, and other shards with the shard secret. The checks read only the INFO fields
// in base/protocol/info-names.ts.

import type { JobStore } from '../client/jobs/store.js';
import { backlogFindings } from '../mail/diagnostics/backlog-findings.js';
import { listFindings } from '../mail/diagnostics/list-findings.js';
import { loginFindings } from '../mail/diagnostics/login-findings.js';
import { mailFindings, pauseFindings, policyFindings } from '../mail/diagnostics/mail-findings.js';
import { queueSizeFindings } from '../mail/diagnostics/queue-size-findings.js';
import { waitingFindings } from '../mail/diagnostics/waiting-findings.js';
import { restrictedDestinations } from '../mail/queue/destination-status.js';
import { backupFindings } from './backup-findings.js';
import { certificateFindings } from './certificate-findings.js';
import type { StoreView } from './cluster-view.js';
import { mailConfigFindings, storeConfigFindings } from './config-findings.js';
import { withFittingAdvice } from './deployed-advice.js';
import { type Finding, findingsIn } from './findings.js';
import { placementFindings } from './placement-findings.js';
import { recoveryFindings } from './recovery-findings.js';
import { scriptFindings } from './script-findings.js';

/** Findings that need more input than the members' INFO. */
interface OtherFindings {
  readonly slots?: readonly Finding[];
  readonly mail?: readonly Finding[];
  readonly shardStatus?: readonly Finding[];
}

/** All findings of one shard, with problems before warnings. */
export function diagnose(
  view: StoreView,
  { slots = [], mail = [], shardStatus = [] }: OtherFindings,
): Finding[] {
  const found = [
    ...recoveryFindings(view),
    ...slots,
    ...mail,
    ...findingsIn(view),
    ...certificateFindings(view),
    ...backupFindings(view),
    ...placementFindings(view),
    ...storeConfigFindings(view),
    ...scriptFindings(view),
    ...shardStatus,
  ];
  found.sort((a, b) => Number(b.level === 'problem') - Number(a.level === 'problem'));
  return withFittingAdvice(view, found);
}

export async function mailServiceFindings(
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
      ...(await queueSizeFindings(store, namespace)),
      ...(await policyFindings(store, namespace)),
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
