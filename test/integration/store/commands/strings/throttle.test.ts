// CL.THROTTLE: documented replies, comparison with an exact bucket, and use by KumoMTA.

import { describe, expect, it } from 'vitest';
import { Rng } from '../../../../../src/store/base/rng.js';
import { Subject } from '../../../../compat/subject.js';
import { LoneMachine } from '../../../../harness/lone-machine.js';
import { plain } from '../../../../harness/plain-reply.js';
import { RespClient } from '../../../../harness/resp-client.js';
import { SCALE, sampled } from '../../../../harness/scale.js';
import { startServer } from '../../server/test-server.js';

function setUp() {
  const store = new Subject();
  const run = (...args: unknown[]): unknown => plain(store.execute(args.map(String)));
  return { one: store, run, throttle: (...args: unknown[]) => run('cl.throttle', 'k', ...args) };
}

describe('CL.THROTTLE', () => {
  it('answers as redis-cell documents it, in whole seconds rounded up', () => {
    const { one: store, throttle } = setUp();
    expect(throttle(15, 30, 60)).toEqual([0, 16, 15, -1, 2]);
    expect(throttle(15, 30, 60, 15)).toEqual([0, 16, 0, -1, 32]);
    expect(throttle(15, 30, 60)).toEqual([1, 16, 0, 2, 32]);
    store.now += 1;
    expect(throttle(15, 30, 60)).toEqual([1, 16, 0, 2, 32]);
    store.now += 1999;
    expect(throttle(15, 30, 60)).toEqual([0, 16, 0, -1, 32]);
  });

  it('enforces rates above one per millisecond', () => {
    const { one: store, throttle } = setUp();
    const countAllowed = () => {
      let count = 0;
      while ((throttle(999, 6000, 1) as number[])[0] === 0) count++;
      return count;
    };
    expect(countAllowed()).toBe(1000);
    store.now += 1;
    expect(countAllowed()).toBe(6);
  });

  it('changes nothing for a quantity of 0 or more than the limit', () => {
    const { run, throttle } = setUp();
    expect(throttle(4, 1, 1, 0)).toEqual([0, 5, 5, -1, 0]);
    expect(throttle(4, 1, 1, 6)).toEqual([1, 5, 5, -1, 0]);
    expect(run('exists', 'k')).toBe(0);
  });

  it("reads the state that KumoMTA's Lua throttle stored in seconds, from feature level 5", () => {
    const member = new LoneMachine();
    member.time = 1_800_000_000_000;
    const throttleFrom = (state: string): unknown => {
      member.write('set', 'k', state);
      return plain(member.write('cl.throttle', 'k', '99', '1', '1'));
    };
    member.raise(4);
    expect(JSON.stringify(throttleFrom('1800000050.4'))).toContain('not written by CL.THROTTLE');
    expect(throttleFrom('1800000050')).toEqual([0, 100, 99, -1, 1]);
    member.raise(5);
    expect(throttleFrom('1800000050')).toEqual([0, 100, 49, -1, 51]);
    expect(throttleFrom('1800000050.4000001')).toEqual([0, 100, 48, -1, 52]);
    expect(member.read('get', 'k')).toBe('1800000051400000100');
  });

  it('continues from redis-cell and Dragonfly state, and expires the key', () => {
    const { one: store, run, throttle } = setUp();
    run('set', 'k', `${BigInt(store.now + 5000) * 1_000_000n}`);
    expect(throttle(9, 1, 1)).toEqual([0, 10, 4, -1, 6]);
    expect(run('get', 'k')).toBe(`${store.now + 6000}000000`);
    expect(run('pttl', 'k')).toBe(6000);
  });

  it('refuses other values, and numbers out of range', () => {
    const { run, throttle } = setUp();
    const refused = (error: string) => ({ error: expect.stringContaining(error) });
    expect(throttle(1, 1, 1, 1, 1)).toEqual(refused('wrong number of arguments'));
    expect(throttle(-1, 1, 1)).toEqual(refused('max_burst must be an integer from 0 to'));
    expect(throttle(2n ** 63n - 1n, 1, 1)).toEqual(refused('max_burst must be'));
    expect(throttle(1, 0, 1)).toEqual(refused('count must be an integer from 1 to'));
    expect(throttle(1, 1, 0)).toEqual(refused('period must be an integer from 1 to'));
    expect(throttle(1, 1, 1, -1)).toEqual(refused('quantity must be an integer from 0 to'));
    expect(throttle(1, 1, 2n ** 62n)).toEqual(refused('over 100000 years'));
    run('set', 'k', 'something');
    expect(throttle(1, 1, 1)).toEqual(refused('not written by CL.THROTTLE'));
    run('del', 'k');
    run('lpush', 'k', 'a');
    expect(throttle(1, 1, 1)).toEqual(refused('WRONGTYPE'));
  });

  it('runs in scripts', () => {
    const script = `return redis.call('cl.throttle', KEYS[1], 1, 1, 10)`;
    const member = new LoneMachine();
    expect(member.write('eval', script, '1', 'k')).toEqual([0, 2, 1, -1, 10]);
    expect(member.write('eval', script, '1', 'k')).toEqual([0, 2, 0, -1, 20]);
  });

  it('matches an exact token bucket for any parameters', () => {
    const rng = new Rng(1);
    const { one: store, run, throttle } = setUp();
    let compared = 0;
    for (let limits = 0; limits < sampled(1000) * SCALE; limits++) {
      run('del', 'k');
      const burst = anyNumber(rng);
      const count = anyNumber(rng) + 1n;
      const period = anyNumber(rng) + 1n;
      const bucket = new Bucket(burst + 1n, count, period);
      if (bucket.seconds(bucket.size) > 99_999n * 31_536_000n) continue;
      const [ours, exact]: string[][] = [[], []];
      for (let i = 0; i < 20; i++) {
        if (rng.below(3) === 0) store.now += Number(anyNumber(rng) % 10n ** 12n);
        const quantity = rng.below(2) === 0 ? 1n : anyNumber(rng) % (burst + 3n);
        ours!.push(`${quantity}: ${throttle(burst, count, period, quantity)}`);
        exact!.push(`${quantity}: ${bucket.take(quantity, BigInt(store.now))}`);
      }
      expect(ours, `${burst} ${count} ${period}`).toEqual(exact);
      compared++;
    }
    expect(compared).toBeGreaterThan(sampled(500));
  });
});

/** From 0 to 2^62, small ones more often. */
function anyNumber(rng: Rng): bigint {
  return (BigInt(rng.below(2 ** 53)) >> BigInt(rng.below(54))) << BigInt(rng.below(10));
}

/** Leaks `count` requests per `period` seconds. One request equals `unit` parts. */
class Bucket {
  readonly limit: bigint;
  readonly count: bigint;
  readonly unit: bigint;
  readonly size: bigint;
  #level = 0n;
  #now = 0n;

  constructor(limit: bigint, count: bigint, period: bigint) {
    this.limit = limit;
    this.count = count;
    this.unit = period * 1000n;
    this.size = limit * this.unit;
  }

  /** Time to leak `parts`, rounded up. */
  seconds(parts: bigint): bigint {
    const second = this.count * 1000n;
    return parts / second + (parts % second > 0n ? 1n : 0n);
  }

  take(quantity: bigint, now: bigint): bigint[] {
    this.#level -= (now - this.#now) * this.count;
    this.#now = now;
    if (this.#level < 0n) this.#level = 0n;
    const missing = this.#level + quantity * this.unit - this.size;
    if (missing <= 0n) this.#level += quantity * this.unit;
    const remaining = (this.size - this.#level) / this.unit;
    const retryAfter = missing > 0n && quantity <= this.limit ? this.seconds(missing) : -1n;
    return [missing > 0n ? 1n : 0n, this.limit, remaining, retryAfter, this.seconds(this.#level)];
  }
}

describe('KumoMTA', () => {
  it('can detect CL.THROTTLE with COMMAND INFO, and gets the replies that it expects', async () => {
    const server = await startServer();
    const client = await RespClient.connect('127.0.0.1', server.port, 5000);
    const [described] = (await client.call(['COMMAND', 'INFO', 'CL.THROTTLE'])) as unknown[];
    expect(described).not.toBeNull();
    const call = ['CL.THROTTLE', 'throttle-ready-queue-a', '2', '100', '3600', '1'];
    const replies = await Promise.all([1, 2, 3, 4].map(() => client.call(call)));
    expect(replies.slice(0, 3)).toEqual([
      [0, 3, 2, -1, 36],
      [0, 3, 1, -1, 72],
      [0, 3, 0, -1, 108],
    ]);
    expect(replies[3]).toEqual([1, 3, 0, 36, 108]);
    client.close();
    await server.close();
  });
});
