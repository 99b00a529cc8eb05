// Merges the answers of all shards into cluster-wide reports. A report names the nodes and shards
// that did not answer instead of failing.

import { isInternalClient } from '../../../base/protocol/internal-names.js';
import type {
  ClientsReport,
  CommandLoad,
  CpuReport,
  KeyMemoryReport,
  KeyRulesReport,
  KeySearchPage,
  KeySummary,
  SlowlogReport,
} from '../../../base/reports/inspection.js';
import { RefusedError } from '../sharding/link.js';
import { topBy } from './heavy-hitters.js';
import { LARGEST_KEYS_MAX, type MemoryQuery, type SearchQuery } from './key-scan.js';
import type { GatheredAnswers } from './member-queries.js';
import { ACTIVITY_ROWS_MAX, busiestClients } from './node-activity.js';
import { allShardIds, askShard, type ShardAnswer, type ShardQuery } from './shard-queries.js';
import type { Viewer } from './viewer.js';

/** The Redis command that reveals the same information, which the user must be allowed to run. */
export const REPORT_PERMISSIONS = {
  memory: 'scan',
  rules: 'keyrules|list',
  cpu: 'monitor',
  slowlog: 'slowlog|get',
  clients: 'client|list',
} as const;

const ROWS_MAX = 20;

async function askAllShards<T extends keyof typeof REPORT_PERMISSIONS>(
  viewer: Viewer,
  topic: T,
  query: ShardQuery<T>,
): Promise<GatheredAnswers<ShardAnswer<T>>> {
  const answers: ShardAnswer<T>[] = [];
  const missing: string[] = [];
  const ask = async (shard: string): Promise<void> => {
    try {
      const answer = await askShard(viewer, shard, topic, query);
      answers.push(answer);
      missing.push(...answer.missing);
    } catch (error) {
      missing.push(describeFailure(viewer, shard, error));
    }
  };
  await Promise.all(allShardIds(viewer.server).map(ask));
  return { answers, missing };
}

/** Rethrows a failure of the local shard. */
function describeFailure({ server }: Viewer, shard: string, error: unknown): string {
  if (!(error instanceof RefusedError) || shard === server.group.machine.slots.self) throw error;
  return `shard ${shard.slice(0, 8)} is unavailable: ${error.message.replace(/^[A-Z]+ /, '')}`;
}

/** Searches one shard after another. A cursor is `<slot of the key table>.<shard>`. */
export async function searchKeys(
  viewer: Viewer,
  query: SearchQuery,
  cursor = '0.',
): Promise<KeySearchPage> {
  const [slot, firstShard = ''] = cursor.split('.');
  const keys: KeySummary[] = [];
  const missing: string[] = [];
  for (const shard of allShardIds(viewer.server).filter((id) => id >= firstShard)) {
    const from = shard === firstShard ? Number(slot) : 0;
    const limit = query.limit - keys.length;
    try {
      const page = await askShard(viewer, shard, 'search', { ...query, from, limit });
      keys.push(...page.keys);
      if (page.next !== null) return { keys, cursor: `${page.next}.${shard}`, missing };
    } catch (error) {
      missing.push(describeFailure(viewer, shard, error));
    }
  }
  return { keys, cursor: null, missing };
}

export async function clusterMemory(viewer: Viewer, query: MemoryQuery): Promise<KeyMemoryReport> {
  const { answers, missing } = await askAllShards(viewer, 'memory', query);
  const prefixes = mergeRows(
    answers.flatMap((shard) => shard.prefixes),
    ({ db, prefix }) => `${db} ${prefix}`,
    (a, b) => ({ ...a, keys: a.keys + b.keys, bytes: a.bytes + b.bytes }),
  );
  const largest = answers.flatMap((shard) => shard.largest);
  return {
    keys: answers.reduce((sum, { keys }) => sum + keys, 0),
    bytes: answers.reduce((sum, { bytes }) => sum + bytes, 0),
    estimated: answers.some(({ estimated }) => estimated),
    prefixes: topBy(prefixes, ROWS_MAX, ({ bytes }) => bytes),
    largest: topBy(largest, LARGEST_KEYS_MAX, ({ bytes }) => bytes),
    missing,
  };
}

export async function clusterKeyRules(viewer: Viewer, rulesOnly = false): Promise<KeyRulesReport> {
  const { answers, missing } = await askAllShards(viewer, 'rules', { rulesOnly });
  const rules = mergeRows(
    answers.flatMap((shard) => shard.rules),
    ({ source, kind, name }) => `${source} ${kind} ${name}`,
    (a, b) => ({
      ...a,
      keys: a.keys + b.keys,
      bytes: a.bytes + b.bytes,
      evictable: a.evictable + b.evictable,
      overruled: a.overruled || b.overruled,
    }),
  );
  const { maxmemory, maxmemoryPolicy } = viewer.server.settings.values;
  return { rules, missing, eviction: { maxmemory, policy: maxmemoryPolicy } };
}

export async function clusterCpu(viewer: Viewer, ms: number): Promise<CpuReport> {
  const { answers, missing } = await askAllShards(viewer, 'cpu', { ms });
  const nodes = answers.flatMap((shard) => shard.answers);
  const users = nodes.flatMap((node) => node.users);
  const scripts = nodes.flatMap((node) => node.scripts);
  const keys = nodes.flatMap((node) => node.keys);
  return {
    duration_ms: ms,
    users: busiest(users, 'micros'),
    scripts: busiest(scripts, 'micros'),
    keys: busiest(keys, 'calls'),
    missing,
  };
}

function busiest<T extends CommandLoad & { readonly db?: number }>(
  rows: readonly T[],
  order: 'calls' | 'micros',
): T[] {
  const merged = mergeRows(
    rows,
    ({ db = 0, name }) => `${db} ${name}`,
    (a, b) => ({ ...a, calls: a.calls + b.calls, micros: a.micros + b.micros }),
  );
  return topBy(merged, ROWS_MAX, (row) => row[order]);
}

export async function clusterSlowlog(
  viewer: Viewer,
  internal: 'show' | 'hide' = 'show',
): Promise<SlowlogReport> {
  const { answers, missing } = await askAllShards(viewer, 'slowlog', null);
  const entries = answers
    .flatMap((shard) => shard.answers.flat())
    .filter(({ client_name }) => internal === 'show' || !isInternalClient(client_name));
  return { entries: topBy(entries, ACTIVITY_ROWS_MAX, ({ time }) => time), missing };
}

export async function clusterClients(viewer: Viewer): Promise<ClientsReport> {
  const { answers, missing } = await askAllShards(viewer, 'clients', null);
  const nodes = answers.flatMap((shard) => shard.answers);
  return {
    total: nodes.reduce((sum, { total }) => sum + total, 0),
    clients: busiestClients(nodes.flatMap(({ clients }) => clients)),
    missing,
  };
}

function mergeRows<T>(rows: readonly T[], idOf: (row: T) => string, add: (a: T, b: T) => T): T[] {
  const byId = new Map<string, T>();
  for (const row of rows) {
    const id = idOf(row);
    const known = byId.get(id);
    byId.set(id, known === undefined ? row : add(known, row));
  }
  return [...byId.values()];
}
