// The limits of three nodes, each with its own connection, in Helios and in a redis-server.

import { afterAll, afterEach, beforeAll, describe, expect, it, vi } from 'vitest';
import type { Store } from '../../../src/client/connection/store.js';
import { takeUnits } from '../../../src/client/limits/scripts.js';
import { type LimitsOptions, RateLimits, type Taken } from '../../../src/mail/limits/limits.js';
import { silentLogger } from '../../../src/observe/logger.js';
import { systemClock } from '../../../src/platform/time/clock.js';
import type { Daemon } from '../../harness/daemon.js';
import { HAS_REDIS } from '../../harness/redis-server.js';
import { mailConfigOf } from '../../harness/settings.js';
import { eventually } from '../../harness/waiting.js';
import { type LogLine, recordingLogger } from './node.js';
import {
  connectCalls,
  emptyStore,
  removeStore,
  startRedis,
  startStore,
  storeClient,
  urlOf,
} from './store.js';

const client = '192.0.2.1';

const STORES = [
  { name: 'Helios', startOne: startStore },
  ...(HAS_REDIS ? [{ name: 'redis-server', startOne: startRedis }] : []),
];

describe.each(STORES)('limits in $name', ({ startOne }) => {
  let daemon: Daemon;
  let stores: Store[] = [];
  let all: RateLimits[] = [];

  beforeAll(async () => {
    daemon = await startOne();
  });
  afterAll(() => removeStore(daemon));
  afterEach(async () => {
    for (const limits of all) limits.stop();
    for (const store of stores) store.close();
    all = [];
    stores = [];
    await emptyStore(daemon);
  });

  /** Opens the rate limits as a mail node does. */
  const open = async (rows: string, more: Partial<LimitsOptions> = {}): Promise<RateLimits> => {
    const calls = await connectCalls(urlOf(daemon));
    stores.push(calls.store);
    const limits = new RateLimits({
      limits: mailConfigOf(`limits: [${rows}]`).limits,
      calls,
      clock: systemClock,
      log: silentLogger,
      prefix: () => 'elemta:ratelimit:',
      namespace: 'helios:mail:',
      ratePrefix: 'elemta:ratelimit:',
      owner: `node-${all.length}`,
      nodeCount: () => 3,
      onReached: () => undefined,
      onLocalFallback: () => undefined,
      ...more,
    });
    all.push(limits);
    return limits;
  };
  const openThree = (rows: string): Promise<RateLimits[]> =>
    Promise.all([open(rows), open(rows), open(rows)]);
  const isAllowed = ({ refusal }: Taken): boolean => refusal === null;
  const connect = (limits: RateLimits, from = client): Promise<Taken> =>
    limits.take(['connections', 'open-connections'], { client: from });
  const send = (limits: RateLimits, bytes: number): Promise<Taken> =>
    limits.take(['bytes'], { client }, bytes);

  it.each(['sliding-window', 'fixed-window', 'token-bucket'])(
    'a %s limit of 100 allows exactly 100 of 300 connections across three nodes',
    async (algorithm) => {
      // The window outlasts the test, so no quota is replenished.
      const per = 'per: 720h';
      const nodes = await openThree(
        `{ name: ip, of: connections, by: cluster, max: 100, algorithm: ${algorithm}, ${per} }`,
      );
      const clients = Array.from({ length: 30 }, async (_, at) => {
        const taken: Taken[] = [];
        for (let hit = 0; hit < 10; hit += 1) {
          taken.push(await connect(nodes[(at + hit) % 3]!, `192.0.2.${at}`));
        }
        return taken;
      });
      const taken = (await Promise.all(clients)).flat();
      expect(taken).toHaveLength(300);
      expect(taken.filter(isAllowed)).toHaveLength(100);
    },
  );

  it('checks many events in one batch, with a separate verdict for each', async () => {
    const limits = await open(
      `{ name: all, of: connections, by: cluster, max: 60, per: 720h },
       { name: each, of: connections, by: client, max: 1, per: 720h, lockout: 1h }`,
    );
    const store = stores.at(-1)!;
    const script = vi.spyOn(store, 'script');
    const hits = Array.from({ length: 100 }, (_, at) => connect(limits, `192.0.2.${at % 50}`));
    const taken = await Promise.all(hits);
    // Each client once: the second try is refused, and does not count for the other limit.
    expect(taken.map(isAllowed)).toEqual(hits.map((_, at) => at < 50));
    expect(script.mock.calls.length).toBeLessThanOrEqual(6);
    expect(isAllowed(await connect(limits, '192.0.2.77'))).toBe(true);
  });

  it('repeats a refusal to a flood, counts each try, and sees a closed connection at once', async () => {
    const onReached = vi.fn();
    const limits = await open('{ name: open, of: open-connections, by: client, max: 1 }', {
      onReached,
    });
    const first = await connect(limits);
    const tries = await floodUntilCached(() => connect(limits));
    expect(onReached).toHaveBeenCalledTimes(tries);
    first.giveBack();
    await new Promise(setImmediate);
    expect(isAllowed(await connect(limits))).toBe(true);
  });

  it('repeats the refusal of a token bucket that regains a token each second', async () => {
    const limits = await open(
      '{ name: b, of: connections, by: client, max: 60, per: 1m, burst: 1, algorithm: token-bucket }',
    );
    await floodUntilCached(() => connect(limits));
    await eventually('a token', async () => isAllowed(await connect(limits)));
  });

  /** Returns the number of tries. */
  async function floodUntilCached(attempt: () => Promise<Taken>): Promise<number> {
    const script = vi.spyOn(stores.at(-1)!, 'script');
    for (let tries = 1; ; tries += 1) {
      script.mockClear();
      const taken = await attempt();
      if (script.mock.calls.length > 0) continue;
      expect(String(taken.refusal)).toContain('reached');
      return tries;
    }
  }

  it('counts a name once in every window, with room or without', async () => {
    const limits = await open(
      `{ name: a, of: messages, by: client, max: 2, per: 1h },
       { name: b, of: messages, by: user, max: 2, per: 1h }`,
    );
    const outcomes: string[] = [];
    for (const [name, user] of ['1a', '1a', '1b', '2b', '2b', '3b']) {
      const caller = { client, user: user! };
      const taken = await limits.take(['messages'], caller, 1, { nameOf: () => name! });
      outcomes.push(isAllowed(taken) ? (taken.isRepeat ? 'repeat' : 'new') : 'refused');
    }
    expect(outcomes).toEqual(['new', 'repeat', 'repeat', 'new', 'repeat', 'refused']);
    expect(await stores.at(-1)!.command('zrange', 'elemta:ratelimit:b:b', 0, -1)).toEqual(['2']);
  });

  it('consumes no quota if another limit rejects the event', async () => {
    const limits = await open(
      `{ name: wide, of: connections, by: cluster, max: 3, per: 1h },
       { name: count, of: connections, by: cluster, max: 3, per: 720h, algorithm: fixed-window },
       { name: tokens, of: connections, by: cluster, max: 3, per: 1h, algorithm: token-bucket },
       { name: narrow, of: connections, by: client, max: 1, per: 1h }`,
    );
    const tries: Taken[] = [];
    for (let turn = 0; turn < 4; turn += 1) tries.push(await connect(limits));
    expect(tries.map(isAllowed)).toEqual([true, false, false, false]);
    expect(String(tries[1]?.refusal)).toMatch(
      /4\.7\.0 Limit for 192\.0\.2\.1 reached \(1 connections per 3600 s\), try again in 3600 s$/,
    );
    expect(isAllowed(await connect(limits, '192.0.2.2'))).toBe(true);
    expect(isAllowed(await connect(limits, '192.0.2.3'))).toBe(true);
    expect(isAllowed(await connect(limits, '192.0.2.4'))).toBe(false);
  });

  it('counts bytes, and permanently rejects a size above the whole limit', async () => {
    const limits = await open(
      '{ name: volume, of: bytes, by: client, max: 10kb, per: 720h, burst: 20kb }',
    );
    expect(isAllowed(await send(limits, 15_000))).toBe(true);
    expect((await send(limits, 6_000)).refusal?.responseCode).toBe(452);
    expect(isAllowed(await send(limits, 5_000))).toBe(true);
    expect(String((await send(limits, 20_481)).refusal)).toMatch(
      /5\.3\.4 Request exceeds the entire/,
    );
  });

  it('allows events again after the window has passed', async () => {
    const limits = await open(
      `{ name: a, of: connections, by: client, max: 1, per: 300ms },
       { name: b, of: connections, by: client, max: 1, per: 300ms, algorithm: fixed-window },
       { name: c, of: connections, by: client, max: 1, per: 300ms, algorithm: token-bucket }`,
    );
    for (let turn = 0; turn < 3; turn += 1) {
      await eventually('there is room', async () => isAllowed(await connect(limits)));
    }
  });

  it('delays clients with a leaky bucket, and rejects delays above 10 s', async () => {
    const limits = await open(
      '{ name: q, of: connections, by: client, max: 1, per: 8s, algorithm: leaky-bucket }',
    );
    const taken = [await connect(limits), await connect(limits), await connect(limits)];
    expect(taken.map(isAllowed)).toEqual([true, true, false]);
    expect(taken[0]?.pauseMs).toBe(0);
    expect(taken[1]?.pauseMs).toBeGreaterThan(0);
    expect(taken[1]?.pauseMs).toBeLessThanOrEqual(8_000);
  });

  it('refuses everything during a lockout, which further tries do not prolong', async () => {
    const limits = await open(
      '{ name: ip, of: connections, by: client, max: 1, per: 100ms, lockout: 1h }',
    );
    expect(isAllowed(await connect(limits))).toBe(true);
    await eventually('it is refused', async () => !isAllowed(await connect(limits)));
    const redis = storeClient(daemon);
    const lockout = 'elemta:ratelimit:ip:192.0.2.1:lockout';
    await redis.pexpire(lockout, 1_800_000);
    expect(isAllowed(await connect(limits))).toBe(false);
    expect(await redis.pttl(lockout)).toBeLessThanOrEqual(1_800_000);
    await redis.del(lockout, 'elemta:ratelimit:ip:192.0.2.1');
    redis.disconnect();
    expect(isAllowed(await connect(limits))).toBe(true);
  });

  it('frees the slots of closed connections and of a dead node', async () => {
    const row = '{ name: open, of: open-connections, by: client, max: 2 }';
    const first = await open(row);
    const second = await open(row);
    const taken = [await connect(first), await connect(second), await connect(first)];
    expect(taken.map(isAllowed)).toEqual([true, true, false]);
    taken[0]?.giveBack();
    await eventually('a place is free', async () => isAllowed(await connect(second)));
    const redis = storeClient(daemon);
    const key = 'elemta:ratelimit:open:192.0.2.1';
    // The lease of a dead node: a minute old, and nobody renews it.
    const [oldest = ''] = await redis.zrange(key, '0', '0');
    await redis.zadd(key, Date.now() - 60_000, oldest);
    expect(isAllowed(await connect(first))).toBe(true);
    expect(isAllowed(await connect(first))).toBe(false);
    redis.disconnect();
  });

  it('replaces and reports a value that is not a counter', async () => {
    const lines: LogLine[] = [];
    const limits = await open(
      `{ name: ip, of: connections, by: client, max: 1, per: 1h },
       { name: t, of: connections, by: client, max: 1, per: 1h, algorithm: token-bucket }`,
      { log: recordingLogger(lines) },
    );
    const redis = storeClient(daemon);
    await redis.set('elemta:ratelimit:ip:192.0.2.1', 'x');
    await redis.lpush('elemta:ratelimit:t:192.0.2.1:tokens', 'x');
    redis.disconnect();
    expect([await connect(limits), await connect(limits)].map(isAllowed)).toEqual([true, false]);
    expect(lines[0]).toMatchObject({ event: 'Deleted foreign data from a rate limit key' });
  });

  it("applies each limit's failure mode while the store is unavailable", async () => {
    const away = 'of: connections, per: 1h, on_store_error';
    let alone = 0;
    const onLocalFallback = (): void => {
      alone += 1;
    };
    const rows = {
      share: `{ name: a, by: client, max: 9, ${away}: share }`,
      open: `{ name: a, by: client, max: 1, ${away}: open }`,
      closed: `{ name: a, by: client, max: 9, ${away}: closed }`,
      places: '{ name: a, of: open-connections, by: client, max: 6 }',
    };
    const counts: Record<string, number> = {};
    for (const [name, row] of Object.entries(rows)) {
      const limits = await open(row, { onLocalFallback });
      stores.at(-1)?.close();
      await eventually('it is away', () => stores.at(-1)?.up === false);
      const taken: Taken[] = [];
      for (let turn = 0; turn < 5; turn += 1) taken.push(await connect(limits));
      counts[name] = taken.filter(isAllowed).length;
    }
    expect(counts).toEqual({ share: 3, open: 5, closed: 0, places: 2 });
    expect(alone).toBe(20);
  });

  it('counts a message once if its ID is repeated, even in a token bucket, which stores no IDs', async () => {
    const limits = await open(
      `{ name: tokens, of: messages, by: cluster, max: 2, per: 720h, algorithm: token-bucket },
       { name: window, of: messages, by: cluster, max: 9, per: 720h }`,
    );
    const taken: boolean[] = [];
    for (const name of ['a', 'a', 'b', 'c', 'b']) {
      const nameOf = (): string => name;
      taken.push(isAllowed(await limits.take(['messages'], { client }, 1, { nameOf })));
    }
    expect(taken).toEqual([true, true, true, false, true]);
  });

  it('does not count an event rejected because the store timed out', async () => {
    const all = 'of: messages, by: cluster, max: 9, per: 1h, on_store_error: closed';
    const limits = await open(`{ name: all, ${all} }`);
    const slow = stores.at(-1)!;
    const script = slow.script.bind(slow);
    let isSlow = true;
    const lateReplies: (() => void)[] = [];
    slow.script = async (...step) => {
      const answer = await script(...step);
      if (isSlow && step[0] === takeUnits)
        await new Promise<void>((send) => lateReplies.push(send));
      return answer;
    };
    const take = (name: string, withinMs: number): Promise<Taken> =>
      limits.take(['messages'], { client }, 1, { nameOf: () => name, withinMs });
    const members = (): Promise<string[]> => redis.zrange('elemta:ratelimit:all:all', 0, '-1');
    const redis = storeClient(daemon);
    const tries = await Promise.all([take('refused', 500), take('repeated', 500)]);
    expect(tries.map(isAllowed)).toEqual([false, false]);
    await eventually('both are counted', async () => (await members()).length === 2);
    isSlow = false;
    expect(isAllowed(await take('repeated', 10_000))).toBe(true);
    for (const send of lateReplies) send();
    await eventually('the other is not counted', async () => (await members()).length === 1);
    expect(await members()).toEqual(['repeated']);
    redis.disconnect();
  });
});
