// Keeps the first added shard from breaking applications that make cross-slot calls.

import { countText } from '../../base/text/quantities.js';
import { CliError } from '../frame/errors.js';
import type { CliSession } from '../frame/session.js';
import { table } from '../frame/table.js';
import { type CrossSlotUsage, listShards, ShardClients } from './shard-view.js';

const RECENT_SECONDS = 3600;

export const ALLOW_CROSS_SLOT = {
  flags: '--allow-cross-slot',
  help: 'add a shard although clients have made cross-slot calls in the last hour',
} as const;

export async function refuseRecentCrossings(session: CliSession): Promise<void> {
  // A sharded cluster already rejects such calls.
  if ((await listShards(session)).length > 0) return;
  const clients = new ShardClients(session);
  const crossings = await clients.crossings().finally(() => clients.close());
  const recent = crossings.filter(({ secondsAgo }) => secondsAgo < RECENT_SECONDS);
  if (recent.length === 0) return;
  const why =
    'clients have used keys of different slots in one call during the last hour. With a second ' +
    'shard, these calls fail with CROSSSLOT:';
  const advice = `Give such keys the same hash tag. To go on anyway, add ${ALLOW_CROSS_SLOT.flags}`;
  throw new CliError([why, ...crossingTable(recent), advice].join('\n'));
}

export function crossingTable(crossings: readonly CrossSlotUsage[]): readonly string[] {
  const heading = ['COMMAND', ' COUNT', 'KEYS'];
  const rows = crossings.map(({ name, count, keys }) => [
    name,
    countText(count),
    keys.map((key) => JSON.stringify(key)).join(' '),
  ]);
  return table(heading, rows);
}
