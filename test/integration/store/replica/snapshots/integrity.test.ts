// A member whose data differs from the others' is found at the next checkpoint, refuses clients,
// and gets the right data in the same process. The test changes a value in a node's memory
// directly.

import { afterEach, describe, expect, it, vi } from 'vitest';
import { parseInfo } from '../../../../../src/base/protocol/info-reply.js';
import { eventually } from '../../../../harness/waiting.js';
import { NodeGroup, type TestNode } from '../in-process-nodes.js';

let group: NodeGroup | null = null;
afterEach(async () => {
  await group?.stop();
  group = null;
});

const FREQUENT_SNAPSHOTS = ['-snapshot-interval-cmds=20', '-snapshot-min-interval=0s'];

async function start(size: number): Promise<TestNode[]> {
  group = await NodeGroup.start(size, FREQUENT_SNAPSHOTS);
  await leaderOf(group.nodes);
  return group.nodes;
}

function leaderOf(nodes: readonly TestNode[]): Promise<TestNode> {
  return eventually('a leader', () => {
    const leaders = nodes.filter(({ components }) => components.core.role === 'leader');
    const [leader] = leaders;
    const known = nodes.every(({ components }) => components.core.leader === leader?.id);
    return leaders.length === 1 && known ? leader! : null;
  });
}

/** Writes until `done`. */
async function writeUntil<T>(
  by: TestNode,
  what: string,
  done: () => Promise<T | null>,
): Promise<T> {
  let n = 0;
  return eventually(what, async () => {
    for (let i = 0; i < 10; i++)
      await by.client.set(`written:${n++ % 50}`, String(n)).catch(() => 0);
    return done();
  });
}

async function info(node: TestNode, field: string): Promise<string> {
  return parseInfo(await node.client.info('raft'))[field] ?? '';
}

/** Changes a value without a log entry. */
function damage(node: TestNode, key = 'victim', value = 'damaged'): void {
  const { table } = node.components.machine.keyspace.database(0);
  const slot = table.find(key);
  expect(slot).toBeGreaterThanOrEqual(0);
  table.setValue(slot, value);
}

async function waitUntilApplied(nodes: readonly TestNode[]): Promise<void> {
  const index = Math.max(...nodes.map(({ components }) => components.core.commitIndex));
  await eventually('all have applied it', () =>
    nodes.every(({ components }) => components.machine.appliedIndex >= index),
  );
}

function countLogLines(node: TestNode, text: string): number {
  return node.log.lines.filter((line) => line.includes(text)).length;
}

describe('members with equal data', () => {
  it('take their snapshots at the same index and agree', async () => {
    const nodes = await start(3);
    const [a] = nodes as [TestNode];
    await writeUntil(a, 'two checkpoints agreed on by all', async () => {
      const seen = await Promise.all(
        nodes.map(async (node) => [
          await info(node, 'raft_checkpoint_verdict'),
          node.log.lines.filter((line) => line.startsWith('Snapshot written')).length,
        ]),
      );
      return seen.every(([verdict, count]) => verdict === 'agreed' && Number(count) >= 2);
    });
    await waitUntilApplied(nodes);
    for (const node of nodes) expect(await info(node, 'raft_digest_mismatches')).toBe('0');
    const indexes = nodes.map(({ log }) =>
      log.lines
        .filter((line) => line.startsWith('Snapshot written'))
        .map((line) => /"index":(\d+)/.exec(line)![1]),
    );
    expect(indexes[0]!.slice(0, 2)).toEqual(indexes[1]!.slice(0, 2));
    expect(indexes[0]!.slice(0, 2)).toEqual(indexes[2]!.slice(0, 2));
  });
});

describe('a quarantined member', () => {
  async function startPair(): Promise<[leader: TestNode, member: TestNode]> {
    group = await NodeGroup.start(3, ['-raft-election-timeout=2s']);
    const leader = await leaderOf(group.nodes);
    const member = group.nodes.find((node) => node !== leader)!;
    await member.client.set('ready', 1);
    await eventually('a settled membership', () => leader.components.core.membershipSettled);
    await waitUntilApplied(group.nodes);
    return [leader, member];
  }

  async function expectRecovery(member: TestNode): Promise<void> {
    const count = (text: string): number => countLogLines(member, text);
    await eventually('the quarantine ends', () => count('Quarantine over') + count('Fatal') > 0);
    expect(member.log.lines.filter((line) => line.startsWith('Fatal'))).toEqual([]);
    await eventually('a write', () => member.client.set('after', 'x').catch(() => null));
  }

  it('takes a snapshot that contains only some of its pending writes', async () => {
    const [leader, member] = await startPair();
    const { applier, core, integrity, machine } = member.components;
    const stall = vi.spyOn(applier, 'run').mockReturnValue(true);
    const forward = async (key: string): Promise<void> => {
      member.client.set(key, 'x').catch(() => {});
      await eventually(`the leader has ${key}`, () => leader.client.get(key));
    };
    await forward('in the snapshot');
    await leader.components.snapshotter.take(true);
    await forward('after the snapshot');
    await eventually(
      'both are committed',
      () => core.commitIndex >= leader.components.core.commitIndex,
    );
    integrity.replaceData('test', machine.appliedIndex + 1);
    stall.mockRestore();
    await expectRecovery(member);
    expect(await member.client.exists('in the snapshot', 'after the snapshot')).toBe(2);
  });

  it('answers no write twice if its data is replaced again during the replay', async () => {
    const [leader, member] = await startPair();
    const { applier, integrity } = member.components;
    await leader.components.snapshotter.take(true);
    await member.client.incr('count');
    const stall = vi.spyOn(applier, 'run').mockReturnValue(true);
    for (const installs of [1, 2]) {
      integrity.replaceData('test', leader.components.store.snapshot!.index);
      await eventually('a rollback', () => countLogLines(member, 'Snapshot installed') >= installs);
    }
    stall.mockRestore();
    await expectRecovery(member);
    expect(await member.client.get('count')).toBe('1');
  });

  it.each(['createSnapshot', 'replaceBase'] as const)(
    'recovers while a newer snapshot of its own waits in %s',
    async (step) => {
      const [leader, member] = await startPair();
      const { store, snapshotter, integrity } = member.components;
      await leader.components.snapshotter.take(true);
      await member.client.set('newer', 'x');
      let release = (): void => {};
      const gate = new Promise<void>((resolve) => {
        release = resolve;
      });
      const original = store[step].bind(store) as (...args: unknown[]) => Promise<never>;
      const held = vi.spyOn(store, step).mockImplementationOnce(async (...args: unknown[]) => {
        await gate;
        return original(...args);
      });
      const attempt = snapshotter.take(true).catch(() => {});
      await eventually('the snapshot is held', () => held.mock.calls.length > 0);
      // The received snapshot waits for earlier disk writes, and the own one overtakes it.
      const { durable } = member.components;
      const submit = durable.submit.bind(durable);
      vi.spyOn(durable, 'submit').mockImplementation((hardState, records, done) => {
        void attempt.then(() => submit(hardState, records, done));
      });
      integrity.replaceData('test', leader.components.store.snapshot!.index);
      await eventually('a snapshot arrives', () => countLogLines(leader, 'Snapshot sent') > 0);
      release();
      await expectRecovery(member);
      expect(await member.client.get('newer')).toBe('x');
    },
  );
});

describe('a diverged member', () => {
  it.each(['follower', 'leader'])(
    'is detected as %s, refuses clients, and resynchronizes',
    async (role) => {
      const nodes = await start(3);
      const leader = await leaderOf(nodes);
      const follower = nodes.find((node) => node !== leader)!;
      const bad = role === 'leader' ? leader : follower;
      const good = nodes.filter((node) => node !== bad);
      await leader.client.set('victim', 'right');
      await waitUntilApplied(nodes);
      const errors = new Set<string>();
      damage(bad);
      const ask = async (): Promise<void> => {
        await bad.client.set('other', 'x').catch((error: Error) => errors.add(error.message));
        await bad.client.get('victim').catch((error: Error) => errors.add(error.message));
      };
      await writeUntil(good[0]!, 'detection', async () => {
        await ask();
        return countLogLines(bad, 'QUARANTINE') > 0;
      });
      await writeUntil(good[0]!, 'repair', async () => {
        await ask();
        return countLogLines(bad, 'Quarantine over') > 0;
      });
      await eventually(
        'it is read again',
        async () => (await bad.client.get('victim').catch(() => null)) === 'right',
      );
      await waitUntilApplied(nodes);
      for (const node of good) expect(countLogLines(node, 'QUARANTINE')).toBe(0);
      expect([...errors].filter((text) => !/^(LOADING|CLUSTERDOWN|UNKNOWN)/.test(text))).toEqual(
        [],
      );
      expect(await info(bad, 'raft_quarantined')).toBe('0');
      // A failed status would mislead operators into looking for a disk problem.
      expect(await bad.client.info('persistence')).toContain('rdb_last_bgsave_status:ok');
      expect(Number(await info(bad, 'raft_digest_mismatches'))).toBe(1);
      const digests = await Promise.all(nodes.map(({ client }) => client.call('debug', 'digest')));
      expect(new Set(digests).size).toBe(1);
      await leaderOf(nodes);
      expect(await bad.client.set('after', 'x')).toBe('OK');
    },
  );

  it('keeps its data if no majority agrees, and logs an error', async () => {
    const nodes = await start(2);
    const leader = await leaderOf(nodes);
    const follower = nodes.find((node) => node !== leader)!;
    await leader.client.set('victim', 'right');
    await waitUntilApplied(nodes);
    damage(follower);
    await writeUntil(leader, 'the alarm', async () =>
      nodes.every((node) => countLogLines(node, 'no majority agrees') > 0),
    );
    for (const node of nodes) {
      expect(countLogLines(node, 'QUARANTINE')).toBe(0);
      expect(Number(await info(node, 'raft_digest_splits'))).toBeGreaterThan(0);
    }
    expect(await leader.client.get('victim')).toBe('right');
  });
});
