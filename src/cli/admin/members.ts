// Subcommands that list and change the members of a cluster.

import { systemClock } from '../../platform/clock.js';
import { pause } from '../../platform/deadline.js';
import { shown } from './data.js';
import { Refusal } from './errors.js';
import type { CliSession } from './session.js';
import type { Answer, Subcommand } from './subcommand.js';

const WAIT = {
  flags: '--wait',
  help: 'wait until the node has caught up and is a voter',
} as const;

export const MEMBER_SUBCOMMANDS: readonly Subcommand[] = [
  {
    ...raft('addpeer', '<id> <addr>', 'add the node at this Raft address (host:port)'),
    run: add,
    options: [WAIT],
  },
  raft('removepeer', '<id>', 'remove a member; its data is not deleted'),
  raft('promote', '<id>', 'promote a learner to voter'),
  raft('demote', '<id>', 'demote a voter to learner'),
  raft('replace', '<old> <id> <addr>', 'replace a member with a new node'),
  raft(
    'readmit',
    '<id> [addr]',
    'readmit a member that lost its disk, optionally at a new address',
  ),
  raft('transfer', '[id]', 'transfer leadership to this voter, or to the most caught-up one'),
  raft('reset', '<id>', 'delete the data of the node at --host and --port; <id> must match'),
  raft('recover', '<id>', 'recover from permanent quorum loss with the data of this node'),
  raft('rotatekey', '<id>', 'give the node at --host and --port a new key'),
  {
    name: 'snapshot',
    args: '',
    help: 'write a snapshot on the node at --host and --port',
    run: async (session) => shown(await session.ask(['BGSAVE'])),
  },
  {
    name: 'listpeers',
    args: '',
    help: 'list the members as the connected node sees them',
    run: list,
  },
];

function raft(name: string, args: string, help: string): Subcommand {
  const command = `RAFT.${name.toUpperCase()}`;
  return {
    name,
    args,
    help,
    run: async (session, given) => shown(await session.ask([command, ...given])),
  };
}

async function list(session: CliSession): Promise<Answer> {
  const lines = await peerLines(session);
  return { lines, data: lines.map(peerFields) };
}

async function peerLines(session: CliSession): Promise<string[]> {
  return ((await session.ask(['RAFT.LISTPEERS'])) as readonly unknown[]).map(String);
}

/** The fields of a line of RAFT.LISTPEERS and the like. A value may have spaces. */
export function peerFields(line: string): Record<string, string> {
  return Object.fromEntries(
    line.split(/ (?=\w+=)/).map((field) => {
      const at = field.indexOf('=');
      return [field.slice(0, at), field.slice(at + 1)];
    }),
  );
}

const LOOK_MS = 500;

async function add(
  session: CliSession,
  args: readonly string[],
  options: Readonly<Record<string, unknown>>,
): Promise<Answer> {
  const answer = shown(await session.ask(['RAFT.ADDPEER', ...args]));
  if (options.wait !== true) return answer;
  for (let before = ''; ; ) {
    const peers = (await peerLines(session)).map(peerFields);
    const peer = peers.find(({ id }) => id === args[0]);
    if (peer === undefined) throw new Refusal(`${args[0]} is no longer a member`);
    if (peer.role !== 'learner') return { lines: [`${args[0]} is a voter`], data: 'OK' };
    const line = `${args[0]}: ${peer.match} entries received, ${peer.lag} remaining`;
    if (line !== before) session.progress(line);
    before = line;
    await pause(systemClock, LOOK_MS);
  }
}
