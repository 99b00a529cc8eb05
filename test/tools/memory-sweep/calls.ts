// The most demanding calls of each command in the command table.
//
// A call is written as `SHAPES: ARGUMENTS`. These words are replaced:
//
//   $keys      all keys of the shape         $count     the number of those keys
//   $members   many different members        $many      the number of those members
//   $ids       as many stream ids            WORD...    that word, as often as there are members
//   $all       more than any size            $half      half of the elements
//   WORD/key   that word, once for each key

import { dataCommands } from '../../../src/store/commands/registry.js';
import type { Command } from '../../../src/store/commands/spec.js';
import type { ShapeName } from './shapes.js';

export interface SweepCall {
  readonly command: Command;
  readonly shape: ShapeName;
  readonly words: readonly string[];
}

const HUGE = 'string list set hash zset stream';
const AREA = 'FROMLONLAT 0 0 BYRADIUS 500 km';
const FIELDS = 'FIELDS $many $members';

/** By command names. A command that stores its result uses the key `result`. */
const CALLS: Readonly<Record<string, readonly string[]>> = {
  'get getex getdel digest bitcount': ['string: k'],
  'getset append delifeq': ['string: k x'],
  set: ['string: k x GET'],
  delex: ['string: k IFEQ x'],
  'getrange substr': ['string: k 0 -1'],
  setrange: ['string: result $half x'],
  mget: ['string: k k k k', 'strings: $keys', 'strings: k0...'],
  lcs: ['strings: k0 k1 LEN'],
  bitpos: ['string: k 0'],
  bitop: ['string: NOT result k', 'strings: XOR result $keys'],
  del: ['zset: k', 'strings: $keys'],
  'unlink exists touch': ['strings: $keys'],
  copy: [`${HUGE}: k result`],
  'dump debug|digest-value': [`${HUGE}: k`],
  'debug|digest': ['strings: '],
  flushall: ['keys: '],
  keys: ['keys: *', 'keys: k1'],
  scan: ['keys: 0 COUNT $all'],
  sort: [
    'list: k LIMIT 0 1',
    'list: k STORE result',
    'list: k BY nosort LIMIT 5 5',
    'set zset: k ALPHA STORE result',
  ],
  sort_ro: ['list: k DESC', 'list: k BY nosort LIMIT 0 $half GET # GET #', 'zset: k ALPHA'],
  'hgetall hkeys hvals': ['hash: k'],
  hmget: ['hash: k $members', 'hash: k member:0...'],
  hgetex: ['hash: k FIELDS $many member:0...'],
  hdel: ['hash: k $members'],
  'hgetdel httl hpttl hexpiretime hpexpiretime hpersist': [`hash: k ${FIELDS}`],
  'hexpire hpexpire hexpireat hpexpireat': [`hash: k 9000000000 ${FIELDS}`],
  hrandfield: ['hash: k $all WITHVALUES', 'hash: k $half'],
  hscan: ['hash: k 0 COUNT $all', 'hash: k 0 COUNT $all MATCH m*'],
  lrange: ['list: k 0 -1', 'list: k 0 $half'],
  'lpop rpop': ['list: k $all'],
  lmpop: ['list: 1 k LEFT COUNT $half', 'lists: $count $keys LEFT COUNT $all'],
  blmpop: ['list: 1 1 k LEFT COUNT $all'],
  ltrim: ['list: k 0 $half'],
  lrem: ['list: k 0 missing'],
  linsert: ['list: k BEFORE missing x'],
  lpos: ['list: k 1000000000 COUNT 0'],
  smembers: ['set: k'],
  'smismember srem': ['set: k $members'],
  'spop srandmember': ['set: k $all', 'set: k $half'],
  sscan: ['set: k 0 COUNT $all', 'set: k 0 COUNT $all MATCH m*'],
  'sinter sunion sdiff': ['set: k', 'sets: $keys'],
  'sinterstore sunionstore sdiffstore': ['set: result k', 'sets: result $keys'],
  sintercard: ['set: 2 k k', 'sets: $count $keys'],
  'zmscore zrem': ['zset: k $members'],
  zrandmember: ['zset: k $all WITHSCORES', 'zset: k $half'],
  zscan: ['zset: k 0 COUNT $all'],
  'zrange zrevrange': ['zset: k 0 -1 WITHSCORES'],
  'zrangebyscore zrevrangebyscore zremrangebyscore': ['zset: k 1 1'],
  'zrangebylex zremrangebylex': ['zset: k - +'],
  zrevrangebylex: ['zset: k + -'],
  zrangestore: ['zset: result k 0 -1'],
  zremrangebyrank: ['zset: k 0 $half'],
  zpopmin: ['zset: k $all'],
  zpopmax: ['zset: k $half'],
  zmpop: ['zset: 1 k MIN COUNT $half'],
  bzmpop: ['zset: 1 1 k MIN COUNT $all'],
  'zunion zinter zdiff': ['zset: 1 k WITHSCORES', 'zsets: $count $keys WITHSCORES'],
  'zunionstore zinterstore zdiffstore': ['zset: result 1 k', 'zsets: result $count $keys'],
  zintercard: ['zset: 2 k k', 'zsets: $count $keys'],
  pfcount: ['sketches: $keys'],
  pfmerge: ['sketches: result $keys'],
  'geopos geohash': ['geo: k $members'],
  geosearch: [
    `geo: k ${AREA}`,
    `geo: k ${AREA} COUNT 3`,
    `geo: k ${AREA} COUNT $many WITHCOORD WITHDIST`,
  ],
  geosearchstore: [`geo: result k ${AREA}`],
  georadius: ['geo: k 0 0 500 km STORE result'],
  georadius_ro: ['geo: k 0 0 500 km WITHHASH'],
  georadiusbymember: ['geo: k member:0 500 km STOREDIST result'],
  georadiusbymember_ro: ['geo: k member:0 500 km'],
  xrange: ['stream: k - +', 'stream: k - + COUNT $half'],
  xrevrange: ['stream: k + -'],
  xread: ['stream: STREAMS k 0', 'streams: STREAMS $keys 0/key'],
  xreadgroup: [
    'stream: GROUP fresh bob STREAMS k >',
    'stream: GROUP busy ann STREAMS k 0',
    'stream: GROUP busy bob CLAIM 0 STREAMS k >',
    'streams: GROUP fresh bob STREAMS $keys >/key',
  ],
  xadd: ['stream: k MAXLEN 1 99999999-0 f v'],
  xtrim: ['stream: k MAXLEN 1'],
  xdel: ['stream: k $ids'],
  xdelex: ['stream: k DELREF IDS $many $ids'],
  xack: ['stream: k busy $ids'],
  xackdel: ['stream: k busy IDS $many $ids'],
  xpending: ['stream: k busy - + $all'],
  xclaim: ['stream: k busy bob 0 $ids'],
  xautoclaim: ['stream: k busy bob 0 0 COUNT $all'],
  'xgroup|destroy xinfo|consumers': ['stream: k busy'],
  'xgroup|delconsumer': ['stream: k busy ann'],
  'xinfo|groups': ['stream: k'],
  'xinfo|stream': ['stream: k FULL COUNT 0'],
};

/** Commands that are not O(1) and need no call, by the reason. */
const EXEMPT = {
  'they handle only what the request contains':
    'mset msetnx msetex hset hmset hsetex lpush rpush lpushx rpushx sadd zadd pfadd geoadd ' +
    'bitfield bitfield_ro publish spublish',
  'they handle one element':
    'expire pexpire expireat pexpireat lindex lset zincrby zrank zrevrank zcount zlexcount ' +
    'blpop brpop bzpopmin bzpopmax pfdebug pfselftest',
  'they run the other commands': 'eval evalsha eval_ro evalsha_ro fcall fcall_ro import|apply',
  'their state has limits of its own':
    'script|load script|flush script|exists function|load function|restore function|delete ' +
    'function|flush function|list function|dump function|stats feed|create feed|delete ' +
    'feed|list import|begin import|cancel import|part import|purge import|history ' +
    'export|check export|begin export|purge export|status',
  'working-memory.test.ts covers compressed payloads': 'restore',
};

function callsOf(command: Command): SweepCall[] {
  const lines = Object.entries(CALLS).flatMap(([names, calls]) =>
    names.split(' ').includes(command.name) ? calls : [],
  );
  return lines.flatMap((line) => {
    const [shapes, args] = line.split(': ') as [string, string];
    const words = [...command.name.split('|'), ...args.split(' ').filter(Boolean)];
    return shapes.split(' ').map((shape) => ({ command, shape: shape as ShapeName, words }));
  });
}

export const SWEEP_CALLS: readonly SweepCall[] = dataCommands.rows.flatMap(callsOf);

/** The commands that may touch many elements, and have neither a call nor an exemption. */
export function uncoveredCommands(): string[] {
  const exempt = new Set(Object.values(EXEMPT).flatMap((names) => names.split(' ')));
  return dataCommands.rows
    .filter((row) => row.complexity !== 'O(1)' && dataCommands.childrenOf(row).length === 0)
    .filter((row) => !exempt.has(row.name) && callsOf(row).length === 0)
    .map(({ name }) => name);
}
