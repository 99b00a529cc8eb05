// A follower forwards a membership change, and the leader fails. Either the next leader applies the
// change once, or the reply reports an unknown outcome and names the command to check it.

import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { Cluster } from '../../harness/cluster.js';
import type { Daemon } from '../../harness/daemon.js';
import { raft, waitForVoters } from '../../harness/membership.js';

let cluster: Cluster;
beforeAll(async () => {
  cluster = await Cluster.start(5);
});
afterAll(() => cluster?.stop(/This node was removed from the cluster/));

/** Considers only the remaining members. */
async function leaderAndFollowers(): Promise<[Daemon, Daemon[]]> {
  const leader = await cluster.leader();
  await waitForVoters(leader, cluster.daemons.length);
  return [leader, cluster.others(leader)];
}

/** Stops a removed member. */
async function stopRemoved(removed: Daemon): Promise<void> {
  await removed.kill();
  cluster.daemons.splice(cluster.daemons.indexOf(removed), 1);
}

describe('REMOVEPEER at a follower', () => {
  it('is carried out by the next leader when the leader stops', async () => {
    const [leader, followers] = await leaderAndFollowers();
    const [follower, gone] = followers as [Daemon, Daemon];
    leader.pause();
    expect(await raft(follower, `REMOVEPEER ${gone.id}`)).toBe('OK');
    leader.resume();
    await waitForVoters(follower, 4);
    expect(await raft(follower, `REMOVEPEER ${gone.id}`)).toMatch(/^ERR .* is not a member/);
    await stopRemoved(gone);
  });

  it('succeeds when it removes the leader, which can no longer reply', async () => {
    const [leader, [follower]] = (await leaderAndFollowers()) as [Daemon, [Daemon]];
    expect(await raft(follower, `REMOVEPEER ${leader.id}`)).toBe('OK');
    await waitForVoters(follower, 3);
    await stopRemoved(leader);
  });

  it('has an unknown outcome if the leader fails and no new leader can be elected', async () => {
    const [leader, followers] = await leaderAndFollowers();
    const [follower, third] = followers as [Daemon, Daemon];
    third.pause();
    leader.pause();
    expect(await raft(follower, `REMOVEPEER ${third.id}`)).toMatch(
      /^UNKNOWN outcome: .* was lost before it answered.*RAFT\.LISTPEERS shows/,
    );
    expect(await raft(follower, `REMOVEPEER ${third.id}`)).toMatch(/^ERR no leader is known/);
  });
});
