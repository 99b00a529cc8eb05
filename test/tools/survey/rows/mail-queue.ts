// Rows on a mail queue with many logins and destinations. Most mail is deferred, and 5% has failed.

import { strict as assert } from 'node:assert';
import { countText } from '../../../../src/base/text/quantities.js';
import type { Job } from '../../../../src/client/jobs/job.js';
import { HistoryRecorder } from '../../../../src/mail/history/recorder.js';
import { baseEvent } from '../../../../src/mail/queue/entry-events.js';
import { MailQueue, newQueueId } from '../../../../src/mail/queue/queue.js';
import { QueueControl } from '../../../../src/mail/queue/queue-control.js';
import { silentLogger as log } from '../../../../src/observe/logger.js';
import { systemClock as clock } from '../../../../src/platform/time/clock.js';
import { largeMessage } from '../../../e2e/smtp/client.js';
import { run } from '../../../harness/programs.js';
import {
  assertIncludes,
  CLI,
  cliRow,
  gatewayRow,
  NAMESPACE,
  nodeRow,
  openStore,
  startNode,
} from '../mail-site.js';
import { dataSet } from '../row.js';
import type { Site } from '../site.js';

const DAY_MS = 86_400_000;
const BODY = Buffer.from(largeMessage(3_000));
const LARGE_LOGINS = ['shop', 'news', 'forum', 'billing', 'alerts'];

/** Each large login has a tenth of the mail. `alerts` has the failed messages, half of its own. */
function factsOf(number: number) {
  const user = LARGE_LOGINS[number % 10] ?? `tenant${number % 997}`;
  const domain = number % 3 === 0 ? 'provider.example.net' : `d${number % 2_003}.example.net`;
  const to = [`customer.${number}@${domain}`];
  return {
    envelope: { from: `mail@${user}.example.org`, to, eightBit: false, smtpUtf8: false },
    sizeBytes: BODY.length,
    receivedAt: Date.now(),
    node: 'mail-node-1',
    clientIp: '192.0.2.100',
    helo: 'app.example.org',
    user,
    messageId: `${number}@app.example.org`,
    isOwn: true,
  };
}

async function refuse(queue: MailQueue, job: Job): Promise<void> {
  const { facts } = queue.message(job);
  const to = facts.envelope.to[0]!;
  const isFailed = Number.parseInt(facts.messageId!, 10) % 20 === 4;
  const reason = isFailed ? '550 5.7.1 Blocked' : '451 4.7.1 Try again later';
  const event = {
    ...baseEvent(isFailed ? 'bounced' : 'deferred', job.id, facts, to),
    reply: reason,
  };
  if (!isFailed) {
    await queue.retry(job, facts, DAY_MS, { reason, recipients: [], bounce: null }, [event]);
    return;
  }
  const envelope = JSON.stringify(facts.envelope);
  const id = newQueueId(Date.now());
  await queue.keep(job, [{ id, offset: 0, envelope, bounce: '', state: 'no bounce' }]);
  await queue.fail(job, { reason, recipients: [{ to, code: 550, reason }], bounce: null }, [event]);
}

async function fill(site: Site) {
  const store = await openStore(site);
  const settings = () => ({ historyEnabled: true, historyMaxAgeMs: DAY_MS, historyMaxBytes: 1e9 });
  const history = new HistoryRecorder({ store, namespace: NAMESPACE, settings, clock, log });
  const queue = new MailQueue(store, NAMESPACE, {
    destinationOf: (to) => to.split('@')[1]!,
    commitTimeoutMs: 60_000,
    orphanTtlMs: DAY_MS,
    failedRetentionMs: DAY_MS,
    onDamage() {},
    history,
  });
  await site.inBatches(
    async (numbers) => {
      await Promise.all(numbers.map((n) => queue.commit(newQueueId(Date.now()), factsOf(n), BODY)));
      for (let left = numbers.length; left > 0;) {
        const jobs = await queue.jobs.lease({ max: left });
        await Promise.all(jobs.map((job) => refuse(queue, job)));
        left -= jobs.length;
      }
    },
    site.size,
    500,
  );
  await history.maintain();
  queue.close();
  return { control: new QueueControl(store, NAMESPACE, clock), node: await startNode(site) };
}

const total = (size: number): string => `"total":${size * 0.95}`;
const tenth = (size: number): string => `${countText(size / 10)} message`;

const queue = dataSet({
  unit: 'queued messages',
  size: 100,
  prepare: fill,
  rows: [
    cliRow('queue list', (size) => `${countText(size * 0.95)} deferred`),
    cliRow('queue list --json --login shop', (size) => `"total":${size / 10}`),
    cliRow('queue summary', () => 'provider.example.net'),
    cliRow('queue destinations', () => 'provider.example.net'),
    cliRow('queue history --json --outcome deferred --limit 10000', () => '"next":null'),
    {
      interface: 'CLI',
      feature: 'mail doctor',
      async call({ url }) {
        // Its exit status depends on what it finds.
        const { output } = await run(CLI, ['doctor', '--json'], { env: { VALKEY_URL: url } });
        assertIncludes(output, 'findings');
      },
    },
    gatewayRow('HTTP', 'queue?limit=10000', total),
    gatewayRow('HTTP', 'summary', () => 'provider.example.net'),
    gatewayRow('dashboard', 'queue?scan=5000', total),
    gatewayRow('dashboard', 'queue?scan=5000&login=shop', () => 'mail@shop'),
    gatewayRow('dashboard', 'ids', () => '"ids":["'),
    gatewayRow('dashboard', 'destinations', () => 'provider.example.net'),
    gatewayRow('dashboard', 'history?outcome=deferred', () => 'Try again later'),
    nodeRow('GET /queue/messages?limit=10000', total),
    nodeRow('GET /queue/summary', () => 'provider.example.net'),
    nodeRow('GET /queue/destinations', () => 'provider.example.net'),
    nodeRow('GET /queue/history?limit=500', () => 'Try again later'),
    nodeRow('GET /metrics', () => '# TYPE'),
    cliRow('queue retry --login shop', tenth),
    cliRow('queue flush --login news', tenth),
    cliRow('queue resend --login alerts', (size) => `${countText(size / 20)} messages resent`),
    {
      interface: 'HTTP',
      feature: 'mail/queue/delete/by-login',
      async call(site) {
        const body = await site.http('POST', '/v1/mail/queue/delete/by-login', { login: 'forum' });
        assert.deepEqual(body, { changed: site.size / 10 });
      },
    },
    cliRow('queue flush', () => 'messages to be delivered now'),
    cliRow('queue hold --all', () => 'messages on hold'),
    {
      ...cliRow('queue release --all', () => 'messages released'),
      before: (_, { control }) => control.changeAll('hold', {}),
    },
    // A purge waits 13 s for running nodes to save their counts.
    {
      ...cliRow('smtp logins remove billing --purge', tenth),
      before: (_, { node }) => node.stop(),
    },
    cliRow('queue delete --all', () => 'messages deleted'),
  ],
});

export const MAIL_QUEUE = [queue];
