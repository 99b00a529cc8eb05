// Migration of 0.1.0 mail, with a real store whose connection can fail at any step.

import { afterAll, beforeAll, beforeEach, describe, expect, it, vi } from 'vitest';
import { StoreUnavailableError } from '../../../../src/client/connection/store.js';
import { HELD_UNTIL } from '../../../../src/client/jobs/lua.js';
import { JobQueue } from '../../../../src/client/jobs/queue.js';
import type { JobStore } from '../../../../src/client/jobs/store.js';
import { BodyStore } from '../../../../src/mail/queue/bodies.js';
import { LegacyMigration } from '../../../../src/mail/queue/legacy-migration.js';
import type { MailEntry } from '../../../../src/mail/queue/mail-entry.js';
import { MAIL_STATES, QueueControl } from '../../../../src/mail/queue/queue-control.js';
import { type Clock, systemClock } from '../../../../src/platform/time/clock.js';
import { type LogLine, recordingLogger } from '../../../e2e/smtp/node.js';
import { LEGACY_MAIL_IDS, writeLegacyMail } from '../../../harness/released-mail.js';
import { eventually } from '../../../harness/waiting.js';
import { SERVERS, type TestServer, type TestStore } from '../../client/jobs/test-store.js';

const NAMESPACE = 'helios:mail:';
const Q = `${NAMESPACE}{q}:`;
const MINUTE = 60_000;

/** Fails after `changes` writes, as if the process had been killed. */
function dyingStore(store: TestStore, changes: number): JobStore & { readonly isGone: boolean } {
  let left = changes;
  const reads = /^(?:time|exists|mget|hmget|hget|zmscore|zscan|hscan)$/;
  const check = (name: string): void => {
    if (left > 0 && !reads.test(name)) left -= 1;
    else if (left <= 0) throw new StoreUnavailableError('E_STORE_DOWN', 'the process was killed');
  };
  return {
    // A killed process repeats nothing.
    isView: true,
    async script(script, ...args) {
      check(script.name);
      return store.script(script, ...args);
    },
    async command(name, ...args) {
      check(name);
      return store.command(name, ...args);
    },
    async bytes(key) {
      check('mget');
      return store.bytes(key);
    },
    openWaiter: () => store.openWaiter(),
    get isGone() {
      return left <= 0;
    },
  };
}

describe.each(SERVERS)('mail of version 0.1.0 in %s', (_, start) => {
  let server: TestServer;
  let store: TestStore;
  let control: QueueControl;

  beforeAll(async () => {
    server = await start();
    store = server.store;
    control = new QueueControl(store, NAMESPACE, systemClock);
  });
  afterAll(() => server.close());
  beforeEach(() => store.redis.flushall());

  const migrationOf = (
    from: JobStore,
    lines: LogLine[],
    nextHopHost = 'relay',
    clock = systemClock,
  ) =>
    new LegacyMigration({
      store: from,
      namespace: NAMESPACE,
      nextHopHost: nextHopHost || null,
      destinationOf: (recipient) => recipient.split('@')[1] ?? '',
      clock,
      log: recordingLogger(lines),
    });
  /** Runs one migration pass, and resolves with the log. */
  const migrate = async (from: JobStore = store, nextHopHost = 'relay'): Promise<LogLine[]> => {
    const lines: LogLine[] = [];
    const migration = migrationOf(from, lines, nextHopHost);
    await migration.runPass();
    await migration.stop();
    return lines;
  };
  const listMessages = async (): Promise<MailEntry[]> => {
    const { messages } = await control.list({ states: MAIL_STATES }, 100);
    return [...messages].sort((a, b) => (a.id < b.id ? -1 : 1));
  };
  const bodyOf = async (id: string): Promise<string> => {
    let text = '';
    for await (const part of (await control.body(id)) ?? []) text += part.toString();
    return text;
  };
  const legacyKeys = async (): Promise<string[]> => {
    const keys = await store.redis.keys(`${Q}*`);
    return keys.filter((key) =>
      /:(pending|failed|done|fence|owners|attempts|lock|msg:.*|body:.*)$/.test(key),
    );
  };
  /** The state that migration must preserve. A large message is split by destination. */
  const snapshot = async (): Promise<unknown[]> => {
    const entries = await listMessages();
    return Promise.all(
      entries.map(async ({ at, ...entry }) => ({
        ...entry,
        at: entry.state === 'deferred' || entry.state === 'failed' ? at : null,
        body: await bodyOf(entry.id),
      })),
    );
  };
  /** The snapshot after an undisturbed migration. Leaves the store empty. */
  const expectedSnapshot = async (time: number): Promise<unknown[]> => {
    await writeLegacyMail(store.redis, time);
    await migrate();
    const expected = await snapshot();
    await store.redis.flushall();
    return expected;
  };
  const storedBody = async (id: string): Promise<string> => {
    const keys = (await store.redis.keys(`${Q}body:${id}:*`)).sort();
    return (await Promise.all(keys.map((key) => store.redis.get(key)))).join('');
  };

  it('keeps its state, recipients and body', async () => {
    await writeLegacyMail(store.redis, Date.now());
    const { part, deferred, failed, active, waits, large } = LEGACY_MAIL_IDS;
    const stored = async (id: string) => {
      const body = await storedBody(id);
      expect(body).not.toBe('');
      return { id, body };
    };
    const expected = [
      { ...(await stored(part)), state: 'deferred', attempts: 1, to: ['later1@example.net'] },
      { ...(await stored(deferred)), state: 'deferred', attempts: 1 },
      { id: failed, state: 'failed', to: ['never2@example.net'] },
      { ...(await stored(active)), state: 'incoming', attempts: 1 },
      { ...(await stored(waits)), state: 'incoming', attempts: 0 },
      { ...(await stored(large)), state: 'incoming', to: ['large@example.net'] },
      { ...(await stored(large)), id: `${large}.2`, to: ['large@example.com'] },
    ];
    expect(await migrate()).toMatchObject([{ waiting: 5, failed: 1 }]);
    expect(await snapshot()).toMatchObject(expected);
    const details = await control.show(part);
    expect(details?.failures).toMatchObject([{ to: 'never1@example.net', code: 550 }]);
    expect(await legacyKeys()).toEqual([]);
    expect(await migrate()).toEqual([]);
  });

  it('is retried until the old queue is empty, and then leaves no timer', async () => {
    await writeLegacyMail(store.redis, Date.now());
    await store.redis.set(`${Q}lock`, 'a node that was killed');
    const retries: (() => void)[] = [];
    const clock: Clock = Object.create(systemClock);
    clock.after = (ms, call) => {
      if (ms > 1_000) return systemClock.after(ms, call);
      retries.push(call);
      return systemClock.after(0, () => {});
    };
    const after = vi.spyOn(clock, 'after');
    const migration = migrationOf(store, [], 'relay', clock);
    const passes = vi.spyOn(migration, 'runPass');
    migration.start();
    await eventually('a retry is scheduled', () => retries.length === 1);
    await store.redis.del(`${Q}lock`);
    retries[0]!();
    expect(await passes.mock.results[1]!.value).toBe(true);
    expect(await legacyKeys()).toEqual([]);
    expect(after).not.toHaveBeenCalledWith(2_000, expect.anything());
    await migration.stop();
  });

  it('is neither lost nor duplicated if nodes are killed at any moment', async () => {
    const readAt = Date.now() - MINUTE;
    const expected = await expectedSnapshot(readAt);
    let changes = 0;
    for (let isGone = true; isGone; changes += 1) {
      await store.redis.flushall();
      await writeLegacyMail(store.redis, readAt);
      const dying = dyingStore(store, changes);
      await migrate(dying);
      isGone = dying.isGone;
      await store.redis.del(`${Q}lock`);
      await migrate();
      expect(await legacyKeys()).toEqual([]);
      expect(await snapshot()).toEqual(expected);
    }
    expect(changes).toBeGreaterThan(8);
  });

  it('is not migrated until a leftover body copy from a killed node has been deleted', async () => {
    await writeLegacyMail(store.redis, Date.now() - MINUTE);
    const id = LEGACY_MAIL_IDS.large;
    const body = await storedBody(id);
    const bodies = new BodyStore(store, { prefix: NAMESPACE });
    const copied = Buffer.from('by a node that was killed');
    for (const part of [0, 1, 2]) await bodies.put(id, part, copied, MINUTE);
    await bodies.keep({ id, parts: 3, jobs: 2 }, 200);
    expect(await migrate()).toMatchObject([{ waiting: 5 - 1 }]);
    await eventually('the body is deleted', async () => {
      await bodies.check();
      return (await store.redis.keys(`${NAMESPACE}{bodies}:job:*`)).length === 0;
    });
    expect(await migrate()).toMatchObject([{ waiting: 1 }]);
    expect(await bodyOf(id)).toBe(body);
  });

  it('is migrated once by nodes that start concurrently', async () => {
    const time = Date.now() - MINUTE;
    const expected = await expectedSnapshot(time);
    await writeLegacyMail(store.redis, time);
    const logs = await Promise.all([migrate(), migrate(), migrate()]);
    expect(logs.flat()).toMatchObject([{ waiting: 5, failed: 1 }]);
    expect(await snapshot()).toEqual(expected);
  });

  it('is recovered if a worker has marked it as corrupt', async () => {
    await writeLegacyMail(store.redis, Date.now() - MINUTE);
    const { active } = LEGACY_MAIL_IDS;
    await store.redis.zrem(`${Q}leased`, active);
    await store.redis.zadd(`${Q}dead`, Date.now(), active);
    const damaged = 'd0  900000000000000 0 1 0 0 damaged: no state';
    await store.redis.hset(`${Q}state`, active, damaged);
    await migrate();
    expect(await control.show(active)).toMatchObject({
      state: 'incoming',
      to: ['hang@example.net'],
    });
    expect(await store.redis.zscore(`${Q}dead`, active)).toBeNull();
  });

  it('stays on hold', async () => {
    await writeLegacyMail(store.redis, Date.now());
    await store.redis.zadd(`${Q}pending`, HELD_UNTIL, LEGACY_MAIL_IDS.waits);
    await migrate();
    expect(await control.show(LEGACY_MAIL_IDS.waits)).toMatchObject({ state: 'hold' });
  });

  it('finishes migrating even if a 0.1.0 node mistook a job lease for a message', async () => {
    const jobs = new JobQueue(store, 'q', { prefix: NAMESPACE });
    await jobs.enqueue({ payload: 'x', id: 'extended' });
    await jobs.enqueue({ payload: 'x', id: 'usual' });
    const [first] = [...(await jobs.lease()), ...(await jobs.lease())];
    await jobs.extend(first!, 60_000);
    // A 0.1.0 node moves expired entries from `leased` to `pending`, and then to `failed`.
    const ends = (await store.redis.call('zrange', `${Q}leased`, '0', '-1')) as string[];
    await store.redis.del(`${Q}leased`);
    await store.redis.zadd(`${Q}pending`, 1, ends[0]!);
    for (const id of ends.slice(1)) await store.redis.zadd(`${Q}failed`, 1, id);
    await store.redis.hset(`${Q}msg:${ends[1]}`, 'failed_at', '1');
    expect(await listMessages()).toHaveLength(2);
    expect(await migrate()).toEqual([]);
    expect(await legacyKeys()).toEqual([]);
    const again = await jobs.lease({ max: 2, waitMs: 1_000 });
    expect(again.map(({ id }) => id).sort()).toEqual(['extended', 'usual']);
    jobs.close();
  });

  it('warns that the meaning of an empty next_hop.host has changed', async () => {
    await writeLegacyMail(store.redis, Date.now());
    const [, line] = await migrate(store, '');
    expect(line?.event).toMatch(/set next_hop.host: 127\.0\.0\.1 to keep it$/);
  });
});
