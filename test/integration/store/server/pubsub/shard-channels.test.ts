// Shard channels follow their slot.

import { afterEach, beforeEach, expect, it } from 'vitest';
import { SHARD_CHANNELS_LEVEL } from '../../../../../src/base/feature-levels.js';
import { keySlot } from '../../../../../src/base/protocol/key-slot.js';
import { SlotMap } from '../../../../../src/store/machine/sharding/slot-map.js';
import { ErrorReply } from '../../../../../src/store/resp/reply.js';
import { until } from '../../../../harness/waiting.js';
import { twoShards } from '../../../../unit/store/server/sharding/two-shards.js';
import { FakeConnection } from '../../../../unit/store/server/wire.js';
import { makeServer } from '../test-server.js';

const MOVED = `ReplyError: MOVED ${keySlot('news')} fd00::2:6379`;

let node: ReturnType<typeof makeServer>;

beforeEach(() => {
  node = makeServer();
  const member = { id: 'node-1', host: 'fd00::2', port: 6379, tlsPort: 0, peerPort: 7000 };
  const { slots } = node.group.machine;
  slots.self = 'A';
  slots.map = new SlotMap([[0, 16_383, 'A', 1]], [{ id: 'B', members: [member] }]);
  slots.load(slots.dump());
});
afterEach(() => node.server.close());

function migrateNews(): void {
  const { slots } = node.group.machine;
  slots.map!.set(keySlot('news'), 'B', 2);
  slots.load(slots.dump());
}

function send(...lines: string[]): FakeConnection {
  const wire = new FakeConnection();
  node.server.accept(wire);
  wire.send(`${lines.join('\r\n')}\r\n`);
  return wire;
}

async function repliesOf(wire: FakeConnection, count: number): Promise<string[]> {
  node.server.flushOutputs();
  await until(() => wire.replies.length >= count);
  return wire.replies.splice(0).map(String);
}

it('ends only the shard subscriptions of a slot that has migrated', async () => {
  const wire = send('SSUBSCRIBE news {news}2', 'SSUBSCRIBE other', 'SUBSCRIBE news');
  await repliesOf(wire, 4);
  migrateNews();
  expect(await repliesOf(wire, 2)).toEqual(['sunsubscribe,news,2', 'sunsubscribe,{news}2,1']);
  expect(node.server.subscriptions).toMatchObject({ channels: 1, shardChannels: 1 });
});

it.each(['log entries', 'a snapshot'])(
  'ends the subscriptions of a slot that leaves and returns through %s',
  async (way) => {
    const wire = send('SSUBSCRIBE news');
    await repliesOf(wire, 1);
    if (way === 'log entries') migrateNews();
    const { slots } = node.group.machine;
    slots.map!.set(keySlot('news'), 'A', 3);
    slots.load(slots.dump());
    expect(await repliesOf(wire, 1)).toEqual(['sunsubscribe,news,0']);
  },
);

it('redirects, without brackets around an IPv6 address', async () => {
  migrateNews();
  const wire = send('SSUBSCRIBE news', 'SPUBLISH news x', 'SSUBSCRIBE a b');
  expect(await repliesOf(wire, 3)).toEqual([MOVED, MOVED, expect.stringContaining('CROSSSLOT')]);
});

it('redirects a subscription whose slot migrates while it waits for the leader', async () => {
  node.group.canReadNow = false;
  const wire = send('SSUBSCRIBE news');
  expect(node.group.reads).toHaveLength(1);
  migrateNews();
  node.group.admitReads();
  expect(await repliesOf(wire, 1)).toEqual([MOVED]);
});

it.each([
  [SHARD_CHANNELS_LEVEL, true],
  [SHARD_CHANNELS_LEVEL - 1, false],
])(
  'at feature level %i, the state machine refuses SPUBLISH to a channel of another shard: %s',
  (level, isRefused) => {
    const [owner, other] = twoShards(level);
    const publish = ['SPUBLISH', 'news', 'x'];
    expect(owner.write(...publish)).toBe(0);
    for (const reply of [
      other.write(...publish),
      other.transaction([publish]),
      other.write('EVAL', 'return redis.call(unpack(ARGV))', '0', ...publish),
    ]) {
      expect(reply instanceof ErrorReply).toBe(isRefused);
    }
  },
);
