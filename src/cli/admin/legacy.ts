// Legacy subcommands. The read-only ones still work; the others fail and name their replacement.

import { keyCounts, parseInfo } from '../../base/info-reply.js';
import { keySlot } from '../../base/key-slot.js';
import { peerFields } from '../../diagnostics/cluster-view.js';
import { CliError } from './errors.js';
import type { CliSession } from './session.js';
import { askAboutShards, ShardClients } from './shards/shard-view.js';
import type { Answer, Subcommand } from './subcommand.js';

export const LEGACY_SUBCOMMANDS: readonly Subcommand[] = [
  unsupported('addnode', '[args...]', 'use addpeer', 'to add a member, use addpeer <id> <addr>'),
  unsupported(
    'removenode',
    '[args...]',
    'use removepeer',
    'to remove a member, use removepeer <id>',
  ),
  { name: 'listnodes', args: '', help: 'list the members of this shard', run: listNodes },
  { name: 'nodeforkey', args: '<key>', help: 'print the nodes that store a key', run: nodesForKey },
  unsupported(
    'migrate',
    '[args...]',
    'move keys between shards',
    'use shards move <slots> <shard>',
  ),
  { name: 'clusterstats', args: '', help: 'print node and key counts', run: showClusterStats },
  unsupported('rebalance', '', 'balance the shards', 'use shards rebalance'),
  migrationListSubcommand('activemigrations', 'list running migrations'),
  migrationListSubcommand('allmigrations', 'list all migrations'),
  unsupported('cancelmigration', '[args...]', 'cancel a migration', 'use shards stop'),
  unsupported(
    'graphql',
    '[args...]',
    'send a GraphQL request',
    'Helios has no GraphQL; its HTTP API is described at /openapi.json of the gateway',
  ),
];

function unsupported(name: string, args: string, help: string, why: string): Subcommand {
  const run = () => Promise.reject(new CliError(`${name}: ${why}`));
  return { name, args, help, run, isHidden: true };
}

function migrationListSubcommand(name: string, help: string): Subcommand {
  const run = async (session: CliSession): Promise<Answer> => {
    const data = await askAboutShards(session, 'MOVES');
    const lines = data.map((move) => Object.values(move).join(' '));
    return { lines: data.length === 0 ? ['none'] : lines, data };
  };
  return { name, args: '', help, run, isHidden: true };
}

async function listPeers(session: CliSession): Promise<Record<string, string>[]> {
  return ((await session.ask(['RAFT.LISTPEERS'])) as string[]).map(peerFields);
}

async function listNodes(session: CliSession): Promise<Answer> {
  const found = (await listPeers(session)).map(({ id = '', resp = '' }) => ({ id, address: resp }));
  return { lines: found.map(({ id, address }) => `${id} ${address}`.trim()), data: found };
}

async function nodesForKey(session: CliSession, [key = '']: readonly string[]): Promise<Answer> {
  const shards = new ShardClients(session);
  try {
    const all = await shards.list();
    const slot = keySlot(Buffer.from(key).latin1Slice());
    const owner = all.find(({ slots }) => slots.includes(slot));
    if (owner === undefined) return await listNodes(session);
    return { lines: owner.members, data: owner.members.map((address) => ({ address })) };
  } finally {
    shards.close();
  }
}

async function showClusterStats(session: CliSession): Promise<Answer> {
  const all = await listPeers(session);
  const info = parseInfo(await session.ask(['INFO', 'keyspace']));
  const counts = [...keyCounts([info]).values()];
  const data = {
    total_nodes: all.length,
    online_nodes: all.filter(({ connected }) => connected === 'yes').length,
    total_keys: counts.reduce((sum, count) => sum + count, 0),
    sharding_enabled: (await askAboutShards(session, 'LIST')).length > 0,
    replication_factor: all.filter(({ stays }) => stays === undefined).length,
    active_migrations: (await askAboutShards(session, 'MOVES')).length,
  };
  return { lines: Object.entries(data).map(([name, value]) => `${name}: ${value}`), data };
}
