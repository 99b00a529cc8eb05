// Migration of 0.1.0 mail, with a real store whose connection can fail at any step.

import { afterAll, beforeAll, beforeEach, describe, expect, it } from 'vitest';
import { StoreUnavailableError } from '../../../../src/client/connection/store.js';
import { JobQueue } from '../../../../src/client/jobs/queue.js';
import type { JobStore } from '../../../../src/client/jobs/store.js';
import { BodyStore } from '../../../../src/mail/queue/bodies.js';
import { LegacyMigration } from '../../../../src/mail/queue/legacy-migration.js';
import type { MailEntry } from '../../../../src/mail/queue/mail-entry.js';
import { MAIL_STATES, QueueControl } from '../../../../src/mail/queue/queue-control.js';
import { systemClock } from '../../../../src/platform/clock.js';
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

  /** Runs one migration pass, and resolves with the log. */
  const migrate = async (from: JobStore = store, nextHopHost = 'relay'): Promise<LogLine[]> => {
    const lines: LogLine[] = [];
    const migration = new LegacyMigration({
      store: from,
      namespace: NAMESPACE,
      nextHopHost: nextHopHost || null,
      destinationOf: (recipient) => recipient.split('@')[1] ?? '',
      clock: systemClock,
      log: recordingLogger(lines),
    });
    await migration.look();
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
    return keys.filter((key) => /:(pending|failed|owners|attempts|lock|msg:.*|body:.*)$/.test(key));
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
  const mergedSnapshot = async (): Promise<unknown[]> => {
    const found = (await snapshot()) as { id: string; to: string[] }[];
    const other = found.find(({ id }) => id === `${LEGACY_MAIL_IDS.large}.2`);
    return found
      .filter((entry) => entry !== other)
      .map((entry) =>
        entry.id === LEGACY_MAIL_IDS.large
          ? { ...entry, to: [...entry.to, ...(other?.to ?? [])] }
          : entry,
      );
  };

  it('is listed identically before and after migration', async () => {
    await writeLegacyMail(store.redis, Date.now());
    const before = await mergedSnapshot();
    expect(before).toMatchObject([
      { id: LEGACY_MAIL_IDS.part, state: 'deferred', attempts: 1, to: ['later1@example.net'] },
      { id: LEGACY_MAIL_IDS.deferred, state: 'deferred', attempts: 1 },
      { id: LEGACY_MAIL_IDS.failed, state: 'failed', to: ['never2@example.net'] },
      { id: LEGACY_MAIL_IDS.active, state: 'active' },
      { id: LEGACY_MAIL_IDS.waits, state: 'incoming', attempts: 0 },
      {
        id: LEGACY_MAIL_IDS.large,
        state: 'incoming',
        to: ['large@example.net', 'large@example.com'],
      },
    ]);
    expect(await migrate()).toEqual([
      expect.objectContaining({
        event: expect.stringMatching(/^Migrated /),
        waiting: 4,
        failed: 1,
      }),
    ]);
    expect(await mergedSnapshot()).toEqual(before);
    const detailsOf = await control.show(LEGACY_MAIL_IDS.part);
    expect(detailsOf?.failures).toMatchObject([{ to: 'never1@example.net', code: 550 }]);
    // A message that a 0.1.0 node is delivering stays with that node until its lease expires.
    expect((await legacyKeys()).filter((key) => !key.includes(LEGACY_MAIL_IDS.active))).toEqual(
      expect.arrayContaining([`${Q}owners`, `${Q}attempts`]),
    );
    await store.redis.zadd(`${Q}leased`, 1, LEGACY_MAIL_IDS.active);
    expect(await migrate()).toMatchObject([{ waiting: 1, failed: 0 }]);
    expect(await legacyKeys()).toEqual([]);
    expect(await migrate()).toEqual([]);
  });

  it('is neither lost nor duplicated if nodes are killed at any moment', async () => {
    const readAt = Date.now() - MINUTE;
    await writeLegacyMail(store.redis, readAt);
    const before = await mergedSnapshot();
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
      expect(await mergedSnapshot()).toEqual(before);
    }
    expect(changes).toBeGreaterThan(8);
  });

  it('is not migrated until a leftover body copy from a killed node has been deleted', async () => {
    await writeLegacyMail(store.redis, Date.now() - MINUTE);
    const id = LEGACY_MAIL_IDS.large;
    const body = await bodyOf(id);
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
    await writeLegacyMail(store.redis, Date.now() - MINUTE);
    const before = await mergedSnapshot();
    const logs = await Promise.all([migrate(), migrate(), migrate()]);
    expect(logs.flat()).toMatchObject([{ waiting: 5, failed: 1 }]);
    expect(await mergedSnapshot()).toEqual(before);
  });

  it('is not resent to recipients that a 0.1.0 node has delivered to meanwhile', async () => {
    await writeLegacyMail(store.redis, Date.now() - MINUTE);
    const { large } = LEGACY_MAIL_IDS;
    const facts = await store.redis.hget(`${Q}msg:${large}`, 'facts');
    const racingStore: JobStore = {
      async script(script, ...args) {
        if (script.name === 'mail_take_over') {
          const left = facts!.replace('"large@example.net",', '');
          await store.redis.hset(`${Q}msg:${large}`, 'facts', left);
          await store.redis.hset(`${Q}attempts`, large, 1);
          await store.redis.zadd(`${Q}pending`, Date.now(), large);
        }
        return store.script(script, ...args);
      },
      command: store.command.bind(store),
      bytes: store.bytes.bind(store),
      openWaiter: () => store.openWaiter(),
    };
    expect(await migrate(racingStore)).toMatchObject([{ waiting: 4 }]);
    expect(await migrate()).toMatchObject([{ waiting: 1 }]);
    expect(await control.show(large)).toMatchObject({ to: ['large@example.com'], attempts: 1 });
  });

  it('is not stored again by a node of 0.1.0 that repeats a commit', async () => {
    await writeLegacyMail(store.redis, Date.now() - MINUTE);
    await migrate();
    expect(await store.redis.zscore(`${Q}done`, LEGACY_MAIL_IDS.waits)).not.toBeNull();
  });

  it('is recovered if later versions have marked it as corrupt', async () => {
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

  it('can be modified before migration', async () => {
    await writeLegacyMail(store.redis, Date.now());
    const { waits, large, part, deferred, active } = LEGACY_MAIL_IDS;
    expect(await control.change('hold', [waits, deferred, active])).toEqual([true, true, false]);
    expect(await control.change('retry', [part, large])).toEqual([true, false]);
    expect(await control.change('delete', [large, 'other'])).toEqual([true, false]);
    const states = async (): Promise<unknown> =>
      Object.fromEntries((await listMessages()).map(({ id, state }) => [id, state]));
    const expected = {
      [waits]: 'hold',
      [deferred]: 'hold',
      [part]: 'incoming',
      [active]: 'active',
    };
    expect(await states()).toEqual({ ...expected, [LEGACY_MAIL_IDS.failed]: 'failed' });
    await migrate();
    expect(await states()).toEqual({ ...expected, [LEGACY_MAIL_IDS.failed]: 'failed' });
    expect(await store.redis.keys(`*${large}*`)).toEqual([]);
    expect(await control.change('release', [waits])).toEqual([true]);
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
