// A member whose data differs from the others' is found at the next checkpoint, refuses clients,
// and gets the right data in the same process. The test changes a value in a node's memory
// directly.

import { afterEach, describe, expect, it } from 'vitest';
import { parseInfo } from '../../../../../src/base/info-reply.js';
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
    const leaders = nodes.filter(({ parts }) => parts.core.role === 'leader');
    const [leader] = leaders;
    const known = nodes.every(({ parts }) => parts.core.leader === leader?.id);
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
  const { table } = node.parts.machine.keyspace.database(0);
  const slot = table.find(key);
  expect(slot).toBeGreaterThanOrEqual(0);
  table.setValue(slot, value);
}

async function waitUntilApplied(nodes: readonly TestNode[]): Promise<void> {
  const index = Math.max(...nodes.map(({ parts }) => parts.core.commitIndex));
  await eventually('all have applied it', () =>
    nodes.every(({ parts }) => parts.machine.appliedIndex >= index),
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
