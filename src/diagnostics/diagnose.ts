// Runs all checks, for `helios-cli doctor` and the dashboard. survey.ts collects their input.
//
// The CLI logs in to each member. A node has no password, so gateway/diagnosis/ polls its own shard
// over the Raft links, and other shards with the shard secret. The checks read only the INFO fields
// in base/protocol/info-names.ts.

import type { JobStore } from '../client/jobs/store.js';
import { backupFindings } from './backup-findings.js';
import { certificateFindings } from './certificate-findings.js';
import type { StoreView } from './cluster-view.js';
import { storeConfigFindings } from './config-findings.js';
import { withFittingAdvice } from './deployed-advice.js';
import { isForming } from './failures.js';
import type { Finding } from './findings.js';
import { MEMBER_CHECKS, unexplainedConditions } from './member-findings.js';
import { placementFindings } from './placement-findings.js';
import { readOnlyFindings } from './read-only-findings.js';
import { recoveryFindings } from './recovery-findings.js';
import { RESOURCE_CHECKS } from './resource-findings.js';
import { scriptFindings } from './script-findings.js';
import { VERSION_CHECKS } from './version-findings.js';

const CHECKS = [...MEMBER_CHECKS, ...RESOURCE_CHECKS, ...VERSION_CHECKS];

export const CHECK_COUNT = CHECKS.length;

/** What a product adds to `doctor`. Its keys begin with `namespace`. */
export interface ProductChecks {
  /** The field of /v1/diagnosis that contains the product's figures. */
  readonly name: string;
  /** Never rejects: a failure to connect or to read is a finding. */
  findings(
    connect: () => Promise<JobStore>,
    view: Pick<StoreView, 'leader' | 'at'>,
    namespace: string,
    db?: number,
  ): Promise<Finding[]>;
  /** For the dashboard's overview. Null if the product is unused, or its keys cannot be read. */
  figures(store: JobStore, namespace: string): Promise<object | null>;
}

/** Findings that need more input than the members' INFO. */
interface OtherFindings {
  readonly slots?: readonly Finding[];
  readonly products?: readonly Finding[];
  readonly shardStatus?: readonly Finding[];
}

/** All findings of one shard, with problems before warnings. */
export function diagnose(
  view: StoreView,
  { slots = [], products = [], shardStatus = [] }: OtherFindings,
): Finding[] {
  const found = [
    ...recoveryFindings(view),
    ...slots,
    ...products,
    ...findingsIn(view),
    ...certificateFindings(view),
    ...backupFindings(view),
    ...placementFindings(view),
    ...storeConfigFindings(view),
    ...scriptFindings(view),
    ...readOnlyFindings(view),
    ...shardStatus,
  ];
  return withFittingAdvice(view, found.sort(problemsFirst));
}

export function findingsIn(view: StoreView): Finding[] {
  const all = CHECKS.flatMap((check) => check(view));
  if (!isForming(view))
    all.push(...view.members.flatMap((member) => unexplainedConditions(member, all)));
  return all.sort(problemsFirst);
}

function problemsFirst(a: Finding, b: Finding): number {
  return Number(b.level === 'problem') - Number(a.level === 'problem');
}
