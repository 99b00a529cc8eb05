// Random limits and calls, for each algorithm and store: a client that waits as long as it was told
// is allowed. HELIOS_REDIS_SERVER selects Valkey or another Redis.

import { rmSync } from 'node:fs';
import { setImmediate } from 'node:timers/promises';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { connectStore } from '../../../../src/client/connection/connect-store.js';
import {
  type JobStore,
  type RateLimit,
  RateLimiter,
} from '../../../../src/client/coordination/exports.js';
import { traitsOf } from '../../../../src/client/jobs/store.js';
import { ALGORITHMS, type Algorithm } from '../../../../src/client/limits/rule.js';
import { MemoryJobStore, TestClock } from '../../../../src/testing/exports.js';
import { type Daemon, startAlone } from '../../../harness/daemon.js';
import { HAS_REDIS, RedisServer } from '../../../harness/redis-server.js';
import { temporaryDirectory } from '../../../harness/temporary-directory.js';
import { sleep } from '../../../harness/waiting.js';
import { RandomSource } from '../../fuzz/fuzzing.js';

const SEED = Number(process.env.HELIOS_FUZZ_SEED ?? 1);
const CALLS = 12;

interface Subject {
  readonly store: JobStore;
  wait(ms: number): Promise<unknown>;
  /** The clock stands still between waits, so a retry must fail 2 ms earlier. */
  readonly isExact?: boolean;
  close?(): Promise<void>;
}

function inMemory(
  wrap: (store: JobStore, clock: TestClock) => JobStore['script'],
  isExact = false,
): Subject {
  const clock = new TestClock();
  const memory = new MemoryJobStore(clock);
  const store = {
    ...traitsOf(memory),
    script: wrap(memory, clock),
    command: memory.command.bind(memory),
    bytes: memory.bytes.bind(memory),
    openWaiter: memory.openWaiter.bind(memory),
  };
  return { store, wait: (ms) => clock.advance(ms), isExact };
}

/** On Valkey and Redis, only a call in the very millisecond of an expiry sees the key. */
function withLateExpiry(store: JobStore, clock: TestClock): JobStore['script'] {
  const delayed = new Map<string, unknown>();
  return async (script, keys, args) => {
    const reply = await store.script(script, keys, args);
    for (const key of keys) {
      const ttl = Number(await store.command('pttl', key));
      const expiry = clock.now() + ttl;
      if (!key.includes(':count:') || key.endsWith(':lockout') || ttl < 0) continue;
      if (delayed.get(key) === expiry) continue;
      // Helios deletes a key at its expiry, and reports a time to live of at least 1.
      await store.command('pexpire', key, ttl + 1);
      delayed.set(key, expiry + 1);
    }
    return reply;
  };
}

/** Refuses most checks, so the process decides by its share of what it last saw. */
function withRefusals(store: JobStore): JobStore['script'] {
  const calls = new Map<unknown, number>();
  return async (script, keys, args) => {
    const count = calls.get(keys.at(-1)) ?? 0;
    calls.set(keys.at(-1), count + 1);
    if (count >= 3) throw new TypeError('refused');
    return store.script(script, keys, args);
  };
}

async function onServer(start: (directory: string) => Promise<Daemon>): Promise<Subject> {
  const directory = temporaryDirectory();
  const server = await start(directory);
  const store = await connectStore(`valkey://127.0.0.1:${server.port}`);
  return {
    store,
    // A timer alone may fire early or late by a millisecond.
    async wait(ms) {
      const until = performance.now() + ms;
      await sleep(Math.max(0, ms - 2));
      while (performance.now() < until) await setImmediate();
    },
    async close() {
      store.close();
      await server.kill();
      rmSync(directory, { recursive: true });
    },
  };
}

function randomLimit(random: RandomSource, algorithm: Algorithm, by: string): RateLimit {
  const lockoutMs = random.pick([0, 0, 7, 90]);
  // A leaky bucket refuses only once it has a queue of ten seconds.
  if (algorithm === 'leaky-bucket') {
    return { by, algorithm, lockoutMs, max: 700, perMs: 10_000 + random.below(50) };
  }
  const burst = algorithm === 'token-bucket' ? 3 + random.below(4) : undefined;
  const max = 3 + random.below(5);
  const perMs = 20 + random.below(60);
  return { by, algorithm, lockoutMs, burst, max, perMs };
}

/** Returns how many told times it has checked. */
async function runClient(subject: Subject, random: RandomSource, algorithm: Algorithm, id: number) {
  const { store, wait, isExact } = subject;
  const limits = [randomLimit(random, algorithm, 'a')];
  if (random.below(2) === 0) limits.push(randomLimit(random, random.pick(ALGORITHMS), 'b'));
  const options = { limits, onStoreError: 'share', onWarning() {} } as const;
  const limiter = new RateLimiter(store, `${algorithm}:${id}`, options);
  const key = Object.fromEntries(limits.map(({ by }) => [by, 'ann']));
  const story = `client ${id} of ${JSON.stringify(limits)}`;
  if (algorithm === 'leaky-bucket') await limiter.take({ a: 'ann' }, { cost: limits[0]!.max });
  let checked = 0;
  for (let call = 0; call < CALLS; call += 1) {
    if (random.below(3) === 0) await wait(random.below(15));
    const cost = 1 + random.below(3);
    const result = await limiter.take(key, { cost });
    // After some refusals, the client goes on with another cost.
    if (result.allowed ? result.remaining > 0 : random.below(3) === 0) continue;
    const ms = result.allowed ? result.resetMs : result.retryAfterMs;
    const retry = { cost: result.allowed ? 1 : cost };
    const told = `${story}, call ${call} of cost ${cost}: ${JSON.stringify(result)}`;
    if (isExact && !result.allowed && ms >= 2) {
      await wait(ms - 2);
      expect((await limiter.peek(key, retry)).allowed, told).toBe(false);
      await wait(2);
    } else await wait(ms);
    const next = await limiter.take(key, retry);
    // A share is stricter than the store, whose last promise it cannot keep.
    if (next.decidedBy !== result.decidedBy) continue;
    expect(next.allowed, told).toBe(true);
    checked += 1;
  }
  return checked;
}

const STORES: [name: string, clients: number, open: () => Subject | Promise<Subject>][] = [
  ['the in-memory store', 15, () => inMemory((store) => store.script.bind(store), true)],
  ['a store that expires keys late', 6, () => inMemory(withLateExpiry)],
  ['the share of a process', 30, () => inMemory(withRefusals)],
  ['Helios', 3, () => onServer(startAlone)],
];
if (HAS_REDIS) STORES.push(['Redis', 3, () => onServer(RedisServer.start)]);

describe.each(STORES)('on %s', (name, clients, open) => {
  let subject: Subject;
  beforeAll(async () => {
    subject = await open();
  }, 60_000);
  afterAll(() => subject.close?.());

  it.each(ALGORITHMS)('a %s allows a client that waits as told', async (algorithm) => {
    const random = new RandomSource(`${algorithm} on ${name}`, SEED);
    let checked = 0;
    for (let id = 0; id < clients; id += 1)
      checked += await runClient(subject, random, algorithm, id);
    // On a slow machine, a real server may never reach its limit.
    if (subject.close === undefined) expect(checked).toBeGreaterThan(clients);
  });
});
