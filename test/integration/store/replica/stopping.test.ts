// A node stops at once, whatever it waits for.

import { once } from 'node:events';
import { connect } from 'node:net';
import { afterEach, expect, it, vi } from 'vitest';
import { silentLogger } from '../../../../src/observe/logger.js';
import { type Clock, systemClock } from '../../../../src/platform/time/clock.js';
import { FEATURE_LEVEL } from '../../../../src/store/commands/spec.js';
import { openMember } from '../../../../src/store/member/boot/open-member.js';
import { systemPlatform } from '../../../../src/store/platform/platform.js';
import { allCommands } from '../../../../src/store/server/commands/registry.js';
import { memberConfig } from '../../../harness/settings.js';
import { eventually } from '../../../harness/waiting.js';
import { FullDisk } from '../../../unit/store/storage/full-disk.js';
import { NodeGroup, type TestNode } from './in-process-nodes.js';

let group: NodeGroup | null = null;
afterEach(() => group?.stop());

async function nodeOnFullDisk() {
  const disk = new FullDisk();
  group = await NodeGroup.start(1, ['-disk-reserve=0', '-snapshot-interval-cmds=0'], () => {
    return { ...systemPlatform, disk: disk.disk };
  });
  const [node] = group.nodes;
  await node!.client.set('key', 'acknowledged');
  disk.refusals = Number.POSITIVE_INFINITY;
  return node!;
}

it('stops without a snapshot while a snapshot waits for disk space', async () => {
  const { client, components, node, log } = await nodeOnFullDisk();
  await client.bgsave();
  await eventually('the snapshot waits', async () => (components.space.blocked ? true : null));
  await node.stop(false);
  expect(log.lines.at(-1)).toMatch(/^Stopped/);
});

it('stops while a write waits for disk space, even with a final snapshot', async () => {
  const { client, components, node, log } = await nodeOnFullDisk();
  const waiting = client.set('key', 'not acknowledged').catch(String);
  await eventually('the write waits', async () => (components.space.blocked ? true : null));
  await node.stop(true);
  expect(log.lines.at(-1)).toMatch(/^Stopped/);
  expect(await waiting).toMatch(/UNKNOWN|closed/);
}, 15_000);

it('a leader closes its ports only after another member has taken over', async () => {
  group = await NodeGroup.start(3);
  const { nodes } = group;
  const leader = await eventually(
    'all members follow a leader',
    () =>
      nodes.find(({ id }) => nodes.every(({ components }) => components.core.leader === id)) ??
      null,
  );
  await Promise.all(nodes.map(({ client }) => client.set('key', 'replicated')));
  await leader.node.stop(false);
  expect(leader.log.lines).toContainEqual(expect.stringMatching(/^Leadership transferred/));
});

it('stops although a client does not close its connection', async () => {
  // The server's own timeout for such connections never fires here.
  const after: Clock['after'] = (ms, run) => systemClock.after(ms < 5000 ? ms : 1e9, run);
  const clock = { ...systemClock, after };
  group = await NodeGroup.start(1, [], () => ({ ...systemPlatform, clock }));
  const [{ node, client, log }] = group.nodes as [TestNode];
  const { port } = client.options;
  const socket = connect({ port: port!, host: '127.0.0.1', allowHalfOpen: true });
  socket.write('PING\r\n');
  await once(socket, 'data');
  await node.stop(false);
  expect(log.lines.at(-1)).toMatch(/^Stopped/);
  socket.destroy();
});

it('stops while it waits for a member to contact it, and waits again at the next start', async () => {
  const flags = ['-raft=true', '-raft-bootstrap-grace=2s'];
  group = await NodeGroup.start(1, flags);
  const [{ node, log }] = group.nodes as [TestNode];
  node.restart({ reason: 'test', kind: 'forget' });
  await node.stop(true);
  expect(log.lines.filter((line) => line.startsWith('Ready'))).toHaveLength(1);
  const [{ dataDir }] = group.nodes as [TestNode];
  const opened = await openMember({
    config: memberConfig(dataDir, true),
    commands: allCommands,
    platform: systemPlatform,
    logger: silentLogger,
    fatal: () => {},
    level: FEATURE_LEVEL,
  });
  expect(opened.members).toEqual([]);
  await opened.store.close();
  await opened.stable.close();
});

it('a final snapshot has the writes that a running snapshot lacks', async () => {
  let isDelayed = false;
  const { disk } = systemPlatform;
  const rename: typeof disk.rename = async (from, to) => {
    if (from.includes('temp-snapshot') && !isDelayed) {
      isDelayed = true;
      await eventually('the final snapshot is due', async () => takeLast.mock.calls.length > 0);
    }
    await disk.rename(from, to);
  };
  group = await NodeGroup.start(1, [], () => ({ ...systemPlatform, disk: { ...disk, rename } }));
  const [{ node, client, components }] = group.nodes as [TestNode];
  const takeLast = vi.spyOn(components.snapshotter, 'takeLast');
  await client.set('key', 'first');
  await client.bgsave();
  await eventually('the snapshot waits', async () => isDelayed);
  await client.set('key', 'last');
  const { appliedIndex } = components.machine;
  await node.stop(true);
  expect(components.store.snapshot?.index).toBeGreaterThanOrEqual(appliedIndex);
});
