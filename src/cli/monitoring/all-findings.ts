// Collects the findings of all health checks, for `status` and `doctor`.

import { hasErrorCode } from '../../base/protocol/error-replies.js';
import type { StoreView } from '../../diagnostics/cluster-view.js';
import { diagnose, type ProductChecks } from '../../diagnostics/diagnose.js';
import type { Finding } from '../../diagnostics/findings.js';
import { type ShardReport, slotFindings } from '../../diagnostics/slot-findings.js';
import { systemClock } from '../../platform/time/clock.js';
import type { CliSession } from '../frame/session.js';
import { shardSyncFindings } from '../shards/shard-sync.js';
import { listShards, ShardClients, type ShardView } from '../shards/shard-view.js';

const SHARDS_NOT_CHECKED: Finding = {
  level: 'warning',
  member: '',
  what: 'only this shard was checked, because you may not list the shards',
  advice: 'Log in as a user who may run GROUPS LIST, GROUPS MOVES and GROUPS STATUS.',
};

/** Sorts problems before warnings. A null `namespace` skips the product's and the slots' checks. */
export async function allFindings(
  session: CliSession,
  view: StoreView,
  checks: ProductChecks,
  namespace: string | null,
): Promise<Finding[]> {
  return diagnose(view, {
    products:
      namespace === null
        ? []
        : await checks.findings(() => session.store(), view, namespace, session.db),
    slots: namespace === null ? [] : await checkSlots(session),
    shardStatus: await shardSyncFindings(session, view),
  });
}

async function checkSlots(session: CliSession): Promise<Finding[]> {
  const clients = new ShardClients(session);
  try {
    // Other checks report a node that cannot answer.
    const shards = await listShards(session).catch((error: unknown) =>
      hasErrorCode(error, 'NOPERM') ? null : [],
    );
    if (shards === null) return [SHARDS_NOT_CHECKED];
    const survey = () => Promise.all(shards.map((each) => queryShard(clients, each)));
    return await slotFindings(survey, systemClock);
  } finally {
    clients.close();
  }
}

async function queryShard(clients: ShardClients, shard: ShardView): Promise<ShardReport> {
  const { id } = shard;
  const address = shard.members[0] ?? '';
  try {
    const slots = new Set(await clients.slotsOf(shard));
    return { id, address, answers: true, slots, moves: await clients.migrationsOf(shard) };
  } catch {
    return { id, address, answers: false, slots: new Set(shard.slots), moves: [] };
  }
}
