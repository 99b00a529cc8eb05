// Below feature level 5, `apply` has no limits on scripts, functions and users. An upgraded node
// checks them before it proposes a command.

import type { Redis } from 'ioredis';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { dumpLibraries } from '../../../../src/store/storage/rdb/dump.js';
import { NodeGroup } from '../replica/in-process-nodes.js';

const PADDING = ` --${'x'.repeat(4 * 2 ** 20)}`;

let group: NodeGroup;
let client: Redis;
beforeAll(async () => {
  group = await NodeGroup.start(1, ['-memory-capacity=40mb'], undefined, undefined, 4);
  client = group.nodes[0]!.client;
});
afterAll(() => group.stop());

it('refuses new scripts while the cache is full, but runs cached ones', async () => {
  for (let i = 0; i < 5; i++) await client.eval(`return ${i}${PADDING}`, 0);
  await expect(client.eval('return 9', 0)).rejects.toThrow('script cache is full');
  await expect(client.script('LOAD', 'return 9')).rejects.toThrow('script cache is full');
  expect(await client.eval(`return 1${PADDING}`, 0)).toBe(1);
  await client.script('FLUSH');
  expect(await client.eval('return 9', 0)).toBe(9);
});

it('refuses new function libraries above 32 MB in total, but allows replacing existing ones', async () => {
  const library = (name: string): string =>
    `#!lua name=${name}\nredis.register_function('${name}', function() end)${PADDING}`;
  for (const name of 'abcdefg') await client.function('LOAD', library(name));
  const dump = Buffer.from(dumpLibraries([library('z')]), 'latin1');
  await expect(client.function('LOAD', library('z'))).rejects.toThrow('at most 32 MB');
  await expect(client.function('RESTORE', dump)).rejects.toThrow('at most 32 MB');
  expect(await client.function('LOAD', 'REPLACE', library('a'))).toBe('a');
  expect(await client.function('RESTORE', dump, 'FLUSH')).toBe('OK');
});

it('refuses new users above the limit, but changes existing ones', async () => {
  const selectors = Array.from({ length: 250 }, () => '()');
  for (let i = 0; i < 40; i++) await client.call('ACL', 'SETUSER', `user${i}`, ...selectors);
  await expect(client.call('ACL', 'SETUSER', 'new')).rejects.toThrow('at most 10000 users');
  expect(await client.call('ACL', 'SETUSER', 'user0', 'off')).toBe('OK');
});
