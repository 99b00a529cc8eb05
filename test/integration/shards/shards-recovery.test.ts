// A shard serves no slot that it may not own: after its removal, or after the promotion of a read
// replica that missed a migration.

import { afterEach, expect, it, onTestFinished, vi } from 'vitest';
import { keySlot } from '../../../src/base/protocol/key-slot.js';
import { Shards } from '../../../src/store/server/sharding/shards.js';
import { eventually } from '../../harness/waiting.js';
import { type CliOutput, cli } from '../cli/run-cli.js';
import { PartitionedNodes } from '../store/replica/partitioned-nodes.js';

const SLOT = String(keySlot('old'));
const { ask } = Shards.prototype;

const started: PartitionedNodes[] = [];
afterEach(async () => {
  Shards.prototype.ask = ask;
  await Promise.all(started.splice(0).map(({ group }) => group.stop()));
});

async function startShard(replicas: number): Promise<PartitionedNodes> {
  const nodes = new PartitionedNodes();
  started.push(nodes);
  await nodes.start(1, replicas);
  return nodes;
}

function addressOf(nodes: PartitionedNodes, number = 1): string {
  return nodes.node(number).components.respAddress;
}

function run(nodes: PartitionedNodes, number: number, line: string): Promise<CliOutput> {
  return cli(['--port', addressOf(nodes, number).split(':')[1]!, ...line.split(' ')]);
}

/** The source has the key `old`. The target has a read replica, node 2. */
async function startJoined(): Promise<readonly [PartitionedNodes, PartitionedNodes]> {
  const [source, target] = await Promise.all([startShard(0), startShard(1)]);
  await source.answers(1, 'SET old precious', 'OK');
  await eventually(
    'the shard is added',
    async () => (await run(source, 1, `shards add ${addressOf(target)}`)).code === 0,
  );
  await target.answers(2, 'GROUPS STATUS', 'secret=sealed');
  return [source, target];
}

/** Fails every inter-shard request that contains one of the words. */
function dropRequests(...dropped: readonly string[]): void {
  Shards.prototype.ask = function (shard, ...words) {
    if (words.some((word) => dropped.includes(word)))
      return Promise.reject(new Error('dropped by the test'));
    return ask.call(this, shard, ...words);
  };
}

async function promoteReplica(nodes: PartitionedNodes): Promise<string> {
  await nodes.group.end('node-1');
  dropRequests();
  return nodes.answers(2, 'RAFT.RECOVER node-2', 'only voter');
}

it('a promoted replica of the target shard keeps migrated keys, even if it never learned the migration outcome', async () => {
  const [source, target] = await startJoined();
  dropRequests('take', 'FATE');
  await source.ask(1, `GROUPS REBALANCE PIN ${SLOT} ${addressOf(target)}`);
  await source.answers(1, 'GROUPS PLAN', 'is stalled: dropped by the test');
  await target.answers(2, 'DBSIZE', '1');
  expect(await promoteReplica(target)).toContain('has claimed its slots');
  expect(await target.ask(2, 'GET old')).toBe('precious');
});

it('warns about a lagging replica, and serves the slots that it missed only by force', async () => {
  const [source, target] = await startJoined();
  target.partition();
  await target.answers(1, 'GROUPS STATUS', 'lagging=node-2');
  await source.ask(1, 'GROUPS REBALANCE START');
  await source.answers(1, 'GROUPS PLAN', 'read replicas that are unreachable or behind (node-2)');
  await source.ask(1, 'GROUPS REBALANCE STOP');
  const moved = await run(source, 1, `shards move ${SLOT} ${addressOf(target)}`);
  expect(moved).toMatchObject({ code: 0, error: expect.stringContaining('behind (node-2)') });

  const remedy = `shards claim ${SLOT} --force`;
  expect(await promoteReplica(target)).toContain(remedy);
  expect((await run(target, 2, 'doctor')).out).toContain(`slots ${SLOT} are not served`);
  for (const line of ['shards claim --force', `shards claim ${SLOT}`]) {
    expect((await run(target, 2, line)).error).toContain(remedy);
  }
  expect(await target.ask(2, 'GET old')).toMatch(/^CLUSTERDOWN/);
  expect((await run(target, 2, remedy)).code).toBe(0);
  expect(await target.ask(2, 'SET old new')).toBe('OK');
});

it('reports a stalled migration on members other than the leader', async () => {
  const [first, second] = await startJoined();
  await run(first, 1, `shards move ${SLOT} ${addressOf(second)}`);
  dropRequests('PIECE');
  await first.ask(1, `GROUPS REBALANCE PIN ${SLOT} ${addressOf(first)}`);
  await second.answers(2, 'GROUPS PLAN', 'is stalled: dropped by the test');
  dropRequests();
  await second.answers(2, 'GROUPS PLAN', '"state":"idle"');
});

it('adding a shard needs --force while a read replica lags, and that replica can be added back after promotion', async () => {
  const [first, second] = await Promise.all([startShard(1), startShard(0)]);
  await first.answers(2, 'DBSIZE', '0');
  first.partition();
  expect(await second.ask(1, `GROUPS ADD ${addressOf(first)}`)).toContain('behind (node-2)');
  first.heal();
  await first.answers(2, 'MSET old precious kept here', 'OK');
  first.partition();
  const add = `shards add ${addressOf(second)} --allow-cross-slot`;
  expect((await run(first, 1, add)).error).toContain('behind (node-2)');
  expect(await first.ask(1, 'GROUPS LIST')).toBe('');
  expect((await run(first, 1, `${add} --force`)).code).toBe(0);
  await run(first, 1, `shards move ${SLOT} ${addressOf(second)}`);

  await promoteReplica(first);
  const takeBack = `shards add ${addressOf(first, 2)}`;
  expect((await run(second, 1, takeBack)).error).toContain('before its recovery, add FORCE');
  expect(await run(second, 1, `${takeBack} --force`)).toMatchObject({ code: 0, error: '' });
  expect((await run(first, 2, 'shards claim')).out).toContain('16,383 slots');
  expect(await first.ask(2, 'GET kept')).toBe('here');
  expect(await first.ask(2, 'GET old')).toBe(`MOVED ${SLOT} ${addressOf(second)}`);
  await first.answers(2, 'DBSIZE', '1');
});

it('redirects clients of a removed shard, even after a restart, until it is added again', async () => {
  const [first, second] = await Promise.all([startShard(0), startShard(0)]);
  const address = addressOf(second);
  await first.ask(1, `GROUPS ADD ${address}`);
  const subscriber = second.node(1).client.duplicate({ retryStrategy: () => null });
  await subscriber.subscribe('news');
  expect((await run(first, 1, `shards remove ${address}`)).code).toBe(0);
  await eventually('the subscriber is disconnected', () => subscriber.status === 'end');
  await second.answers(1, 'SAVE', 'OK');
  await second.group.end('node-1');
  await second.group.run('node-1');
  expect(await second.ask(1, 'SET old stray')).toBe(`MOVED ${SLOT} ${addressOf(first)}`);
  for (const line of ['PUBLISH news x', 'FLUSHALL', 'GROUPS CLAIM 1 FORCE', 'GROUPS HELLO a b']) {
    expect(await second.ask(1, line)).toContain('was removed');
  }
  expect((await run(second, 1, 'doctor')).out).toContain('this shard was removed');
  await first.ask(1, `GROUPS ADD ${address}`);
  await first.ask(1, `GROUPS MOVE ${SLOT} ${address}`);
  await second.answers(1, 'SET old back', 'OK');
});

it('does not take back a shard that was removed while it was down', async () => {
  const [first, second, third] = await Promise.all([startShard(0), startShard(0), startShard(0)]);
  await first.ask(1, `GROUPS ADD ${addressOf(second)}`);
  const id = await first.ask(1, `GROUPS ADD ${addressOf(third)}`);
  await second.answers(1, 'GROUPS LIST', id);
  await third.group.end('node-1');
  expect((await run(first, 1, `shards remove ${id}`)).code).toBe(0);
  await third.group.run('node-1');
  await third.answers(1, 'GROUPS STATUS', 'removed=yes');
  for (const shard of [first, second]) expect(await shard.ask(1, 'GROUPS LIST')).not.toContain(id);
});

it('gossip that is in flight while a shard leaves does not bring it back', async () => {
  const news = vi.spyOn(Shards.prototype, 'news');
  onTestFinished(() => news.mockRestore());
  const shardsOf = (nodes: PartitionedNodes) =>
    eventually('the shard gossips', () => {
      const { slots } = nodes.node(1).components.machine;
      return (news.mock.contexts as Shards[]).find((shards) => shards.slots === slots) ?? null;
    });
  const [source, target] = await startJoined();
  const third = await startShard(0);
  await eventually(
    'the third shard is added',
    async () => (await run(source, 1, `shards add ${addressOf(third)}`)).code === 0,
  );
  const remaining = await shardsOf(source);
  const removed = await shardsOf(target);
  const gossip = removed.news();
  await source.answers(1, `GROUPS REMOVE ${gossip.place.id}`, 'OK');
  expect(() => removed.news()).toThrow('removed');

  // Gossip without a join id does not revive the shard either.
  await remaining.learn({ ...gossip, place: removed.place }, '127.0.0.1');
  expect(remaining.slots.shardIds).not.toContain(gossip.place.id);
});
