// A member whose main thread is blocked for longer than the election timeout is not considered
// dead. paused-leader.test.ts covers the opposite case: a leader paused by SIGSTOP is replaced.

import { afterAll, beforeAll, expect, it } from 'vitest';
import { Cluster } from '../../harness/cluster.js';
import type { Daemon } from '../../harness/daemon.js';
import { FAULT_DAEMON, injectFault } from '../../harness/faults.js';
import { waitForVoters } from '../../harness/membership.js';
import { ask, raftInfo } from '../../harness/resp-client.js';

/** Longer than the election timeout. */
const BUSY = 'busy 3000';

let cluster: Cluster;
beforeAll(async () => {
  cluster = await Cluster.start(3, [], { command: FAULT_DAEMON });
});
afterAll(() => cluster?.stop());

it.each([
  ['the leader is', (leader: Daemon) => [leader]],
  ['both followers are', (leader: Daemon) => cluster.others(leader)],
])('no failover occurs while %s busy', async (_, busyOf) => {
  const leader = await cluster.leader();
  await waitForVoters(leader, 3);
  const { raft_term: term } = await raftInfo(leader.port);
  const busy = busyOf(leader);
  for (const daemon of busy) expect(await injectFault(daemon, BUSY)).toBe(true);
  // The daemon replies once its main thread is free.
  for (const daemon of busy) expect(await ask(daemon.port, 'PING')).toBe('PONG');
  for (const port of cluster.ports) {
    expect(await raftInfo(port)).toMatchObject({ raft_term: term, raft_leader: leader.id });
  }
  expect(await ask(leader.port, 'SET after 1')).toBe('OK');
});
