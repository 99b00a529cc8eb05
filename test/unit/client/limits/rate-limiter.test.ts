// The RateLimiter on the in-memory store, with the test clock.

import { beforeEach, describe, expect, it, vi } from 'vitest';
import { TIMES } from '../../../../src/client/calls/times.js';
import {
  type JobStore,
  type RateLimit,
  RateLimiter,
  type RateLimiterOptions,
  type RateLimitKey,
} from '../../../../src/client/coordination/exports.js';
import { traitsOf } from '../../../../src/client/jobs/store.js';
import { MemoryJobStore, TestClock } from '../../../../src/testing/exports.js';
import { liveMemory } from '../../../harness/live-memory.js';

const MINUTE = 60_000;
const COUNTING = ['sliding-window', 'fixed-window', 'token-bucket'] as const;

let clock: TestClock;
let store: MemoryJobStore;
const onWarning = vi.fn();

beforeEach(() => {
  clock = new TestClock();
  store = new MemoryJobStore(clock);
  onWarning.mockReset();
});

const open = (options: RateLimiterOptions, on: JobStore = store) =>
  new RateLimiter(on, 'api', { onWarning, ...options });

async function countAllowed(limiter: RateLimiter, calls: number, key: RateLimitKey = 'ann') {
  const results = Promise.all(Array.from({ length: calls }, () => limiter.take(key)));
  // Other calls are answered without the clock.
  await clock.advance(0);
  return (await results).filter(({ allowed }) => allowed).length;
}

/** Another process's connection, which can lose requests or replies. */
function connect() {
  const link = {
    loses: null as 'requests' | 'replies' | null,
    scripts: [] as string[],
    publications: 0,
    ...traitsOf(store),
    async script(...[script, ...rest]: Parameters<JobStore['script']>) {
      if (script.name === 'limits_publish') link.publications += 1;
      else link.scripts.push(script.name);
      const reply = link.loses === 'requests' ? null : await store.script(script, ...rest);
      if (link.loses !== null) throw new Error('the connection broke');
      return reply;
    },
    async command(...words: Parameters<JobStore['command']>) {
      if (link.loses !== null) throw new Error('the connection broke');
      return store.command(...words);
    },
    bytes: store.bytes.bind(store),
    openWaiter: store.openWaiter.bind(store),
  };
  return link;
}

async function afterTimeout<T>(call: Promise<T>): Promise<T> {
  await clock.advance(TIMES.failover);
  return call;
}

describe.each(COUNTING)('a %s', (algorithm) => {
  const limit: RateLimit = { max: 10, perMs: MINUTE, algorithm };

  it.each([3, 7, 300, 999])('allows exactly %i calls at once, for each key', async (max) => {
    const limiter = open({ max, perMs: 1_000, algorithm });
    expect(await countAllowed(limiter, max + 5)).toBe(max);
    expect(await limiter.take('bob')).toMatchObject({ remaining: max - 1, decidedBy: 'store' });
  });

  it('says to the millisecond when a retry succeeds', async () => {
    const limiter = open(limit);
    await limiter.take('ann', { cost: 4 });
    await clock.advance(1_234);
    await limiter.take('ann', { cost: 5 });
    const refused = await limiter.take('ann', { cost: 3 });
    expect(refused).toMatchObject({ allowed: false, reason: 'limit', remaining: 1 });
    await clock.advance(refused.retryAfterMs - 1);
    expect((await limiter.take('ann', { cost: 3 })).allowed).toBe(false);
    await clock.advance(1);
    expect((await limiter.take('ann', { cost: 3 })).allowed).toBe(true);
  });

  it('reads without charging, refunds once, and resets', async () => {
    const limiter = open(limit);
    expect(await limiter.peek('ann')).toMatchObject({ allowed: true, remaining: 10, resetMs: 0 });
    await limiter.take('ann', { cost: 6 });
    const second = await limiter.take('ann', { cost: 4 });
    expect(await limiter.peek('ann')).toMatchObject({ allowed: false, remaining: 0 });
    await (await limiter.peek('ann', { cost: 0 })).refund();
    await (await limiter.take('ann')).refund();
    await clock.advance(5_000);
    await Promise.all([second.refund(), second.refund()]);
    expect((await limiter.peek('ann')).remaining).toBe(4);
    expect(await limiter.reset('ann')).toBe(true);
    expect(await countAllowed(limiter, 11)).toBe(10);
  });

  it('counts a call once if its reply is lost', async () => {
    const link = connect();
    link.loses = 'replies';
    const call = open(limit, link).take('ann');
    await clock.advance(300);
    link.loses = null;
    await clock.advance(300);
    expect(await call).toMatchObject({ decidedBy: 'store', remaining: 9 });
    expect(link.scripts.length).toBe(2);
    expect((await open(limit).peek('ann')).remaining).toBe(9);
  });

  it.each([
    ['closed', 'requests', 0],
    ['closed', 'replies', 0],
    ['open', 'requests', 3],
    ['open', 'replies', 3],
    ['share', 'requests', 3],
    ['share', 'replies', 3],
  ] as const)(
    'that is %s and loses %s counts only the allowed calls',
    async (policy, loss, allowed) => {
      const link = connect();
      const options = { ...limit, perMs: 60 * MINUTE, onStoreError: policy };
      const limiter = open(options, link);
      link.loses = loss;
      const first = await afterTimeout(limiter.take('ann'));
      expect(first.decidedBy).toBe('node');
      expect(first.reason).toBe(policy === 'closed' ? 'unavailable' : null);
      // These no longer wait.
      expect(Number(first.allowed) + (await countAllowed(limiter, 2))).toBe(allowed);
      expect(onWarning.mock.calls).toEqual([[expect.stringContaining('the connection broke')]]);
      link.loses = null;
      await clock.advance(1_000);
      const after = await limiter.peek('ann');
      expect(after).toMatchObject({ decidedBy: 'store', remaining: 10 - allowed });
    },
  );
});

it.each([
  ['sliding-window', 50_000],
  ['fixed-window', 35_000],
  ['token-bucket', 2_000],
] as const)('a %s reports when it resets', async (algorithm, resetMs) => {
  const limiter = open({ max: 10, perMs: MINUTE, algorithm });
  await clock.advance(15_000);
  await limiter.take('ann', { cost: 5 });
  await clock.advance(10_000);
  const result = await limiter.take('ann');
  expect(result.resetMs).toBe(resetMs);
});

it('a sliding window in steady use drops its old units', async () => {
  const limiter = open({ max: 1_000, perMs: 3_000 });
  for (let call = 0; call < 200; call++) {
    await limiter.take('ann');
    await clock.advance(1_000);
  }
  const [window] = (await store.command('keys', '*:3000:*')) as string[];
  expect(await store.command('zcard', window!)).toBeLessThan(20);
});

it('a token bucket holds its burst', async () => {
  const limiter = open({ max: 1, perMs: 1_000, algorithm: 'token-bucket', burst: 5 });
  expect(await countAllowed(limiter, 9)).toBe(5);
  await clock.advance(2_000);
  expect(await countAllowed(limiter, 9)).toBe(2);
});

it('a leaky bucket gives each call its turn, up to ten seconds ahead', async () => {
  const limiter = open({ max: 15, perMs: MINUTE, algorithm: 'leaky-bucket' });
  const results = await Promise.all([1, 2, 3, 4].map(() => limiter.take('ann')));
  expect(results.map(({ delayMs }) => delayMs)).toEqual([0, 4_000, 8_000, 0]);
  expect(results.map(({ remaining }) => remaining)).toEqual([2, 1, 0, 0]);
  expect(results[3]).toMatchObject({ allowed: false, retryAfterMs: 2_000 });
});

it('a cost above the capacity is refused permanently, and starts no lockout', async () => {
  const limiter = open({ max: 10, perMs: MINUTE, lockoutMs: MINUTE });
  const result = await limiter.take('ann', { cost: 11 });
  expect(result).toMatchObject({
    reason: 'cost',
    remaining: 10,
    retryAfterMs: Number.POSITIVE_INFINITY,
  });
  expect((await limiter.take('ann', { cost: 10 })).allowed).toBe(true);
});

describe('a login limit', () => {
  const limits = [
    { by: 'user', max: 5, perMs: 10 * MINUTE, lockoutMs: 30 * MINUTE },
    { by: 'address', max: 8, perMs: 60 * MINUTE },
  ];
  const ann = { user: 'ann', address: '192.0.2.1' };

  it('locks out after five attempts, and charges a refused one to no limit', async () => {
    const limiter = open({ limits });
    expect(await countAllowed(limiter, 50, ann)).toBe(5);
    await clock.advance(29 * MINUTE);
    expect(await limiter.take({ ...ann, address: '192.0.2.2' })).toMatchObject({
      reason: 'lockout',
      retryAfterMs: MINUTE,
      limit: { by: 'user' },
    });
    const bob = await limiter.take({ ...ann, user: 'bob' });
    expect(bob).toMatchObject({ allowed: true, remaining: 2, limit: { by: 'address', max: 8 } });
    await clock.advance(MINUTE + 1);
    expect((await limiter.take(ann)).allowed).toBe(true);
  });

  it('a reset lifts the lockout of the user, and keeps the count of the address', async () => {
    const limiter = open({ limits });
    await countAllowed(limiter, 6, ann);
    await limiter.reset({ user: 'ann' });
    expect(await countAllowed(limiter, 5, ann)).toBe(3);
  });

  it('a read starts no lockout', async () => {
    const limiter = open({ limits });
    await countAllowed(limiter, 5, ann);
    expect(await limiter.peek(ann)).toMatchObject({ reason: 'limit', retryAfterMs: 10 * MINUTE });
    await clock.advance(10 * MINUTE);
    expect((await limiter.take(ann)).allowed).toBe(true);
  });

  it('the retry time covers a window that outlasts the lockout', async () => {
    const limiter = open({ max: 1, perMs: 10 * MINUTE, lockoutMs: MINUTE });
    await countAllowed(limiter, 2);
    expect((await limiter.take('ann')).retryAfterMs).toBe(10 * MINUTE);
    await clock.advance(10 * MINUTE - 1_000);
    expect((await limiter.take('ann')).retryAfterMs).toBe(1_000);
  });

  it.each([
    [4, null],
    [6, 'lockout'],
  ])('after %i attempts, those refused in an outage change nothing', async (before, reason) => {
    await countAllowed(open({ limits }), before, ann);
    const links = [connect(), connect()];
    for (const link of links) link.loses = 'replies';
    const attempts = links.map((link) => open({ limits, onStoreError: 'closed' }, link).take(ann));
    await afterTimeout(Promise.all(attempts));
    expect((await open({ limits }).peek(ann)).reason).toBe('lockout');
    for (const link of links) link.loses = null;
    await clock.advance(1_000);
    expect((await open({ limits }).take(ann)).reason).toBe(reason);
  });

  it('waits out a failover, and fails closed in an outage, by default', async () => {
    await countAllowed(open({ limits }), 6, ann);
    const link = connect();
    const limiter = open({ limits }, link);
    link.loses = 'requests';
    const attempt = limiter.take(ann);
    await clock.advance(6_000);
    link.loses = null;
    expect(await afterTimeout(attempt)).toMatchObject({ reason: 'lockout', decidedBy: 'store' });
    link.loses = 'requests';
    expect((await afterTimeout(limiter.take({ ...ann, user: 'bob' }))).reason).toBe('unavailable');
    // The limit without a lockout still has its share.
    expect((await limiter.take({ address: ann.address })).allowed).toBe(true);
  });

  it('keeps a known lockout during an outage, and completes a reset after it', async () => {
    const link = connect();
    const limiter = open({ limits, onStoreError: 'share' }, link);
    await countAllowed(limiter, 6, ann);
    link.loses = 'requests';
    const during = await afterTimeout(limiter.take(ann));
    expect(during).toMatchObject({ reason: 'lockout', decidedBy: 'node' });
    expect(await limiter.reset({ user: 'ann' })).toBe(false);
    const next = await limiter.take(ann);
    expect(next.allowed).toBe(true);
    await next.refund();
    link.loses = null;
    await clock.advance(1_000);
    expect(await limiter.peek({ user: 'ann' })).toMatchObject({ remaining: 5, decidedBy: 'store' });
  });
});

it('in an outage, the processes share what was left', async () => {
  const links = [connect(), connect(), connect()];
  const limiters = links.map((link) => open({ max: 96, perMs: 60 * MINUTE }, link));
  for (const limiter of limiters) await limiter.take('ann', { cost: 2 });
  for (const limiter of limiters) await limiter.peek('ann');
  for (const link of links) link.loses = 'requests';
  const counts = await afterTimeout(Promise.all(limiters.map((each) => countAllowed(each, 100))));
  expect(counts).toEqual([30, 30, 30]);
  for (const link of links) link.loses = null;
  await clock.advance(1_000);
  const after = await open({ max: 200, perMs: 60 * MINUTE }).peek('ann');
  expect(after.remaining).toBe(200 - 96);
});

describe('the share of a process', () => {
  /** Two processes have used the limit once each. The first one then loses the store. */
  async function openInOutage(limit: RateLimit): Promise<RateLimiter> {
    const link = connect();
    const limiter = open(limit, link);
    await open(limit).take('ann');
    await limiter.take('ann');
    link.loses = 'requests';
    await afterTimeout(limiter.peek('ann'));
    return limiter;
  }

  it('of a token bucket is a part of its burst and of its rate', async () => {
    const perMs = 1_000 * MINUTE;
    const limiter = await openInOutage({ algorithm: 'token-bucket', max: 1_000, perMs, burst: 10 });
    expect(await countAllowed(limiter, 900)).toBe(4);
    await clock.advance(2 * MINUTE);
    expect(await countAllowed(limiter, 900)).toBe(1);
    await clock.advance(4 * MINUTE);
    expect(await countAllowed(limiter, 900)).toBe(2);
    await clock.advance(20 * MINUTE);
    expect(await countAllowed(limiter, 900)).toBe(5);
  });

  it.each([
    ['fixed-window', 5],
    ['sliding-window', 1],
  ] as const)('of a %s returns when the algorithm says', async (algorithm, returned) => {
    const retryAfterMs = MINUTE - TIMES.failover;
    const limiter = await openInOutage({ algorithm, max: 10, perMs: MINUTE });
    expect(await countAllowed(limiter, 9)).toBe(4);
    expect(await limiter.take('ann')).toMatchObject({ allowed: false, retryAfterMs });
    await clock.advance(retryAfterMs);
    expect(await countAllowed(limiter, 9)).toBe(returned);
  });

  it.each(
    COUNTING.flatMap((algorithm) =>
      [2, 6, 10].flatMap((used) => [1, 3].map((cost) => ({ algorithm, used, cost }))),
    ),
  )('of a $algorithm with $used used has exact retry times for cost $cost', async (row) => {
    const { algorithm, used, cost } = row;
    const limit = { algorithm, max: 10, perMs: 35_000 };
    await open(limit).take('ann', { cost: used - 2 });
    const limiter = await openInOutage(limit);
    for (let call = 0; call < 12; call += 1) {
      const { allowed, retryAfterMs } = await limiter.take('ann', { cost });
      if (allowed) continue;
      await clock.advance(retryAfterMs - 1);
      expect((await limiter.peek('ann', { cost })).allowed).toBe(false);
      await clock.advance(1);
      expect(await limiter.take('ann', { cost })).toMatchObject({
        allowed: true,
        decidedBy: 'node',
      });
    }
  });

  it('of a leaky bucket spaces the calls', async () => {
    const limiter = await openInOutage({ algorithm: 'leaky-bucket', max: 30, perMs: MINUTE });
    const results = await Promise.all([1, 2, 3, 4].map(() => limiter.take('ann')));
    expect(results.map(({ delayMs }) => delayMs)).toEqual([0, 4_000, 8_000, 0]);
    expect(results[3]).toMatchObject({ allowed: false, retryAfterMs: 2_000, decidedBy: 'node' });
  });

  it('outlasts the limiter object for as long as the period', async () => {
    const link = connect();
    const limit = { max: 3, perMs: 600 * MINUTE };
    await countAllowed(open(limit, link), 3);
    await clock.advance(300 * MINUTE);
    link.loses = 'requests';
    expect((await afterTimeout(open(limit, link).take('ann'))).reason).toBe('limit');
  });
});

it.each(['in use', 'idle'])('a process that is %s forgets unused limiters', async (state) => {
  const stub = { ...connect(), script: async () => '[0,1,0,[0]]' };
  if (state === 'idle') Object.assign(clock, { inBackground: clock.after.bind(clock) });
  const serve = (tenant: number) => new RateLimiter(stub, `api:${tenant}`, one).take('ann');
  await serve(0);
  const before = liveMemory().heap;
  for (let tenant = 1; tenant <= 5_000; tenant += 1) await serve(tenant);
  await clock.advance(2 * MINUTE);
  if (state === 'in use') await serve(0);
  // Keeping these limiters would take over 10 MB.
  expect(liveMemory().heap - before).toBeLessThan(2_000_000);
  expect((await serve(1)).allowed).toBe(true);
});

it('a limiter that is forgotten and used again counts, and reuses its step key', async () => {
  const first = open(one);
  for (let round = 0; round < 6; round += 1) {
    const limiter = round % 2 === 0 ? first : open(one);
    for (const allowed of [1, 0]) expect(await countAllowed(limiter, 1)).toBe(allowed);
    await clock.advance(10 * MINUTE);
  }
  expect(await store.command('keys', '*_step:*')).toHaveLength(1);
});

it('a loop of checks in an outage lets the event loop run', async () => {
  const link = connect();
  const limiter = open({ max: 1, perMs: MINUTE }, link);
  link.loses = 'requests';
  await afterTimeout(limiter.take('ann'));
  const otherWork = vi.fn();
  setImmediate(otherWork);
  for (let call = 0; call < 3; call += 1) await limiter.take('ann');
  expect(otherWork).toHaveBeenCalled();
});

it('a check is one call, and concurrent checks share one', async () => {
  const link = connect();
  const limits = [1_000, MINUTE].map((perMs) => ({ max: 100, perMs, lockoutMs: 1 }));
  const limiter = open({ limits, onStoreError: 'closed' }, link);
  await limiter.take('ann');
  expect(link.scripts).toHaveLength(1);
  await countAllowed(limiter, 16);
  expect(link.scripts).toHaveLength(2);
});

it('concurrent calls keep their own action, cost and limits', async () => {
  const [small, large] = [5, 9].map((max) => open({ max, perMs: MINUTE }));
  const results = await Promise.all([
    small!.take('a'),
    small!.peek('b'),
    small!.peek('c', { cost: 2 }),
    small!.take('d', { cost: 2 }),
    small!.take('e', { cost: 3 }),
    large!.take('f', { cost: 3 }),
  ]);
  expect(results.map(({ remaining }) => remaining)).toEqual([4, 5, 5, 3, 2, 6]);
  const stored = await Promise.all([...'abcde'].map((key) => small!.peek(key)));
  expect(stored.map(({ remaining }) => remaining)).toEqual([4, 5, 5, 3, 2]);
});

it('publishes its rules once an hour, even with a new limiter for each call', async () => {
  const link = connect();
  const limit = { max: 10, perMs: MINUTE };
  await open(limit, link).peek('ann');
  expect(link.publications).toBe(0);
  for (let minute = 0; minute < 90; minute += 1) {
    await open(limit, link).take('ann');
    await clock.advance(MINUTE);
  }
  expect(link.publications).toBe(2);
});

it('keeps any text apart, and stores none of it', async () => {
  const limiter = open({ max: 1, perMs: MINUTE, lockoutMs: MINUTE });
  const long = 'x'.repeat(1_000_000);
  const keys = ['', 'a', 'A', 'a:lockout', '{b}', '-proxy-key', '\0\r\n', '名前', long, `${long}y`];
  for (const allowed of [1, 0]) {
    for (const key of keys) expect(await countAllowed(limiter, 1, key)).toBe(allowed);
  }
  const stored = (await store.command('keys', '*')) as string[];
  const counters = stored.filter((key) => !key.includes('}:_'));
  expect(counters).toHaveLength(2 * keys.length);
  for (const key of counters)
    expect(key).toMatch(/^helios:limits:{api}:60000:[\da-f]{32}(:lockout)?$/);
});

it('leaves no key without an expiry, even with a new limiter for each call', async () => {
  for (let call = 0; call < 20; call += 1) {
    const limits = [...COUNTING, 'leaky-bucket' as const].map((algorithm) => ({
      algorithm,
      max: 10,
      perMs: 1_000,
      lockoutMs: 1_000,
    }));
    const result = await open({ limits }).take('ann');
    if (call % 4 === 0) await result.refund();
  }
  await clock.advance(3 * MINUTE);
  const left = ((await store.command('keys', '*')) as string[]).sort();
  expect(left).toEqual([expect.stringContaining('_rules'), expect.stringContaining('_step:')]);
  await clock.advance(24 * 60 * MINUTE);
  expect(await store.command('keys', '*')).toEqual([]);
});

it('the process forgets keys that have expired', async () => {
  const reply = `[0,1,0,${Array(50).fill('[0]').join()}]`;
  // The in-memory store would be measured too.
  const limiter = open({ max: 10, perMs: 1_000 }, { ...connect(), script: async () => reply });
  const takeNewKeys = async (from: number): Promise<void> => {
    for (let round = from; round < from + 20; round += 1) {
      await Promise.all(Array.from({ length: 1_000 }, (_, at) => limiter.take(`${round}.${at}`)));
      await clock.advance(1_000);
    }
  };
  await takeNewKeys(0);
  const before = liveMemory().heap;
  await takeNewKeys(20);
  // Keeping these 20,000 keys would take over 4 MB.
  expect(liveMemory().heap - before).toBeLessThan(1_500_000);
  expect(onWarning).not.toHaveBeenCalled();
});

const one = { max: 1, perMs: 1_000 };

it.each([
  [undefined, 'a rate limiter got undefined'],
  [{ max: 5 }, 'perMs is missing'],
  [{ ...one, max: 0 }, 'max is 0'],
  [{ ...one, max: '5' }, 'max is "5"'],
  [{ ...one, max: Number.NaN }, 'max is NaN'],
  [{ max: 5, windowMs: 1_000 }, 'did you mean "perMs"'],
  [{ limits: [{ ...one, lockOutMs: 1 }] }, 'did you mean "lockoutMs"'],
  [{ ...one, algorithm: 'sliding' }, 'expected sliding-window, fixed-window'],
  [{ ...one, onStoreError: 'fail' }, 'expected share, open, closed'],
  [{ ...one, burst: 5 }, 'only a token bucket'],
  [{ ...one, max: 2e6 }, 'a sliding window holds up to'],
  [{ ...one, algorithm: 'token-bucket', burst: 1e9 }, 'over a year to refill'],
  [{ ...one, prefix: '{}' }, 'empty hash tag'],
  [{ limits: [] }, 'limits is an empty array; expected an array of 1 to 16'],
  [{ limits: [one], lockoutMs: 1 }, 'lockoutMs is set beside limits'],
  [{ limits: [one, { ...one, max: 2 }] }, 'share a counter'],
  [{ limits: [one, { ...one, by: 'user' }] }, 'only some limits have by'],
])('refuses the options %j', (options, cause) => {
  expect(() => new RateLimiter(store, 'api', options as never)).toThrow(
    expect.objectContaining({ code: 'E_CONFIG', message: expect.stringContaining(cause) }),
  );
});

it.each([
  [one, undefined, 'the key is undefined'],
  [one, { user: 'ann' }, 'the key is an object'],
  [{ ...one, by: 'user' }, 'ann', 'expected one or more of { user }'],
  [{ ...one, by: 'user' }, { usr: 'ann' }, 'the key is { usr }'],
  [{ ...one, by: 'user' }, { user: ['ann'] }, 'the key user is an array'],
  [{ ...one, by: 'user' }, { user: undefined }, 'the key user is undefined'],
])('%j refuses the key %j', async (options, key, cause) => {
  await expect(open(options).take(key as never)).rejects.toThrow(cause);
});

it('bounds the cost in a sliding window only', async () => {
  const limit = { max: 5_000, perMs: MINUTE };
  expect((await open(limit).take('ann', { cost: 1_000 })).remaining).toBe(4_000);
  expect((await open(limit).take('ann', { cost: 1_001 })).reason).toBe('cost');
  expect(onWarning).toHaveBeenCalledWith(expect.stringContaining('sliding window'));
  const bytes = open({ max: 1e12, perMs: MINUTE, algorithm: 'fixed-window' });
  expect((await bytes.take('ann', { cost: 1e12 - 1 })).remaining).toBe(1);
  expect(await countAllowed(bytes, 2)).toBe(1);
});
