// Writes that change nothing and scripts that only read use a read index instead of the log.

import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { readLuaBinary } from '../../../../../../src/platform/lua-binary.js';
import { LuaInterpreter } from '../../../../../../src/store/lua/lua-vm.js';
import { SHUTDOWN_GATE } from '../../../../../../src/store/server/gates.js';
import { RespClient } from '../../../../../harness/resp-client.js';
import { eventually } from '../../../../../harness/waiting.js';
import { startServer, type TestServer } from '../../test-server.js';

const LOOKUP = "return redis.call('GET', KEYS[1])";
/** Runs its arguments as a command, and hides any error. */
const ANY = "redis.call('GET', 'k'); local r = redis.pcall(unpack(ARGV)); return type(r)";

let node: TestServer;
let client: RespClient;

beforeEach(async () => {
  node = await startServer([], LuaInterpreter.of(readLuaBinary()));
  node.group.canReadNow = false;
  // On a busy machine, the client could count as slow, and its commands would use the log.
  node.server.slices.charge = () => {};
  client = await RespClient.connect('127.0.0.1', node.port, 60_000);
});

afterEach(async () => {
  client.close();
  await node.close();
});

async function run(...command: string[]) {
  const before = node.group.appliedIndex;
  const reply = await client.call(command);
  return { reply, entries: node.group.appliedIndex - before };
}

/** A script's first runs cache it and save it from eviction. */
async function warmUp(...command: string[]) {
  await run(...command);
  await run(...command);
  expect((await run(...command)).entries).toBe(0);
}

test.each([
  ['RPOP k', 'RPUSH k a'],
  ['LPOP k 2', 'RPUSH k a'],
  ['RPOPLPUSH k busy', 'RPUSH k a'],
  ['LMOVE k busy LEFT LEFT', 'RPUSH k a'],
  ['LMPOP 2 other k LEFT', 'RPUSH k a'],
  ['SPOP k', 'SADD k a'],
  ['ZPOPMIN k', 'ZADD k 1 a'],
  ['ZPOPMAX k 2', 'ZADD k 1 a'],
  ['ZMPOP 2 other k MIN', 'ZADD k 1 a'],
])('%s uses the log only if there is an element', async (pop, push) => {
  const args = pop.split(' ');
  await run('RPUSH', 'busy', 'x');
  const [logged] = (await client.transaction([args]))!;
  expect(await run(...args)).toEqual({ reply: logged, entries: 0 });
  await run(...push.split(' '));
  expect((await run(...args)).entries).toBe(1);
  expect((await run('EXISTS', 'k')).reply).toBe(0);
});

const LOCKED = 'SET k a';

test.each([
  ['SET k b NX PX 60000', LOCKED, 'DEL k'],
  ['SET k b GET nx', LOCKED, 'DEL k'],
  ['SET k b XX', 'DEL k', LOCKED],
  ['SET k b IFEQ x', LOCKED, 'SET k x'],
  ['SET k b IFEQ a', 'DEL k', LOCKED],
  ['SET k b IFNE a', LOCKED, 'DEL k'],
  ['SETNX k b', LOCKED, 'DEL k'],
  ['MSETNX other k k b', LOCKED, 'DEL k'],
  ['MSETEX 2 other k k b NX EX 60', LOCKED, 'DEL k'],
  ['MSETEX 1 k b XX', 'DEL k', LOCKED],
  ['DELIFEQ k x', LOCKED, 'SET k x'],
  ['DELEX k IFNE a', LOCKED, 'SET k x'],
  ['DELEX k IFEQ a', 'DEL k', LOCKED],
  ['HSETNX k f b', 'HSET k f a g a', 'HDEL k f'],
  ['LPUSHX k b', 'DEL k', 'RPUSH k a'],
  ['RPUSHX k b', 'DEL k', 'RPUSH k a'],
])('%s after %s is a read, and a write after %s', async (line, forbid, allow) => {
  const args = line.split(' ');
  const digest = (): Promise<unknown> => client.call(['DEBUG', 'DIGEST']);
  await run(...forbid.split(' '));
  const [logged] = (await client.transaction([args]))!;
  const before = await digest();
  expect(await run(...args)).toEqual({ reply: logged, entries: 0 });
  expect(await digest()).toEqual(before);
  await run(...allow.split(' '));
  const allowed = await digest();
  expect((await run(...args)).entries).toBe(1);
  expect(await digest()).not.toEqual(allowed);
});

test('a lock that was released before the read index is taken through the log', async () => {
  const { group } = node;
  await run('SET', 'k', 'a');
  group.automatic = false;
  group.foreign('DEL', 'k');
  const taken = client.call(['SET', 'k', 'b', 'NX']);
  await eventually('a read index is requested', async () => group.reads.length === 1);
  group.applyNext();
  group.automatic = true;
  group.admitReads();
  expect(await taken).toBe('OK');
});

test.each([
  ['SET k a PX 5', 'SET k b NX', 'OK'],
  ['SET k a PX 5', 'SET k b XX', null],
  ['SET k a PX 5', 'SET k b IFNE a', 'OK'],
  ['HSETEX k PX 5 FIELDS 1 f a', 'HSETNX k f b', 1],
])('after the deadline of %s, %s uses the log', async (setUp, line, reply) => {
  await run('DEBUG', 'SET-ACTIVE-EXPIRE', '0');
  await run(...setUp.split(' '));
  const deadline = node.group.keyspace.nextDeadline();
  await eventually('the deadline passes', async () => node.group.now() > deadline);
  expect(await run(...line.split(' '))).toEqual({ reply, entries: 1 });
});

test('a script that polls a held lock uses no entry', async () => {
  const poll = ['EVAL', "return redis.call('SET', 'k', 'b', 'NX') and 1 or 0", '0'];
  await run('SET', 'k', 'a');
  await warmUp(...poll);
  await run('DEL', 'k');
  expect(await run(...poll)).toEqual({ reply: 1, entries: 1 });
});

test('a pop gets an element that this node had not applied, ahead of later commands', async () => {
  const { group, server } = node;
  group.automatic = false;
  group.foreign('RPUSH', 'k', 'a');
  const popped = client.call(['RPOP', 'k']);
  await eventually('a read index is requested', async () => group.reads.length === 1);
  const { bytesIn } = server.stats;
  const pushed = client.call(['RPUSH', 'k', 'b']);
  await eventually('the push arrives', async () => server.stats.bytesIn > bytesIn);
  group.applyNext();
  group.automatic = true;
  group.admitReads();
  expect([await popped, await pushed]).toEqual(['a', 1]);
});

test.each([
  [false, 1],
  [true, 0],
])('a wrongly predicted pop of a closed connection, node absent: %s', async (wasAbsent, writes) => {
  const { group, server } = node;
  group.automatic = false;
  group.foreign('RPUSH', 'k', 'a');
  client.call(['RPOP', 'k']).catch(() => {});
  await eventually('a read index is requested', async () => group.reads.length === 1);
  for (const session of server.clients.values()) session.close('now');
  if (wasAbsent) server.noteReturn(5000);
  group.applyNext();
  group.admitReads();
  expect(group.writes).toHaveLength(writes);
});

test('a wrongly predicted pop is answered although the node has begun to stop', async () => {
  const { group, server } = node;
  group.automatic = false;
  group.foreign('RPUSH', 'k', 'a');
  const popped = client.call(['RPOP', 'k']).catch(String);
  await eventually('a read index is requested', async () => group.reads.length === 1);
  server.gates.close(SHUTDOWN_GATE);
  group.applyNext();
  group.admitReads();
  group.step();
  expect(await popped).toBe('a');
});

test('scripts and functions that only read or poll use no entry', async () => {
  await run('SET', 'k', 'v');
  const library = `#!lua name=l\nredis.register_function('f', function(KEYS) ${LOOKUP} end)`;
  await run('FUNCTION', 'LOAD', library);
  const sha = String((await run('SCRIPT', 'LOAD', LOOKUP)).reply);
  const poll = "return redis.call('RPOP', 'jobs') or 'v'";
  for (const call of [
    ['EVALSHA', sha],
    ['EVAL', poll],
    ['FCALL', 'f'],
  ]) {
    await warmUp(...call, '1', 'k');
    expect(await run(...call, '1', 'k')).toEqual({ reply: 'v', entries: 0 });
  }
});

test.each([
  ['INCR n', 'number'],
  ['PUBLISH news x', 'number'],
  ['TIME', 'table'],
  ['RPOP jobs', 'string'],
])('%s behind pcall sends the script through the log, counted once', async (line, reply) => {
  await run('RPUSH', 'jobs', 'a');
  await warmUp('EVAL', ANY, '0', 'PING');
  const calls: string[] = [];
  node.group.machine.scripting!.running.onReply = ({ name }) => calls.push(name.toUpperCase());
  await run('EVAL', ANY, '0', 'PING');
  expect(await run('EVAL', ANY, '0', ...line.split(' '))).toEqual({ reply, entries: 1 });
  expect(calls).toEqual(['GET', 'PING', 'GET', line.split(' ')[0]]);
  expect(node.server.stats.commands.get('eval')!.calls).toBe(5);
  expect(node.group.keyspace.stats.misses).toBe(5);
});

test('a denied command enters the ACL log once', async () => {
  await run('ACL', 'SETUSER', 'default', '-strlen');
  await warmUp('EVAL', ANY, '0', 'PING');
  await run('EVAL', ANY, '0', 'STRLEN', 'k');
  expect(String((await run('ACL', 'LOG')).reply)).toMatch(/^count,1,/);
});

test('a script that always writes rarely takes a read index', async () => {
  const read = vi.spyOn(node.group, 'read');
  const retrying = "local n; repeat n = redis.pcall('INCR', 'n') until tonumber(n); return n";
  for (let i = 1; i <= 200; i++) expect((await run('EVAL', retrying, '0')).reply).toBe(i);
  expect(read).toHaveBeenCalledTimes(5);
});

test('a script does not see a key that has expired since the last entry', async () => {
  await run('SET', 'k', 'v', 'EX', '1000');
  await warmUp('EVAL', LOOKUP, '1', 'k');
  node.group.now = () => Date.now() + 2_000_000;
  expect((await run('EVAL', LOOKUP, '1', 'k')).reply).toBeNull();
});

test('local runs leave the script cache alone, and their script is not evicted', async () => {
  const { cache } = node.group.machine.scripting!;
  await warmUp('EVAL', LOOKUP, '1', 'k');
  const { sha } = cache.findBody(LOOKUP)!;
  await run('EVAL', 'return 1', '0');
  await run('EVALSHA', sha, '1', 'k');
  expect(cache.dump()).toEqual([LOOKUP, 'return 1']);
  for (let i = 0; i < 20; i++) {
    await run('EVAL', `return ${i} --${'x'.repeat(2 ** 20)}`, '0');
    expect((await run('EVALSHA', sha, '1', 'k')).reply).toBeNull();
  }
  expect(cache.evictions).toBeGreaterThan(0);
});
