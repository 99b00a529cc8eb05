// `npm run tool -- picture [FOLDER]`: takes the manual's dashboard screenshot, of three nodes after
// a minute under load. FOLDER receives screenshots of every view, wide and narrow.

import { join } from 'node:path';
import { Redis } from 'ioredis';
import type { Page } from 'playwright-core';
import { sendOne } from '../../e2e/smtp/client.js';
import { refuse, startSink } from '../../e2e/smtp/next-hop.js';
import { startNode } from '../../e2e/smtp/node.js';
import { navigate, openBrowser, openPage, visitAllSections } from '../../harness/browser.js';
import { Cluster } from '../../harness/cluster.js';
import { FREE_HTTP_PORT, httpPort } from '../../harness/http-api.js';
import { REPOSITORY } from '../../harness/repository.js';
import { temporaryDirectory } from '../../harness/temporary-directory.js';
import { sleep } from '../../harness/waiting.js';

const WIDE = { width: 1360, height: 800 };
const NARROW = { width: 390, height: 844 };
const FILE = join(REPOSITORY, 'docs/dashboard.png');
const SECONDS = 60;
const TURN_MS = 250;

async function load(port: number, until: AbortSignal): Promise<void> {
  const client = new Redis(port, '127.0.0.1');
  for (let turn = 0; !until.aborted; turn++) {
    const width = 60 + 30 * Math.sin(turn / 30 + port);
    const keys = Array.from({ length: width }, (_, i) => `session:${turn}:${i}`);
    await Promise.all(keys.map((key) => client.set(key, 'x'.repeat(200), 'EX', 3600)));
    await Promise.all([...keys, ...keys, ...keys].map((key) => client.get(key)));
    await sleep(TURN_MS);
  }
  client.disconnect();
}

/** Three queues; the jobs of one fail. */
async function work(page: string, until: AbortSignal): Promise<void> {
  const post = async (path: string, body: object): Promise<unknown> => {
    const answer = await fetch(`${page}v1/${path}`, { method: 'POST', body: JSON.stringify(body) });
    return answer.json();
  };
  for (let turn = 0; !until.aborted; turn++) {
    for (const queue of ['emails', 'invoices', 'webhooks']) {
      const jobs = Array.from({ length: 6 }, () => ({ payload: { turn }, max_retries: 1 }));
      await post(`queues/${queue}/enqueue_batch`, { jobs });
      const leased = (await post(`queues/${queue}/lease`, { max_jobs: 5 })) as {
        jobs: readonly { id: string; lease_id: string }[];
      };
      const fails = queue === 'webhooks' && turn % 40 === 0;
      for (const { id, lease_id } of leased.jobs) {
        const { message: reason, stack } = new Error('the endpoint answered 503');
        if (fails) await post('nack', { job_id: id, lease_id, reason, stack });
        else await post('ack', { job_id: id, lease_id });
      }
    }
    await sleep(10 * TURN_MS);
  }
}

/** Sends mail for two domains. */
async function sendMail(port: number): Promise<void> {
  for (let at = 0; at < 7; at++) {
    const to = [
      `${['ann', 'bob', 'eve'][at % 3]}@${at % 2 === 0 ? 'example.net' : 'shop.example'}`,
    ];
    await sendOne(port, { from: 'news@example.org', to });
    await sleep(at * 300);
  }
}

async function captureAllViews(page: Page, folder: string): Promise<void> {
  const capture = async (title: string): Promise<void> => {
    for (const [size, colorScheme] of [
      [NARROW, 'dark'],
      [WIDE, 'light'],
    ] as const) {
      await page.setViewportSize(size);
      await page.emulateMedia({ colorScheme });
      await sleep(TURN_MS);
      await page.screenshot({ path: join(folder, `${size.width} ${title}.png`) });
    }
  };
  for await (const title of visitAllSections(page)) {
    await capture(title);
    const [item] = await page.locator('tbody a').all();
    if (item === undefined) continue;
    await item.click();
    await sleep(1000);
    await capture(`${title} item`);
    await page.keyboard.press('Escape');
  }
  await navigate(page, 'Overview');
  await cluster.daemons[2]!.kill();
  await page.getByText('node-3: does not answer').waitFor();
  await capture('Overview failure');
}

const [folder] = process.argv.slice(2);
const all = [1, 2, 3];
const backups = temporaryDirectory();
const cluster = await Cluster.prepare([all, all, all], (node) => [
  FREE_HTTP_PORT,
  `-availability-zone=eu-west-1${'abc'[node]}`,
  `-backup-to=${backups}`,
  '-maxmemory=64mb',
]);
const browser = await openBrowser();
const sink = await startSink({
  rcpt: (to) => {
    if (to.startsWith('ann@')) refuse(550, '5.1.1 No such mailbox');
    if (to.startsWith('bob@')) refuse(452, '4.2.2 Mailbox is full');
  },
});
const done = new AbortController();
try {
  await cluster.startAll();
  await cluster.ready();
  const storeUrl = `valkey://127.0.0.1:${cluster.ports[0]}`;
  const mail = await startNode({ id: 'smtp-1', storeUrl, nextHopPort: sink.port });
  const address = `http://127.0.0.1:${httpPort(cluster.daemons[0]!)}/`;
  const { page } = await openPage(browser, address, { viewport: WIDE });
  const loads = [
    load(cluster.ports[0]!, done.signal),
    work(address, done.signal),
    sendMail(mail.smtpPort),
  ];
  await sleep(SECONDS * 1000);
  await page.screenshot({ path: FILE });
  done.abort();
  await Promise.all(loads);
  if (folder !== undefined) await captureAllViews(page, folder);
  await mail.stop();
  process.stdout.write(`${FILE}\n`);
} finally {
  done.abort();
  await browser.close();
  await cluster.stop();
  await sink.close();
}
