// Locks work under every ACL that was enough before they were served in order.

import { Redis } from 'ioredis';
import { afterAll, beforeAll, beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { emittedWarnings } from '../../../../src/base/options.js';
import { Locks } from '../../../../src/client/coordination/locks.js';
import { RedisJobStore } from '../../../../src/client/jobs/store.js';
import { eventually } from '../../../harness/waiting.js';
import { SERVERS, type TestServer } from '../jobs/test-store.js';

const KEY = '{cluster}:lock:x';
const FEWEST_COMMANDS = '+eval +evalsha +time +type +get +set +del +exists +incr';
const FEWEST_KEYS = `~${KEY} ~${KEY}:allow-oom ~{cluster}:tokens`;

describe.each(SERVERS)('on %s', (_, start) => {
  let server: TestServer;

  beforeAll(async () => {
    server = await start();
    const warn = vi.spyOn(process, 'emitWarning').mockImplementation(() => {});
    return () => warn.mockRestore();
  });
  afterAll(() => server.close());
  beforeEach(async () => {
    emittedWarnings.clear();
    await server.store.redis.flushall();
  });

  async function storeWith(rules: string): Promise<RedisJobStore> {
    const admin = server.store.redis;
    await admin.call('acl', 'setuser', 'app', 'reset', 'on', '>secret', ...rules.split(' '));
    const login = { username: 'app', password: 'secret', enableReadyCheck: false };
    const redis = new Redis(admin.options.port!, '127.0.0.1', login);
    onTestFinished(() => redis.disconnect());
    return new RedisJobStore(redis);
  }

  it.each([
    `~* ${FEWEST_COMMANDS}`,
    '~* +@all -zrank',
    `~${KEY}* ~{cluster}:tokens +@all`,
    `${FEWEST_KEYS} ${FEWEST_COMMANDS}`,
  ])('a user with %s shares a lock with an unrestricted one', async (rules) => {
    const limited = new Locks(await storeWith(rules), '');
    const unlimited = new Locks(server.store, '');
    const first = await unlimited.acquire('x', 60_000);
    expect(await limited.acquire('x', 60_000, { waitMs: 20 })).toBeNull();
    let holders = 0;
    const all = [limited, unlimited, limited, unlimited].map((locks) =>
      locks.hold('x', async (lock) => {
        expect(++holders).toBe(1);
        expect(await lock.extend(60_000)).toBe(true);
        holders -= 1;
      }),
    );
    await first!.release();
    await Promise.all(all);
    expect([...emittedWarnings]).toEqual([expect.stringContaining('not served in order')]);
  });

  it('a burst of waiters sends its first request alone', async () => {
    const store = await storeWith(`${FEWEST_KEYS} ${FEWEST_COMMANDS}`);
    const script = vi.spyOn(store, 'script');
    const locks = new Locks(store, '');
    await Promise.all(Array.from({ length: 20 }, () => locks.hold('x', () => {})));
    expect(script.mock.calls.map(([, keys]) => keys.length).filter((count) => count > 2)).toEqual([
      5, 3,
    ]);
  });

  it('a late request of a restricted user does not shorten its lock', async () => {
    const store = await storeWith(`${FEWEST_KEYS} ${FEWEST_COMMANDS}`);
    const script = vi.spyOn(store, 'script');
    const lock = await new Locks(store, '').acquire('x', 60_000);
    const request = script.mock.lastCall!;
    await lock!.extend(600_000);
    await store.script(...request);
    expect(await server.store.redis.pttl(KEY)).toBeGreaterThan(60_000);
  });

  it('a forbidden lock is refused, and the other locks stay fair', async () => {
    const keys = `~${KEY}* ~{cluster}:lock:~caller:* ~{cluster}:tokens`;
    const locks = new Locks(await storeWith(`${keys} ${FEWEST_COMMANDS} +@sortedset +pexpire`), '');
    await expect(locks.acquire('y', 60_000)).rejects.toThrow('NOPERM');
    const lock = await locks.acquire('x', 60_000);
    const waiting = locks.hold('x', () => {});
    const { redis } = server.store;
    await eventually(
      'the waiter has a place',
      async () => (await redis.zcard(`${KEY}:~waiters`)) > 0,
    );
    await lock!.release();
    await waiting;
    expect([...emittedWarnings]).toEqual([]);
  });
});
