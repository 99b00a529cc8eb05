// `npm run tool -- bench-scripts`: checks that the work charged to scripts tracks real time. Runs
// each command in a script on large collections, and prints its duration and its charged work
// (src/store/keyspace/work.ts). The last column is their ratio, flagged outside 1/3 to 3. --only
// TEXT selects the rows whose names contain TEXT.

import { cpus, loadavg } from 'node:os';
import { parseArgs } from 'node:util';
import { FEATURE_LEVEL } from '../../../src/store/commands/spec.js';
import { WORK_PER_MS } from '../../../src/store/keyspace/work.js';
import { ErrorReply } from '../../../src/store/resp/reply.js';
import { LoneMachine } from '../../harness/lone-machine.js';

const { values } = parseArgs({ options: { only: { type: 'string', default: '' } } });

const SIZE = 200_000;
const MEASURED_MS = 150;
/** Stops the repetitions before an overcharged statement exhausts the script's budget. */
const MEASURED_WORK = 1000 * WORK_PER_MS;
const TOLERANCE = 3;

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

/** Lua statements by name; `i` counts the runs. */
const STATEMENTS: Readonly<Record<string, string>> = {
  'Lua: empty loop': '',
  'Lua: arithmetic': 'x = (x + i * 3) % 1000003',
  'Lua: concatenation': "x = 'user:' .. i .. ':name'",
  'Lua: table': 't = {i, i + 1, name = i}',
  'Lua: function calls': 'x = math.max(i, tonumber("17"))',
  'Lua: string.format': 'x = string.format("%d:%s", i, "x")',
  'Lua: string.find': 'x = string.find("the quick brown fox jumps", "j%a+")',
  'Lua: string.rep 100 KB': 'x = string.rep("ab", 50000)',
  'Lua: table.concat 1000': 'x = table.concat(words, ",")',
  'Lua: table.sort 1000': 'for j = 1, 1000 do t[j] = j * 7919 % 1009 end table.sort(t)',
  'cjson.encode 1000': 'x = cjson.encode(words)',
  'cjson.decode 1000': 'x = cjson.decode(json)',
  'cmsgpack.pack 1000': 'x = cmsgpack.pack(words)',
  'redis.sha1hex 10 KB': 'x = redis.sha1hex(text)',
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
  'DUMP set': "redis.call('DUMP', 'set')",
  'DUMP 1 MB': "redis.call('DUMP', 'bits')",
  'RESTORE set': "redis.call('RESTORE', 'a', 0, dump, 'REPLACE')",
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
local x, t, big, text = 1, {}, string.rep('0123456789', 10000), string.rep('0123456789', 1000)
local words, names = {}, {}
for j = 1, 1000 do words[j] = 'word:' .. j names[j] = 'key:' .. j end
local json = cjson.encode(words)`;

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
function measureStatement(member: LoneMachine, statement: string): Run {
  const dump = statement.includes('dump') ? "local dump = redis.call('DUMP', 'set')" : '';
  const script = (count: number): string =>
    `${LOCALS} ${dump} for i = 1, ${count} do ${statement} end`;
  timed(member, script(1));
  let count = 1;
  for (;;) {
    const empty = timed(member, script(0));
    const run = timed(member, script(count));
    const ms = run.ms - empty.ms;
    if (ms >= MEASURED_MS || run.work >= MEASURED_WORK)
      return { ms: ms / count, work: (run.work - empty.work) / count };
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
    `${''.padEnd(28)}${'a run'.padStart(12)}${'work'.padStart(12)}${'ratio'.padStart(8)}`,
  );
  for (const [name, statement] of Object.entries(STATEMENTS)) {
    if (!name.toLowerCase().includes(values.only.toLowerCase())) continue;
    const { ms, work } = measureStatement(member, statement);
    const ratio = (ms * WORK_PER_MS) / work;
    const mark = ratio > TOLERANCE || ratio < 1 / TOLERANCE ? '  !' : '';
    const cells = [formatTime(ms).padStart(12), work.toFixed(0).padStart(12)];
    console.log(name.padEnd(28) + cells.join('') + ratio.toFixed(2).padStart(8) + mark);
  }
}

main();
