// Scripts obey per-database permissions, and a node refuses what older members would apply wrongly.

import { Redis } from 'ioredis';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { readLuaBinary } from '../../../../../src/platform/lua-binary.js';
import { LuaInterpreter } from '../../../../../src/store/lua/lua-vm.js';
import { dumpLibraries } from '../../../../../src/store/storage/rdb/dump.js';
import { startServer, type TestServer } from '../test-server.js';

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

describe('at feature level 3', () => {
  beforeEach(() => {
    const { machine } = node.group;
    const state = machine.dumpState();
    machine.loadState({ ...state, parts: { ...state.parts, 'helios-part-level': 3 } });
  });

  it.each([
    [['db=0'], '0', /^OK/],
    [['db=0,1'], '1', /^OK/],
    [['db=1'], '1', /ACL failure/],
    [READ_ONLY_DB_1, '0', /^NOPERM .* upgraded/],
    [READ_ONLY_DB_1, '1', /^NOPERM .* upgraded/],
  ])('a script of a user with %j in database %s gets %s', async (rules, db, expected) => {
    await logIn(rules, db);
    expect(await call('EVAL', SET, '0')).toMatch(expected);
  });

  it('FUNCTION RESTORE is refused only if it would drop a function', async () => {
    await call('FUNCTION', 'LOAD', library('b', 'f'));
    const libraries = [library('a', 'f'), library('b', 'g')];
    const restore = (): Promise<string> =>
      call('FUNCTION', 'RESTORE', Buffer.from(dumpLibraries(libraries), 'latin1'), 'REPLACE');
    expect(await restore()).toContain('Function f moves to another library');
    libraries.reverse();
    expect(await restore()).toBe('OK');
    expect(await call('FCALL', 'f', '0')).toBe('OK');
  });
});
