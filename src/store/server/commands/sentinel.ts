// Every member answers SENTINEL, so Sentinel clients need no separate Sentinels. The leader is the
// only master, and any master name is accepted so that existing client configurations work.

import { globMatches } from '../../../base/text/glob.js';
import { formatEndpoint } from '../../../config/endpoint.js';
import { sha1Hex } from '../../base/sha1.js';
import {
  ErrorReply,
  type MapReply,
  mapReply,
  NULL_ARRAY,
  OK,
  type Reply,
  SimpleString,
} from '../../resp/reply.js';
import type { Client } from '../client.js';
import type { Serve, ServerCommand } from '../command.js';
import type { Server } from '../server.js';
import { connectedToPort } from '../topology/client-port.js';
import { NO_PRIMARY, type TopologyMember } from '../topology/topology.js';
import { ask } from './raft.js';
import { ADMIN, ALWAYS, refusal, rowsOf } from './row.js';

/** The fields that all instances have; values are texts, as in Redis. */
function instanceFields(
  server: Server,
  { id, host, port, hasLink, isAdvertised }: TopologyMember,
  name: string,
  role: 'master' | 'slave' | 'sentinel',
): Record<string, Reply> {
  // A degraded member still answers SENTINEL.
  const isUp = role === 'sentinel' ? hasLink : isAdvertised;
  return {
    name,
    ip: host,
    port: String(port),
    runid: sha1Hex(id),
    flags: `${role}${isUp ? '' : ',s_down'}${hasLink ? '' : ',disconnected'}`,
    'link-pending-commands': '0',
    'link-refcount': '1',
    'last-ping-sent': '0',
    'last-ok-ping-reply': '0',
    'last-ping-reply': '0',
    ...(isUp ? {} : { 's-down-time': String(server.topology.downMs(id)) }),
    'down-after-milliseconds': String(server.settings.values.raftElectionTimeout),
  };
}

function reportedRole(role: 'master' | 'slave'): Record<string, Reply> {
  return { 'info-refresh': '0', 'role-reported': role, 'role-reported-time': '0' };
}

/** Null if this node knows no primary. */
function masterMap(client: Client, server: Server, name: string): MapReply | null {
  const { term, voters } = server.group.status();
  const { primary, members } = server.topology.seenBy(client);
  if (primary === null) return null;
  const others = String(members.length - 1);
  return mapReply({
    ...instanceFields(server, primary, name, 'master'),
    ...reportedRole('master'),
    'config-epoch': String(term),
    'num-slaves': others,
    'num-other-sentinels': others,
    quorum: String(majorityOf(voters)),
    'failover-timeout': String(server.settings.values.writeTimeout),
    'parallel-syncs': '1',
  });
}

function majorityOf(voters: number): number {
  return Math.floor(voters / 2) + 1;
}

function replicas(client: Client, _args: readonly string[], server: Server): Reply {
  const { primary, members } = server.topology.seenBy(client);
  const up = server.group.status().leaderId !== '';
  return members
    .filter(({ id }) => id !== primary?.id)
    .map((member) =>
      mapReply({
        ...instanceFields(server, member, formatEndpoint(member), 'slave'),
        ...reportedRole('slave'),
        'master-link-down-time': '0',
        'master-link-status': up ? 'ok' : 'err',
        'master-host': primary?.host ?? '?',
        'master-port': String(primary?.port ?? 0),
        'slave-priority': '100',
        'slave-repl-offset': String(member.match),
        'replica-announced': '1',
      }),
    );
}

/** Lists the other members as Sentinels, on the same kind of port that the client used. */
function sentinels(client: Client, _args: readonly string[], server: Server): Reply {
  const { sentinelPort } = server.settings.values;
  const { term } = server.group.status();
  const { primary, members } = server.topology.seenBy(client);
  return members
    .filter(({ isSelf }) => !isSelf)
    .map((member) => {
      const port = connectedToPort(client, sentinelPort) ? sentinelPort : member.port;
      return mapReply({
        ...instanceFields(server, { ...member, port }, sha1Hex(member.id), 'sentinel'),
        'last-hello-message': '0',
        'voted-leader': primary === null ? '?' : sha1Hex(primary.id),
        'voted-leader-epoch': String(term),
      });
    });
}

function checkQuorum(_client: Client, _args: readonly string[], server: Server): Reply {
  const { voters } = server.group.status();
  const usable = server.topology.acknowledgingVoters;
  if (usable < majorityOf(voters)) {
    return new ErrorReply(
      `NOQUORUM ${usable} usable Sentinels. Not enough available Sentinels to ` +
        'reach the majority and authorize a failover',
    );
  }
  return new SimpleString(
    `OK ${usable} usable Sentinels. Quorum and failover authorization can be reached`,
  );
}

/** SENTINEL CONFIG is read-only. Tools use it to find this node's address. */
function sentinelConfig(client: Client, args: readonly string[], server: Server): Reply {
  const self = server.topology.seenBy(client).members.find(({ isSelf }) => isSelf);
  const values: Record<string, string> = {
    'announce-hostnames': 'yes',
    'announce-ip': self?.host ?? '',
    'announce-port': String(server.settings.values.sentinelPort),
    'resolve-hostnames': 'yes',
  };
  if (args[2]!.toLowerCase() !== 'get' || args.length !== 4) return CANNOT_SET;
  const wanted = Object.entries(values).filter(([name]) => globMatches(args[3]!, name, true));
  return mapReply(Object.fromEntries(wanted));
}

/** Reports a member as down if this node is not connected to it. */
function isDown(client: Client, args: readonly string[], server: Server): Reply {
  const { members } = server.topology.seenBy(client);
  const asked = members.find(({ host, port }) => host === args[2] && String(port) === args[3]);
  return [asked !== undefined && !asked.hasLink ? 1 : 0, '*', 0];
}

function reset(_client: Client, args: readonly string[], server: Server): Reply {
  return globMatches(args[2]!, server.settings.values.sentinelMaster) ? 1 : 0;
}

const CANNOT_SET = refusal(
  'This node only emulates Sentinel for its own Raft group. ' +
    'RAFT.HELP lists the commands that change the group, and CONFIG SET changes settings',
);

const WRONG_PORT = refusal(
  "unknown command 'sentinel' on this port, because sentinel_port_only is set",
);

/** Tools such as RedisInsight take any server that answers SENTINEL for a Sentinel. */
function restrictToSentinelPort(serve: Serve): Serve {
  return (client, args, server) => {
    const { sentinelPort, sentinelPortOnly } = server.settings.values;
    if (sentinelPortOnly && !connectedToPort(client, sentinelPort)) return WRONG_PORT;
    return serve(client, args, server);
  };
}

const serverRow = rowsOf('server', 'shard');
const row: typeof serverRow = (name, arity, flags, serve, facts) =>
  serverRow(name, arity, flags, restrictToSentinelPort(serve), facts);

// Without a primary, each subcommand has the reply that makes its clients ask the next Sentinel.
// redis-py gives up after an error, and node-redis keeps asking a node whose master is down.

const masterAddress: Serve = (client, args, { topology, masterNames }) => {
  masterNames.use(args[2]!, client);
  const { primary } = topology.seenBy(client);
  return primary === null ? NULL_ARRAY : [primary.host, String(primary.port)];
};

const masters: Serve = (client, _args, server) => {
  const found = masterMap(client, server, server.settings.values.sentinelMaster);
  return found === null ? [] : [found];
};

const master: Serve = (client, args, server) => {
  server.masterNames.use(args[2]!, client);
  return masterMap(client, server, args[2]!) ?? NO_PRIMARY;
};

const versionAdded = (name: string): string => (name.startsWith('master') ? '2.8.4' : '9.0.0');

export const sentinelCommands: readonly ServerCommand[] = [
  // Valkey 9 adds a `primary` alias for each `master` subcommand.
  ...(['master', 'primary'] as const).map((word) =>
    row(`sentinel|get-${word}-addr-by-name`, 3, ALWAYS, masterAddress, {
      docs: [versionAdded(word), 'O(1)', 'Returns where clients reach the leader.'],
    }),
  ),
  ...(['masters', 'primaries'] as const).map((name) =>
    row(`sentinel|${name}`, 2, ALWAYS, masters, {
      docs: [versionAdded(name), 'O(1)', 'Describes the leader, in a list of one.'],
    }),
  ),
  ...(['master', 'primary'] as const).map((name) =>
    row(`sentinel|${name}`, 3, ALWAYS, master, {
      docs: [versionAdded(name), 'O(1)', 'Describes the leader.'],
    }),
  ),
  row('sentinel|failover', 3, ADMIN, (client, _args, server) => ask(client, ['transfer'], server), {
    audited: true,
    docs: ['2.8.4', 'O(1)', 'Transfers leadership to another member.'],
  }),
  row('sentinel|config', -3, ALWAYS, sentinelConfig, {
    scope: 'node',
    hides: (at, args) => at > 2 && !/^get$/i.test(args[2]!),
    docs: ['6.2.0', 'O(1)', 'Returns the parameters of a Sentinel that match a pattern.'],
  }),
  row('sentinel|is-master-down-by-addr', 6, ALWAYS, isDown, {
    scope: 'node',
    docs: ['2.8.4', 'O(N), N members', 'Says whether this node is disconnected from a member.'],
  }),
  row('sentinel|pending-scripts', 2, ALWAYS, () => [], {
    scope: 'node',
    docs: ['2.8.4', 'O(1)', 'Lists the scripts that a Sentinel has to run: none.'],
  }),
  row('sentinel|reset', 3, ALWAYS, reset, {
    docs: ['2.8.4', 'O(1)', 'Counts the matching masters; there is no state to reset.'],
  }),
  row('sentinel|flushconfig', 2, ALWAYS, () => OK, {
    scope: 'node',
    docs: ['2.8.4', 'O(1)', 'Has no effect: nothing is kept in a file.'],
  }),
  ...(['monitor', 'remove', 'set'] as const).map((name) =>
    row(`sentinel|${name}`, -3, ALWAYS, () => CANNOT_SET, {
      hides: (at) => at > 1,
      docs: ['2.8.4', 'O(1)', 'Always fails: Raft manages the membership.'],
    }),
  ),
  row('sentinel|replicas', 3, ALWAYS, replicas, {
    docs: ['5.0.0', 'O(N), N members', 'Describes the followers.'],
  }),
  row('sentinel|slaves', 3, ALWAYS, replicas, {
    docs: ['2.8.0', 'O(N), N members', 'Describes the followers.'],
  }),
  row('sentinel|sentinels', 3, ALWAYS, sentinels, {
    docs: ['2.8.4', 'O(N), N members', 'Describes the other members, which all answer SENTINEL.'],
  }),
  row('sentinel|ckquorum', 3, ALWAYS, checkQuorum, {
    docs: ['2.8.4', 'O(N), N members', 'Says whether a majority of the voters is connected.'],
  }),
  row('sentinel|myid', 2, ALWAYS, (_client, _args, { group }) => sha1Hex(group.status().nodeId), {
    scope: 'node',
    docs: ['6.2.0', 'O(1)', 'Returns the id of this node.'],
  }),
];
