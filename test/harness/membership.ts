// Sends RAFT.* commands to a daemon and waits for the resulting membership.

import type { Daemon } from './daemon.js';
import { ask, raftInfo } from './resp-client.js';
import { eventually } from './waiting.js';

/** Longer than a node waits for the leader's answer. */
const CHANGE_MS_MAX = 40_000;

/** Sends RAFT.`command` and returns the reply or the error text. */
export function raft({ port }: Daemon, command: string): Promise<string> {
  return ask(port, `RAFT.${command}`, CHANGE_MS_MAX);
}

export function addPeer(at: Daemon, { id, raftPort }: Daemon): Promise<string> {
  return raft(at, `ADDPEER ${id} 127.0.0.1:${raftPort}`);
}

/** Waits until this daemon sees `count` voters and no pending change. */
export async function waitForVoters({ id, port }: Daemon, count: number): Promise<void> {
  await eventually(
    `${count} voters at ${id}`,
    async () => {
      const info = await raftInfo(port);
      const settled = info.raft_pending_change === 'none' && info.raft_learners === '0';
      return settled && info.raft_voters === String(count);
    },
    CHANGE_MS_MAX,
  );
}
