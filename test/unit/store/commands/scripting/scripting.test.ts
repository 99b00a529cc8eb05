// Scripts in the state machine: deterministic execution, EVAL_RO, the script cache, restrictions
// and snapshots.

import { describe, expect, it } from 'vitest';
import { sha1Hex } from '../../../../../src/store/base/sha1.js';
import { membershipOf } from '../../../../../src/store/raft/membership.js';
import { auxOf, parseAux } from '../../../../../src/store/replica/snapshots/snapshot-aux.js';
import { ErrorReply, OK, type Reply } from '../../../../../src/store/resp/reply.js';
import { allCommands } from '../../../../../src/store/server/commands/registry.js';
import { LoneMachine } from '../../../../harness/lone-machine.js';

function errorOf(reply: Reply): string {
  return reply instanceof ErrorReply ? reply.text : `not an error: ${JSON.stringify(reply)}`;
}

const LIMITER = `
local now = redis.call('TIME')
local ms = now[1] * 1000 + math.floor(now[2] / 1000)
redis.call('ZREMRANGEBYSCORE', KEYS[1], '-inf', ms - tonumber(ARGV[1]))
local used = redis.call('ZCARD', KEYS[1])
if used >= tonumber(ARGV[2]) then return {0, used} end
redis.call('ZADD', KEYS[1], ms, ARGV[3])
redis.call('PEXPIRE', KEYS[1], ARGV[1])
return {1, used + 1}`;

describe('a sliding-window limiter', () => {
  it('allows exactly the limit in each window of replicated time', () => {
    const member = new LoneMachine();
    const sha = member.write('script', 'load', LIMITER) as string;
    const admitted: number[] = [];
    for (let i = 0; i < 60; i++) {
      const [yes] = member.write('evalsha', sha, '1', 'limit', '1000', '5', `id${i}`) as number[];
      if (yes === 1) admitted.push(member.time);
      member.time += 50;
    }
    for (const start of admitted) {
      const inWindow = admitted.filter((at) => at >= start && at < start + 1000);
      expect(inWindow.length).toBeLessThanOrEqual(5);
    }
    expect(admitted.length).toBe(15);
  });

  it("reads the log entry's timestamp from TIME, not the system clock", () => {
    const member = new LoneMachine();
    member.time = 5_000_123;
    const script = "return redis.call('time')";
    expect(member.write('eval', script, '0')).toEqual(['5000', '123000']);
  });
});

describe('the script cache', () => {
  it('is filled by EVAL and SCRIPT LOAD but not EVAL_RO, and cleared by SCRIPT FLUSH', () => {
    const member = new LoneMachine();
    const sha = sha1Hex('return 1');
    expect(errorOf(member.write('evalsha', sha, '0'))).toMatch(/^NOSCRIPT /);
    expect(member.read('eval_ro', 'return 1', '0')).toBe(1);
    expect(member.read('script', 'exists', sha)).toEqual([0]);
    expect(member.write('eval', 'return 1', '0')).toBe(1);
    expect(member.write('evalsha', sha.toUpperCase(), '0')).toBe(1);
    expect(member.read('evalsha_ro', sha, '0')).toBe(1);
    expect(member.write('script', 'load', 'return 2')).toBe(sha1Hex('return 2'));
    expect(member.read('script', 'exists', sha, sha1Hex('return 2'), 'x')).toEqual([1, 1, 0]);
    expect(member.read('script', 'show', sha.toUpperCase())).toBe('return 1');
    expect(errorOf(member.read('script', 'show', 'x'))).toBe('NOSCRIPT No matching script.');
    expect(member.write('script', 'flush', 'async')).toBe(OK);
    expect(member.read('script', 'exists', sha)).toEqual([0]);
    expect(errorOf(member.write('script', 'flush', 'soon'))).toMatch(/^ERR SCRIPT FLUSH/);
    expect(errorOf(member.read('script', 'kill'))).toMatch(/^NOTBUSY/);
  });

  it('does not contain scripts that do not compile', () => {
    const member = new LoneMachine();
    const text = errorOf(member.write('script', 'load', 'return +'));
    expect(text).toMatch(/^ERR Error compiling script \(new function\): user_script:1: /);
    expect(member.read('script', 'exists', sha1Hex('return +'))).toEqual([0]);
  });

  it('is part of snapshots', () => {
    const member = new LoneMachine();
    const body = 'return ARGV[1] .. "\xff\x00\x80é"';
    const sha = member.write('script', 'load', body) as string;
    const meta = { index: 1, term: 1, membership: membershipOf(['a'], []) };
    const other = new LoneMachine();
    const aux = auxOf(meta, member.machine.dumpState());
    const { state } = parseAux(aux, other.machine);
    other.machine.loadState(state);
    expect(other.read('evalsha_ro', sha, '0', 'x')).toBe('x\xff\x00\x80é');
    expect(other.machine.dumpState().parts['helios-part-scripts']).toEqual([body]);
  });
});

describe('a script', () => {
  it("does not change the caller's database with SELECT", () => {
    const member = new LoneMachine();
    const script = "redis.call('select', 3) redis.call('set', 'a', '1') return 1";
    expect(member.write('eval', script, '0')).toBe(1);
    expect(member.write('get', 'a')).toBeNull();
    expect(member.machine.keyspace.database(3).size).toBe(1);
    expect(errorOf(member.write('eval', "redis.call('select', 5) error('x')", '0'))).toMatch(/x/);
    member.write('set', 'b', '2');
    expect(member.machine.keyspace.database(0).size).toBe(1);
  });

  it('may not write from a read-only form or with the no-writes flag', () => {
    const member = new LoneMachine();
    const set = "return redis.call('set', 'a', '1')";
    const refused = /^ERR Write commands are not allowed from read-only scripts\. script: /;
    expect(errorOf(member.read('eval_ro', set, '0'))).toMatch(refused);
    expect(errorOf(member.write('eval', `#!lua flags=no-writes\n${set}`, '0'))).toMatch(refused);
    expect(errorOf(member.read('eval_ro', `#!lua\n${set}`, '0'))).toMatch(/^ERR Can not execute a/);
    expect(member.read('dbsize')).toBe(0);
  });

  it('gets OOM errors above maxmemory, unless it has already written or has allow-oom', () => {
    const member = new LoneMachine();
    member.outOfMemory = true;
    const set = "return redis.call('set', 'a', '1')";
    const refused = /^OOM command not allowed when used memory > 'maxmemory'\./;
    expect(errorOf(member.write('eval', set, '0'))).toMatch(refused);
    expect(errorOf(member.write('eval', '#!lua\nreturn 1', '0'))).toMatch(refused);
    expect(member.write('eval', '#!lua flags=no-writes\nreturn 1', '0')).toBe(1);
    expect(member.read('dbsize')).toBe(0);
    expect(member.write('eval', `redis.call('del', 'b') ${set}`, '0')).toMatchObject({
      text: 'OK',
    });
    expect(member.write('eval', `#!lua flags=allow-oom\n${set}`, '0')).toMatchObject({
      text: 'OK',
    });
  });

  it('may not run another script or a server command', () => {
    const member = new LoneMachine();
    for (const call of [
      "'eval', 'return 1', '0'",
      "'multi'",
      "'script', 'flush'",
      "'config', 'get', 'x'",
    ]) {
      const text = errorOf(member.write('eval', `return redis.call(${call})`, '0'));
      expect(text, call).toMatch(/^ERR This Redis command is not allowed from script/);
    }
  });

  it('sees only replicated server information, once the feature level allows it', () => {
    const member = new LoneMachine();
    const call = (text: string): Reply => member.write('eval', `return redis.call(${text})`, '0');
    expect(errorOf(call("'info'"))).toMatch(/^ERR This Redis command is not allowed from script/);
    member.raise(3);
    member.write('set', 'a', '1');
    const { bytes } = member.machine.keyspace;
    expect(call("'info', 'memory', 'keyspace'")).toBe(
      `# Memory\r\nused_memory:${bytes}\r\nused_memory_human:${bytes}B\r\n\r\n` +
        '# Keyspace\r\ndb0:keys=1,expires=0,avg_ttl=0\r\n',
    );
    expect(call("'lastsave'")).toBe(member.time / 1000);
    expect(call("'slowlog', 'get'")).toEqual([]);
    expect(call("'wait', 1, 0")).toBe(0);
    expect(call("'command', 'getkeys', 'mset', 'a', 1, 'b', 2")).toEqual(['a', 'b']);
    const known = allCommands.firstWords.filter(({ level }) => level <= 3);
    expect(call("'command', 'count'")).toBe(known.length);
    expect(call("'debug', 'protocol', 'integer'")).toBe(12345);
  });

  it('hits the stack limit when it returns a self-referencing table', () => {
    const member = new LoneMachine();
    const reply = member.write('eval', 'local t = {} t[1] = t t[2] = t return t', '0');
    expect(errorOf((reply as Reply[])[1]!)).toBe('ERR reached lua stack limit');
  });

  it('keeps its writes when it is stopped below feature level 11', () => {
    const member = new LoneMachine();
    const write = "redis.call('incr', 'n')";
    errorOf(member.write('eval', `${write} error('x')`, '0'));
    errorOf(member.write('eval', `${write} local t = {} while true do t[#t + 1] = {} end`, '0'));
    member.write('config', 'set', 'busy-reply-threshold', '500');
    errorOf(member.write('eval', `${write} while true do end`, '0'));
    expect(member.write('get', 'n')).toBe('3');
  });

  it('is rejected if numkeys is invalid', () => {
    const member = new LoneMachine();
    expect(errorOf(member.write('eval', 'return 1', '2', 'a'))).toMatch(/can't be greater/);
    expect(errorOf(member.write('eval', 'return 1', '-1'))).toMatch(/can't be negative/);
    expect(errorOf(member.write('eval', 'return 1', 'x'))).toMatch(/not an integer/);
  });
});

describe('members', () => {
  const SCRIPTS = [
    "for i = 1, 50 do redis.call('sadd', 's', math.random(1000)) end return redis.call('scard', 's')",
    "local t = {} for i = 1, 20 do t[{}] = i end for _, v in pairs(t) do redis.call('rpush', 'l', v) end",
    "redis.call('set', 'address', tostring({}))",
    "redis.call('set', 'memory', collectgarbage('count'))",
    "redis.call('rpush', 'l', redis.call('spop', 's')) return redis.call('randomkey')",
    "for i = 1, 100 do redis.call('incr', 'n') end error('x')",
    "while true do redis.call('incr', 'killed') end",
    "local t = {} while true do redis.call('incr', 'eaten') t[#t + 1] = string.rep('x', 50000) .. #t end",
    "return redis.call('set', 'json', cjson.encode({a = 1, b = {1, 2}, c = 'x', d = 1.5}))",
    'return string.rep("a", 100):find(string.rep("a?", 100) .. "b")',
    "return redis.pcall('incr', 'json').err",
  ];

  it('get the same script replies and digest even if only one of them also ran read-only scripts', () => {
    const one = new LoneMachine();
    const other = new LoneMachine();
    for (const each of [one, other]) each.write('config', 'set', 'busy-reply-threshold', '500');
    other.read('eval_ro', 'local t = {} for i = 1, 1e5 do t[i] = {} end return #t', '0');
    for (const script of SCRIPTS) {
      const reply = one.write('eval', script, '0');
      other.read('eval_ro', 'return tostring({}) .. math.random()', '0');
      expect(other.write('eval', script, '0'), script).toEqual(reply);
    }
    expect(Number(one.write('get', 'killed'))).toBeGreaterThan(1000);
    expect(Number(one.write('get', 'eaten'))).toBeGreaterThan(100);
    expect(other.digest).toEqual(one.digest);
  });

  it('generate different random numbers in different log entries', () => {
    const member = new LoneMachine();
    const draw = (): Reply => member.write('eval', 'return math.random(1000000)', '0');
    expect(draw()).not.toEqual(draw());
  });
});
