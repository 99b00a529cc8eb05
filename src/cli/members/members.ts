// Subcommands that list and change the members of a cluster.

import { parseInfo } from '../../base/protocol/info-reply.js';
import { systemClock } from '../../platform/time/clock.js';
import { pause } from '../../platform/time/deadline.js';
import { CliError } from '../frame/errors.js';
import { recordsOf } from '../frame/replies.js';
import type { Answer, CliCall, Flags, Subcommand } from '../frame/subcommand.js';
import { formatReply } from '../keys/data.js';
import { RECOVER_SUBCOMMAND } from './recover.js';
import { SET_PEERS_SUBCOMMAND } from './set-peers.js';

const WAIT_OPTION = {
  flags: '--wait',
  help: 'wait until the node has caught up and has its role',
} as const;
const REPLICA_OPTION = { flags: '--replica', help: 'make it a permanent read replica' } as const;
const SPARE_OPTION = {
  flags: '--spare',
  help: 'make it a read replica that can replace a voter',
} as const;

export const MEMBER_SUBCOMMANDS: readonly Subcommand[] = [
  {
    ...raftAction('addpeer', '<id> <addr>', 'add the node at this Raft address (host:port)'),
    run: addPeer,
    options: [WAIT_OPTION, REPLICA_OPTION, SPARE_OPTION],
  },
  raftAction('removepeer', '<id>', 'remove a member; its data is not deleted'),
  SET_PEERS_SUBCOMMAND,
  raftAction('promote', '<id>', 'promote a learner to voter'),
  {
    ...raftAction('demote', '<id>', 'make a member a read replica'),
    run: async ({ session, args, given }) =>
      formatReply(await session.ask(['RAFT.DEMOTE', ...args, ...roleOption(given)])),
    options: [SPARE_OPTION],
  },
  {
    name: 'replication',
    args: '[voters]',
    help: 'show or set the replication factor; 0: every member votes',
    run: showOrSetFactor,
  },
  raftAction('replace', '<old> <id> <addr>', 'replace a member with a new node'),
  raftAction(
    'readmit',
    '<id> [addr]',
    'readmit a member that lost its disk, optionally at a new address',
  ),
  raftAction('transfer', '[id]', 'transfer leadership to this voter, or to the most caught-up one'),
  raftAction('reset', '<id>', 'delete the data of the node at --host and --port; <id> must match'),
  RECOVER_SUBCOMMAND,
  raftAction('unfence', '<id>', 'let a fenced node that started a second cluster serve it again'),
  raftAction('rotatekey', '<id>', 'give the node at --host and --port a new key'),
  {
    name: 'snapshot',
    help: 'write a snapshot on the node at --host and --port',
    run: async ({ session }) => formatReply(await session.ask(['BGSAVE'])),
  },
  {
    name: 'listpeers',
    help: 'list the members as the connected node sees them',
    run: listPeers,
  },
];

function raftAction(name: string, syntax: string, help: string): Subcommand {
  const command = `RAFT.${name.toUpperCase()}`;
  return {
    name,
    args: syntax,
    help,
    run: async ({ session, args }) => formatReply(await session.ask([command, ...args])),
  };
}

async function listPeers({ session }: CliCall): Promise<Answer> {
  const reply = (await session.ask(['RAFT.LISTPEERS'])) as readonly unknown[];
  return { lines: reply.map(String), data: recordsOf(reply) };
}

async function showOrSetFactor({ session, args }: CliCall): Promise<Answer> {
  if (args.length > 0) return formatReply(await session.ask(['RAFT.REPLICATION', ...args]));
  const factor = Number(parseInfo(await session.ask(['RAFT.STATUS'])).raft_replication_factor);
  return { lines: [factor === 0 ? '0 (unset)' : String(factor)], data: factor };
}

/** The command argument for --replica or --spare, if one is given. */
function roleOption(options: Flags): string[] {
  const roles = ['replica', 'spare'].filter((role) => options[role] === true);
  if (roles.length > 1) throw new CliError('use either --replica or --spare');
  return roles;
}

/** Tolerates a lag below one second, because a replica of a busy leader never reaches zero. */
function isCaughtUpReplica({ stays, state, lag, lag_seconds }: Record<string, string>): boolean {
  return stays !== undefined && state === 'replicate' && (lag === '0' || Number(lag_seconds) < 1);
}

const POLL_MS = 500;

async function addPeer({ session, args, given }: CliCall): Promise<Answer> {
  const role = roleOption(given);
  const answer = formatReply(await session.ask(['RAFT.ADDPEER', ...args, ...role]));
  if (given.wait !== true) return answer;
  for (let before = ''; ;) {
    const peers = recordsOf(await session.ask(['RAFT.LISTPEERS']));
    const peer = peers.find(({ id }) => id === args[0]);
    if (peer === undefined) throw new CliError(`${args[0]} is no longer a member`);
    if (peer.role !== 'learner') return { lines: [`${args[0]} is a voter`], data: 'OK' };
    if (isCaughtUpReplica(peer)) return { lines: [`${args[0]} is a read replica`], data: 'OK' };
    const line = `${args[0]}: ${peer.match} entries received, ${peer.lag} remaining`;
    if (line !== before) session.progress(line);
    before = line;
    await pause(systemClock, POLL_MS);
  }
}
