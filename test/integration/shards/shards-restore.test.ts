// Backups of a sharded cluster, and disaster recovery after the loss of some or all shards.

import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import type { Daemon } from '../../harness/daemon.js';
import { ask } from '../../harness/resp-client.js';
import { addressOf, keyIn, ShardNodes, valuesAt } from '../../harness/shards.js';
import { eventually } from '../../harness/waiting.js';
import { at, cli, jsonAt } from '../cli/run-cli.js';

interface ShardSummary {
  readonly id: string;
  readonly slots: string;
}

/** Keys of the first shard (slots 0-8191) and of the second shard. */
const LOW = keyIn(0, 99);
const MIDDLE = keyIn(100, 199);
const HIGH = keyIn(16000, 16383);

let nodes: ShardNodes;
let first: Daemon;
let second: Daemon;
let ids: readonly string[];
let backups: readonly string[];

beforeEach(async () => {
  nodes = new ShardNodes();
  [first, second] = await Promise.all([nodes.start('first'), nodes.start('second')]);
  await ask(first.port, `MSET ${LOW} low ${MIDDLE} middle ${HIGH} high`);
  await at(first, 'shards', 'add', addressOf(second), '--allow-cross-slot');
  await at(first, 'shards', 'rebalance');
  const to = join(nodes.directory, 'backups');
  type BackupReport = { groups: readonly { id: string; backup: string }[] };
  const { groups } = await jsonAt<BackupReport>(first, 'backup', '--to', to);
  ids = groups.map(({ id }) => id);
  backups = groups.map(({ backup }) => backup);
});
afterEach(() => nodes.stop());

async function startRestored(name: string, backup: string, ...options: string[]): Promise<Daemon> {
  const directory = join(nodes.directory, name);
  const { error } = await cli(['restore', '--from', backup, '--data-dir', directory, ...options]);
  expect(error).toBe('');
  return nodes.start(name);
}

/** Removes the lost shards, and waits until the remaining shards agree. */
async function expectOwners(
  remaining: readonly Daemon[],
  ended: readonly string[],
  slots: readonly string[],
): Promise<void> {
  for (const id of ended) {
    await eventually('the lost shard is removed', async () => {
      return (await at(remaining[0]!, 'shards', 'remove', id)).code === 0;
    });
  }
  for (const node of remaining) {
    const listed = await jsonAt<readonly ShardSummary[]>(node, 'shards');
    expect(listed.map((group) => group.slots).sort()).toEqual(slots);
  }
}

it('a restored shard gets the slots that its predecessor last owned', async () => {
  await at(first, 'shards', 'move', '100-199', addressOf(second));
  await at(first, 'shards', 'move', '9000', addressOf(first));
  await ask(first.port, 'ACL SETUSER later on');
  await eventually('the user', async () => (await ask(second.port, 'ACL USERS')).includes('later'));
  const next = await startRestored('next', backups[0]!);
  expect(await valuesAt([next], LOW)).toEqual(['CLUSTERDOWN']);
  expect((await at(next, 'shards', 'claim')).error).toContain(
    `the shard at ${addressOf(first)} serves some of these slots: stop it first`,
  );

  await first.kill();
  const { out } = await at(next, 'shards', 'claim');
  expect(out).toContain('8,092 slots (0-99,200-8191)');
  expect(out).toContain('Slots 9000 are not served');
  expect((await at(next, 'shards', 'claim', '9000', '--force')).code).toBe(0);
  expect(await valuesAt([next, second], LOW)).toEqual(['low', 'MOVED']);
  expect(await valuesAt([next, second], MIDDLE)).toEqual(['MOVED', 'middle']);
  await eventually('no old keys', async () => (await ask(next.port, 'GROUPS MOVES')) === '');
  expect(await ask(next.port, 'DBSIZE')).toBe('1');
  await expectOwners(
    [second, next],
    [ids[0]!],
    ['0-99,200-8191,9000', '100-199,8192-8999,9001-16383'],
  );

  expect(await ask(next.port, 'ACL DELUSER later')).toBe('1');
  await eventually(
    'the user is deleted',
    async () => (await ask(second.port, 'ACL USERS')) === 'default',
  );
});

it('restores all shards from their backups', async () => {
  await Promise.all([first.kill(), second.kill()]);
  const [one, other] = await Promise.all([
    startRestored('one', backups[0]!),
    startRestored('other', backups[1]!),
  ]);
  expect((await at(one, 'shards', 'claim')).error).toContain(
    `the shard at ${addressOf(second)} does not answer`,
  );
  const claimed = await at(one, 'shards', 'claim', '--force', '--with', addressOf(other));
  expect(claimed.out).toContain('(0-8191)');
  expect((await at(other, 'shards', 'claim', '--force')).out).toContain('(8192-16383)');
  await expectOwners([one, other], ids, ['0-8191', '8192-16383']);
  expect(await valuesAt([one, other], LOW)).toEqual(['low', 'MOVED']);
  expect(await valuesAt([one, other], HIGH)).toEqual(['MOVED', 'high']);
});

it('restores two of three shards from their backups', async () => {
  const third = await nodes.start('third');
  await at(first, 'shards', 'add', addressOf(third));
  await at(first, 'shards', 'move', '100-199', addressOf(third));
  type BackupReport = { groups: readonly { id: string; backup: string }[] };
  const { groups } = await jsonAt<BackupReport>(
    first,
    'backup',
    '--to',
    join(nodes.directory, 'three'),
  );
  await Promise.all([first.kill(), second.kill()]);
  const next: Daemon[] = [];
  for (const id of ids) {
    const node = await startRestored(id, groups.find((group) => group.id === id)!.backup);
    expect((await at(node, 'shards', 'claim', '--force')).error).toBe('');
    next.push(node);
  }
  const all = [third, ...next];
  await expectOwners(all, ids, ['0-99,200-8191', '100-199', '8192-16383']);
  expect(await valuesAt(all, LOW)).toEqual(['MOVED', 'low', 'MOVED']);
  expect(await valuesAt(all, MIDDLE)).toEqual(['middle', 'MOVED', 'MOVED']);
  expect(await valuesAt(all, HIGH)).toEqual(['MOVED', 'MOVED', 'high']);
});

it('a backup fails if slots move meanwhile', async () => {
  let isMoving = true;
  const moves = (async () => {
    for (let slot = 200; isMoving; slot++) {
      await at(first, 'shards', 'move', String(slot), addressOf(second));
    }
  })();
  let attempts = 0;
  const failed = await eventually('a backup during a move', async () => {
    const ended = await at(first, 'backup', '--to', join(nodes.directory, `moving-${attempts++}`));
    return ended.code === 0 ? null : ended;
  }).finally(() => {
    isMoving = false;
    return moves;
  });
  expect(failed.out).toContain('Slots migrated during the backup');
});

it('reassigns the slots of a shard without a backup, without their keys', async () => {
  expect((await at(first, 'shards', 'claim', '8192-16383', '--force')).error).toContain('serves');
  await second.kill();
  const { error } = await at(first, 'shards', 'remove', ids[1]!);
  const advice = /"(shards claim 8192-16383 --force)"$/.exec(error)![1]!;
  expect((await at(first, ...advice.split(' '))).code).toBe(0);
  await expectOwners([first], [ids[1]!], ['0-16383']);
  expect(await ask(first.port, `MGET ${LOW} ${HIGH}`)).toBe('low,');
});

it("one shard's backup can be opened without affecting the live shards", async () => {
  const list = await cli(['backup', 'list', '--from', join(nodes.directory, 'backups')]);
  for (const id of ids) expect(list.out).toContain(id.slice(0, 8));
  const copy = await startRestored('copy', backups[0]!, '--alone');
  expect(await ask(copy.port, `MGET ${LOW} ${MIDDLE} ${HIGH}`)).toBe('low,middle,');
  expect(await ask(copy.port, 'GROUPS LIST')).toBe('');
  await expectOwners([first, second], [], ['0-8191', '8192-16383']);
});

async function backupOf(node: Daemon): Promise<string> {
  type BackupReport = { groups: readonly { backup: string }[] };
  const to = join(nodes.directory, `of-${node.port}`);
  return (await jsonAt<BackupReport>(node, 'backup', '--to', to)).groups[0]!.backup;
}

it('the newer copy of a slot wins although the shard with the older copy claims first', async () => {
  const third = await nodes.start('third');
  await at(first, 'shards', 'add', addressOf(third));
  const before = [await backupOf(first), await backupOf(second)];
  await at(first, 'shards', 'move', '100-199', addressOf(third));
  await ask(third.port, `SET ${MIDDLE} newer`);
  const after = await backupOf(third);
  await Promise.all([first, second, third].map((node) => node.kill()));
  const [older, unaware, newer] = await Promise.all([
    startRestored('older', before[0]!),
    startRestored('unaware', before[1]!),
    startRestored('newer', after),
  ]);
  const claimWith = (other: Daemon) =>
    at(older, 'shards', 'claim', '--force', '--with', addressOf(other));
  expect((await claimWith(unaware)).error).toContain(`${addressOf(third)} may have newer keys`);
  expect((await claimWith(newer)).out).toContain('(0-99,200-8191)');
  expect((await at(newer, 'shards', 'claim', '--force')).out).toContain('(100-199)');
  expect((await at(unaware, 'shards', 'claim', '--force')).out).toContain('(8192-16383)');
  expect(await valuesAt([older, newer], MIDDLE)).toEqual(['MOVED', 'newer']);
});
