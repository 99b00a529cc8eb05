// Locks under an ACL that lists single commands and keys.

import { Redis } from 'ioredis';
import { afterAll, beforeAll, beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { Locks } from '../../../../src/client/coordination/locks.js';
import { RedisJobStore } from '../../../../src/client/jobs/store.js';
import { eventually } from '../../../harness/waiting.js';
import { SERVERS, type TestServer } from '../jobs/test-store.js';

const KEY = '{cluster}:lock:x';
const FEWEST_COMMANDS = '+eval +evalsha +time +type +get +set +del +exists +incr';

describe.each(SERVERS)('on %s', (_, start) => {
  let server: TestServer;

  beforeAll(async () => {
    server = await start();
  });
  afterAll(() => server.close());
  beforeEach(async () => {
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

  it('a user who may not write the keys of waiters is refused', async () => {
    const keys = `~${KEY} ~${KEY}:allow-oom ~{cluster}:tokens`;
    const locks = new Locks(await storeWith(`${keys} +@all`), '');
    await expect(locks.acquire('x', 60_000)).rejects.toThrow('NOPERM');
  });

  it('a burst of waiters sends its first request alone', async () => {
    const store = await storeWith('~* +@all');
    const script = vi.spyOn(store, 'script');
    const locks = new Locks(store, '');
    const all = Array.from({ length: 20 }, () => locks.hold('x', () => {}));
    expect(script).toHaveBeenCalledTimes(1);
    await Promise.all(all);
  });

  it('a late request does not shorten its lock', async () => {
    const store = await storeWith('~* +@all');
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
  });
});
