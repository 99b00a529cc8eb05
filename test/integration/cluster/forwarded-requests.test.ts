// A follower forwards a membership change, and the leader fails. Either the next leader applies the
// change once, or the reply reports an unknown outcome and names the command to check it.

import { afterEach, describe, expect, it } from 'vitest';
import { Cluster } from '../../harness/cluster.js';
import type { Daemon } from '../../harness/daemon.js';
import { raft, waitForVoters } from '../../harness/membership.js';

let cluster: Cluster;
afterEach(() => cluster?.stop(/This node was removed from the cluster/));

/** Returns the leader and the followers. */
async function startCluster(size: number): Promise<[Daemon, Daemon[]]> {
  cluster = await Cluster.start(size);
  await cluster.ready();
  const leader = await cluster.leader();
  await waitForVoters(leader, cluster.daemons.length);
  return [leader, cluster.others(leader)];
}

describe('REMOVEPEER at a follower', () => {
  it('is carried out by the next leader when the leader stops', async () => {
    const [leader, followers] = await startCluster(5);
    const [follower, gone] = followers as [Daemon, Daemon];
    leader.pause();
    expect(await raft(follower, `REMOVEPEER ${gone.id}`)).toBe('OK');
    leader.resume();
    await waitForVoters(follower, 4);
    // If the removed member had won the election, another election follows.
    await gone.kill();
    await cluster.leader();
    expect(await raft(follower, `REMOVEPEER ${gone.id}`)).toMatch(/^ERR .* is not a member/);
  });

  it('succeeds when it removes the leader, which can no longer reply', async () => {
    const [leader, [follower]] = (await startCluster(3)) as [Daemon, [Daemon]];
    expect(await raft(follower, `REMOVEPEER ${leader.id}`)).toBe('OK');
    await waitForVoters(follower, 2);
  });

  it('has an unknown outcome if the leader fails and no new leader can be elected', async () => {
    const [leader, followers] = await startCluster(3);
    const [follower, third] = followers as [Daemon, Daemon];
    third.pause();
    leader.pause();
    expect(await raft(follower, `REMOVEPEER ${third.id}`)).toMatch(
      /^UNKNOWN outcome: .* was lost before it answered.*RAFT\.LISTPEERS shows/,
    );
    expect(await raft(follower, `REMOVEPEER ${third.id}`)).toMatch(/^ERR no leader is known/);
  });
});
