// A lagging member catches up from the log on disk, or from a snapshot if that log is too short or
// unreadable. Each test partitions one node until the others have compacted their logs.

import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { afterEach, describe, expect, it } from 'vitest';
import type { Connection } from '../../../../../src/platform/network/net.js';
import { type Platform, systemPlatform } from '../../../../../src/store/platform/platform.js';
import { eventually } from '../../../../harness/waiting.js';
import { NodeGroup, type TestNode } from '../in-process-nodes.js';

let group: NodeGroup | null = null;
afterEach(async () => {
  await group?.stop();
  group = null;
});

const FREQUENT_SNAPSHOTS = [
  '-snapshot-interval-cmds=30',
  '-snapshot-min-interval=0s',
  '-raft-snapshot-threshold=5',
];

const NO_SNAPSHOTS = ['-snapshot-interval-cmds=0'];

/** A network of members that can be switched off: connections break, and new ones fail. */
function switchedNet() {
  const open = new Set<Connection>();
  const state = { on: true };
  const track = (connection: Connection): Connection => {
    open.add(connection);
    if (!state.on) connection.destroy();
    return connection;
  };
  const memberNet: Platform['memberNet'] = (identity) => {
    const net = systemPlatform.memberNet(identity);
    return {
      connect: (to, opened) => track(net.connect(to, opened)),
      listen: (at, accept) =>
        net.listen(at, (connection, proof) => accept(track(connection), proof)),
      identify: (next) => net.identify(next),
      startLiveness: (tickMs, failed) => net.startLiveness(tickMs, failed),
    };
  };
  const set = (on: boolean): void => {
    state.on = on;
    if (!on) for (const connection of open) connection.destroy();
    open.clear();
  };
  return { memberNet, set };
}

function countLogLines(node: TestNode, text: string): number {
  return node.log.lines.filter((line) => line.includes(text)).length;
}

async function fallBehind(args: readonly string[], saves = false) {
  const net = switchedNet();
  group = await NodeGroup.start(3, [...FREQUENT_SNAPSHOTS, ...args], (id) =>
    id === 'node-3' ? { ...systemPlatform, memberNet: net.memberNet } : systemPlatform,
  );
  const { nodes } = group;
  const lagging = nodes[2]!;
  await nodes[0]!.client.set('first', '1');
  await eventually('all have it', () =>
    nodes.every(({ components }) => components.machine.keyspace.size > 0),
  );
  if (saves) for (const { client } of nodes) await client.save();
  net.set(false);
  const behind = lagging.components.core.lastIndex;
  const others = nodes.slice(0, 2);
  let n = 0;
  await eventually('the others have compacted', async () => {
    for (let i = 0; i < 20; i++) await nodes[0]!.client.set(`k${n++}`, 'x').catch(() => 0);
    return others.every(({ components }) => components.core.status().firstIndex > behind + 20);
  });
  return { nodes, late: lagging, others, heal: () => net.set(true) };
}

async function expectConverged(nodes: readonly TestNode[]): Promise<void> {
  await eventually('all members have caught up', () => {
    const applied = new Set(nodes.map(({ components }) => components.machine.appliedIndex));
    const [first] = nodes;
    return applied.size === 1 && applied.has(first!.components.core.lastIndex);
  });
  const digests = nodes.map(({ client, id }) =>
    id === 'node-3' ? null : client.call('debug', 'digest'),
  );
  expect(new Set((await Promise.all(digests)).filter((each) => each !== null)).size).toBe(1);
  const [size] = nodes.map(({ components }) => components.machine.keyspace.size);
  for (const { components } of nodes) expect(components.machine.keyspace.size).toBe(size);
}

describe('a member that is behind', () => {
  it('gets entries from the log on disk', async () => {
    const { nodes, late: lagging, others, heal } = await fallBehind([]);
    heal();
    await expectConverged(nodes);
    expect(countLogLines(lagging, 'Snapshot installed')).toBe(0);
    // The leader polls for the last acknowledgement, so it logs after the member has caught up.
    await eventually('the leader has logged it', () =>
      others.some((node) => countLogLines(node, 'Member caught up from the log on disk') > 0),
    );
  });

  it('gets a snapshot if no log is kept', async () => {
    const { nodes, late: lagging, heal } = await fallBehind(['-log-history-size=0']);
    heal();
    await expectConverged(nodes);
    expect(countLogLines(lagging, 'Snapshot installed')).toBeGreaterThan(0);
  });

  it('answers waiting reads as soon as the snapshot is installed', async () => {
    const { others, late: lagging, heal } = await fallBehind(['-log-history-size=0']);
    // No entry follows the snapshot that would let the reads run.
    await eventually('the snapshot is the last', async () => {
      for (const { client } of others) await client.save();
      return others.every(
        ({ components: { core, store } }) => core.lastIndex === (store.snapshot?.index ?? 0),
      );
    });
    const waiting = lagging.client.get('first');
    heal();
    expect(await waiting).toBe('1');
    expect(countLogLines(lagging, 'Snapshot installed')).toBeGreaterThan(0);
  });

  it('refuses a snapshot while the previous one is waiting for the disk', async () => {
    const { nodes, late: lagging, others, heal } = await fallBehind(['-log-history-size=0']);
    const { durable, transfer } = lagging.components;
    const submit = durable.submit.bind(durable);
    const held: Parameters<typeof submit>[] = [];
    durable.submit = (...args) => void (transfer.installing ? held.push(args) : submit(...args));
    heal();
    await eventually('a snapshot is being installed', () => transfer.installing);
    const leader = others.find(({ components }) => components.core.role === 'leader')!;
    await leader.client.set('later', '1');
    await eventually('a second snapshot is written', () => leader.client.save().catch(() => null));
    leader.components.served.sendForRebuild(lagging.id, 0);
    await eventually('it is refused', () => countLogLines(leader, 'is being installed') > 0);
    durable.submit = submit;
    for (const args of held) submit(...args);
    await expectConverged(nodes);
  });

  it('has its running snapshot transfer cancelled when the leader starts another', async () => {
    const { nodes, late: lagging, others, heal } = await fallBehind(['-log-history-size=0']);
    const { store } = lagging.components;
    const create = store.createSnapshot.bind(store);
    const held: (() => void)[] = [];
    store.createSnapshot = () => new Promise<void>((go) => held.push(go)).then(() => create());
    heal();
    await eventually('a stream has begun', () => held.length > 0);
    const leader = others.find(({ components }) => components.core.role === 'leader')!;
    await eventually('the first one ends', () => {
      // No stream starts while the leader is replacing its snapshot, so the request is repeated.
      leader.components.served.sendForRebuild(lagging.id, 0);
      return countLogLines(leader, 'Snapshot not sent') > 0;
    });
    expect(countLogLines(leader, 'the snapshot is no longer needed')).toBeGreaterThan(0);
    store.createSnapshot = create;
    for (const go of held) go();
    await expectConverged(nodes);
  });

  it('gets a snapshot if the log on disk cannot be read', async () => {
    const { nodes, late: lagging, others, heal } = await fallBehind([]);
    for (const { components } of others) {
      for (const { path, maxIndex } of components.store.files) {
        if (maxIndex > 0 && maxIndex <= components.store.snapshot!.index)
          rmSync(path, { force: true });
      }
    }
    heal();
    await expectConverged(nodes);
    expect(countLogLines(lagging, 'Snapshot installed')).toBeGreaterThan(0);
  });

  it.each([
    ['no snapshot exists', false],
    ['the member is past the last snapshot', true],
  ])('gets a new snapshot if the log on disk is damaged and %s', async (_, saves) => {
    const { nodes, late: lagging, others, heal } = await fallBehind(NO_SNAPSHOTS, saves);
    for (const { components } of others) {
      const { path } = components.store.files.at(-1)!;
      const bytes = readFileSync(path);
      bytes[bytes.indexOf('k10')]! ^= 16;
      writeFileSync(path, bytes, { flag: 'r+' });
    }
    heal();
    await expectConverged(nodes);
    expect(countLogLines(lagging, 'Snapshot installed')).toBe(1);
  });

  it('gets a new snapshot if the one on disk is damaged', async () => {
    const { nodes, late: lagging, others, heal } = await fallBehind(['-log-history-size=0']);
    for (const { client } of others) {
      await eventually('no snapshot is under way', async () => {
        const info = await client.info('persistence');
        return info.includes('rdb_bgsave_in_progress:0');
      });
    }
    for (const { components } of others) {
      const { path } = components.store.snapshot!;
      const bytes = readFileSync(path);
      bytes[bytes.length >> 1]! ^= 16;
      writeFileSync(path, bytes);
    }
    heal();
    await expectConverged(nodes);
    expect(countLogLines(lagging, 'Received snapshot is not usable')).toBeGreaterThan(0);
    expect(countLogLines(lagging, 'Snapshot installed')).toBeGreaterThan(0);
    const found = others.map((node) => countLogLines(node, 'Snapshot on disk is damaged'));
    expect(Math.max(...found)).toBe(1);
  });
});
