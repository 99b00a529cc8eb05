// The rows of commands.ts: a sample of every command family, on collections of realistic sizes.

type Setup = () => (string | number)[][];

export interface CommandRow {
  /** Each `#` is a random number below `keys`, written as `id` writes it. */
  readonly command: string | readonly string[];
  /** The commands that create the data. */
  readonly setup?: Setup;
  /** Default: 100,000. */
  readonly keys?: number;
  /** Default: 16. */
  readonly pipeline?: number;
}

export const COMMAND_ROWS: Readonly<Record<string, CommandRow>> = {
  get: { command: 'GET k:#', setup: strings(100_000, 100) },
  'get-4k': { command: 'GET k:#', setup: strings(5000, 4096), keys: 5000 },
  'mget-20': { command: `MGET${' k:#'.repeat(20)}`, setup: strings(100_000, 100) },
  'set-with-ttl': { command: `SET k:# ${text(100)} EX 600` },
  'set-4k': { command: `SET k:# ${text(4096)}`, keys: 5000 },
  incr: { command: 'INCR k:#' },
  'scan-1000': {
    command: 'SCAN 0 MATCH k:*1 COUNT 1000',
    setup: strings(100_000, 10),
    pipeline: 1,
  },
  'hset-in-100': { command: `HSET h f:# ${text(20)}`, setup: hash(100), keys: 100 },
  'hset-in-100k': { command: `HSET h f:# ${text(20)}`, setup: hash(100_000) },
  'hget-in-100': { command: 'HGET h f:#', setup: hash(100), keys: 100 },
  'hgetall-20': { command: 'HGETALL h', setup: hash(20) },
  'hgetall-1000': { command: 'HGETALL h', setup: hash(1000), pipeline: 1 },
  'hscan-100': { command: 'HSCAN h 0 COUNT 100', setup: hash(100_000) },
  'lmove-in-100': { command: 'LMOVE l l RIGHT LEFT', setup: list(100) },
  'lmove-in-100k': { command: 'LMOVE l l RIGHT LEFT', setup: list(100_000, 200) },
  'lrange-100': { command: 'LRANGE l 0 99', setup: list(10_000) },
  'lrem-in-10k': { command: 'LREM l 1 absent', setup: list(10_000), pipeline: 1 },
  sismember: { command: 'SISMEMBER a m:#', setup: sets(100_000) },
  'smembers-100': { command: 'SMEMBERS a', setup: sets(100) },
  'sinter-1000': { command: 'SINTER a b', setup: sets(1000), pipeline: 1 },
  'sunionstore-1000': { command: 'SUNIONSTORE c a b', setup: sets(1000), pipeline: 1 },
  'zadd-in-100': { command: 'ZADD z # m:#', setup: zsets(100), keys: 100 },
  'zadd-in-100k': { command: 'ZADD z # m:#', setup: zsets(100_000) },
  zrank: { command: 'ZRANK z m:#', setup: zsets(100_000) },
  'zrange-of-100': { command: 'ZRANGE z 0 -1 WITHSCORES', setup: zsets(100) },
  'zrangebyscore-100': { command: 'ZRANGEBYSCORE z # +inf LIMIT 0 100', setup: zsets(100_000) },
  'zunionstore-1000': { command: 'ZUNIONSTORE c 2 z y', setup: zsets(1000), pipeline: 1 },
  xadd: { command: 'XADD x MAXLEN ~ 10000 * event sent to bob@example.net' },
  'xrange-100': { command: 'XRANGE x - + COUNT 100', setup: stream(10_000) },
  'xautoclaim-10': { command: 'XAUTOCLAIM x g d 0 0 COUNT 10', setup: stream(10_000) },
  geosearch: {
    command: 'GEOSEARCH g FROMLONLAT 11 51 BYRADIUS 5 km ASC COUNT 20',
    setup: places(100_000),
    pipeline: 1,
  },
  pfadd: { command: 'PFADD a #', setup: counters },
  'pfcount-2': { command: 'PFCOUNT a b', setup: counters, pipeline: 1 },
  'bitcount-1m': { command: 'BITCOUNT a', setup: bitmaps, pipeline: 1 },
  'bitfield-in-1m': { command: 'BITFIELD a INCRBY u8 80000 1', setup: bitmaps },
  'script-reads-100': {
    command: ['EVAL', 'return table.getn(redis.call("LRANGE", KEYS[1], 0, 99))', '1', 'l'],
    setup: list(1000),
  },
};

function id(n: number): string {
  return String(n).padStart(12, '0');
}

function text(bytes: number): string {
  return 'x'.repeat(bytes);
}

function times<T>(length: number, make: (i: number) => T): T[] {
  return Array.from({ length }, (_, i) => make(i));
}

function strings(count: number, bytes: number): Setup {
  return () => times(count, (i) => ['SET', `k:${id(i)}`, text(bytes)]);
}

function hash(size: number): Setup {
  return () => times(size, (i) => ['HSET', 'h', `f:${id(i)}`, text(20)]);
}

function list(size: number, bytes = 20): Setup {
  return () => times(size, (i) => ['RPUSH', 'l', id(i) + text(bytes - 12)]);
}

/** Two sets that share half of their members. */
function sets(size: number): Setup {
  return () =>
    times(size, (i) => [
      ['SADD', 'a', `m:${id(i)}`],
      ['SADD', 'b', `m:${id(i + size / 2)}`],
    ]).flat();
}

function zsets(size: number): Setup {
  return () =>
    times(size, (i) => [
      ['ZADD', 'z', ((i * 7919) % size) + 0.25, `m:${id(i)}`],
      ['ZADD', 'y', i, `m:${id(i + size / 2)}`],
    ]).flat();
}

function stream(size: number): Setup {
  const fields = (i: number) => ['event', 'sent', 'to', `user${i}@example.net`];
  return () => [
    ...times(size, (i) => ['XADD', 'x', `${1.7e12 + i}-0`, ...fields(i)]),
    ['XGROUP', 'CREATE', 'x', 'g', 0],
    ['XREADGROUP', 'GROUP', 'g', 'c', 'COUNT', 1000, 'STREAMS', 'x', '>'],
  ];
}

function places(count: number): Setup {
  return () =>
    times(count, (i) => [
      'GEOADD',
      'g',
      10 + ((i * 7919) % 10007) / 5000,
      50 + ((i * 104729) % 10009) / 5000,
      `p:${id(i)}`,
    ]);
}

function bitmaps(): ReturnType<Setup> {
  return [
    ['SET', 'a', text(2 ** 20)],
    ['SET', 'b', 'y'.repeat(2 ** 20)],
  ];
}

function counters(): ReturnType<Setup> {
  return times(40_000, (i) => ['PFADD', i % 2 ? 'a' : 'b', i]);
}
