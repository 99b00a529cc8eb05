// Rotates the shard secret, and checks that users, functions and secrets reach every shard.

import type { StoreView } from '../../diagnostics/cluster-view.js';
import { peerFields } from '../../diagnostics/cluster-view.js';
import type { Finding } from '../../diagnostics/findings.js';
import { shardStatusFindings } from '../../diagnostics/shard-findings.js';
import { systemClock } from '../../platform/time/clock.js';
import { pause } from '../../platform/time/deadline.js';
import type { CliSession } from '../frame/session.js';
import { type Answer, type Flags, STATUS } from '../frame/subcommand.js';
import { addressOf, type ShardContext, type ShardView } from './shard-view.js';

type Fields = Readonly<Record<string, string>>;

/** A long timeout, because the shard tries each unreachable member of the other shards. */
const ROTATE_TIMEOUT_MS = 60_000;
const CONFIRM_TIMEOUT_MS = 10_000;
const POLL_MS = 100;

export const SHARD_USER = {
  flags: '--shard-user <name>',
  help: 'the user at the other shards, if it differs (password: HELIOS_SHARD_PASSWORD)',
} as const;

/** The AUTH option with which a shard logs in to the others. */
export function shardLogin(session: CliSession, given: Flags): readonly string[] {
  const username = String(given.shardUser ?? session.access.username);
  const password = session.terminal.env.HELIOS_SHARD_PASSWORD ?? session.access.password;
  return password === '' ? [] : ['AUTH', ...(username === '' ? [] : [username]), password];
}

export async function rotateSecret({
  session,
  clients,
  all,
  given,
}: ShardContext): Promise<Answer> {
  const command = ['GROUPS', 'ROTATESECRET', ...shardLogin(session, given)];
  const generation = Number(await session.ask(command, ROTATE_TIMEOUT_MS));
  const isDone = async (shard: ShardView): Promise<boolean> => {
    const [state] = await statusOf(clients.ask(shard, ['GROUPS', 'STATUS']));
    return state?.secret === 'sealed' && Number(state.generation) >= generation;
  };
  const deadline = systemClock.monotonic() + CONFIRM_TIMEOUT_MS;
  do {
    if ((await Promise.all(all.map(isDone))).every(Boolean)) {
      const line = 'All shards use the new secret. The old one is no longer valid.';
      return { lines: [line], data: { generation, complete: true } };
    }
    await pause(systemClock, POLL_MS);
  } while (systemClock.monotonic() < deadline);
  const line =
    'Not every shard has confirmed the new secret, so the old one is still valid. The rotation ' +
    'continues in the background: see "doctor".';
  return { lines: [line], data: { generation, complete: false }, status: STATUS.failed };
}

/** Asks the leader of a shard, which is the member that talks to the other shards. */
export async function shardSyncFindings(session: CliSession, view: StoreView): Promise<Finding[]> {
  const leader = view.members.find(({ id }) => id === view.leader);
  if (!leader?.info || leader.address === '') return [];
  const there = session.at([addressOf(leader.address)]);
  try {
    const lines = await statusOf(there.ask(['GROUPS', 'STATUS']));
    return shardStatusFindings(lines);
  } finally {
    there.close();
  }
}

/** Parses a GROUPS STATUS reply. Empty if the shard is unavailable or too old to support it. */
export function statusOf(reply: Promise<unknown>): Promise<readonly Fields[]> {
  return reply.then(
    (text) => String(text).split('\n').map(peerFields),
    () => [],
  );
}
