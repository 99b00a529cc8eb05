// A leader that was stopped by SIGSTOP and replaced meanwhile never answers a read from its old
// data. The read waits in its socket, so it is the first input that the leader handles when it
// continues.

import { afterEach, expect, it } from 'vitest';
import { Cluster } from '../../harness/cluster.js';
import type { Daemon } from '../../harness/daemon.js';
import { waitForVoters } from '../../harness/membership.js';
import { ask, RespClient, raftInfo } from '../../harness/resp-client.js';
import { eventually } from '../../harness/waiting.js';

let cluster: Cluster;
afterEach(() => cluster?.stop());

/** The daemon that leads while `paused` is stopped. */
function successor(paused: Daemon): Promise<Daemon> {
  return eventually('another leader', async () => {
    const others = cluster.others(paused);
    const infos = await Promise.all(others.map(({ port }) => raftInfo(port)));
    return others[infos.findIndex((info) => info.raft_state === 'Leader')] ?? null;
  });
}

it.each([
  ['rounds', []],
  ['leases', ['-raft-lease-reads=true']],
])('a paused and replaced leader answers no stale read, with %s', async (how, flags) => {
  cluster = await Cluster.start(3, flags);
  const leader = await cluster.leader();
  await waitForVoters(leader, 3);
  await eventually('the old value', async () => (await ask(leader.port, 'SET k old')) === 'OK');
  if (how === 'leases') {
    await eventually('a lease', async () => (await raftInfo(leader.port)).raft_lease === 'held');
  }
  const reader = await RespClient.connect('127.0.0.1', leader.port, 30_000);
  expect(await reader.call(['GET', 'k'])).toBe('old');

  leader.pause();
  const next = await successor(leader);
  await eventually('the new value', async () => (await ask(next.port, 'SET k new')) === 'OK');
  const read = reader.call(['GET', 'k']).catch(String);
  leader.resume();
  expect(await read).not.toBe('old');
  reader.close();
});
