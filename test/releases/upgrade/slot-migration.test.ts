// Slot migrations in clusters that have, or had, members of 0.3.0.

import { once } from 'node:events';
import { type AddressInfo, connect, createServer } from 'node:net';
import { expect, it, onTestFinished } from 'vitest';
import { keySlot } from '../../../src/base/key-slot.js';
import { Cluster } from '../../harness/cluster.js';
import type { Daemon } from '../../harness/daemon.js';
import { hasRelease, versionOptions } from '../../harness/releases.js';
import { ask, raftInfo } from '../../harness/resp-client.js';
import { addressOf, call, ShardNodes } from '../../harness/shards.js';
import { eventually } from '../../harness/waiting.js';
import { at } from '../../integration/cli/run-cli.js';
import { Writer } from '../../tools/chaos/groups/writer.js';

const itWithRelease = it.skipIf(!hasRelease('0.3.0'));
const RELEASED = versionOptions('0.3.0');
const CURRENT = versionOptions('current');

function waitForMigrations({ port }: Daemon, pattern: RegExp): Promise<unknown> {
  return eventually(`${pattern}`, async () => pattern.test(await ask(port, 'GROUPS MOVES')));
}

/** The first member runs this version. Frequent checkpoints compare the whole replicated state. */
async function startMixedShard(): Promise<Cluster> {
  const flags = ['-snapshot-interval-cmds=20', '-snapshot-min-interval=100ms'];
  const shard = await Cluster.start(3, flags, RELEASED);
  onTestFinished(() => shard.stop());
  await shard.daemons[0]!.restartAs(CURRENT);
  await shard.ready();
  return shard;
}

async function makeLeader(shard: Cluster, member: number): Promise<Daemon> {
  const wanted = shard.daemons[member]!;
  await eventually('the transfer', async () => {
    const leader = await shard.leader();
    if (leader !== wanted) await ask(leader.port, `RAFT.TRANSFER ${wanted.id}`);
    return leader === wanted;
  });
  return wanted;
}

itWithRelease('members of 0.3.0 and of this version keep equal digests', async () => {
  const shards = await Promise.all([startMixedShard(), startMixedShard()]);
  await call(shards[0].daemons[0]!, ['GROUPS', 'ADD', addressOf(shards[1].daemons[0]!)]);
  const ports = shards.flatMap((shard) => shard.ports);
  const writers = ['a', 'b'].map((key) => new Writer(key, ports));
  let isStopped = false;
  const writing = Promise.all(writers.map((writer) => writer.run(() => isStopped)));
  try {
    // Each version leads the source and the target, in all four combinations.
    for (const [round, [sender, receiver]] of ['00', '01', '11', '10'].entries()) {
      const source = await makeLeader(shards[round % 2]!, Number(sender));
      const target = await makeLeader(shards[1 - (round % 2)]!, Number(receiver));
      await call(source, ['GROUPS', 'MOVE', '1-16000', addressOf(target)]);
      for (const side of [source, target]) await waitForMigrations(side, /^$/);
      expect(await ask(target.port, 'GROUPS LIST')).toMatch(/self=yes count=16\d{3} /);
    }
  } finally {
    isStopped = true;
    await writing;
  }
  expect(await Promise.all(writers.map((writer) => writer.check()))).toEqual([null, null]);
  for (const shard of shards) {
    expect(new Set(await shard.digests()).size).toBe(1);
    for (const info of await Promise.all(shard.ports.map((port) => raftInfo(port)))) {
      expect(info.raft_checkpoint_digest).toMatch(/^\w{8,}$/);
      expect(info).toMatchObject({ raft_digest_mismatches: '0', raft_digest_splits: '0' });
    }
  }
});

/** A proxy that corrupts each decision, so that the target refuses it. Resolves with its port. */
async function proxyWithoutDecisions(target: () => Daemon): Promise<number> {
  const proxy = createServer((client) => {
    const upstream = connect(target().port, '127.0.0.1');
    client.on('error', () => {}).on('close', () => upstream.destroy());
    upstream.on('error', () => {}).on('close', () => client.destroy());
    upstream.pipe(client);
    client.on('data', (bytes) => {
      upstream.write(bytes.toString('latin1').replace(/\n(?:take|FATE)\r/g, '\nlost\r'), 'latin1');
    });
  });
  onTestFinished(() => void proxy.close());
  await once(proxy.listen(0, '127.0.0.1'), 'listening');
  return (proxy.address() as AddressInfo).port;
}

itWithRelease(
  'doctor finds a slot that 0.3.0 left without an owner, and its advice works',
  async () => {
    const nodes = new ShardNodes();
    onTestFinished(() => nodes.stop());
    const behindProxy = async (name: string): Promise<Daemon> => {
      const port = await proxyWithoutDecisions(() => node);
      const flags = [`-advertise-addr=127.0.0.1:${port}`];
      const node: Daemon = await nodes.start(name, RELEASED, flags);
      return node;
    };
    const [source, target] = await Promise.all([behindProxy('source'), behindProxy('target')]);
    const id = await ask(source.port, `GROUPS ADD ${addressOf(target)}`);
    const slot = keySlot('key');
    await ask(source.port, `GROUPS MOVE ${slot} ${id}`);
    await waitForMigrations(source, /state=given/);
    await ask(source.port, `GROUPS MOVE 7 ${id}`);
    await waitForMigrations(source, /state=given.*state=given/);
    for (const node of [source, target]) await node.restartAs(CURRENT);
    await waitForMigrations(target, /^state=arriving[^,]*$/);

    const [doctor, status] = await Promise.all([at(source, 'doctor'), at(source, 'status')]);
    expect(doctor.code).toBe(1);
    expect(status.out).toContain(`slots ${slot} have no owner`);
    expect(status.out).toMatch(/migration of slots 7 .* has not confirmed the handover/);
    const advice = /Run "helios-cli (.*?)"/.exec(doctor.out.replace(/\s+/g, ' '))![1]!;
    expect((await at(target, ...advice.split(' '))).error).toBe('');
    expect(await ask(target.port, 'SET key value')).toBe('OK');
    expect((await at(source, 'status')).out).not.toContain(`slots ${slot}`);
  },
);
