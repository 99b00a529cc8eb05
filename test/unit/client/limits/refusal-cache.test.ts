// Cached refusals, seen through a RateLimiter. A second limiter on the in-memory store, which
// caches nothing, gives the expected answers.

import { beforeEach, describe, expect, it } from 'vitest';
import {
  type JobStore,
  RateLimiter,
  type RateLimiterOptions,
  type RateLimitKey,
} from '../../../../src/client/coordination/exports.js';
import { traitsOf } from '../../../../src/client/jobs/store.js';
import type { ChargeRequest } from '../../../../src/client/limits/charge-batcher.js';
import { RefusalCache } from '../../../../src/client/limits/refusal-cache.js';
import { ALGORITHMS } from '../../../../src/client/limits/rule.js';
import { MemoryJobStore, TestClock } from '../../../../src/testing/exports.js';
import { liveMemory } from '../../../harness/live-memory.js';

const HOURLY = { max: 3, perMs: 3_600_000 };

let clock: TestClock;
let memory: MemoryJobStore;
let checks: number;

beforeEach(() => {
  clock = new TestClock();
  memory = new MemoryJobStore(clock);
  checks = 0;
});

/** A connection to a store that other processes may use. */
function connect(): JobStore {
  return {
    ...traitsOf(memory),
    isAlone: false,
    script(script, ...rest) {
      if (script.name === 'limits_take') checks += 1;
      return memory.script(script, ...rest);
    },
    command: memory.command.bind(memory),
    bytes: memory.bytes.bind(memory),
    openWaiter: memory.openWaiter.bind(memory),
  };
}

const open = (options: RateLimiterOptions, store = connect()) =>
  new RateLimiter(store, 'api', options);

async function take(limiter: RateLimiter, key: RateLimitKey = 'ann', cost = 1) {
  const result = limiter.take(key, { cost });
  await clock.advance(0);
  return result;
}

async function repeat(times: number, everyMs: number, run: () => Promise<unknown>) {
  for (let done = 0; done < times; done++) {
    await clock.advance(everyMs);
    await run();
  }
}

/** Ends with a refusal that the store was not asked for. */
async function flood(limiter: RateLimiter, key: RateLimitKey = 'ann', cost = 1) {
  await repeat(70, 10, () => take(limiter, key, cost));
  const before = checks;
  expect((await take(limiter, key, cost)).allowed).toBe(false);
  expect(checks).toBe(before);
}

describe.each(ALGORITHMS)('a flood of a %s', (algorithm) => {
  it.each([
    { cost: 1, lockoutMs: 0 },
    { cost: 4, lockoutMs: 0 },
    { cost: 2, lockoutMs: 900 },
  ])('gets the answers of the store, with few checks: %o', async ({ cost, lockoutMs }) => {
    const isLeaky = algorithm === 'leaky-bucket';
    const options = { algorithm, max: 7, perMs: isLeaky ? 4_000 : 1_300 };
    const limit = lockoutMs > 0 ? { ...options, lockoutMs } : options;
    const limiters = [open(limit), open(limit, new MemoryJobStore(clock))];
    const compare = async (units: number) => {
      const [cached, exact] = await Promise.all(limiters.map((each) => take(each, 'ann', units)));
      expect({ ...cached, refund: null }).toEqual({ ...exact, refund: null });
    };
    await repeat(5, 70, () => compare(1));
    await repeat(150, 7, () => compare(cost));
    checks = 0;
    await repeat(400, 7, () => compare(cost));
    expect(checks).toBeLessThan(80);
  });
});

it.each([
  { client: 'tries ten times', tries: 10, everyMs: 100 },
  { client: 'sends one burst', tries: 400, everyMs: 1 },
  { client: 'keeps polling', tries: 100, everyMs: 300 },
])('a client that $client is always checked in the store', async ({ tries, everyMs }) => {
  const limiter = open(HOURLY);
  await repeat(tries, everyMs, () => take(limiter));
  expect(checks).toBe(tries);
});

it('tests that each exceed a limit and flush the store are never given a cached refusal', async () => {
  const limiter = open(HOURLY);
  await repeat(30, 10, async () => {
    await repeat(10, 5, () => take(limiter));
    await memory.command('flushall');
  });
  expect(checks).toBe(300);
});

it('the in-memory store answers every check, so that a flush acts at once', async () => {
  const limiter = open(HOURLY, memory);
  await repeat(70, 10, () => take(limiter));
  await memory.command('flushall');
  expect((await take(limiter)).allowed).toBe(true);
});

describe('during a flood', () => {
  it('a change by another process acts within 250 ms', async () => {
    const limiter = open(HOURLY);
    await flood(limiter);
    await memory.command('flushall');
    await repeat(24, 10, () => take(limiter).then(({ refund }) => refund()));
    await clock.advance(10);
    expect((await take(limiter)).allowed).toBe(true);
  });

  it('a refund acts at once', async () => {
    const limiter = open(HOURLY);
    const { refund } = await take(limiter);
    await flood(limiter);
    await refund();
    expect((await take(limiter)).allowed).toBe(true);
  });

  it('a reset of one key acts at once, even through another connection', async () => {
    const limits = [
      { by: 'address', max: 100, perMs: 60_000 },
      { by: 'user', ...HOURLY, lockoutMs: 60_000 },
    ];
    const limiter = open({ limits });
    const key = { user: 'ann', address: 'a' };
    await flood(limiter, key);
    expect((await take(limiter, { user: 'bob', address: 'a' })).allowed).toBe(true);
    await flood(limiter, key);
    await open({ limits }).reset({ user: 'ann' });
    expect((await take(limiter, key)).allowed).toBe(true);
  });

  it('a smaller cost is allowed, and changes what remains', async () => {
    const limiter = open(HOURLY);
    await flood(limiter, 'ann', 2);
    expect((await take(limiter)).allowed).toBe(true);
    expect(await take(limiter, 'ann', 2)).toMatchObject({ allowed: false, remaining: 0 });
  });

  it('a larger quota acts at once', async () => {
    const store = connect();
    await flood(open(HOURLY, store));
    expect((await take(open({ ...HOURLY, max: 4 }, store))).allowed).toBe(true);
  });
});

it('many refused keys take little memory, and do not hide a flood', async () => {
  const cache = new RefusalCache(clock);
  const rule = { algorithm: 'fixed-window', burst: 3, lockoutMs: 0 } as const;
  const limit = { ...HOURLY, ...rule, whenStoreIsAway: 'share' } as const;
  const refuse = (key: string): ChargeRequest => {
    const units = [{ key, member: '', limit }];
    const request = { units, amount: 1 };
    const rest = { retryMs: 9_000, pauseMs: 0, foreign: '', isRepeat: false, time: 0 };
    cache.observe(request)({ units, usage: [null], exceeded: units[0], ...rest });
    return request;
  };
  const before = liveMemory().heap;
  for (let round = 0; round < 100; round++) {
    for (let at = 0; at < 2_000; at++) refuse(`${round}:${at}`);
    refuse('flooder');
    await clock.advance(round < 10 ? 60 : 0);
  }
  expect(liveMemory().heap - before).toBeLessThan(8e6);
  expect(cache.find(refuse('flooder'))).toMatchObject({ retryMs: 9_000 });
});
