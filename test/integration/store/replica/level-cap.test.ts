// `max_feature_level` holds a cluster's feature level down until it is lifted on every member.

import { afterEach, expect, it } from 'vitest';
import { featureLevelOf } from '../../../../src/base/feature-levels.js';
import { infoOf } from '../../../../src/diagnostics/cluster-view.js';
import { packageVersion } from '../../../../src/platform/process.js';
import { FEATURE_LEVEL } from '../../../../src/store/commands/spec.js';
import { eventually, sleep } from '../../../harness/waiting.js';
import { NodeGroup, type TestNode } from './in-process-nodes.js';

const PREVIOUS = FEATURE_LEVEL - 1;
const CAP = `-max-feature-level=${PREVIOUS}`;
/** Longer than a leader needs to raise the level if it were allowed to. */
const RISE_MS = 1200;

let group: NodeGroup | null = null;
afterEach(async () => {
  await group?.stop();
  group = null;
});

/** The cluster's level, the offered level and the supported level. */
async function levelsOf({ client }: TestNode): Promise<number[]> {
  const info = infoOf(await client.info('raft'));
  const ends = ['', '_offered', '_supported'] as const;
  return ends.map((end) => Number(info.get(`raft_feature_level${end}`)));
}

const setCap = ({ client }: TestNode, cap: string) =>
  client.config('SET', 'max-feature-level', cap);
const isLeader = ({ components }: TestNode): boolean => components.core.role === 'leader';

it.each(['leader', 'follower'])(
  'the cap of one %s holds the level, and lifting it causes no election',
  async (role) => {
    group = await NodeGroup.start(3, [CAP]);
    const { nodes } = group;
    for (const { client } of nodes) await client.set('key', 'value');
    const { term } = nodes[0]!.components.core;
    const last = nodes.find((node) => isLeader(node) === (role === 'leader'))!;
    for (const node of nodes) if (node !== last) await setCap(node, '');
    await sleep(RISE_MS);
    expect(await levelsOf(last)).toEqual([PREVIOUS, PREVIOUS, FEATURE_LEVEL]);
    await setCap(last, '');
    await eventually('the level rises', () =>
      nodes.every(({ components }) => components.machine.level === FEATURE_LEVEL),
    );
    expect(await levelsOf(last)).toEqual([FEATURE_LEVEL, FEATURE_LEVEL, FEATURE_LEVEL]);
    expect(nodes.map(({ components }) => components.core.term)).toEqual([term, term, term]);
  },
);

it('a node whose cap is below the level of its data starts, and keeps that level', async () => {
  group = await NodeGroup.start(1);
  await group.nodes[0]!.client.set('key', 'value');
  await group.nodes[0]!.client.save();
  await group.end('node-1');
  group.reconfigure('node-1', { maxFeatureLevel: PREVIOUS });
  const node = await group.run('node-1');
  expect(await node.client.getset('key', 'next')).toBe('value');
  expect(await levelsOf(node)).toEqual([FEATURE_LEVEL, PREVIOUS, FEATURE_LEVEL]);
});

it('a single node starts its cluster at the cap, and rises when that is lifted', async () => {
  group = await NodeGroup.start(1, [CAP]);
  const node = group.nodes[0]!;
  await node.client.set('key', 'value');
  expect(await levelsOf(node)).toEqual([PREVIOUS, PREVIOUS, FEATURE_LEVEL]);
  await setCap(node, String(FEATURE_LEVEL + 5));
  await eventually('the level rises', () => node.components.machine.level === FEATURE_LEVEL);
});

it('the level of a package follows from its version', () => {
  expect(featureLevelOf(packageVersion())).toBe(FEATURE_LEVEL);
  expect(['0.6.0', '0.6.3-rc.1', '99.0.0', 'latest'].map(featureLevelOf)).toEqual([
    6,
    6,
    null,
    null,
  ]);
});
