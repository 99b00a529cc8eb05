// Keys expire in time on real nodes whose clocks are wrong or are set while they run.

import { afterEach, expect, it } from 'vitest';
import { systemPlatform } from '../../../../src/store/platform/platform.js';
import { until } from '../../../harness/waiting.js';
import { NodeGroup, type TestNode } from './in-process-nodes.js';

const HOUR = 3_600_000;

/** Clock offset of each node, in ms. */
const clockOffsets = new Map<string, number>();
let group: NodeGroup;

function start(size: number): Promise<NodeGroup> {
  return NodeGroup.start(size, [], (id) => {
    const { clock } = systemPlatform;
    const now = (): number => clock.now() + (clockOffsets.get(id) ?? 0);
    return { ...systemPlatform, clock: { ...clock, now } };
  });
}

afterEach(async () => {
  clockOffsets.clear();
  await group?.stop();
});

async function makeLeader(id: string): Promise<TestNode> {
  const node = group.nodes.find((each) => each.id === id)!;
  while (node.components.core.role !== 'leader') {
    await node.client.call('RAFT.TRANSFER', id).catch(() => {});
    await until(() => group.nodes.some(({ components }) => components.core.role === 'leader'));
  }
  return node;
}

/** Returns the offset of TIME from the test's clock, in ms. */
async function timeAhead({ client }: TestNode): Promise<number> {
  const [seconds, micros] = await client.time();
  return Number(seconds) * 1000 + Number(micros) / 1000 - Date.now();
}

it('a lock expires on time under a leader with a skewed clock', async () => {
  clockOffsets.set('node-2', HOUR);
  clockOffsets.set('node-3', -HOUR);
  group = await start(3);
  for (const id of ['node-2', 'node-3', 'node-1']) {
    const { client } = await makeLeader(id);
    await client.set(`long:${id}`, 'x', 'PX', 600_000);
    await client.set(`at:${id}`, 'x', 'PXAT', Date.now() + 600_000);
    await client.set(`short:${id}`, 'x', 'PX', 200);
  }
  for (const node of group.nodes) {
    // The node learns the cluster time by applying the other members' writes.
    await node.client.get('long:node-1');
    expect(Math.abs(await timeAhead(node))).toBeLessThan(60_000);
    for (const id of ['node-1', 'node-2', 'node-3']) {
      for (const kind of ['long', 'at']) {
        const left = await node.client.pttl(`${kind}:${id}`);
        expect(left).toBeGreaterThan(500_000);
        expect(left).toBeLessThan(660_000);
      }
    }
  }
  const { client } = group.nodes[0]!;
  while ((await client.exists('short:node-1', 'short:node-2', 'short:node-3')) > 0);
});

it('keys on a single node expire on time when its clock is changed', async () => {
  group = await start(1);
  const [node] = group.nodes;
  const { client } = node!;
  for (const step of [-HOUR, HOUR]) {
    await client.set('long', 'x', 'PX', 600_000);
    await client.set('short', 'x', 'PX', 200);
    clockOffsets.set('node-1', step);
    // Let the node notice the clock change.
    await until(() => Math.abs(node!.components.machine.clocksAhead) > HOUR / 2);
    // Clients compute timestamps from the corrected clock.
    const moment = Date.now() + step + 600_000;
    await client.set('at', 'x', 'PXAT', moment);
    await client.multi().set('in multi', 'x').pexpireat('in multi', moment).exec();
    for (const key of ['long', 'at', 'in multi']) {
      const left = await client.pttl(key);
      expect(left).toBeGreaterThan(500_000);
      expect(left).toBeLessThan(660_000);
    }
    expect(Math.abs((await client.pexpiretime('at')) - moment)).toBeLessThan(60_000);
    while ((await client.exists('short')) > 0);
    clockOffsets.clear();
    await until(() => Math.abs(node!.components.machine.clocksAhead) < 60_000);
  }
});

it('a node restarted with a slow clock resumes from the time of the last entry', async () => {
  group = await start(1);
  await group.nodes[0]!.client.set('long', 'x', 'PX', 600_000);
  await group.nodes[0]!.client.set('short', 'x', 'PX', 500);
  await group.end('node-1');
  clockOffsets.set('node-1', -HOUR);
  const { client } = await group.run('node-1');
  expect(await client.pttl('long')).toBeLessThan(660_000);
  while ((await client.exists('short')) > 0);
  expect(await client.exists('long')).toBe(1);
});

it.each([1, 3])('%d node(s) restarted while slewing count only the downtime', async (size) => {
  group = await start(size);
  const ids = group.nodes.map(({ id }) => id);
  const setClocks = (ms: number) => {
    for (const id of ids) clockOffsets.set(id, ms);
  };
  await group.nodes[0]!.client.set('before', 'x', 'PX', 600_000);
  setClocks(HOUR);
  await until(() =>
    group.nodes.every(({ components }) => components.machine.clocksAhead > HOUR / 2),
  );
  await group.nodes[0]!.client.set('session', 'x', 'PX', 600_000);
  await group.nodes[0]!.client.set('lock', 'x', 'PX', 90_000);

  for (const downtime of [120_000, 240_000]) {
    await Promise.all(ids.map((id) => group.end(id)));
    setClocks(HOUR + downtime);
    const [node] = await Promise.all(ids.map((id) => group.run(id)));
    await until(() => group.nodes.some(({ components }) => components.core.role === 'leader'));
    await node!.client.set('write', 'x');
    expect(await node!.client.exists('lock')).toBe(0);
    for (const key of ['before', 'session']) {
      const left = await node!.client.pttl(key);
      expect(left).toBeGreaterThan(600_000 - downtime - 100_000);
      expect(left).toBeLessThan(600_000 - downtime + 30_000);
    }
  }
});

it('a leader that was down when the clocks jumped learns the lag from a follower', async () => {
  group = await start(3);
  const { client } = await makeLeader('node-1');
  await client.set('session', 'x', 'PX', 600_000);
  expect(await group.nodes[2]!.client.get('session')).toBe('x');
  await group.end('node-3');
  for (const id of ['node-1', 'node-2', 'node-3']) clockOffsets.set(id, HOUR);
  await until(() =>
    group.nodes.every(({ components }) => components.machine.clocksAhead > HOUR / 2),
  );
  await group.end('node-2');
  await group.end('node-1');

  // node-2 votes, but does not start an election.
  group.reconfigure('node-2', { raftElectionTimeout: 60_000 });
  const [absent] = await Promise.all([group.run('node-3'), group.run('node-2')]);
  await until(() => absent.components.core.role === 'leader');
  await absent.client.set('write', 'x');
  expect(await absent.client.pttl('session')).toBeGreaterThan(400_000);
});

it.each(['node-1', 'node-3'])(
  'a lag that ended while node-3 was down does not return when %s leads after a full restart',
  async (leaderId) => {
    group = await start(3);
    const ids = group.nodes.map(({ id }) => id);
    const setClocks = async (ms: number) => {
      for (const id of ids) clockOffsets.set(id, ms);
      const isNoticed = ({ components }: TestNode) =>
        Math.abs(components.machine.clocksAhead - ms) < 60_000;
      await until(() => group.nodes.every(isNoticed));
    };
    const { client } = await makeLeader('node-1');
    await client.set('lock', 'x', 'PX', 300_000);
    await setClocks(HOUR);
    await group.end('node-3');
    await setClocks(0);
    await group.end('node-2');
    await group.end('node-1');

    const downtime = 600_000;
    for (const id of ids) clockOffsets.set(id, downtime);
    const followerId = leaderId === 'node-1' ? 'node-3' : 'node-1';
    // The follower votes, but does not start an election.
    group.reconfigure(followerId, { raftElectionTimeout: 60_000 });
    const [leader] = await Promise.all([group.run(leaderId), group.run(followerId)]);
    await until(() => leader.components.core.role === 'leader');
    await leader.client.set('write', 'x');
    expect(leader.components.machine.clocksAhead).toBeLessThan(60_000);
    expect(await leader.client.exists('lock')).toBe(0);
  },
);

it('CLIENT PAUSE ends although the clock is set back', async () => {
  group = await start(1);
  const { client } = group.nodes[0]!;
  await client.call('CLIENT', 'PAUSE', '100');
  clockOffsets.set('node-1', -HOUR);
  expect(await client.set('key', 'x')).toBe('OK');
});
