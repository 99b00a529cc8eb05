// Faults in a three-shard cluster. After each fault, every slot has exactly one owner.

import { afterAll, beforeAll, expect, it } from 'vitest';
import { keySlot } from '../../../src/base/protocol/key-slot.js';
import type { Daemon } from '../../harness/daemon.js';
import { FAULT_DAEMON, injectFault } from '../../harness/faults.js';
import { freePort } from '../../harness/ports.js';
import { ask } from '../../harness/resp-client.js';
import { addressOf, call, keyIn, ShardNodes, valuesAt } from '../../harness/shards.js';
import { eventually } from '../../harness/waiting.js';
import { at, jsonAt } from '../cli/run-cli.js';

const nodes = new ShardNodes();
let first: Daemon;
let second: Daemon;
let third: Daemon;

beforeAll(async () => {
  [first, second, third] = await Promise.all([
    nodes.start('first'),
    nodes.start('second', { command: FAULT_DAEMON }),
    nodes.start('third'),
  ]);
  await ask(first.port, 'ACL SETUSER early on');
  for (const other of [second, third]) await at(first, 'shards', 'add', addressOf(other));
});
afterAll(() => nodes.stop());

const valuePerShard = (key: string): Promise<string[]> => valuesAt([first, second, third], key);
const move = (slots: number | string, to: Daemon): ReturnType<typeof at> =>
  at(first, 'shards', 'move', String(slots), addressOf(to));

it('new shards receive the existing users', async () => {
  for (const { port } of [second, third]) {
    await eventually(
      'the user arrives',
      async () => (await ask(port, 'ACL USERS')).includes('early'),
      10_000,
    );
  }
});

it('a wrong address adds nothing', async () => {
  const nobody = await at(first, 'shards', 'add', `127.0.0.1:${await freePort()}`);
  expect(nobody.error).toContain('Expected: the client port of a Helios node');
  expect(await jsonAt(first, 'shards')).toHaveLength(3);
});

it('rejects one of two concurrent migrations of the same slots to different shards', async () => {
  const key = keyIn(1, 99);
  await ask(first.port, `SET ${key} value`);
  const results = await Promise.all([move('1-99', second), move('1-99', third)]);
  expect(results.map(({ code }) => code).sort()).toEqual([0, 1]);
  expect(results.map(({ error }) => error).join('')).toMatch(/see GROUPS (?:MOVES|LIST)$/);
  expect(await valuePerShard(key)).toEqual([
    'MOVED',
    ...results.map(({ code }) => (code ? 'MOVED' : 'value')),
  ]);
});

it('migrates a 30 MB key', async () => {
  const key = keyIn(100, 199);
  await call(first, ['SET', key, `${'x'.repeat(30_000_000)}end`]);
  expect((await move(keySlot(key), third)).out).toBe('1 slot moved.');
  expect(await ask(third.port, `GETRANGE ${key} 30000000 -1`)).toBe('end');
});

it('slots stay while the disk of the target is full, and move when it has room', async () => {
  const key = keyIn(200, 299);
  await injectFault(second, 'full');
  const moved = move('200-299', second);
  await eventually('the migration reports the full disk', async () => {
    return /problem=.*(?:disk|space)/i.test(await ask(first.port, 'GROUPS MOVES'));
  });
  expect(await ask(first.port, `SET ${key} meanwhile`)).toBe('OK');
  await injectFault(second, 'room');
  expect((await moved).out).toBe('100 slots moved.');
  expect(await valuePerShard(key)).toEqual(['MOVED', 'meanwhile', 'MOVED']);
});

it('a node with a stale slot map redirects clients to a node with a newer map', async () => {
  const key = keyIn(300, 399);
  await ask(first.port, `SET ${key} value`);
  third.pause();
  await ask(first.port, `GROUPS MOVE 300-399 ${addressOf(second)}`);
  await eventually('the move', async () => (await ask(second.port, `GET ${key}`)) === 'value');
  third.resume();
  let reply = await ask(third.port, `GET ${key}`);
  for (let hop = 0; hop < 2 && reply.startsWith('MOVED '); hop++) {
    reply = await ask(Number(reply.split(':').at(-1)), `GET ${key}`);
  }
  expect(reply).toBe('value');
});

it('all shards forget a removed shard, whichever shard gets the request', async () => {
  expect((await at(third, 'shards', 'drain', addressOf(third))).code).toBe(0);
  expect((await at(third, 'shards', 'remove', addressOf(third))).error).toBe('');
  const counts = [first, second, third].map(async (node) => {
    return (await jsonAt<readonly unknown[]>(node, 'shards')).length;
  });
  expect(await Promise.all(counts)).toEqual([2, 2, 1]);
});

it('a migration that does not fit is cancelled with the reason, before it fills the target', async () => {
  const small = await nodes.start('small', {}, ['-memory-capacity=8mb']);
  await at(first, 'shards', 'add', addressOf(small));
  await move('16000-16199', first);
  const key = keyIn(16_000, 16_099);
  await call(first, ['SET', key, 'x'.repeat(10 * 2 ** 20)]);
  const { error } = await move('16000-16099', small);
  expect(error).toMatch(/the keys need 10\.\d MB, and the target has room for 7\.6 MB/);
  expect(await ask(small.port, 'DBSIZE')).toBe('0');
  expect(await ask(first.port, `STRLEN ${key}`)).toBe(String(10 * 2 ** 20));
  expect((await move('16100-16199', small)).out).toBe('100 slots moved.');
});
