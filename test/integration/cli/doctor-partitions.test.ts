// How `doctor`, `status` and the dashboard API report members that run but do not replicate.

import { rmSync } from 'node:fs';
import { expect, it, onTestFinished, vi } from 'vitest';
import type { Overview } from '../../../src/gateway/api-types.js';
import type {
  ApiFinding,
  ClusterDiagnosis,
} from '../../../src/gateway/diagnosis/diagnosis-types.js';
import { ServerPort } from '../../../src/store/member/server-port.js';
import { READ_TIMEOUT } from '../../../src/store/replica/errors.js';
import { eventually } from '../../harness/waiting.js';
import { PartitionedNodes } from '../store/replica/partitioned-nodes.js';
import { cli, doctorReports } from './run-cli.js';

async function start(voters: number, replicas = 0, args: string[] = []): Promise<PartitionedNodes> {
  const nodes = new PartitionedNodes();
  await nodes.start(voters, replicas, args);
  onTestFinished(() => nodes.group.stop());
  for (let at = 1; at <= voters + replicas; at++) await nodes.answers(at, 'SET key shared', 'OK');
  return nodes;
}

it('does not count a partitioned voter, whichever node is asked', async () => {
  const nodes = await start(3, 0, ['-gateway-listen=127.0.0.1:0']);
  await doctorReports(nodes.port(1), 0, /3 of 3 voters are up: 1 more can fail/);
  nodes.partition([1, 2]);
  const verdict =
    /2 of 3 voters are up: the next failure stops writes.*node-3: answers clients, but/;
  for (const asked of [1, 3]) await doctorReports(nodes.port(asked), 1, verdict);
  expect((await cli(['-p', nodes.port(1), 'status'])).out).toMatch(/! +node-3 +detached/);
  const [, first] = /HTTP API {"address":"(.*?)"/.exec(nodes.node(1).log.lines.join())!;
  await eventually('the dashboard has the findings of doctor', async () => {
    const { shards } = (await (
      await fetch(`http://${first}/v1/diagnosis`)
    ).json()) as ClusterDiagnosis;
    const { findings } = JSON.parse((await cli(['-p', nodes.port(1), '--json', 'doctor'])).out);
    const problems = (all: readonly ApiFinding[]) => all.filter(({ level }) => level === 'problem');
    expect(problems(shards[0]!.findings)).toEqual(problems(findings));
    expect(shards[0]!.members.map((member) => member.broken_links)).toEqual([
      ['node-3'],
      ['node-3'],
      ['node-1', 'node-2'],
    ]);
    return shards[0]!.failure_tolerance === 0;
  });

  // The other follower reaches both, but the leader does not reach node-3.
  const follower = nodes.node(1).components.core.role === 'leader' ? 2 : 1;
  nodes.partition([1, 2], [follower, 3]);
  await eventually('the link is up', () => nodes.node(follower).components.links.isUp('node-3'));
  const [, api] = /HTTP API {"address":"(.*?)"/.exec(nodes.node(follower).log.lines.join())!;
  const { cluster } = (await (await fetch(`http://${api}/v1/overview`)).json()) as Overview;
  expect(cluster.health).not.toBe('healthy');

  nodes.heal();
  nodes.mute(3);
  await doctorReports(
    nodes.port(1),
    1,
    /2 of 3 voters.*node-3: is connected, but does not respond/,
  );
  const leader = nodes.node(nodes.node(1).components.core.role === 'leader' ? 1 : 2);
  const [, leaderApi] = /HTTP API {"address":"(.*?)"/.exec(leader.log.lines.join())!;
  const metrics = await (await fetch(`http://${leaderApi}/metrics`)).text();
  expect(metrics).toMatch(/^helios_raft_voters_connected 2$/m);
  nodes.partition();
  await doctorReports(
    nodes.port(1),
    1,
    /no leader.*1 of 3 voters replicate.*do not use helios-cli recover/,
  );
  nodes.heal();
  await doctorReports(nodes.port(1), 0, /1 more can fail/);
});

it('does not mistake the leader of a second cluster for a member', async () => {
  const nodes = await start(3);
  await doctorReports(nodes.port(2), 0, /1 more can fail/);
  const { dataDir } = nodes.node(1);
  await nodes.group.end('node-1');
  rmSync(dataDir, { recursive: true });
  nodes.partition([2, 3]);
  nodes.group.reconfigure('node-1', { raftMembers: [], raftBootstrapGrace: 1 });
  await nodes.group.run('node-1');
  await nodes.answers(1, 'SET key other', 'OK');
  await doctorReports(
    nodes.port(2),
    1,
    /^node-[23] leads.*2 of 3.*node-1: belongs to a different cluster/,
  );
  nodes.heal();
  for (const asked of [1, 2])
    await doctorReports(nodes.port(asked), 1, /node-1: started a second cluster/);
});

it('reports both sides of a recovery while the old site is still running', async () => {
  const nodes = await start(1, 1);
  nodes.partition();
  await nodes.answers(2, 'RAFT.RECOVER node-2', 'goes on alone');
  const backup = await cli(['-p', nodes.port(2), 'backup', '--to', `${nodes.group.directory}/b`]);
  expect(backup.out).toContain('from node-2');
  await doctorReports(nodes.port(1), 1, /node-2: is on a different timeline/);
  await doctorReports(nodes.port(2), 1, /^node-2 leads.*node-1: is on a different timeline/);
});

it('a backup without a quorum is written, but does not count as a success', async () => {
  const nodes = await start(1, 1);
  // A real read barrier fails only after the request timeout.
  const read = vi.spyOn(ServerPort.prototype, 'read');
  read.mockImplementation((barrier) => barrier.onFailed(READ_TIMEOUT));
  onTestFinished(() => read.mockRestore());
  expect(
    await cli(['-p', nodes.port(1), 'backup', '--to', `${nodes.group.directory}/b`]),
  ).toMatchObject({
    code: 1,
    out: expect.stringContaining('up to entry'),
    error: expect.stringContaining('may lack the latest writes'),
  });
});
