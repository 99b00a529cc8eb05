// `npm run tool -- bench-scripts`: checks that the work charged to scripts tracks real time. Runs
// each library function with its worst input, and each command on large collections. It prints the
// duration, the charged work (src/store/keyspace/work.ts), and the seconds that one default budget
// of such work takes. These are flagged above three times those of the first row. --only TEXT
// selects the rows whose names contain TEXT.

import { cpus, loadavg } from 'node:os';
import { parseArgs } from 'node:util';
import { FEATURE_LEVEL } from '../../../src/store/commands/spec.js';
import { WORK_PER_MS } from '../../../src/store/keyspace/work.js';
import { ErrorReply } from '../../../src/store/resp/reply.js';
import { LoneMachine } from '../../harness/lone-machine.js';
import { LIBRARY_CALLS } from './library-calls.js';

const { values } = parseArgs({ options: { only: { type: 'string', default: '' } } });

const SIZE = 200_000;
const MEASURED_MS = 150;
/** Stops the repetitions before an overcharged statement exhausts the script's budget. */
const MEASURED_WORK = 1000 * WORK_PER_MS;
const TOLERANCE = 3;
const DEFAULT_BUDGET = 5000 * WORK_PER_MS;

/** Lua statements that build the test data. Each runs SIZE times. */
const FILL: Readonly<Record<string, string>> = {
  list: "redis.call('RPUSH', 'list', 'element:' .. i)",
  ints: "redis.call('SADD', 'ints', i)",
  set: "redis.call('SADD', 'set', 'member:' .. i)",
  half: "if i % 2 == 0 then redis.call('SADD', 'half', 'member:' .. i) end",
  hash: "redis.call('HSET', 'hash', 'field:' .. i, 'value:' .. i)",
  zset: "redis.call('ZADD', 'zset', i * 7919 % 200003, 'member:' .. i)",
  stream: "redis.call('XADD', 'stream', i .. '-1', 'field', 'value:' .. i)",
  keys: "redis.call('SET', 'key:' .. i, 'value:' .. i)",
};

/** Lua statements by name, as in LIBRARY_CALLS. */
const COMMANDS: Readonly<Record<string, string>> = {
  PING: "redis.call('PING')",
  TIME: "redis.call('TIME')",
  GET: "redis.call('GET', 'key:1')",
  'GET of any key': "redis.call('GET', 'key:' .. i * 7919 % 200000)",
  SET: "redis.call('SET', 'a', 'x')",
  'SET of any key': "redis.call('SET', 'new:' .. i * 7919 % 200000, 'value')",
  'SET 100 KB': "redis.call('SET', 'a', big)",
  'GET 100 KB': "redis.call('GET', 'big')",
  INCR: "redis.call('INCR', 'n')",
  'SET and DEL': "redis.call('SET', 'a', 'x') redis.call('DEL', 'a')",
  'DEL of 1000 absent': "redis.call('DEL', unpack(words))",
  'MGET of 1000': "redis.call('MGET', unpack(names))",
  'MSET of 500': "redis.call('MSET', unpack(names))",
  HSET: "redis.call('HSET', 'hash', 'field:' .. i * 7919 % 200000, i)",
  HGET: "redis.call('HGET', 'hash', 'field:' .. i * 7919 % 200000)",
  ZADD: "redis.call('ZADD', 'zset', i, 'member:' .. i * 7919 % 200000)",
  ZRANK: "redis.call('ZRANK', 'zset', 'member:' .. i * 7919 % 200000)",
  'SADD and SREM': "redis.call('SADD', 'set', 'x') redis.call('SREM', 'set', 'x')",
  'RPUSH and LPOP': "redis.call('RPUSH', 'list', 'x') redis.call('LPOP', 'list')",
  'CL.THROTTLE': "redis.call('CL.THROTTLE', 'limit:' .. i % 1000, 10, 100, 60)",
  PUBLISH: "redis.call('PUBLISH', 'channel', 'message')",
  XADD: "redis.call('XADD', 'log', 'MAXLEN', 1000, '*', 'field', 'value')",
  'XADD, XREADGROUP, XACK':
    "x = redis.call('XADD', 'log', 'MAXLEN', 1000, '*', 'field', 'value') " +
    "redis.call('XREADGROUP', 'GROUP', 'g', 'c', 'STREAMS', 'log', '>') " +
    "redis.call('XACK', 'log', 'g', x)",
  EXPIRE: "redis.call('EXPIRE', 'key:' .. i * 7919 % 200000, i % 1000 + 100000)",
  FLUSHDB: "redis.call('SELECT', 2) redis.call('SET', 'a', 'x') redis.call('FLUSHDB')",
  'LPOS in a packed list': "redis.call('LPOS', 'packed', 'e1')",
  LPOS: "redis.call('LPOS', 'list', 'element:x')",
  'LREM of none': "redis.call('LREM', 'list', 0, 'element:x')",
  'LINSERT without pivot': "redis.call('LINSERT', 'list', 'BEFORE', 'element:x', 'y')",
  'LINDEX in the middle': "redis.call('LINDEX', 'list', 100000)",
  LRANGE: "redis.call('LRANGE', 'list', 0, -1)",
  'COPY and LTRIM': "redis.call('COPY', 'list', 'a') redis.call('LTRIM', 'a', 5, 5)",
  'COPY list': "redis.call('COPY', 'list', 'a', 'REPLACE')",
  'COPY set': "redis.call('COPY', 'set', 'a', 'REPLACE')",
  'COPY hash': "redis.call('COPY', 'hash', 'a', 'REPLACE')",
  'COPY zset': "redis.call('COPY', 'zset', 'a', 'REPLACE')",
  'COPY 1 MB': "redis.call('COPY', 'zeros', 'a', 'REPLACE')",
  'SORT list alpha': "redis.call('SORT', 'list', 'ALPHA', 'LIMIT', 0, 1)",
  'SORT set of integers': "redis.call('SORT', 'ints', 'LIMIT', 0, 1)",
  'SORT by other keys': "redis.call('SORT', 'ints', 'BY', 'key:*', 'ALPHA', 'LIMIT', 0, 1)",
  'SORT with STORE': "redis.call('SORT', 'set', 'ALPHA', 'STORE', 'a')",
  SMEMBERS: "redis.call('SMEMBERS', 'set')",
  SUNIONSTORE: "redis.call('SUNIONSTORE', 'a', 'set', 'half')",
  SUNION: "redis.call('SUNION', 'set', 'half')",
  SINTERSTORE: "redis.call('SINTERSTORE', 'a', 'set', 'half')",
  SINTERCARD: "redis.call('SINTERCARD', 2, 'set', 'half')",
  SDIFFSTORE: "redis.call('SDIFFSTORE', 'a', 'set', 'half')",
  'SSCAN of no match': "redis.call('SSCAN', 'set', 0, 'COUNT', 1000000, 'MATCH', 'x*y')",
  HGETALL: "redis.call('HGETALL', 'hash')",
  'HSCAN of no match': "redis.call('HSCAN', 'hash', 0, 'COUNT', 1000000, 'MATCH', 'x*y')",
  'ZRANGE WITHSCORES': "redis.call('ZRANGE', 'zset', 0, -1, 'WITHSCORES')",
  ZRANGESTORE: "redis.call('ZRANGESTORE', 'a', 'zset', 0, -1)",
  ZUNIONSTORE: "redis.call('ZUNIONSTORE', 'a', 2, 'zset', 'set')",
  ZINTERSTORE: "redis.call('ZINTERSTORE', 'a', 2, 'zset', 'half')",
  ZINTERCARD: "redis.call('ZINTERCARD', 2, 'zset', 'half')",
  ZDIFFSTORE: "redis.call('ZDIFFSTORE', 'a', 2, 'zset', 'half')",
  'ZSCAN of no match': "redis.call('ZSCAN', 'zset', 0, 'MATCH', 'x*y')",
  'COPY and ZREMRANGEBYRANK':
    "redis.call('COPY', 'zset', 'a', 'REPLACE') redis.call('ZREMRANGEBYRANK', 'a', 5, -5)",
  XRANGE: "redis.call('XRANGE', 'stream', '-', '+')",
  'XREAD of 1000': "redis.call('XREAD', 'COUNT', 1000, 'STREAMS', 'stream', '100000')",
  'XPENDING of 1000': "redis.call('XPENDING', 'stream', 'g', '-', '+', 1000)",
  'XAUTOCLAIM of 1000': "redis.call('XAUTOCLAIM', 'stream', 'g', 'c', 0, '-', 'COUNT', 1000)",
  'XINFO STREAM FULL': "redis.call('XINFO', 'STREAM', 'stream', 'FULL', 'COUNT', 0)",
  'COPY and XTRIM':
    "redis.call('COPY', 'stream', 'a', 'REPLACE') redis.call('XTRIM', 'a', 'MAXLEN', 5)",
  'KEYS *': "redis.call('KEYS', '*')",
  'KEYS of no match': "redis.call('KEYS', 'x*y')",
  'SCAN of no match': "redis.call('SCAN', 0, 'MATCH', 'x*y')",
  RANDOMKEY: "redis.call('RANDOMKEY')",
  DBSIZE: "redis.call('DBSIZE')",
  'BITCOUNT 1 MB': "redis.call('BITCOUNT', 'bits')",
  'BITPOS 1 MB': "redis.call('BITPOS', 'zeros', 1)",
  'BITOP NOT 1 MB': "redis.call('BITOP', 'NOT', 'a', 'bits')",
  'BITOP AND 2 of 1 MB': "redis.call('BITOP', 'AND', 'a', 'bits', 'zeros')",
  'BITFIELD in 1 MB': "redis.call('BITFIELD', 'bits', 'GET', 'u8', 0)",
  'LCS of 2 KB': "redis.call('LCS', 'text', 'other', 'LEN')",
  'APPEND to 1 MB': "redis.call('APPEND', 'zeros', 'x')",
  INCRBYFLOAT: "redis.call('INCRBYFLOAT', 'float', 0.1)",
  'INCRBYFLOAT of 1e-4000': "redis.call('INCRBYFLOAT', 'float', '1e-4000')",
  'PFADD and PFCOUNT': "redis.call('PFADD', 'hll', i) redis.call('PFCOUNT', 'hll')",
  'GEOADD and GEOSEARCH':
    "redis.call('GEOADD', 'geo', i % 1000 / 997, i % 1000 / 991, i % 1000) " +
    "redis.call('GEOSEARCH', 'geo', 'FROMLONLAT', 0, 0, 'BYRADIUS', 500, 'km', 'WITHDIST')",
  'ZRANGE of tiny scores':
    "for j = 1, 100 do redis.call('ZADD', 'tiny', j / 7e300, j) end | " +
    "redis.call('ZRANGE', 'tiny', 0, -1, 'WITHSCORES')",
  'DUMP set': "redis.call('DUMP', 'set')",
  'DUMP 1 MB': "redis.call('DUMP', 'bits')",
  'RESTORE set': "x = redis.call('DUMP', 'set') | redis.call('RESTORE', 'a', 0, x, 'REPLACE')",
};

const PREPARE = `
for j = 1, 1000 do redis.call('RPUSH', 'packed', 'e' .. j) end
redis.call('SET', 'big', string.rep('0123456789', 10000))
redis.call('SET', 'bits', string.rep('0123456789', 100000))
redis.call('SETRANGE', 'zeros', 1000000, 'x')
redis.call('SET', 'text', string.rep('abcdefghij', 200))
redis.call('SET', 'other', string.rep('acegikmoqs', 200))
redis.call('XGROUP', 'CREATE', 'log', 'g', '$', 'MKSTREAM')
redis.call('XGROUP', 'CREATE', 'stream', 'g', 0)
for j = 1, 20 do
  redis.call('XREADGROUP', 'GROUP', 'g', 'c', 'COUNT', 10000, 'STREAMS', 'stream', '>')
end`;

const LOCALS = `
local x, big = 1, string.rep('0123456789', 10000)
local words, names = {}, {}
for j = 1, 1000 do words[j] = 'word:' .. j names[j] = 'key:' .. j end`;

interface Run {
  readonly ms: number;
  readonly work: number;
}

/** This process's CPU time, in ms. */
function cpuMs(): number {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1000;
}

/** Runs a script in an entry of its own. */
function timed(member: LoneMachine, script: string): Run {
  const begun = cpuMs();
  const before = member.machine.work;
  const reply = member.write('eval', script, '0');
  if (reply instanceof ErrorReply) throw new Error(`${script}: ${reply.text}`);
  return { ms: cpuMs() - begun, work: member.machine.work - before };
}

function fill(member: LoneMachine): void {
  member.write('config', 'set', 'busy-reply-threshold', '25000');
  for (const statement of Object.values(FILL)) {
    timed(member, `for i = 1, ${SIZE} do ${statement} end`);
  }
  timed(member, PREPARE);
}

/** The time and work of one run of a statement, without those of the rest of the script. */
function measureStatement(member: LoneMachine, row: string): Run {
  const [statement, setUp = ''] = row.split(' | ').reverse();
  const script = (count: number): string =>
    `${LOCALS} ${setUp} for i = 1, ${count} do ${statement} end`;
  timed(member, script(1));
  let count = 1;
  for (;;) {
    const empty = timed(member, script(0));
    const run = timed(member, script(count));
    const ms = run.ms - empty.ms;
    // The repetition leaves out the time that V8 has spent compiling.
    if (ms >= MEASURED_MS || run.work >= MEASURED_WORK)
      return {
        ms: (timed(member, script(count)).ms - empty.ms) / count,
        work: (run.work - empty.work) / count,
      };
    count = Math.ceil(count * Math.min(20, Math.max(2, (1.5 * MEASURED_MS) / Math.max(ms, 0.01))));
  }
}

function formatTime(ms: number): string {
  return ms < 0.1 ? `${(ms * 1000).toFixed(2)} µs` : `${ms.toFixed(2)} ms`;
}

function main(): void {
  console.log(`machine: ${cpus().length} x ${cpus()[0]!.model}, load ${loadavg()[0]!.toFixed(1)}`);
  console.log(`collections of ${SIZE} elements`);
  const member = new LoneMachine();
  member.raise(FEATURE_LEVEL);
  fill(member);
  console.log(
    `${''.padEnd(28)}${'a run'.padStart(12)}${'work'.padStart(12)}${'budget'.padStart(8)}`,
  );
  let plainSeconds = 0;
  for (const [name, statement] of Object.entries({ ...LIBRARY_CALLS, ...COMMANDS })) {
    if (plainSeconds > 0 && !name.toLowerCase().includes(values.only.toLowerCase())) continue;
    const { ms, work } = measureStatement(member, statement);
    const seconds = (ms * DEFAULT_BUDGET) / work / 1000;
    plainSeconds ||= seconds;
    const mark = seconds > TOLERANCE * plainSeconds ? '  !' : '';
    const cells = [formatTime(ms).padStart(12), work.toFixed(0).padStart(12)];
    console.log(name.padEnd(28) + cells.join('') + `${seconds.toFixed(1)} s`.padStart(8) + mark);
  }
}

main();
