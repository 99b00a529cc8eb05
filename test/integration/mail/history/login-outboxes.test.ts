// The outboxes of the logins' webhooks, on Helios and on Redis or Valkey.

import { afterAll, beforeAll, beforeEach, describe, expect, it } from 'vitest';
import { connectStore } from '../../../../src/client/connection/connect-store.js';
import { webhookFindings } from '../../../../src/mail/diagnostics/webhook-findings.js';
import { LoginOutboxes } from '../../../../src/mail/history/login-outboxes.js';
import { untouched } from '../../../../src/mail/history/login-round.js';
import { purgeLoginEvents } from '../../../../src/mail/history/purge.js';
import { historyKeys } from '../../../../src/mail/history/streams.js';
import { removeStore, startRedis, startStore, urlOf } from '../../../e2e/smtp/store.js';
import type { Daemon } from '../../../harness/daemon.js';
import { HAS_REDIS } from '../../../harness/redis-server.js';
import { eventually } from '../../../harness/waiting.js';

const HOUR_MS = 3_600_000;
const BYTES_MAX = 50_000;
const STORES = [
  { name: 'Helios', start: startStore, isMissing: false },
  { name: 'Redis', start: () => startRedis([]), isMissing: !HAS_REDIS },
];

let server: Daemon;
let store: Awaited<ReturnType<typeof connectStore>>;
let outboxes: LoginOutboxes;
let namespace: string;
let serial = 1_000;

async function fill(login: string, count: number, cursor?: string): Promise<void> {
  const event = {
    type: 'delivered',
    queueId: 'q',
    from: 'ü@a.test',
    to: 'b@b.test',
    at: 0,
  } as const;
  const events = Array.from({ length: count }, () => ({ ...event, id: `${++serial}-0` }));
  const range = [cursor ?? (await outboxes.cursor()), `${serial}-0`] as const;
  await outboxes.fill(
    range,
    events.map((one) => [login, one]),
    BYTES_MAX,
  );
}

const lease = (owner: string, ms = HOUR_MS) => outboxes.exchange(owner, ms, [], []);
const bytes = () => store.command('hget', historyKeys(namespace).state, 'outbox-bytes');
const keysLeft = () => store.command('keys', `${namespace}*outboxes*`);

describe.for(STORES.filter(({ isMissing }) => !isMissing))('on $name', ({ start }) => {
  beforeAll(async () => {
    server = await start();
    store = await connectStore(urlOf(server));
  });
  beforeEach(() => {
    namespace = `test${++serial}:`;
    outboxes = new LoginOutboxes(store, namespace);
  });
  afterAll(async () => {
    await store.close();
    await removeStore(server);
  });

  it('takes the room for new events from the largest outbox, until a purge frees it', async () => {
    await fill('shop', 20);
    await fill('dead', 1_000);
    await fill('shop', 20);
    const health = await outboxes.health();
    const { waiting, dropped } = health.get('dead')!;
    expect(health.get('shop')).toMatchObject({ waiting: 40, dropped: 0, needsAttention: false });
    expect(waiting + dropped).toBe(1_000);
    expect(Number(await bytes())).toBeLessThanOrEqual(BYTES_MAX);
    expect(await webhookFindings(store, namespace)).toMatchObject([
      {
        what: `the webhook is behind for login dead (${waiting} events waiting, ${dropped} dropped)`,
      },
    ]);
    for (const login of ['dead', 'shop']) await purgeLoginEvents(store, namespace, login);
    expect([await bytes(), await keysLeft()]).toEqual(['0', []]);
  });

  it('copies events once, and leaves nothing behind when they are sent', async () => {
    await fill('shop', 2);
    await fill('shop', 2, '');
    const [own] = await lease('a');
    expect(own!.texts.size).toBe(2);
    const result = { ...untouched(own!), finished: [...own!.texts.values()] };
    await outboxes.exchange('a', 0, [result, result], []);
    expect([await bytes(), await keysLeft()]).toEqual(['0', []]);
  });

  it('passes an outbox to another node only when its lease expires', async () => {
    await fill('shop', 1);
    await lease('a', 1);
    await eventually('the lease expires', async () => (await lease('b')).length === 1);
    await fill('shop', 1);
    await outboxes.exchange('a', 1, [], ['shop']);
    expect(await outboxes.dueInMs()).toBeGreaterThan(HOUR_MS / 2);
  });

  it('keeps an endpoint paused despite new events, and reports only a lasting failure', async () => {
    for (const [login, failingMs] of Object.entries({ dead: HOUR_MS, hiccup: 0 })) {
      await fill(login, 1);
      const [own] = await lease('a');
      const failure = { since: own!.at - failingMs, reason: 'HTTP status 503' };
      await outboxes.exchange('a', 0, [{ ...untouched(own!), failure, pauseMs: HOUR_MS }], []);
    }
    await fill('dead', 1);
    expect(await lease('a')).toEqual([]);
    expect(await webhookFindings(store, namespace)).toMatchObject([
      { what: 'the webhook is behind for login dead (2 events waiting, HTTP status 503)' },
    ]);
    await outboxes.resume('dead');
    expect(await lease('a')).toMatchObject([{ login: 'dead' }]);
  });
});
