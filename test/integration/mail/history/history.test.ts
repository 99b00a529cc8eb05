// The history's journal, index, bounds and webhooks, on Helios and on Redis or Valkey.

import { ReplyError } from 'ioredis';
import { afterAll, beforeAll, beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { parseInfo } from '../../../../src/base/protocol/info-reply.js';
import { connectStore } from '../../../../src/client/connection/connect-store.js';
import { encodeEvent } from '../../../../src/mail/history/events.js';
import type {
  MailEvent,
  MailEventData,
  MailEventType,
} from '../../../../src/mail/history/history-types.js';
import type { HistoryQuery } from '../../../../src/mail/history/query.js';
import { HistoryRecorder, REFUSALS_MAX } from '../../../../src/mail/history/recorder.js';
import { buildSegment, encodeSegment } from '../../../../src/mail/history/segments.js';
import { BEFORE_ALL, historyKeys, readAfter } from '../../../../src/mail/history/streams.js';
import { HistoryUpkeep } from '../../../../src/mail/history/upkeep.js';
import { WebhookSender } from '../../../../src/mail/history/webhook-sender.js';
import { MailQueue } from '../../../../src/mail/queue/queue.js';
import { QueueControl } from '../../../../src/mail/queue/queue-control.js';
import { silentLogger as log } from '../../../../src/observe/logger.js';
import { systemClock as clock } from '../../../../src/platform/time/clock.js';
import { removeStore, startRedis, startStore, urlOf } from '../../../e2e/smtp/store.js';
import type { Daemon } from '../../../harness/daemon.js';
import { typicalEvents } from '../../../harness/mail-events.js';
import { HAS_REDIS } from '../../../harness/redis-server.js';
import { eventually } from '../../../harness/waiting.js';
import { WEBHOOK_KEY, WebhookReceiver } from '../../../harness/webhook-receiver.js';

const DAY_MS = 86_400_000;
const STORES = [
  { name: 'Helios', start: startStore, isMissing: false },
  { name: 'Redis', start: () => startRedis([]), isMissing: !HAS_REDIS },
];

let server: Daemon;
let store: Awaited<ReturnType<typeof connectStore>>;
let namespace: string;
let control: QueueControl;
let testCount = 0;

function eventOf(type: MailEventType, number: number): MailEventData {
  return {
    type,
    queueId: type === 'refused' ? '' : `m${number}`,
    from: `App@sender${number % 3}.test`,
    to: `User${number % 100}@example.net`,
    messageId: `${number}@App.test`,
  };
}

function eventsOf(type: MailEventType, count: number, first = 0): MailEventData[] {
  return Array.from({ length: count }, (_, at) => eventOf(type, first + at));
}

async function write(events: readonly MailEventData[], firstTime?: number): Promise<void> {
  const key = historyKeys(namespace).events;
  const idOf = (at: number): string => (firstTime === undefined ? '*' : `${firstTime + at}-0`);
  await Promise.all(
    events.map((event, at) => store.command('xadd', key, idOf(at), 'event', encodeEvent(event))),
  );
}

async function eventCount(): Promise<number> {
  return Number(await store.command('xlen', historyKeys(namespace).events));
}

function openRecorder(changes = {}, through = store): HistoryRecorder {
  const settings = () => ({
    historyEnabled: true,
    historyMaxAgeMs: DAY_MS,
    historyMaxBytes: 1e9,
    ...changes,
  });
  return new HistoryRecorder({ store: through, namespace, settings, clock, log });
}

function openQueue(history = openRecorder(), through = store) {
  const queue = new MailQueue(through, namespace, {
    destinationOf: () => 'hop',
    commitTimeoutMs: 30_000,
    orphanTtlMs: DAY_MS,
    failedRetentionMs: DAY_MS,
    onDamage: () => {},
    history,
  });
  onTestFinished(() => queue.close());
  const commit = (number: number, once?: string, body = 'hi'): Promise<string> => {
    const { queueId, from, to } = eventOf('accepted', number);
    const envelope = { from, to: [to], eightBit: false, smtpUtf8: false };
    const facts = {
      envelope,
      sizeBytes: 2,
      receivedAt: 1,
      node: 'n',
      clientIp: '',
      helo: '',
      user: '',
      subject: 'Invoice',
    };
    return queue.commit(queueId, facts, Buffer.from(body), { once });
  };
  return { queue, commit, lease: async () => (await queue.jobs.lease())[0]! };
}

/** The queue IDs of all pages. */
async function find(query: HistoryQuery, limit = 500): Promise<string[]> {
  const ids: string[] = [];
  for (let cursor: string | undefined; ;) {
    const { messages, next } = await control.history.search(query, limit, cursor);
    ids.push(...messages.map(({ id }) => id));
    if (next === null) return ids;
    cursor = next;
  }
}

async function timeline(id: string): Promise<string> {
  const { outcome, events } = (await control.history.message(id))!.recipients[0]!;
  return `${outcome}: ${events.map(({ type }) => type).join(' ')}`;
}

async function openWebhook(senderCount: number, monotonic = clock.monotonic) {
  const receiver = await WebhookReceiver.start();
  const target = { url: receiver.url, key: WEBHOOK_KEY, events: ['delivered'] as const };
  const fastClock = {
    ...clock,
    monotonic,
    after: (ms: number, run: () => void) => clock.after(ms < 10_000 ? ms / 20 : ms, run),
  };
  const options = {
    store,
    namespace,
    leaseMs: 30_000,
    historyMaxBytes: 1e9,
    clock: fastClock,
    log,
    random: () => 0,
    onRequest() {},
  };
  const senders = Array.from({ length: senderCount }, () => new WebhookSender(target, options));
  onTestFinished(async () => {
    await Promise.all(senders.map((sender) => sender.stop()));
    receiver.close();
  });
  return { receiver, senders };
}

async function startWebhook(senderCount = 1, monotonic = clock.monotonic) {
  const { receiver, senders } = await openWebhook(senderCount, monotonic);
  for (const sender of senders) sender.start();
  await eventually(
    'the webhook exists',
    async () => (await store.command('hlen', historyKeys(namespace).state)) === 1,
  );
  return { receiver, sender: senders[0]! };
}

for (const { name, start, isMissing } of STORES) {
  describe.skipIf(isMissing)(`the history on ${name}`, () => {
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
      control = new QueueControl(store, namespace, clock);
    });

    it('records nothing for a repeated step, a replayed message or a lost lease', async () => {
      const run = store.script.bind(store);
      vi.spyOn(store, 'script').mockImplementation((...args) =>
        run(...args).then(() => run(...args)),
      );
      const { queue, commit, lease } = openQueue();
      await commit(1, 'once');
      await commit(2, 'once');
      await commit(3);
      const lost = await lease();
      const other = await lease();
      const [lostEvent, otherEvent] = [lost, other].map(({ id }) =>
        eventOf('delivered', Number(id[1])),
      );
      await queue.jobs.release(lost);
      const current = await lease();
      const acks = [queue.ack(lost, null, [lostEvent!]), queue.ack(other, null, [otherEvent!])];
      expect(await Promise.all(acks)).toEqual([false, true]);
      expect(
        await queue.fail(lost, { reason: '', recipients: [], bounce: null }, [lostEvent!]),
      ).toBe(false);
      expect(await timeline(lost.id)).toBe('pending: accepted');
      await queue.ack(current, null, [lostEvent!]);
      expect(await timeline(lost.id)).toBe('delivered: accepted delivered');
      expect(await eventCount()).toBe(4);
    });

    it("records an operator's changes once, and only if they took effect", async () => {
      const { queue, commit, lease } = openQueue();
      await commit(1);
      for (const change of ['release', 'hold', 'hold'] as const)
        await control.change(change, ['m1']);
      expect(await timeline('m1')).toBe('held: accepted held');
      await control.change('release', ['m1']);
      const job = await lease();
      expect(await control.change('delete', ['m1'])).toEqual([false]);
      await control.erase(['m1', 'm1']);
      await queue.ack(job, null, [eventOf('delivered', 1)]);
      expect(await timeline('m1')).toBe('deleted: accepted held released deleted');
      await commit(2);
      await queue.fail(await lease(), { reason: '', recipients: [], bounce: null }, [
        eventOf('bounced', 2),
      ]);
      expect(await control.change('delete', ['m2'])).toEqual([true]);
      expect(await eventCount()).toBe(6);
    });

    it('deletes a message that cannot be read, and records the rest of its batch', async () => {
      const { commit } = openQueue();
      await commit(1, undefined, 'x'.repeat(2_000));
      await commit(2);
      const run = store.command.bind(store);
      vi.spyOn(store, 'command').mockImplementation((command, ...args) =>
        command === 'getrange'
          ? Promise.reject(new ReplyError('ERR unreadable'))
          : run(command, ...args),
      );
      expect(await control.change('delete', ['m1', 'm2'])).toEqual([true, true]);
      expect(await timeline('m1')).toBe('unrecorded: accepted');
      expect(await timeline('m2')).toBe('deleted: accepted deleted');
    });

    it('keeps the subject out of the payload that deferrals rewrite', async () => {
      const { commit, lease } = openQueue();
      await commit(1);
      expect(JSON.stringify((await lease()).payload)).not.toContain('Invoice');
      expect(await control.history.message('m1')).toMatchObject({ subject: 'Invoice' });
    });

    it('stores nothing while it is turned off', async () => {
      const recorder = openRecorder({ historyEnabled: false });
      await openQueue(recorder).commit(1);
      await control.change('delete', ['m1']);
      recorder.append(eventsOf('refused', 1));
      await recorder.stop();
      expect(await store.command('keys', `${namespace}*history*`)).toEqual([]);
    });

    it('queues and acknowledges mail for a user without stream commands, and counts the gap', async () => {
      await store.command('acl', 'setuser', 'old', 'on', '>secret', '~*', '+@all', '-@stream');
      const limited = await connectStore(urlOf(server).replace('//', '//old:secret@'), {
        commandTimeoutMs: 30_000,
      });
      onTestFinished(() => limited.close());
      const recorder = openRecorder({}, limited);
      const { queue, commit, lease } = openQueue(recorder, limited);
      await commit(1);
      expect(await queue.ack(await lease(), null, [eventOf('delivered', 1)])).toBe(true);
      expect(await recorder.unrecorded()).toBe(2);
      await recorder.maintain();
      expect(recorder.problem).toContain('NOPERM');
    });

    it('finds and counts the same messages before and after nodes race to index them', async () => {
      const firstTime = Date.now() - 600_000;
      await write(
        [...eventsOf('accepted', 400), ...eventsOf('delivered', 398), eventOf('bounced', 398)],
        firstTime,
      );
      const check = async (): Promise<void> => {
        expect(await find({ to: 'user7@EXAMPLE.net' }, 1)).toEqual(['m307', 'm207', 'm107', 'm7']);
        expect(await find({ to: 'user7@example.net', from: '@sender1.test' })).toEqual([
          'm307',
          'm7',
        ]);
        expect(await find({ messageId: '<12@app.test>' })).toEqual(['m12']);
        expect(await find({ id: 'm12.2' })).toEqual(['m12']);
        expect(await find({ domain: 'sender0.test' }, 50)).toHaveLength(134);
        expect(await find({ outcomes: ['bounced', 'unrecorded', 'pending'] })).toEqual([
          'm398',
          'm399',
        ]);
        expect(await find({ since: firstTime + 127, until: firstTime + 128 })).toEqual([
          'm128',
          'm127',
        ]);
        const { buckets } = await control.history.counts(168);
        const types = ['accepted', 'delivered', 'bounced'] as const;
        expect(types.map((type) => buckets.reduce((sum, each) => sum + each[type], 0))).toEqual([
          400, 398, 1,
        ]);
      };
      await check();
      await Promise.all([openRecorder().maintain(), openRecorder().maintain()]);
      await check();
      const commands = vi.spyOn(store, 'command');
      await find({ id: 'm12' });
      // The unindexed end, the message's two segments, and the oldest event.
      expect(
        commands.mock.calls.filter(([, key]) => key === historyKeys(namespace).events),
      ).toHaveLength(4);
    });

    it('finds a login or a local part by the index, and also in segments of 0.11.0', async () => {
      await write([{ ...eventOf('delivered', 0), user: 'Shop' }, ...eventsOf('delivered', 639, 1)]);
      await openRecorder().maintain();
      const { index, events } = historyKeys(namespace);
      const commands = vi.spyOn(store, 'command');
      expect(await find({ login: 'shop' })).toEqual(['m0']);
      // The unindexed end, the message's segment, and the oldest event.
      expect(commands.mock.calls.filter(([, key]) => key === events).length).toBeLessThan(5);
      const ofUser7 = await find({ to: 'user7@example.net' });
      expect(ofUser7).toHaveLength(7);
      expect(await find({ to: 'user7' })).toEqual(ofUser7);
      const segments = await readAfter(store, index, BEFORE_ALL, 10);
      await store.command('del', index);
      for (const { id, text } of segments) {
        const hashes = buildSegment([{ id, text }], [{ ...eventOf('delivered', 0), id, at: 0 }], 0);
        const old = `${text.split(' ', 3).join(' ')} ${hashes.hashes.toString('base64')}`;
        await store.command('xadd', index, id, 'segment', old);
      }
      expect([await find({ login: 'shop' }), await find({ login: '' })]).toEqual([['m0'], []]);
      expect(await find({ to: 'User7@' })).toEqual(ofUser7);
    });

    it('finds a local part with a dot, with or without its @', async () => {
      const carol = { ...eventOf('delivered', 0), to: 'Carol.Smith+news@example.org' };
      await write([carol, eventOf('delivered', 1)]);
      for (const to of ['carol.smith+news', 'carol.smith+news@', 'example.org'])
        expect(await find({ to })).toEqual(['m0']);
    });

    it('keeps a message on its page when it gets a new event between pages', async () => {
      await write(eventsOf('accepted', 2));
      const { next } = await control.history.search({}, 1);
      await write([eventOf('delivered', 0)]);
      expect(await control.history.search({}, 1, next!)).toMatchObject({
        messages: [{ id: 'm0', recipients: [{ outcome: 'delivered' }] }],
        next: null,
      });
    });

    it('ends a page when its budget is spent, and continues from the cursor', async () => {
      await write(eventsOf('delivered', 1_100));
      expect((await control.history.search({}, 5_000)).messages).toHaveLength(1_000);
      expect(await find({}, 5_000)).toEqual(
        eventsOf('delivered', 1_100)
          .map(({ queueId }) => queueId)
          .reverse(),
      );
    });

    it('reads each segment once for all pages, and asks the queue about many messages at once', async () => {
      const { commit } = openQueue();
      await Promise.all(Array.from({ length: 1_500 }, (_, at) => commit(at)));
      await write([...eventsOf('deferred', 500), ...eventsOf('delivered', 1_200, 1_500)]);
      await openRecorder().maintain();
      const commands = vi.spyOn(store, 'command');
      const outcomes: string[] = [];
      for await (const { messages } of control.history.pages({}, 2_699)) {
        outcomes.push(...messages.map(({ recipients }) => recipients[0]!.outcome));
      }
      const expected = { delivered: 1_200, deferred: 500, pending: 999 };
      expect(outcomes).toEqual(
        Object.entries(expected).flatMap(([outcome, count]) => Array(count).fill(outcome)),
      );
      const readsOf = (key: string) => commands.mock.calls.filter((call) => call[1] === key).length;
      // 25 segments, the unindexed end, and the oldest event for each of three pages.
      expect(readsOf(historyKeys(namespace).events)).toBe(29);
      expect(readsOf(historyKeys(namespace).index)).toBe(1);
      expect(commands.mock.calls.length).toBeLessThan(100);
    });

    it('reads the index only back to the acceptance of the messages on a page', async () => {
      const { index } = historyKeys(namespace);
      const old = { ...eventOf('accepted', 0), id: '1-0', at: 1 };
      await write([eventOf('accepted', 0)], 1);
      const segmentAt = (id: string, events: MailEvent[]) => {
        const text = encodeSegment(buildSegment([{ id, text: '' }], events, 0));
        return store.command('xadd', index, id, 'segment', text);
      };
      await segmentAt('1-0', [old]);
      await Promise.all(Array.from({ length: 600 }, (_, at) => segmentAt(`${at + 2}-0`, [])));
      await write([...eventsOf('accepted', 2, 1), ...eventsOf('delivered', 2, 1)]);
      const commands = vi.spyOn(store, 'command');
      expect((await control.history.search({}, 1)).messages).toMatchObject([{ id: 'm2' }]);
      expect(commands.mock.calls.filter(([, key]) => key === index)).toHaveLength(1);
      await write([eventOf('delivered', 0)]);
      expect(await timeline('m0')).toBe('delivered: accepted delivered');
    });

    it('trims by age and by size, and bounds refusals separately', async () => {
      await write(eventsOf('delivered', 200), Date.now() - 2 * DAY_MS);
      await write(eventsOf('delivered', 1_080, 200), Date.now() - 10_000);
      const recorder = openRecorder();
      for (let batch = 0; batch < 6; batch += 1) {
        recorder.append(eventsOf('refused', 201));
        await recorder.flush();
      }
      await recorder.maintain();
      expect([await eventCount(), await recorder.unrecorded()]).toEqual([1_080, 6]);
      await openRecorder({ historyMaxBytes: 50_000 }).maintain();
      expect(await eventCount()).toBe(256);
      expect(await store.command('xlen', historyKeys(namespace).index)).toBe(2);
      expect(await find({}, 300)).toHaveLength(REFUSALS_MAX + 256);
    });

    it('takes less than 1 KB per message, and about as much as it estimates', async () => {
      await write(Array.from({ length: 640 }, (_, at) => typicalEvents(at)).flat());
      const recorder = openRecorder();
      await recorder.maintain();
      let bytes = 0;
      for (const key of Object.values(historyKeys(namespace))) {
        bytes += Number(await store.command('memory', 'usage', key, 'samples', 0));
      }
      expect(bytes / 640).toBeLessThan(1_024);
      expect(Math.abs((await recorder.bytes()) / bytes - 1)).toBeLessThan(0.2);
    });

    it('gives up old events instead of refusing mail in a full store', async () => {
      const reply = 'x'.repeat(500);
      await write(
        eventsOf('delivered', 3_000, 10).map((event) => ({ ...event, reply, server: reply })),
      );
      await openRecorder().maintain();
      const used = parseInfo(await store.command('info', 'memory')).used_memory;
      onTestFinished(async () => void (await store.command('config', 'set', 'maxmemory', 0)));
      await store.command('config', 'set', 'maxmemory', Number(used) - 1_500_000);
      await expect(store.command('set', 'other', 'x')).rejects.toThrow('OOM');
      expect(await openQueue().commit(1)).toBe('m1');
      expect([await find({ id: 'm10' }), await find({ id: 'm3009' })]).toEqual([[], ['m3009']]);
    });

    it('sends each new event to a webhook once, from any number of nodes', async () => {
      await write(eventsOf('delivered', 3, 900), Date.now() - 600_000);
      const { receiver, sender } = await startWebhook(3);
      await write([...eventsOf('accepted', 600), ...eventsOf('delivered', 40)]);
      await eventually(
        'all are sent',
        async () => receiver.events.size >= 40 && (await sender.status()).lagMs === 0,
      );
      expect(receiver.requests).toHaveLength(40);
      await new HistoryUpkeep(store, namespace).trim(0, -DAY_MS);
      expect(await sender.status()).toEqual({ dropped: 0, lagMs: 0 });
    });

    it('retries a redirected event under the same ID, without holding up the others', async () => {
      const { receiver } = await startWebhook();
      receiver.statusOf = ({ queueId }) => (queueId === 'm0' ? 307 : 200);
      await write(eventsOf('delivered', 40));
      await eventually('the others arrive', () => receiver.events.size === 39);
      receiver.statusOf = () => 200;
      await eventually('the retry arrives', () => receiver.events.size === 40);
      expect(new Set(receiver.requests.map(({ id, path }) => id + path)).size).toBe(40);
    });

    it('pauses failing retries without store writes, until a new event succeeds', async () => {
      const firstTime = Date.now() - 600_000;
      await write(eventsOf('delivered', 40), firstTime);
      const { receiver } = await startWebhook(1, () => 0);
      receiver.statusOf = () => 503;
      const { state } = historyKeys(namespace);
      const [field] = (await store.command('hkeys', state)) as [string];
      const retries = Array.from({ length: 40 }, (_, at) => ({
        id: `${firstTime + at}-0`,
        delayMs: 0,
        dueAt: 0,
      }));
      const progress = { cursor: retries.at(-1)!.id, position: 40, dropped: 0, retries };
      const scripts = vi.spyOn(store, 'script');
      await store.command('hset', state, field, JSON.stringify(progress));
      const commands = vi.spyOn(store, 'command');
      await eventually(
        'several rounds pass',
        () => commands.mock.calls.filter(([command]) => command === 'hmget').length > 4,
      );
      expect(scripts.mock.calls.map(([script]) => script.name)).toEqual([
        'webhook_lease',
        'webhook_save',
      ]);
      receiver.statusOf = () => 200;
      await write([eventOf('delivered', 40)]);
      await eventually('all events arrive', () => receiver.events.size === 41);
    });

    it('reports the lag of a webhook that is not registered in the store', async () => {
      let elapsedMs = 0;
      const { senders } = await openWebhook(1, () => elapsedMs);
      elapsedMs = DAY_MS;
      expect(await senders[0]!.status()).toEqual({ dropped: 0, lagMs: DAY_MS });
    });

    it('counts the events that are trimmed while an endpoint is dead', async () => {
      const { receiver, sender } = await startWebhook();
      receiver.statusOf = ({ queueId }) => (queueId === 'm1000' ? 200 : 503);
      await write(eventsOf('delivered', 700));
      await eventually('a request fails', () => receiver.requests.length > 0);
      await new HistoryUpkeep(store, namespace).trim(0, -DAY_MS);
      expect((await sender.status()).dropped).toBe(700);
      await write([eventOf('delivered', 1_000)]);
      await eventually('a later event arrives', () => receiver.events.size === 1);
      expect((await sender.status()).dropped).toBe(700);
    });
  });
}

it('lets the SMTP reply proceed if an immediate write fails', async () => {
  const command = vi.fn(() => Promise.reject(new Error('OOM')));
  const recorder = new HistoryRecorder({
    store: { ...store, command },
    namespace: 'unused:',
    settings: () => ({ historyEnabled: true, historyMaxAgeMs: DAY_MS, historyMaxBytes: 1e9 }),
    clock,
    log,
  });
  await recorder.write([eventOf('discarded', 1)]);
  expect(command).toHaveBeenCalledOnce();
});
