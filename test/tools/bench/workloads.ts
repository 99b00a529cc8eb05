// `npm run bench -- --only workloads`: the writes of rate limiters, queues and caches, from 50
// connections. `--only workloads/PART` selects one of WORKLOADS.

import { createHash } from 'node:crypto';
import { ask } from '../../harness/resp-client.js';
import { sleep } from '../../harness/waiting.js';
import { atMost, type Bench, type Figure } from './figure.js';
import type { Load } from './load-client.js';
import { cpuMs, measureInTurn, selectParts, startPair } from './replicated-pair.js';
import type { Target } from './targets.js';

interface Workload {
  readonly what: string;
  /** If present, `words` are the key and the arguments of this script. */
  readonly script?: string;
  readonly words: readonly string[];
  readonly requests: number;
  readonly pipeline: number;
  readonly keys?: number;
  /** The goal for the ratio of the CPU times. */
  readonly ratioMax: number;
}

const KEYS = 20_000;
/** Time for followers and replicas to apply the last writes. */
const SETTLE_MS = 200;

const COUNTER = `
local count = redis.call('INCR', KEYS[1])
if count == 1 then redis.call('PEXPIRE', KEYS[1], 60000) end
return { count, redis.call('PTTL', KEYS[1]) }`;

const SLIDING_WINDOW = `
local now = tonumber(ARGV[1])
redis.call('ZREMRANGEBYSCORE', KEYS[1], 0, now - 60000)
local used = redis.call('ZCARD', KEYS[1])
if used >= 20 then return { 0, used } end
redis.call('ZADD', KEYS[1], now, ARGV[1])
redis.call('PEXPIRE', KEYS[1], 60000)
return { 1, used + 1 }`;

const JSON_UPDATE = `
local initial = '{"n":0,"to":["ann@example.org","bob@example.net"],"state":"open"}'
local record = cjson.decode(redis.call('GET', KEYS[1]) or initial)
record.n = record.n + 1
redis.call('SET', KEYS[1], cjson.encode(record))
return record.n`;

const LOOP = `
local total = 0
for i = 1, 2000 do total = total + i % 7 end
return redis.call('INCRBY', KEYS[1], total)`;

const WORKLOADS: Readonly<Record<string, Workload>> = {
  'set-pipelined': {
    what: 'SET',
    words: ['SET', 'k:#', 'value'],
    requests: 200_000,
    pipeline: 16,
    ratioMax: 1.3,
  },
  set: {
    what: 'SET',
    words: ['SET', 'k:#', 'value'],
    requests: 40_000,
    pipeline: 1,
    ratioMax: 2.8,
  },
  counter: {
    what: 'counter script',
    script: COUNTER,
    words: ['c:#'],
    requests: 40_000,
    pipeline: 16,
    ratioMax: 1.8,
  },
  window: {
    what: 'sliding-window script',
    script: SLIDING_WINDOW,
    words: ['w:#', '#'],
    requests: 40_000,
    pipeline: 16,
    ratioMax: 1.8,
  },
  cjson: {
    what: 'script with cjson',
    script: JSON_UPDATE,
    words: ['j:#'],
    requests: 30_000,
    pipeline: 16,
    ratioMax: 2.8,
  },
  loop: {
    what: 'script with a loop',
    script: LOOP,
    words: ['l:#'],
    requests: 5_008,
    pipeline: 16,
    ratioMax: 2.8,
  },
  'set-100kb': {
    what: 'SET of 100 KB',
    words: ['SET', 'k:#', 'x'.repeat(100_000)],
    requests: 2_000,
    pipeline: 1,
    keys: 500,
    ratioMax: 2.5,
  },
};

export async function* workloads({ load, rounds, part }: Bench): AsyncGenerator<Figure> {
  const selected = selectParts(WORKLOADS, part);
  const pair = await startPair();
  for (const workload of selected) {
    const { what, pipeline, ratioMax } = workload;
    const medianOf = await measureInTurn(pair, rounds, (target) => measure(load, target, workload));
    yield { what: `${what}, pipeline ${pipeline}`, unit: '/s', ...medianOf('rate') };
    yield {
      what: '  CPU time per operation',
      unit: 'us',
      ...medianOf('cpuMicros'),
      goal: atMost(ratioMax),
    };
  }
}

async function measure(
  load: Load,
  { port, daemons }: Target,
  { script, words, requests, pipeline, keys = KEYS }: Workload,
): Promise<{ rate: number; cpuMicros: number }> {
  let command = words;
  if (script !== undefined) {
    load(port, ['SCRIPT', 'LOAD', script], { keys: 1, connections: 1, requests: 1 });
    command = ['EVALSHA', createHash('sha1').update(script).digest('hex'), '1', ...words];
  }
  await ask(port, 'FLUSHALL');
  const before = cpuMs(daemons);
  const outcome = load(port, command, { keys, requests, pipeline, varies: true });
  await sleep(SETTLE_MS);
  return {
    rate: outcome.requests / outcome.seconds,
    cpuMicros: (1_000 * (cpuMs(daemons) - before)) / outcome.requests,
  };
}
