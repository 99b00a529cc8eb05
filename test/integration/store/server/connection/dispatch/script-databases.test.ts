// Scripts obey per-database permissions.

import { Redis } from 'ioredis';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { readLuaBinary } from '../../../../../../src/platform/lua-binary.js';
import { LuaInterpreter } from '../../../../../../src/store/lua/lua-vm.js';
import { startServer, type TestServer } from '../../test-server.js';

const SET = "return redis.call('SET', 'k', 'v')";
const READ_ONLY_DB_1 = ['db=0', '(db=1 %R~* +@all)'];

let node: TestServer;
let client: Redis;

beforeEach(async () => {
  node = await startServer([], LuaInterpreter.of(readLuaBinary()));
  client = new Redis(node.port, '127.0.0.1');
});

afterEach(() => {
  client.disconnect();
  return node.close();
});

function call(name: string, ...args: (string | Buffer)[]): Promise<string> {
  return client.call(name, args).then(String, (error: Error) => error.message);
}

async function logIn(rules: readonly string[], db: string): Promise<void> {
  expect(await call('ACL', 'SETUSER', 'u', 'on', '>p', '~*', '+@all', ...rules)).toBe('OK');
  expect(await call('AUTH', 'u', 'p')).toBe('OK');
  expect(await call('SELECT', db)).toBe('OK');
}

function library(name: string, functionName: string): string {
  return `#!lua name=${name}\nredis.register_function('${functionName}', function() ${SET} end)`;
}

it('a user who is limited to database 1 runs scripts and functions there', async () => {
  await call('FUNCTION', 'LOAD', library('a', 'f'));
  await logIn(['db=1'], '1');
  expect(await call('EVAL', SET, '0')).toBe('OK');
  expect(await call('FCALL', 'f', '0')).toBe('OK');
  expect(await call('EVAL_RO', "return redis.call('GET', 'k')", '0')).toBe('v');
  expect(await call('EVAL', "return redis.acl_check_cmd('GET', 'k')", '0')).toBe('1');
  expect(await call('EVAL', "redis.call('MOVE', 'k', 0)", '0')).toContain('ACL failure');
});

it('a script cannot write to a database that its user may only read', async () => {
  await logIn(READ_ONLY_DB_1, '1');
  expect(await call('EVAL', SET, '0')).toContain('ACL failure');
  await call('SELECT', '0');
  expect(await call('EVAL', `redis.call('SELECT', 1) ${SET}`, '0')).toContain('ACL failure');
  expect(await call('EVAL', SET, '0')).toBe('OK');
});

it('redis.acl_check_cmd denies a call whose key is missing', async () => {
  await logIn(['resetkeys', '~a*b'], '0');
  expect(await call('EVAL', "return tostring(redis.acl_check_cmd('GET'))", '0')).toBe('false');
});
