// Generates random commands for all data types: standalone, in MULTI, in scripts and functions, and
// as a restricted user. Commands with random replies or undefined order are excluded.

import * as fc from 'fast-check';
import type { Command } from './comparison.js';
import { command, floatText, integerText, someOf, text, writesOfEveryType } from './generators.js';

const SHARED_KEYS = ['a', 'b', 'c', 'd', 'e', 'h', 's', 'z', '', 'k\xff\x00'];
const key = fc.constantFrom(...SHARED_KEYS);
export const KEYS: readonly string[] = [...SHARED_KEYS, 'i', 'j'];
const field = fc.constantFrom('f', 'g', 'h', '', '7');
const value = fc.constantFrom('x', 'y', '', '1', '2', '-7', 'x'.repeat(70));
const member = fc.constantFrom('m', 'n', 'o', '1', '2', '');
const score = fc.constantFrom('0', '1', '2', '-1', '2.5', '1e9', 'x');
/**
 * Only these keys get infinite scores. GEOSEARCH reads such scores as points on the edge of the
 * map, where Redis finds no neighbours.
 */
const infiniteScoreKey = fc.constantFrom('i', 'j');
const anyScore = fc.constantFrom('0', '2.5', 'inf', '-inf', '+Infinity', '(inf', '(-inf', 'nan');
const index = fc.integer({ min: -6, max: 6 }).map(String);
const count = fc.constantFrom('0', '1', '2', '3', '-1', 'x', '9223372036854775807');
const end = fc.constantFrom('left', 'RIGHT', 'up');
const id = fc.tuple(fc.nat(3), fc.nat(5)).map(([ms, seq]) => `${ms}-${seq}`);
const rangeBound = fc.oneof(id, fc.constantFrom('-', '+', 'x'));
const longitude = fc.integer({ min: -170, max: 170 }).map((n) => String(n + 0.25));
const latitude = fc.integer({ min: -80, max: 80 }).map((n) => String(n + 0.5));
const coordinates = fc.oneof(
  { weight: 9, arbitrary: command(longitude, latitude) },
  command(fc.constantFrom('181', 'x', ''), latitude),
);

const ttl = fc.constantFrom('100000', '9223372036854775807', '0', '-1', 'x');
const timestamp = fc.constantFrom('4102444800', '4102444800123', '1', '0', 'x');
const time = fc.oneof(
  command(fc.constantFrom('ex', 'PX'), ttl),
  command(fc.constantFrom('exat', 'PXAT'), timestamp),
);
const condition = someOf(1, 'nx', 'XX', 'gt', 'lt', 'zz');
const fields = fc.oneof(
  { weight: 4, arbitrary: command('fields', '1', field) },
  { weight: 4, arbitrary: command('FIELDS', '2', field, field) },
  command('fields', fc.constantFrom('0', '-1', 'x', '2'), field),
);
const fieldPairs = fc.oneof(
  { weight: 4, arbitrary: command('fields', '1', field, value) },
  command('FIELDS', fc.constantFrom('2', '0', 'x', '3'), field, value, field, value),
);
const elements = fc
  .tuple(fc.nat(1e5), fc.nat(300))
  .map(([from, size]) => Array.from({ length: size }, (_, i) => `element ${from + i}`));

const STRINGS = [
  command('set', key, text),
  command('set', key, value, someOf(2, 'nx', 'XX', 'get', 'keepttl', time)),
  command(fc.constantFrom('get', 'strlen', 'getdel', 'incr', 'decr'), key),
  command('append', key, value),
  command(fc.constantFrom('incrby', 'decrby'), key, integerText),
  command('incrbyfloat', key, floatText),
  command('setrange', key, fc.constantFrom('0', '3', '40', '-1', '536870912'), value),
  command('getrange', key, index, index),
  command('getex', key, someOf(1, 'persist', time)),
  command(fc.constantFrom('mset', 'msetnx'), key, value, key, value),
  command('mget', key, key),
  command('lcs', key, key, someOf(1, 'len', 'idx')),
  command('setbit', key, fc.constantFrom('0', '7', '100', '-1', '4294967296'), '1'),
  command('bitcount', key, someOf(1, command(index, index))),
  command('bitop', fc.constantFrom('and', 'or', 'xor', 'not'), key, key, someOf(1, key)),
  command('bitfield', key, 'incrby', fc.constantFrom('u8', 'i5', 'i64', 'u64'), '3', integerText),
];

const ANY_TYPE = [
  command(fc.constantFrom('del', 'unlink', 'exists', 'touch'), key, key),
  command(fc.constantFrom('type', 'persist', 'ttl', 'pttl', 'pexpiretime'), key),
  command(fc.constantFrom('rename', 'renamenx', 'copy'), key, key),
  command('copy', key, key, 'replace'),
  command(fc.constantFrom('expire', 'pexpire'), key, ttl, condition),
  command(fc.constantFrom('expireat', 'pexpireat'), key, timestamp, condition),
  command('sort', key, 'alpha', someOf(1, 'desc')),
  command('sort', key, 'alpha', 'store', key),
  command('keys', fc.constantFrom('*', '[a-c]', '?')),
];

const LISTS = [
  command(fc.constantFrom('lpush', 'rpush', 'lpushx', 'rpushx'), key, value, someOf(3, value)),
  command(fc.constantFrom('lpop', 'rpop'), key, someOf(1, count)),
  command('lrange', key, index, index),
  command('lindex', key, index),
  command('lset', key, index, value),
  command('linsert', key, fc.constantFrom('before', 'after'), value, value),
  command('lrem', key, index, value),
  command('ltrim', key, index, index),
  command('lmove', key, key, end, end),
  command('lmpop', '2', key, key, end, someOf(1, command('count', count))),
];

const SETS = [
  command(fc.constantFrom('sadd', 'srem'), key, member, someOf(3, member)),
  command(fc.constantFrom('smembers', 'scard'), key),
  command('sismember', key, member),
  command('smove', key, key, member),
  command(fc.constantFrom('sinter', 'sunion', 'sdiff'), key, key),
  command(fc.constantFrom('sinterstore', 'sunionstore', 'sdiffstore'), key, key, key),
];

const HASHES = [
  command('hset', key, field, value, someOf(1, command(field, value))),
  command('hset', 'h', 'f', value, 'g', value, 'h', value),
  command(fc.constantFrom('hgetall', 'hlen', 'hkeys', 'hvals'), key),
  command(fc.constantFrom('hget', 'hdel', 'hexists', 'hstrlen'), key, field),
  command('hincrby', key, field, integerText),
  command('hsetnx', key, field, value),
];

const SORTED_SETS = [
  command('zadd', key, someOf(1, 'nx', 'XX', 'gt', 'ch', 'incr'), score, member),
  command('zadd', 'z', '1', 'm', '2', 'n', '3', 'o'),
  command('zincrby', key, score, member),
  command(fc.constantFrom('zscore', 'zrank', 'zrevrank', 'zrem'), key, member),
  command(fc.constantFrom('zpopmin', 'zpopmax'), key, someOf(1, count)),
  command(fc.constantFrom('zrange', 'zrevrange'), key, index, index, someOf(1, 'withscores')),
  command('zrangebyscore', key, score, score, someOf(1, 'withscores')),
  command(fc.constantFrom('zunionstore', 'zinterstore', 'zdiffstore'), key, '2', key, key),
  command('zremrangebyrank', key, index, index),
];

const INFINITE_SCORES = [
  command('zadd', infiniteScoreKey, someOf(1, 'nx', 'gt', 'LT', 'incr'), anyScore, member),
  command('zadd', infiniteScoreKey, 'inf', 'm', '-inf', 'n', '0', 'o'),
  command('zincrby', infiniteScoreKey, anyScore, member),
  command(
    fc.constantFrom('zscore', 'zrank', 'zrevrank'),
    infiniteScoreKey,
    member,
    someOf(1, 'withscore'),
  ),
  command(fc.constantFrom('zpopmin', 'zpopmax'), infiniteScoreKey),
  command(
    fc.constantFrom('zcount', 'zrangebyscore', 'zremrangebyscore'),
    infiniteScoreKey,
    anyScore,
    'inf',
  ),
  command('zrevrangebyscore', infiniteScoreKey, anyScore, anyScore, someOf(1, 'withscores')),
  command(
    fc.constantFrom('zunionstore', 'zinterstore'),
    infiniteScoreKey,
    '2',
    infiniteScoreKey,
    key,
    someOf(1, command('weights', fc.constantFrom('0', '-1', 'inf'), '1')),
    someOf(1, command('aggregate', fc.constantFrom('sum', 'min', 'max'))),
  ),
  command('sort', infiniteScoreKey, 'alpha', someOf(1, 'desc')),
];

const STREAMS = [
  command('xadd', key, someOf(1, command('maxlen', '3')), id, field, value),
  command('xadd', 's', fc.nat(9).map(String), field, value),
  command('xdel', key, id, id),
  command('xlen', key),
  command('xrange', key, rangeBound, rangeBound, someOf(1, command('count', count))),
  command('xread', 'count', '2', 'streams', key, id),
  command('xgroup', 'create', key, 'g', fc.constantFrom('0', '$', '1-1'), someOf(1, 'mkstream')),
  command('xreadgroup', 'group', 'g', 'c', 'streams', key, fc.constantFrom('>', '0')),
  command('xack', key, 'g', id, id),
  command('xpending', key, 'g'),
  command('xtrim', key, 'maxlen', count),
];

const policy = fc.constantFrom('keepref', 'delref', 'acked');
/** The first digest is that of the empty string. */
const digest = fc.constantFrom('2d06800538d394c2', '0000000000000000');
const valueCondition = fc.oneof(
  command(fc.constantFrom('ifeq', 'ifne'), value),
  command(fc.constantFrom('ifdeq', 'ifdne'), digest),
);

/** Maps an option to a command from the same release, to detect whether a server supports it. */
const OPTION_INTRODUCED_WITH: ReadonlyMap<string, string> = new Map([
  ['ifne', 'delex'],
  ['ifdeq', 'delex'],
  ['ifdne', 'delex'],
  ['keepref', 'xdelex'],
  ['delref', 'xdelex'],
  ['acked', 'xdelex'],
]);

/** Hash field expiry commands. */
export const FIELD_EXPIRY_COMMANDS = /^h(?:p?expire|persist|p?ttl|setex|getex|getdel)/;

/** HyperLogLog and geo commands, and commands added after Redis 7.2. */
const NEWER_COMMANDS = [
  command('pfadd', key, elements),
  command('pfadd', key, someOf(3, member)),
  // Always several keys: for a single key, Redis caches the count in the value.
  command('pfcount', key, key, someOf(1, key)),
  // Always with a source: without one, real servers skip the destination's write permission check.
  command('pfmerge', key, key, someOf(1, key)),
  command('geoadd', key, someOf(1, 'nx', 'xx', 'ch'), coordinates, member),
  command('geoadd', 'z', coordinates, 'm', coordinates, 'n', coordinates, 'o'),
  command(fc.constantFrom('geopos', 'geohash'), key, member, member),
  command('geodist', key, member, member, someOf(1, 'km', 'FT', 'x')),
  command('geosearch', key, 'frommember', member, 'byradius', '5000', 'km'),
  command('geosearch', key, 'fromlonlat', coordinates, 'bybox', '9000', '5000', 'km', 'withcoord'),
  command('geosearchstore', key, key, 'fromlonlat', coordinates, 'byradius', '8000', 'km'),
  command('georadius', key, coordinates, '5000', 'km', someOf(1, 'withhash')),
  command(fc.constantFrom('hexpire', 'hpexpire'), key, ttl, condition, fields),
  command(fc.constantFrom('hexpireat', 'hpexpireat'), key, timestamp, condition, fields),
  command(fc.constantFrom('httl', 'hpttl', 'hexpiretime', 'hpexpiretime'), key, fields),
  command('hpersist', key, fields),
  command('hsetex', key, someOf(1, 'fnx', 'FXX'), someOf(1, time, 'keepttl'), fieldPairs),
  command('hgetex', key, someOf(1, time, 'persist'), fields),
  command('hgetdel', key, fields),
  command('set', key, value, 'ifeq', value),
  command('delifeq', key, value),
  command('set', key, value, valueCondition, someOf(1, 'get', time)),
  command('delex', key, someOf(1, valueCondition)),
  command('digest', key),
  command('xdelex', key, someOf(1, policy), 'ids', '2', id, id),
  command('xackdel', key, 'g', someOf(1, policy), 'ids', '2', id, id),
  command('xadd', key, policy, 'maxlen', '2', id, field, value),
  command('xtrim', key, 'maxlen', count, policy),
  command('msetex', fc.constantFrom('1', '2', '0', 'x'), key, value, key, value, time),
];

export interface CommandMixOptions {
  readonly newer: boolean;
  /** The commands that both servers know. */
  readonly known: ReadonlySet<string>;
}

/** The names of all commands here. */
export async function commandNames(): Promise<string[]> {
  const lists = [
    STRINGS,
    ANY_TYPE,
    LISTS,
    SETS,
    HASHES,
    SORTED_SETS,
    INFINITE_SCORES,
    STREAMS,
    NEWER_COMMANDS,
  ];
  const samples = lists.flat().map((one) => fc.sample(one, { numRuns: 30, seed: 1 }));
  const commands = (await Promise.all(samples)).flat();
  return [...new Set(commands.map(([name]) => name!))];
}

/** A user for whom some commands and keys are denied. Sent once to both servers. */
export const CREATE_LIMITED_USER = [
  'acl',
  'setuser',
  'limited',
  'on',
  'nopass',
  '+@all',
  '~a',
  '~b',
  '%R~h',
  '%W~z',
  '-@geo',
  '-get',
  '-pfadd',
  '-xadd',
];

/** A function that calls the command in its arguments. */
export const LIBRARY = `#!lua name=mixture
redis.register_function('call', function(keys, args) return redis.call(unpack(args)) end)
redis.register_function{
  function_name = 'read',
  callback = function(keys, args) return redis.pcall(unpack(args)) end,
  flags = {'no-writes'}
}`;

/** One command or several that belong together. */
export function commandSequences({
  newer,
  known,
}: CommandMixOptions): fc.Arbitrary<readonly Command[]> {
  const older = [
    STRINGS,
    ANY_TYPE,
    LISTS,
    SETS,
    HASHES,
    SORTED_SETS,
    INFINITE_SCORES,
    STREAMS,
    writesOfEveryType,
  ].flat();
  const all = newer
    ? fc.oneof(...NEWER_COMMANDS, ...NEWER_COMMANDS, fc.oneof(...older))
    : fc.oneof(...older, ...NEWER_COMMANDS);
  const isValkey = known.has('delifeq');
  const knowsWithScore = isValkey || known.has('hexpire');
  const supportedCommand = all.filter((args) => {
    const [name] = args as [string];
    // Field expiry follows Redis rather than Valkey, because Redis had it first.
    if (!known.has(name) || (isValkey && FIELD_EXPIRY_COMMANDS.test(name))) return false;
    if (args.includes('withscore') && !knowsWithScore) return false;
    if (!args.every((arg) => known.has(OPTION_INTRODUCED_WITH.get(arg) ?? name))) return false;
    return isValkey || known.has('delex') || name !== 'set' || !args.includes('ifeq');
  });
  const wrappedIn = (...caller: string[]) =>
    supportedCommand.map((args): Command[] => [[...caller, ...args]]);
  return fc.oneof(
    { weight: 12, arbitrary: supportedCommand.map((args): Command[] => [args]) },
    {
      weight: 2,
      arbitrary: fc
        .array(supportedCommand, { minLength: 1, maxLength: 6 })
        .map((queued): Command[] => [['multi'], ...queued, ['exec']]),
    },
    { weight: 2, arbitrary: wrappedIn('eval', 'return redis.call(unpack(ARGV))', '0') },
    wrappedIn('eval', 'redis.setresp(3) return redis.pcall(unpack(ARGV))', '0'),
    wrappedIn('fcall', 'call', '0'),
    // Helios allows PFCOUNT in read-only functions, because it does not modify the value.
    wrappedIn('fcall', 'read', '0').filter(([args]) => args![3] !== 'pfcount'),
    // Helios requires read permission for IFEQ, because it reveals the value.
    supportedCommand
      .filter((args) => !args.some((arg) => /^ifd?(?:eq|ne)$/.test(arg)))
      .map((args): Command[] => [['auth', 'limited', 'x'], args, ['auth', 'default', 'x']]),
  );
}
