// Rows on a mail history of six days. One message in 20 is deferred first, and one in 50 bounces.

import { strict as assert } from 'node:assert';
import { encodeEvent } from '../../../../src/mail/history/events.js';
import type { HistoryPage, MailEventData } from '../../../../src/mail/history/history-types.js';
import { historyKeys } from '../../../../src/mail/history/streams.js';
import { HistoryUpkeep } from '../../../../src/mail/history/upkeep.js';
import { WebhookProgressStore } from '../../../../src/mail/history/webhook-progress.js';
import { WebhookSender } from '../../../../src/mail/history/webhook-sender.js';
import { silentLogger } from '../../../../src/observe/logger.js';
import { systemClock } from '../../../../src/platform/time/clock.js';
import { typicalEvents } from '../../../harness/mail-events.js';
import { eventually } from '../../../harness/waiting.js';
import { WEBHOOK_KEY, WebhookReceiver } from '../../../harness/webhook-receiver.js';
import { cliRow, gatewayRow, NAMESPACE, openStore } from '../mail-site.js';
import { dataSet, type Row, type Volume } from '../row.js';
import type { Site } from '../site.js';

const SPAN_MS = 6 * 86_400_000;
const OLDEST_ID = typicalEvents(0)[0]!.queueId;

function volume(size: number): Volume {
  return { items: 2 * size, bytes: 700 * size };
}

/** A third of the mail is from one login, and the rest from hundreds. */
function eventsOf(number: number): MailEventData[] {
  const user = number % 3 === 0 ? 'shop' : `tenant${number % 500}`;
  const [accepted, delivered] = typicalEvents(number).map((event) => ({ ...event, user }));
  if (number % 50 === 0) return [accepted!, { ...delivered!, type: 'bounced', reply: '550 No' }];
  if (number % 20 !== 1) return [accepted!, delivered!];
  return [accepted!, { ...delivered!, type: 'deferred', reply: '451 Later' }, delivered!];
}

async function fill(site: Site) {
  const store = await openStore(site);
  const stepMs = Math.floor(SPAN_MS / site.size);
  const startAt = Date.now() - SPAN_MS;
  const upkeep = new HistoryUpkeep(store, NAMESPACE);
  await site.inBatches(async (numbers) => {
    // A retry comes much later, at the end of the batch.
    const own = numbers.map(eventsOf);
    const events = [
      ...own.flatMap((one) => one.slice(0, 2)),
      ...own.flatMap((one) => one.slice(2)),
    ];
    const pipeline = site.redis.pipeline();
    for (const [at, event] of events.entries()) {
      const time = startAt + Math.floor(stepMs * (numbers[0]! + at / 3));
      pipeline.xadd(historyKeys(NAMESPACE).events, `${time}-0`, 'event', encodeEvent(event));
    }
    await pipeline.exec();
    for (let hasMore = true; hasMore;) hasMore = await upkeep.index();
  });
  const receiver = await WebhookReceiver.start();
  site.defer(() => receiver.close());
  return { store, receiver };
}

function exportRow(filter: string, count: (size: number) => number): Row<unknown> {
  const command = `queue history --json ${filter}`.trim();
  return {
    interface: 'CLI',
    feature: `mail ${command}`,
    volume,
    async call(site) {
      const output = await site.cli([...command.split(' '), '--limit', String(site.size)]);
      return () => assert.equal(JSON.parse(output).messages.length, count(site.size));
    },
  };
}

const history = dataSet({
  unit: 'sent messages',
  size: 300,
  prepare: fill,
  rows: [
    exportRow('', (size) => size),
    exportRow('--login shop', (size) => size / 3),
    exportRow('--outcome bounced', (size) => size / 50),
    exportRow('--domain example.net --since 7d', (size) => size),
    cliRow('queue history --to customer.7@example.net', () => 'delivered'),
    cliRow(`queue show ${OLDEST_ID}`, () => 'bounced'),
    {
      interface: 'CLI',
      feature: 'mail queue history --follow --since',
      volume,
      async call(site) {
        const flags = ['--follow', '--since', '7d', '--limit', String(2 * site.size)];
        const output = await site.cli(['queue', 'history', '--json', ...flags]);
        return () => assert.equal(output.trim().split('\n').length, 2 * site.size);
      },
    },
    {
      interface: 'HTTP',
      feature: 'mail/history, all pages',
      volume,
      async call(site) {
        let count = 0;
        for (let cursor: string | null = ''; cursor !== null;) {
          const path: string = `/v1/mail/history?limit=500${cursor && `&cursor=${cursor}`}`;
          const page = await site.http<HistoryPage>('GET', path);
          count += page.messages.length;
          cursor = page.next;
        }
        assert.equal(count, site.size);
      },
    },
    gatewayRow('dashboard', 'history', () => 'delivered'),
    gatewayRow('dashboard', 'history?outcome=bounced', () => 'bounced'),
    gatewayRow('dashboard', 'history?outcome=pending', () => '"messages":[]'),
    gatewayRow('dashboard', `history/${OLDEST_ID}`, () => 'bounced'),
    gatewayRow('dashboard', 'activity?hours=168', () => 'buckets'),
    {
      interface: 'HTTP',
      feature: 'mail webhook catches up on bounces',
      volume,
      before: (_, { store, receiver }) =>
        new WebhookProgressStore(store, NAMESPACE, receiver.url).create(() => 2 * SPAN_MS),
      async call({ size }, { store, receiver }) {
        const target = { url: receiver.url, key: WEBHOOK_KEY, events: ['bounced'] as const };
        const sender = new WebhookSender(target, {
          store,
          namespace: NAMESPACE,
          leaseMs: 30_000,
          historyMaxBytes: 1e9,
          clock: systemClock,
          log: silentLogger,
          random: Math.random,
          onRequest() {},
        });
        sender.start();
        await eventually('all bounces arrive', () => receiver.events.size === size / 50, 60_000);
        return () => sender.stop();
      },
    },
  ],
});

export const MAIL_HISTORY = [history];
