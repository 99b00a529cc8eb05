// What a webhook gets after the history was trimmed or purged, on Helios and on Redis or Valkey.

import { afterAll, beforeAll, beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { connectStore } from '../../../../src/client/connection/connect-store.js';
import { decodeEvents, encodeEvent } from '../../../../src/mail/history/events.js';
import type { MailEventType } from '../../../../src/mail/history/history-types.js';
import { purgeLoginEvents } from '../../../../src/mail/history/purge.js';
import { BEFORE_ALL, historyKeys, readAfter } from '../../../../src/mail/history/streams.js';
import { HistoryUpkeep } from '../../../../src/mail/history/upkeep.js';
import type { WebhookFilter } from '../../../../src/mail/history/webhook-request.js';
import { WebhookSender } from '../../../../src/mail/history/webhook-sender.js';
import { systemClock } from '../../../../src/platform/time/clock.js';
import { type LogLine, recordingLogger } from '../../../e2e/smtp/node.js';
import { removeStore, startRedis, startStore, urlOf } from '../../../e2e/smtp/store.js';
import type { Daemon } from '../../../harness/daemon.js';
import { HAS_REDIS } from '../../../harness/redis-server.js';
import { eventually } from '../../../harness/waiting.js';
import { WEBHOOK_KEY, WebhookReceiver } from '../../../harness/webhook-receiver.js';

const DAY_MS = 86_400_000;
const FAILURES = ['bounced', 'expired', 'complained'] as const;
const STORES = [
  { name: 'Helios', start: startStore, isMissing: false },
  { name: 'Redis', start: () => startRedis([]), isMissing: !HAS_REDIS },
];

let server: Daemon;
let store: Awaited<ReturnType<typeof connectStore>>;
let namespace: string;
let testCount = 0;

async function write(type: MailEventType, count: number, user = 'shop', key?: string) {
  const stream = key ?? historyKeys(namespace).events;
  const add = (at: number) => {
    const event = { type, queueId: `${type}${at}`, from: 'a@a.test', to: 'b@b.test', user };
    return store.command('xadd', stream, '*', 'event', encodeEvent(event));
  };
  await Promise.all(Array.from({ length: count }, (_, at) => add(at)));
}

const trimAll = () => new HistoryUpkeep(store, namespace).trim(0, -DAY_MS);
const unsentKeys = () => store.command('keys', `${namespace}*unsent*`);

/** Starts a webhook whose endpoint has refused one failure with `status`. Its clock runs fast. */
async function startFailing(filter: WebhookFilter, { status = 503, unsentMax = 10_000 } = {}) {
  const receiver = await WebhookReceiver.start();
  receiver.statusOf = () => status;
  receiver.verifies = false;
  const lines: LogLine[] = [];
  const time = { aheadMs: 0 };
  const clock = {
    ...systemClock,
    now: () => systemClock.now() + time.aheadMs,
    after: (ms: number, run: () => void) =>
      systemClock.after(ms / 100, () => {
        time.aheadMs += ms;
        run();
      }),
  };
  const sender = new WebhookSender(
    { ...filter, url: receiver.url, key: WEBHOOK_KEY },
    {
      store,
      namespace,
      leaseMs: 30_000,
      historyMaxBytes: unsentMax * 512,
      clock,
      log: recordingLogger(lines),
      random: () => 0,
      onRequest() {},
    },
  );
  onTestFinished(() => sender.stop().then(() => receiver.close()));
  sender.start();
  const state = async () => String(await store.command('hvals', historyKeys(namespace).state));
  await eventually('the webhook exists', async () => (await state()) !== '');
  await write('bounced', 1);
  await eventually('a retry is stored', async () => (await state()).includes('dueAt'));
  const recover = async (): Promise<string[]> => {
    receiver.statusOf = () => 200;
    await eventually('nothing waits', async () => (await sender.status()).lagMs === 0);
    return [...receiver.events.values()].map(({ queueId }) => queueId);
  };
  const drops = () => lines.filter(({ event }) => event === 'Webhook events dropped');
  return { receiver, sender, time, recover, drops };
}

for (const { name, start, isMissing } of STORES) {
  describe.skipIf(isMissing)(`a webhook on ${name}`, () => {
    beforeAll(async () => {
      server = await start();
      store = await connectStore(urlOf(server), { commandTimeoutMs: 30_000 });
    });
    afterAll(async () => {
      store.close();
      await removeStore(server);
    });
    beforeEach(() => {
      vi.restoreAllMocks();
      testCount += 1;
      namespace = `t${testCount}:`;
    });

    it('gets each failure that nodes raced to trim, and reports no loss', async () => {
      const { sender, recover, drops } = await startFailing({ events: FAILURES, logins: ['shop'] });
      await write('expired', 20);
      await write('delivered', 2_100);
      await write('bounced', 5, 'news');
      await write('complained', 20);
      await Promise.all([trimAll(), trimAll()]);
      expect(await store.command('xlen', historyKeys(namespace).events)).toBe(0);
      expect(await recover()).toHaveLength(41);
      expect([(await sender.status()).dropped, drops(), await unsentKeys()]).toEqual([0, [], []]);
    });

    it('reports the other events and the failures beyond the bound as dropped', async () => {
      const events = [...FAILURES, 'delivered'] as const;
      const { sender, recover, drops } = await startFailing({ events }, { unsentMax: 3 });
      await write('delivered', 10);
      await write('accepted', 10);
      await write('expired', 4);
      await trimAll();
      await eventually('the drops are logged', () => drops().length > 0);
      expect(drops()).toMatchObject([{ total: 12 }]);
      expect(sender.problem).toMatch(/dropped events, 12 in total.*; 3 older failures can still/);
      expect((await recover()).sort()).toEqual(['expired1', 'expired2', 'expired3']);
    });

    it('logs what a 0.11.0 node has trimmed, even during a pause', async () => {
      const { sender, drops } = await startFailing({ events: FAILURES }, { status: 410 });
      await write('expired', 4);
      const { events, state } = historyKeys(namespace);
      await store.command(
        'eval',
        "redis.call('HSET', KEYS[2], 'trimmed', redis.call('XTRIM', KEYS[1], 'MAXLEN', 0))",
        2,
        events,
        state,
      );
      await eventually('the drops are logged', () => drops().length > 0);
      await write('expired', 1);
      await trimAll();
      expect((await sender.status()).dropped).toBe(5);
    });

    it('gets the failures behind rejected ones, which are dropped after 30 days', async () => {
      const { receiver, sender, time, drops } = await startFailing({ events: FAILURES });
      await write('bounced', 20);
      await write('expired', 5);
      await trimAll();
      receiver.statusOf = ({ type }) => (type === 'bounced' ? 500 : 200);
      await eventually('the others arrive', () => receiver.events.size === 5);
      expect((await sender.status()).dropped).toBe(0);
      time.aheadMs += 31 * DAY_MS;
      await eventually('they are dropped', async () => (await sender.status()).dropped === 21);
      expect([drops().length, await unsentKeys()]).toEqual([1, []]);
    });

    it('keeps failures for a week after its last lease, and then no more', async () => {
      const { sender } = await startFailing({ events: FAILURES });
      await sender.stop();
      const trimAfter = async (days: number): Promise<number> => {
        const event = encodeEvent({ type: 'bounced', queueId: 'late', from: '', to: '' });
        const id = `${Date.now() + days * DAY_MS}-0`;
        await new HistoryUpkeep(store, namespace).trim(0, -30 * DAY_MS);
        await store.command('xadd', historyKeys(namespace).events, id, 'event', event);
        await new HistoryUpkeep(store, namespace).trim(0, -30 * DAY_MS);
        return Number(await store.command('xlen', ((await unsentKeys()) as [string])[0]));
      };
      expect([await trimAfter(6), await trimAfter(8), await trimAfter(9)]).toEqual([2, 0, 0]);
    });

    it('adds no call to a trim while it is healthy', async () => {
      const { recover, sender } = await startFailing({ events: FAILURES });
      await write('delivered', 300);
      await new HistoryUpkeep(store, namespace).index();
      await write('bounced', 1);
      await recover();
      await sender.stop();
      const scripts = vi.spyOn(store, 'script');
      await new HistoryUpkeep(store, namespace).trim(0, DAY_MS);
      expect(scripts.mock.calls.map(([script]) => script.name)).toEqual(['history_trim']);
      expect(await unsentKeys()).toEqual([]);
    });

    it("neither gets nor misses a purged login's events", async () => {
      const { sender, recover } = await startFailing({ events: [...FAILURES, 'delivered'] });
      const keys = historyKeys(namespace);
      await write('complained', 1, 'news');
      await trimAll();
      await write('delivered', 200, 'Shop');
      await write('expired', 2, 'news');
      await new HistoryUpkeep(store, namespace).index();
      await write('refused', 1, 'shop', keys.refusals);
      await write('refused', 1, '', keys.refusals);
      expect(await purgeLoginEvents(store, namespace, '')).toBe(0);
      expect(await purgeLoginEvents(store, namespace, 'SHOP')).toBe(202);
      const left = decodeEvents(await readAfter(store, keys.events, BEFORE_ALL, 500));
      expect(left.map(({ user }) => user)).toEqual(['news', 'news']);
      expect(await store.command('xlen', keys.refusals)).toBe(1);
      expect((await recover()).sort()).toEqual(['complained0', 'expired0', 'expired1']);
      await trimAll();
      expect((await sender.status()).dropped).toBe(0);
    });
  });
}
