// Restarts under load, of one node or of all nodes, neither lose nor duplicate acknowledged writes.
// A member that was offline catches up.

import { afterEach, expect, it } from 'vitest';
import { Cluster } from '../../harness/cluster.js';
import type { Daemon } from '../../harness/daemon.js';
import { ask, raftInfo } from '../../harness/resp-client.js';
import { IS_SAMPLING } from '../../harness/scale.js';
import { eventually } from '../../harness/waiting.js';
import { Load, verifyWrites } from './load.js';

const NO_ANOMALIES = { lost: [], doubled: [] };

let cluster: Cluster;
afterEach(() => cluster?.stop());

function waitForWrites(load: Load, count: number): Promise<true> {
  const enough = load.acknowledged + count;
  return eventually(`${count} writes`, () => load.acknowledged >= enough);
}

it('the leader can be killed or stopped again and again while clients write', async () => {
  cluster = await Cluster.start(3);
  const load = new Load(cluster.ports, 2);
  for (const signal of ['SIGKILL', 'SIGTERM', 'SIGKILL'] as const) {
    const leader = await cluster.leader();
    await waitForWrites(load, 50);
    await leader.end(signal);
    await waitForWrites(load, 50);
    await leader.start();
  }
  const tally = await load.stop();
  expect(new Set(await cluster.digests()).size).toBe(1);
  for (const port of cluster.ports) expect(await verifyWrites(port, tally)).toEqual(NO_ANOMALIES);
});

it.skipIf(IS_SAMPLING)('all nodes can be killed at once, with and without a snapshot', async () => {
  cluster = await Cluster.start(3, ['-aof-fsync=every', '-snapshot-min-interval=0s']);
  for (const snapshot of [false, true]) {
    // Each round starts empty, since data of an earlier one could hide a loss.
    expect(await ask(cluster.ports[0]!, 'FLUSHALL')).toBe('OK');
    const load = new Load(cluster.ports, 2);
    await waitForWrites(load, 200);
    if (snapshot) {
      for (const port of cluster.ports) expect(await ask(port, 'BGSAVE')).toMatch(/^Background/);
      await eventually('the snapshots are written', async () => {
        const infos = await Promise.all(cluster.ports.map((port) => ask(port, 'INFO persistence')));
        return infos.every((info) => info.includes('rdb_bgsave_in_progress:0'));
      });
      await waitForWrites(load, 100);
    }
    await cluster.killAll();
    const stopped = load.stop();
    await cluster.startAll();
    const tally = await stopped;
    for (const { output, port } of cluster.daemons) {
      if (snapshot) expect(output).toMatch(/Snapshot loaded \[index [1-9]/);
      expect(await verifyWrites(port, tally)).toEqual(NO_ANOMALIES);
    }
    expect(new Set(await cluster.digests()).size).toBe(1);
  }
});

it.skipIf(IS_SAMPLING)(
  'a returning member catches up by snapshot, or from the log if the gap is small',
  async () => {
    cluster = await Cluster.start(3, [
      '-snapshot-interval-cmds=200',
      '-snapshot-min-interval=0s',
      '-log-history-size=0',
      '-raft-snapshot-threshold=20',
    ]);
    const leader = await cluster.leader();
    const [late] = cluster.others(leader) as [Daemon];
    await ask(leader.port, 'SET kept x PX 3600000');
    await late.kill();
    const from = Number((await raftInfo(leader.port)).raft_applied_index);
    const load = new Load([leader.port], 4);
    await eventually('the leader has dropped entries that the member needs', async () => {
      const { raft_first_log_index } = await raftInfo(leader.port);
      // Entries leave the disk later than they leave memory.
      const snapshots = leader.output.split('Snapshot written').length - 1;
      return Number(raft_first_log_index) > from + 50 && snapshots >= 4;
    });
    await late.start();
    await eventually('a snapshot is installed', () => late.output.includes('Snapshot installed'));
    await load.stop();
    expect(new Set(await cluster.digests()).size).toBe(1);
    const expiry = await ask(leader.port, 'PEXPIRETIME kept');
    expect(await ask(late.port, 'PEXPIRETIME kept')).toBe(expiry);

    await late.end('SIGTERM');
    await ask(leader.port, 'SET one more');
    await late.start();
    expect(await ask(late.port, 'GET one')).toBe('more');
    expect(late.output).not.toMatch(/Snapshot installed/);
  },
);
