// A member loses its disk, and starts a cluster of its own while it cannot reach the others.

import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { expect, it, onTestFinished } from 'vitest';
import type { Config } from '../../../../../src/store/settings/load.js';
import { PartitionedNodes } from '../../replica/partitioned-nodes.js';

const FENCED = 'removed from the cluster';

/** Wipes node-1 so that it forms a second cluster, then waits until the old cluster contacts it. */
async function splitBrain(config: Partial<Config> = {}, aof = ''): Promise<PartitionedNodes> {
  const nodes = new PartitionedNodes();
  await nodes.start(3, 0);
  onTestFinished(() => nodes.group.stop());
  await nodes.answers(2, 'SET lock ann', 'OK');
  const { dataDir } = nodes.node(1);
  await nodes.group.end('node-1');
  rmSync(dataDir, { recursive: true });
  mkdirSync(dataDir);
  if (aof !== '') writeFileSync(`${dataDir}/appendonly.aof`, aof);
  nodes.partition([2, 3]);
  nodes.group.reconfigure('node-1', { raftMembers: [], raftBootstrapGrace: 1, ...config });
  await nodes.group.run('node-1');
  await nodes.answers(1, 'SET lock bob', 'OK');
  await restart(nodes);
  nodes.heal();
  await nodes.answers(1, 'INFO raft', 'raft_claimed_by:node-');
  return nodes;
}

async function restart({ group }: PartitionedNodes): Promise<void> {
  await group.end('node-1');
  await group.run('node-1');
}

it('fences the second cluster, whose node rejoins after a reset', async () => {
  // After the reset, the grace period must outlast the other members' redial interval.
  const nodes = await splitBrain({ raftBootstrapGrace: 1000 });
  await nodes.answers(1, 'GET lock', FENCED);
  expect(await nodes.ask(1, 'RAFT.REPLICATION 3')).toContain('the leader is fenced');
  expect(await nodes.ask(1, 'RAFT.RESET node-1')).toContain('deletes its data');
  await nodes.answers(1, 'GET lock', 'ann');
});

it('keeps the fence and the data across restarts, until an operator lifts the fence', async () => {
  const nodes = await splitBrain();
  await nodes.answers(1, 'GET lock', FENCED);
  nodes.partition([2, 3]);
  await restart(nodes);
  expect(await nodes.ask(1, 'SET lock eve')).toContain(FENCED);
  await nodes.answers(1, 'RAFT.UNFENCE node-2', 'this node is node-1');
  expect(await nodes.ask(1, 'RAFT.UNFENCE node-1')).toContain('serves its own cluster again');
  await nodes.answers(1, 'GET lock', 'bob');

  await restart(nodes);
  nodes.heal();
  await nodes.answers(1, 'INFO raft', 'raft_claimed_by:node-');
  expect(nodes.node(1).log.lines.join()).toContain('Possible split brain');
  await nodes.answers(1, 'RAFT.UNFENCE node-1', 'is not fenced');
});

it.each<[string, Partial<Config>, string]>([
  ['has no cluster secret', { clusterSecret: [] }, ''],
  ['has a different cluster secret', { clusterSecret: ['a different long secret'] }, ''],
  ['began with imported data', {}, '*2\r\n$4\r\nINCR\r\n$1\r\nn\r\n'],
])(
  'a possible split brain is logged without blocking writes if the node %s',
  async (_, config, aof) => {
    const nodes = await splitBrain(config, aof);
    expect(nodes.node(1).log.lines.join()).toContain('Possible split brain');
    await nodes.answers(1, 'SET lock eve GET', 'bob');
  },
);
