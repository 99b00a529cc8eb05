// Seeded commands on a few hashes, sets, sorted sets and lists, with changing packing limits.

import type { Rng } from '../../src/store/base/rng.js';

/**
 * H, U, Z, L: the key of a hash, set, sorted set or list; K: any key; E: an element; S: a score; I:
 * an index; C: a count from 1 on.
 */
const COMMANDS = `
  hset H E E|hset H E E E E E E|hset H E E E E|hsetnx H E E|hdel H E E|hincrby H E I|hvals H
  hincrbyfloat H E 0.5|hgetall H|hget H E|hrandfield H I withvalues|hscan H 0 count C|hstrlen H E
  hmget H E E E|hkeys H|hexists H E|hlen H
  hpexpire H C fields 2 E E|hpexpire H 400 gt fields 1 E|hexpire H 1 fields 1 E
  hpersist H fields 1 E|hsetex H px C fields 2 E E E E|hsetex H px 70 fxx fields 1 E E
  hgetex H px C fields 1 E|hgetdel H fields 2 E E|hpexpiretime H fields 2 E E
  hpttl H fields 1 E|debug digest-value H
  sadd U E|sadd U E E E E|sadd U I I|sadd U E E E E E|srem U E E|spop U|spop U C|smove U U E
  srandmember U I|smembers U|sismember U E|sunionstore U U U|sinterstore U U U|sdiffstore U U U
  sdiff U U|sinter U U|sscan U 0 count C|sintercard 2 U U limit C|sunion U U|smismember U E E
  zadd Z S E|zadd Z S E S E S E|zadd Z xx gt ch S E|zadd Z nx incr S E|zincrby Z S E|zrem Z E E
  zpopmin Z|zpopmax Z C|zmpop 2 Z Z min count C|zremrangebyrank Z I I|zremrangebyscore Z S S
  zrange Z 0 -1 withscores|zrangebyscore Z S S limit I C|zrank Z E|zrandmember Z I withscores
  zunionstore Z 2 Z U weights S S|zinterstore Z 2 Z Z aggregate max|zdiffstore Z 2 Z U|zcount Z S S
  zrangestore Z Z I I|zrangestore Z Z S S byscore|zrange Z [E (E bylex|zremrangebylex Z [E (E
  zscore Z E|zlexcount Z - [E|zunion 2 Z U withscores|zmscore Z E E|zadd Z S E S E
  rpush L E E|lpush L E E E|rpushx L E|lpop L|rpop L C|lset L I E|linsert L before E E|rpush L E E E
  linsert L after E E|lrem L I E|ltrim L I I|lmove L L left right|lmove L L right right|llen L
  lmpop 2 L L right count C|lrange L I I|lpos L E rank -1|lindex L I|lpos L E count 0|rpoplpush L L
  sort L alpha store L|sort U by nosort get # store L|sort Z alpha desc limit I C|sort K alpha
  del K|rename K K|renamenx K K|copy K K replace|copy K K db 1|move K 1|pexpire K C|persist K
  object encoding K|memory usage K|randomkey|scan 0 count C|dbsize|type K|swapdb 0 1
  set S1 E|set S1 E px C|get S1|incr S1|getset S1 E|dump K
  append S1 E|setbit S1 C 1|setrange S1 C E|getdel S1|set S1 E get|pfadd S2 E|pfcount S2`
  .trim()
  .split(/[|\n]\s*/)
  .map((line) => line.split(' '));

/** The start of a command, and what it repeats N times. M is the next element of the run. */
const BULK_COMMANDS = [
  ['hset H', 'ME'],
  ['hset H', 'MC'],
  ['hdel H', 'M'],
  ['hpexpire H C fields N', 'M'],
  ['sadd U', 'M'],
  ['srem U', 'M'],
  ['zadd Z', 'SM'],
  ['zadd Z', '0M'],
  ['zrem Z', 'M'],
  ['rpush L', 'M'],
  ['lpush L', 'E'],
  ['rpush L', '1'],
] as const;

const PARAMETERS = [
  'hash-max-listpack-entries',
  'hash-max-listpack-value',
  'set-max-intset-entries',
  'set-max-listpack-entries',
  'set-max-listpack-value',
  'zset-max-listpack-entries',
  'zset-max-listpack-value',
  'list-max-listpack-size',
];

const SCORES = ['0', '-0', '1', '1.5', '-7', '1e20', 'inf', '-inf', '9007199254740993', '0.1'];
const LENGTHS = [0, 1, 2, 5, 6, 7, 63, 64, 65, 130, 700, 4095, 4097];

function randomElement(rng: Rng): string {
  const kind = rng.below(20);
  if (kind === 0) return String.fromCharCode(rng.below(256)).repeat(LENGTHS[rng.below(13)]!);
  if (kind < 3) return String(2n ** BigInt(rng.below(65)) - BigInt(rng.below(3)));
  if (kind < 5) return String(-(2 ** rng.below(40)) + rng.below(3));
  return kind < 10 ? `e${rng.below(12)}` : String(rng.below(12));
}

/** The same number always gives the same element, so that later commands find it. */
function numberedElement(number: number): string {
  if (number % 211 === 7) return String(number).padEnd(4090 + (number % 12), '\xff');
  if (number % 1000 >= 800) return String(number).padStart(700, 'p');
  return number % 5 === 0 ? String(number) : `e${number}${'@'.repeat(number % 11)}`;
}

/** Adds or removes a run of up to `scale` elements. */
function bulkCommand(rng: Rng, scale: number): string[] {
  const [head, each] = BULK_COMMANDS[rng.below(BULK_COMMANDS.length)]!;
  const first = rng.below(scale);
  const count = 1 + rng.below(scale);
  const step = [1, 1, 3, scale - 1][rng.below(4)]!;
  const fill = (word: string): string => fillPlaceholder(rng, word, scale);
  const args = head.split(' ').map((word) => (word === 'N' ? String(count) : fill(word)));
  for (let i = 0; i < count; i++) {
    const element = numberedElement((first + i * step) % scale);
    for (const word of each) args.push(word === 'M' ? element : fill(word));
  }
  return args;
}

function fillPlaceholder(rng: Rng, word: string, scale: number): string {
  if (scale > 0 && rng.below(3) > 0) {
    if (word === 'S' || word === 'C') return String(1 + rng.below(scale));
    if (word === 'I') return String(rng.below(2 * scale) - scale);
    if (word === 'E') return numberedElement(rng.below(scale));
  }
  if ('HUZLK'.includes(word)) {
    const type = word === 'K' || rng.below(50) === 0 ? 'HUZL'[rng.below(4)]! : word;
    return type + rng.below(3);
  }
  if (word === 'S') return SCORES[rng.below(SCORES.length)]!;
  if (word === 'I') return String(rng.below(12) - 5);
  if (word === 'C') return String(1 + rng.below(5));
  return word.endsWith('E') ? word.slice(0, -1) + randomElement(rng) : word;
}

/** With a `scale`, collections grow to about that many elements. Otherwise they stay tiny. */
export function randomCollectionCommand(rng: Rng, scale = 0): string[] {
  if (scale > 0 && rng.below(8) === 0) return bulkCommand(rng, scale);
  if (rng.below(400) === 0) {
    const value = [-2, 0, 1, 3, 6, 7, 65, 512, 4000][rng.below(9)]!;
    const name = PARAMETERS[rng.below(PARAMETERS.length)]!;
    return ['config', 'set', name, String(name.startsWith('list') ? value : Math.max(0, value))];
  }
  if (rng.below(2000) === 0) return ['flushall'];
  // Removed again soon, so that the records of other keys are moved.
  if (rng.below(12) === 0) return ['set', `x${rng.below(60)}`, 'x'.repeat(rng.below(16_000))];
  if (rng.below(12) === 0) return ['del', ...Array.from({ length: 6 }, () => `x${rng.below(60)}`)];
  const words = COMMANDS[rng.below(COMMANDS.length)]!;
  return words.map((word, i) => (i === 0 ? word : fillPlaceholder(rng, word, scale)));
}
