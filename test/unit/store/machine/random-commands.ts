// Random calls of every write command, and of reads, on a few keys of each type.

import type { Rng } from '../../../../src/store/base/rng.js';
import { dumpValue } from '../../../../src/store/storage/rdb/dump.js';
import { randomValue } from '../storage/rdb/contents.js';

/** Capital letters stand for random arguments (ARGUMENTS). */
export const COMMANDS = `
  set K T; set K T px I; setnx K T; setex K 1 T; psetex K I T; getset K T; getdel K; getex K px I
  mset K T K T; msetnx K T K T; append K T; setrange K O T; incr K; decr K; incrby K N; decrby K N
  incrbyfloat K F; setbit K O 1; bitop or K K K; bitop not K K; bitfield K set u9 O 5 incrby i5 O 9
  cl.throttle limit I I I; cl.throttle limit I I I I
  del A; unlink A; rename A A; renamenx A A; move A 1; copy A A replace; restore A 0 V replace
  expire A 1; pexpire A I; expireat A 1003; pexpireat A 1004000; persist A
  lpush L M; rpush L M; lpushx L M; rpushx L M; lpop L; rpop L I; lset L N T; ltrim L N N
  lrem L 0 T; lrem L N T; linsert L before T T; lmove L L left right; rpoplpush L L
  blpop L L 1; brpop L 1; blmpop 1 2 L L left; blmove L L left right 1; brpoplpush L L 1
  bzpopmin Z Z 1; bzpopmax Z 1; bzmpop 1 2 Z Z max count I
  lmpop 2 L L left count I; sort A alpha limit N I store L; sort A by nosort get # get * store L
  sadd E M; sadd E D; srem E M; smove E E T; spop E; spop E I; sinterstore E E E; sunionstore E E E
  sdiffstore E E E; hset H P; hmset H P; hsetnx H T T; hdel H M; hincrby H T N; hincrbyfloat H T F
  hexpire H I fields 1 T; hpexpire H I fields 2 T T; hexpireat H 1003 fields 1 T
  hpexpireat H 1004000 fields 1 T; hpersist H fields 1 T; hsetex H px I fields 2 T T T T
  hgetex H px I fields 1 T; hgetdel H fields 2 T T
  zadd Z S; zadd Z gt ch S; zincrby Z F T; zrem Z M; zpopmin Z I; zpopmax Z I; zmpop 2 Z Z max
  zrangestore Z Z N N; zremrangebyrank Z N N; zremrangebyscore Z F F; zremrangebylex Z - (T
  zinterstore Z 2 Z E; zunionstore Z 2 Z E weights F 2; zdiffstore Z 2 Z E
  increx K byint N ubound N saturate px I enx; increx K byfloat F lbound F
  set K T ifeq T; delifeq K T; msetex 2 K T K T px I; pfadd Y M; pfadd Y M; pfmerge Y Y Y
  pfdebug todense Y; pfcount Y Y; geoadd G F F T F F T
  geosearchstore Z G frommember T byradius O km
  georadius G F F O km store Z; georadiusbymember G T O km storedist Z
  geosearch G fromlonlat F F bybox O O km withdist; bitcount K N
  hscan H 0 novalues; zscan Z 0 noscores
  xadd X 5-* P; xadd X maxlen I 5-* P; xadd X maxlen ~ I 5-* P; xadd X minid W 5-* P
  xdelex X delref ids 2 W W; xackdel X g acked ids 3 W W W; xtrim X maxlen I acked
  xtrim X minid W delref; set K T ifne T; delex K ifne T; digest K
  xdel X W W W; xtrim X maxlen I; xtrim X minid ~ W; xsetid X W; xack X g W W W W W W
  xgroup create X g W mkstream; xgroup setid X g W; xgroup destroy X g
  xgroup createconsumer X g T; xgroup delconsumer X g C; xreadgroup group g C streams X W
  xreadgroup group g C count I streams X >; xreadgroup group g C count I noack streams X >
  xclaim X g C 0 W W W force; xclaim X g C 9 W W justid; xautoclaim X g C 0 W count I
  xreadgroup group g C count I claim I streams X >; xadd X idmp C T W P
  xreadgroup group g C claim 0 noack streams X X > >
  xadd Q idmp C C * f T; xadd Q idmp T T maxlen I * f T; xadd Q idmpauto C * C C
  xcfgset Q idmp-maxsize I; xcfgset Q idmp-duration 1; xidmprecord X C C W; copy Q Q replace
  rename Q Q; xinfo stream Q; dump Q
  flushdb; flushall; swapdb 0 1
  feed create X prefix s values 1kb maxsize 16kb; feed create events prefix hash; feed delete X
  function load replace J; function delete lib1; function restore V; function flush; fcall f1 1 K T
  import begin i s; import apply i 0 1 0 3 2 incr a; import follow i r 9; import end i 9
  import cancel; import apply i 9 10 3 3 1 ping
  import part i s 0 a stream:9; import part i s 0 h; import purge i 0
  export begin e t 0 h; export begin e t 1; export finish e; export purge e 0; export end e
  config set busy-reply-threshold 1; config set busy-reply-threshold 2
  get K; getrange K N N; bitcount K; bitpos K 1; dump A; ttl A; dbsize; randomkey; keys *; scan 0
  object encoding A; object refcount K; object idletime A; memory usage A; lrange L N N; lindex L N
  lpos L T; lpos L T rank -1 count 0; smembers E; srandmember E N; sscan E 0
  sintercard 2 E E limit I; hgetall H; hrandfield H N; hscan H 0 match *1*; zrange Z N N
  zrank Z T; zcount Z F F; zscan Z 0; zrandmember Z N withscores; zinter 2 Z E
  xread count I streams X W; xrange X W +; xrevrange X + W count I; xlen X; xpending X g
  xpending X g - + I; xinfo stream X full count I; xinfo groups X; xinfo consumers X g
  zdiff 2 Z E; sort_ro A by nosort; sunion E E; sdiff E E`
  .split(/[;\n]/)
  .map((line) => line.trim().split(' '))
  .filter(([name]) => name !== '');

function randomText(rng: Rng): string {
  const kind = rng.below(8);
  if (kind === 0) return 'x'.repeat(90 + rng.below(4));
  if (kind === 1) return 'y'.repeat(900 + rng.below(4));
  return kind < 5 ? String(rng.below(700)) : `m${rng.below(300)}`;
}

function repeatRandomly(rng: Rng, make: () => readonly string[]): string[] {
  const count = 1 + rng.below(rng.below(4) === 0 ? 600 : 5);
  return Array.from({ length: count }, make).flat();
}

const KEYS = ['string', 'list', 'hash', 'set', 'zset', 'stream'];

/** Generates a key that usually holds the given type. */
function keyOf(type: string): (rng: Rng) => string {
  return (rng) => `${rng.below(20) === 0 ? KEYS[rng.below(KEYS.length)] : type}${rng.below(3)}`;
}

const ARGUMENTS: Readonly<Record<string, (rng: Rng) => string | string[]>> = {
  K: keyOf('string'),
  L: keyOf('list'),
  H: keyOf('hash'),
  E: keyOf('set'),
  Z: keyOf('zset'),
  A: (rng) => `${KEYS[rng.below(KEYS.length)]}${rng.below(3)}`,
  X: keyOf('stream'),
  Q: keyOf('produced'),
  Y: keyOf('sketch'),
  G: keyOf('places'),
  C: (rng) => `c${rng.below(4)}`,
  W: (rng) => `5-${rng.below(rng.below(2) === 0 ? 20 : 600)}`,
  T: randomText,
  N: (rng) => String(rng.below(2) === 0 ? rng.below(9) - 4 : rng.below(1400) - 700),
  I: (rng) => String(1 + rng.below(rng.below(2) === 0 ? 5 : 500)),
  F: (rng) => String((rng.below(400) - 200) / 8),
  O: (rng) => String(rng.below(rng.below(2) === 0 ? 60 : 40_000)),
  J: (rng) => {
    const n = rng.below(3);
    const body = "function(k, a) return redis.call('SET', k[1], a[1]) end";
    return `#!lua name=lib${n}\nredis.register_function('f${n}', ${body})`;
  },
  V: (rng) => dumpValue(randomValue(rng))!,
  D: (rng) => repeatRandomly(rng, () => [String(rng.below(2 ** 40))]),
  M: (rng) => repeatRandomly(rng, () => [randomText(rng)]),
  P: (rng) => repeatRandomly(rng, () => [randomText(rng), randomText(rng)]),
  S: (rng) => repeatRandomly(rng, () => [String(rng.below(50) / 4), randomText(rng)]),
};

/** Fills in the random arguments of a line of COMMANDS. */
export function randomCall(rng: Rng, words: readonly string[]): string[] {
  return words.flatMap((word) => ARGUMENTS[word]?.(rng) ?? word);
}
