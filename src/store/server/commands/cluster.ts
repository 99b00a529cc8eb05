// CLUSTER, for clients in Cluster mode. Each Raft group appears as a shard whose master is the
// leader. An unsharded cluster appears as one shard with all slots.

import { keySlot, SLOTS } from '../../../base/protocol/key-slot.js';
import { sha1Hex } from '../../base/sha1.js';
import { integer } from '../../commands/arguments.js';
import type { Args, CommandFacts, CommandFlag } from '../../commands/spec.js';
import { waitUntil } from '../../platform/wait-until.js';
import {
  MapReply,
  mapReply,
  OK,
  type Reply,
  SimpleString,
  VerbatimReply,
} from '../../resp/reply.js';
import type { Client } from '../client.js';
import { DEFERRED, type Serve, type ServerCommand } from '../command.js';
import type { Server } from '../server.js';
import {
  clusterInfo,
  isInClusterMode,
  shardsSeenBy,
  type ViewedMember,
  type ViewedShard,
} from '../sharding/cluster-view.js';
import { NO_PRIMARY } from '../topology/topology.js';
import { ALWAYS, refusal, rowsOf } from './row.js';
import { meetShard } from './shards.js';

const row = rowsOf('cluster', 'cluster');

const CLUSTER_DISABLED = refusal('This instance has cluster support disabled');
const UNSUPPORTED_CHANGE = refusal(
  'The leader owns all slots of its group: GROUPS MOVE moves them, and RAFT commands change members',
);
/** How long a starting node waits for a primary before it tells a client to ask another node. */
const START_WAIT_MS = 5000;
const BAD_SLOT = refusal('Invalid slot');
const BAD_COUNT = refusal('Invalid slot or number of keys');

function ownMembers(server: Server, client: Client): readonly ViewedMember[] {
  const { self } = server.group.machine.slots;
  return shardsSeenBy(server, client).find(({ id }) => id === self)!.members;
}

/**
 * Refuses to route clients without a primary, so that they ask the next node. A sharded cluster
 * answers anyway, because the client may know no other way to the remaining shards.
 */
function routing(answer: (server: Server, client: Client) => Reply): Serve {
  return (client, _args, server) => {
    if (!isInClusterMode(server)) return CLUSTER_DISABLED;
    const { clock, group, readiness, topology } = server;
    const canRoute = (): boolean => group.machine.slots.map !== null || topology.primary !== null;
    const reply = (): Reply => (canRoute() ? answer(server, client) : NO_PRIMARY);
    const isDecided = (): boolean => canRoute() || !readiness.isLoading;
    if (isDecided() || client.inMulti) return reply();
    // An application may start together with the cluster, and its other commands would wait too.
    void waitUntil(clock, START_WAIT_MS, isDecided).then(() => client.resolve(reply()));
    return DEFERRED;
  };
}

/** As in Redis, failed replicas are left out, but a range always names its primary. */
function clusterSlots(server: Server, client: Client): Reply {
  const rows = shardsSeenBy(server, client).flatMap(({ members, ranges }) => {
    const nodes = members
      .filter(({ isAdvertised }, i) => isAdvertised || i === 0)
      .map(
        ({ host, port, name, zone }): Reply => [
          host,
          port,
          name,
          mapOfDefined({ 'availability-zone': zone || undefined }),
        ],
      );
    return ranges.map(([first, last]) => ({ first, last, nodes }));
  });
  rows.sort((a, b) => a.first - b.first);
  return rows.map(({ first, last, nodes }) => [first, last, ...nodes]);
}

function clusterShards(server: Server, client: Client): Reply {
  return shardsSeenBy(server, client).map(({ members, ranges }) => {
    const nodes = members.map((member, i) =>
      mapOfDefined({
        id: member.name,
        port: member.plainPort,
        'tls-port': member.tlsPort || undefined,
        ip: member.host,
        endpoint: member.host,
        role: i === 0 ? 'master' : 'replica',
        'replication-offset': member.match,
        health: member.isAdvertised ? 'online' : 'fail',
        'availability-zone': member.zone || undefined,
      }),
    );
    return mapReply({ slots: ranges.flat(), nodes });
  });
}

function mapOfDefined(fields: Readonly<Record<string, Reply | undefined>>): MapReply {
  const entries = Object.entries(fields);
  return new MapReply(
    entries.flatMap(([name, value]) => (value === undefined ? [] : [name, value])),
  );
}

/** One line for each member of a group, in the format of Redis' nodes.conf. */
function shardNodeLines({ members, ranges, hasPrimary }: ViewedShard, epoch: number): string[] {
  const leader = hasPrimary ? members[0] : undefined;
  return members.map((member) => {
    const { name, host, port, peerPort, isSelf, hasLink, isAdvertised } = member;
    const leads = member === leader;
    const flags = [isSelf ? 'myself' : '', leads ? 'master' : 'slave', isAdvertised ? '' : 'fail'];
    const owned = leads
      ? ranges.map(([from, to]) => (from === to ? `${from}` : `${from}-${to}`))
      : [];
    return [
      name,
      `${host}:${port}@${peerPort}`,
      flags.filter((flag) => flag).join(','),
      leads ? '-' : (leader?.name ?? '-'),
      0,
      0,
      epoch,
      hasLink ? 'connected' : 'disconnected',
      ...owned,
    ].join(' ');
  });
}

function clusterNodes(client: Client, _args: Args, server: Server): Reply {
  const { term } = server.group.status();
  const lines = shardsSeenBy(server, client).flatMap((shard) => shardNodeLines(shard, term));
  return new VerbatimReply('txt', lines.map((line) => `${line}\n`).join(''));
}

function info(_client: Client, _args: Args, server: Server): Reply {
  const lines = Object.entries(clusterInfo(server)).map(([name, value]) => `${name}:${value}\r\n`);
  return new VerbatimReply('txt', lines.join(''));
}

function myId(client: Client, _args: Args, server: Server): Reply {
  return ownMembers(server, client).find(({ isSelf }) => isSelf)!.name;
}

function myShardId(_client: Client, _args: Args, { group }: Server): Reply {
  return sha1Hex(group.membership().clusterId);
}

function bumpEpoch(_client: Client, _args: Args, { group }: Server): Reply {
  return new SimpleString(`STILL ${group.status().term}`);
}

function keysInSlot(server: Server, slotText: string): string[] {
  const slot = integer(slotText, BAD_SLOT);
  if (slot < 0 || slot >= SLOTS) throw BAD_SLOT;
  const [database] = server.group.machine.keyspace.databases;
  const keys = [...database!.unorderedKeys(server.group.now())];
  return keys.filter((key) => keySlot(key) === slot);
}

function countKeysInSlot(_client: Client, args: Args, server: Server): Reply {
  return keysInSlot(server, args[2]!).length;
}

function getKeysInSlot(_client: Client, args: Args, server: Server): Reply {
  const [, , slot, countText] = args;
  const count = integer(countText!, BAD_COUNT);
  if (count < 0) throw BAD_COUNT;
  return keysInSlot(server, slot!).slice(0, count);
}

function replicas(client: Client, [, , id]: Args, server: Server): Reply {
  const wanted = id!.toLowerCase();
  const all = shardsSeenBy(server, client);
  const shard = all.find(({ members }) => members.some(({ name }) => name === wanted));
  if (shard === undefined) return refusal(`Unknown node ${id}`);
  const isMaster = shard.hasPrimary && shard.members[0]!.name === wanted;
  if (!isMaster) return refusal('The specified node is not a master');
  return shardNodeLines(shard, server.group.status().term).slice(1);
}

/** The connections that this node has opened to other members. */
function clusterLinks(client: Client, _args: Args, server: Server): Reply {
  return ownMembers(server, client)
    .filter(({ isSelf, hasLink }) => hasLink && !isSelf)
    .map(({ name }) => mapReply({ direction: 'to', node: name }));
}

/** Returns 0 or 1, because members do not exchange failure reports. */
function countFailureReports(client: Client, args: Args, server: Server): Reply {
  const wanted = args[2]!.toLowerCase();
  const member = shardsSeenBy(server, client)
    .flatMap(({ members }) => members)
    .find(({ name }) => name === wanted);
  if (member === undefined) return refusal(`Unknown node ${args[2]}`);
  return member.isAdvertised ? 0 : 1;
}

const QUERY_FLAGS: readonly CommandFlag[] = ['stale'];
const ADMIN_QUERY_FLAGS: readonly CommandFlag[] = ['admin', 'stale'];
const CHANGE_FLAGS: readonly CommandFlag[] = ['admin', 'stale', 'no_async_loading'];
const NONDETERMINISTIC: Partial<CommandFacts> = { tips: ['nondeterministic_output'] };

/** Defines a subcommand that is refused outside Cluster mode. */
const clusterRow: typeof row = (name, arity, flags, answer, facts) => {
  const serve: Serve = (client, args, server) =>
    isInClusterMode(server) ? answer(client, args, server) : CLUSTER_DISABLED;
  return row(name, arity, flags, serve, facts);
};

const meet: Serve = (client, args, server) => {
  if (server.group.machine.slots.map !== null) return meetShard(client, args, server);
  return isInClusterMode(server) ? UNSUPPORTED_CHANGE : CLUSTER_DISABLED;
};

const supportedCommands: readonly ServerCommand[] = [
  row('cluster|meet', -4, CHANGE_FLAGS, meet, {
    scope: 'shard',
    audited: true,
    docs: ['3.0.0', 'O(1)', 'Tells this shard the new address of another shard.'],
  }),
  clusterRow('cluster|info', 2, QUERY_FLAGS, info, {
    ...NONDETERMINISTIC,
    docs: ['3.0.0', 'O(1)', 'Returns the state of the cluster.'],
  }),
  clusterRow('cluster|nodes', 2, QUERY_FLAGS, clusterNodes, {
    ...NONDETERMINISTIC,
    docs: ['3.0.0', 'O(N), N members', 'Lists the members in the format of nodes.conf.'],
  }),
  row('cluster|slots', 2, ALWAYS, routing(clusterSlots), {
    ...NONDETERMINISTIC,
    docs: ['3.0.0', 'O(N), N members', 'Lists the slot ranges with their leader and followers.'],
  }),
  row('cluster|shards', 2, ALWAYS, routing(clusterShards), {
    ...NONDETERMINISTIC,
    docs: ['7.0.0', 'O(N), N members', 'Describes the shards and their members.'],
  }),
  clusterRow('cluster|myid', 2, QUERY_FLAGS, myId, {
    scope: 'node',
    docs: ['3.0.0', 'O(1)', 'Returns the id of this node.'],
  }),
  clusterRow('cluster|myshardid', 2, QUERY_FLAGS, myShardId, {
    scope: 'shard',
    ...NONDETERMINISTIC,
    docs: ['7.2.0', 'O(1)', 'Returns the id of the shard of this node.'],
  }),
  clusterRow('cluster|keyslot', 3, QUERY_FLAGS, (_client, args) => keySlot(args[2]!), {
    scope: 'node',
    docs: ['3.0.0', 'O(N), N bytes', 'Returns the slot of a key.'],
  }),
  clusterRow('cluster|countkeysinslot', 3, QUERY_FLAGS, countKeysInSlot, {
    scope: 'shard',
    docs: ['3.0.0', 'O(N), N keys in the database', 'Counts the keys of a slot.'],
  }),
  clusterRow('cluster|getkeysinslot', 4, QUERY_FLAGS, getKeysInSlot, {
    scope: 'shard',
    ...NONDETERMINISTIC,
    docs: ['3.0.0', 'O(N), N keys in the database', 'Returns keys of a slot.'],
  }),
  clusterRow('cluster|links', 2, QUERY_FLAGS, clusterLinks, {
    scope: 'node',
    ...NONDETERMINISTIC,
    docs: ['7.0.0', 'O(N), N members', 'Lists the members that this node is connected to.'],
  }),
  clusterRow('cluster|count-failure-reports', 3, ADMIN_QUERY_FLAGS, countFailureReports, {
    scope: 'node',
    ...NONDETERMINISTIC,
    docs: ['3.0.0', 'O(N), N members', 'Returns 1 if this node is not connected to a member.'],
  }),
  clusterRow('cluster|bumpepoch', 2, CHANGE_FLAGS, bumpEpoch, {
    scope: 'shard',
    ...NONDETERMINISTIC,
    docs: ['3.0.0', 'O(1)', 'Returns the Raft term as the epoch, without changing it.'],
  }),
  ...['replicas', 'slaves'].map((name) =>
    clusterRow(`cluster|${name}`, 3, ADMIN_QUERY_FLAGS, replicas, {
      ...NONDETERMINISTIC,
      docs: [name === 'slaves' ? '3.0.0' : '5.0.0', 'O(N), N members', 'Lists the replicas.'],
    }),
  ),
];

type UnsupportedRow = readonly [
  name: string,
  arity: number,
  flags: readonly CommandFlag[],
  since: string,
];

const UNSUPPORTED_COMMANDS: readonly UnsupportedRow[] = [
  ['reset', -2, ['admin', 'noscript', 'stale'], '3.0.0'],
  ['addslots', -3, CHANGE_FLAGS, '3.0.0'],
  ['addslotsrange', -4, CHANGE_FLAGS, '7.0.0'],
  ['delslots', -3, CHANGE_FLAGS, '3.0.0'],
  ['delslotsrange', -4, CHANGE_FLAGS, '7.0.0'],
  ['flushslots', 2, CHANGE_FLAGS, '3.0.0'],
  ['setslot', -4, CHANGE_FLAGS, '3.0.0'],
  ['forget', 3, CHANGE_FLAGS, '3.0.0'],
  ['replicate', 3, CHANGE_FLAGS, '3.0.0'],
  ['failover', -2, CHANGE_FLAGS, '3.0.0'],
  ['saveconfig', 2, CHANGE_FLAGS, '3.0.0'],
  ['set-config-epoch', 3, CHANGE_FLAGS, '3.0.0'],
];

export const clusterCommands: readonly ServerCommand[] = [
  ...supportedCommands,
  ...UNSUPPORTED_COMMANDS.map(([name, arity, flags, since]) =>
    clusterRow(`cluster|${name}`, arity, flags, () => UNSUPPORTED_CHANGE, {
      docs: [since, 'O(1)', 'Always fails: GROUPS moves slots, and RAFT changes members.'],
    }),
  ),
  row('asking', 1, ['fast'], () => OK, {
    scope: 'connection',
    categories: ['+connection'],
    docs: ['3.0.0', 'O(1)', 'Has no effect: slots migrate atomically.'],
  }),
];
