// A member whose main thread is busy for several election timeouts is not taken for dead: the
// leader stays, also if both followers are busy. test/integration/cluster/paused-leader.test.ts has
// the contrary: a leader that is stopped is replaced.

import { afterAll, beforeAll, expect, it } from 'vitest';
import { Cluster } from '../../harness/cluster.js';
import type { Daemon } from '../../harness/daemon.js';
import { FAULT_DAEMON, playFault } from '../../harness/faults.js';
import { voters } from '../../harness/membership.js';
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
])('the leader stays while %s busy', async (_, busyOf) => {
  const leader = await cluster.leader();
  await voters(leader, 3);
  const { raft_term: term } = await raftInfo(leader.port);
  const busy = busyOf(leader);
  for (const daemon of busy) expect(await playFault(daemon, BUSY)).toBe(true);
  // The daemon replies once its main thread is free.
  for (const daemon of busy) expect(await ask(daemon.port, 'PING')).toBe('PONG');
  for (const port of cluster.ports) {
    expect(await raftInfo(port)).toMatchObject({ raft_term: term, raft_leader: leader.id });
  }
  expect(await ask(leader.port, 'SET after 1')).toBe('OK');
});
