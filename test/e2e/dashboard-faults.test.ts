// Exercises every dashboard panel and action under load: on a healthy cluster, while a mail node
// crashes, and while the page's store node crashes. It takes minutes, so only `npm run tool --
// dashboard` runs it.

import type { ChildProcess } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Browser, Locator, Page } from 'playwright-core';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import {
  HAS_BROWSER,
  type MonitoredPage,
  navigate,
  openBrowser,
  openPage,
} from '../harness/browser.js';
import { Cluster } from '../harness/cluster.js';
import type { Daemon } from '../harness/daemon.js';
import { http, httpPort } from '../harness/http-api.js';
import { freePorts } from '../harness/ports.js';
import { temporaryDirectory } from '../harness/temporary-directory.js';
import { eventually, sleep } from '../harness/waiting.js';
import { sendOne } from './smtp/client.js';
import { endProcess, registeredPorts, spawnNode, testYaml } from './smtp/node.js';

const isEnabled = process.env.HELIOS_TEST_DASHBOARD === 'all' && HAS_BROWSER;

/** An election, or an attempt whose reply was lost, has already had the intended effect. */
const ALREADY_DONE = /is the leader already|there is no queue/;

interface Step {
  readonly name: string;
  /** `dying` is the store node that is killed during the action, so it must not be queried. */
  readonly run: (page: Page, dying?: string) => Promise<void>;
}

const button = (page: Page, name: string | RegExp): Locator =>
  page.getByRole('button', { name, exact: typeof name === 'string' }).first();

/**
 * Fills in the dialog and clicks the button `verb`. Retries as an operator would, because during a
 * failover the dialog may report an unknown outcome or no leader.
 */
async function confirm(page: Page, verb: string, fields: Readonly<Record<string, string>> = {}) {
  const dialog = page.getByRole('dialog').last();
  for (const [label, value] of Object.entries(fields)) await dialog.getByLabel(label).fill(value);
  const title = await dialog.getByRole('heading').textContent();
  await eventually(`"${title}" is done`, async () => {
    const open = page.getByRole('dialog', { name: title! });
    if ((await open.count()) === 0) return true;
    const notice = await open.locator('[role=alert]').textContent({ timeout: 1000 });
    if (ALREADY_DONE.test(notice ?? '')) await button(page, 'Cancel').click();
    const confirmButton = open.getByRole('button', { name: verb, exact: true });
    // The dialog may close at any moment.
    if (await confirmButton.isEnabled({ timeout: 1000 }).catch(() => false))
      await confirmButton.click({ timeout: 5000 }).catch(() => {});
    await sleep(300);
    if ((await open.count()) > 0) throw new Error(`the dialog says: ${notice}`);
    return true;
  });
}

async function applyToAllJobs(page: Page, tab: RegExp, verb: string, fields = {}): Promise<void> {
  await button(page, tab).click();
  await button(page, `${verb} all`).click();
  await confirm(page, verb, fields);
}

const STEPS: readonly Step[] = [
  {
    name: 'retries, holds, releases and deletes mail',
    run: async (page) => {
      await navigate(page, 'Mail', 'Queue');
      const panel = page.locator('#mail-queue');
      for (const [tab, verb] of [
        ...([
          ['Deferred', 'Retry'],
          ['Deferred', 'Hold'],
          ['On hold', 'Release'],
        ] as const),
        ...([
          ['Waiting', 'Hold'],
          ['On hold', 'Delete'],
        ] as const),
      ]) {
        const chosen = panel.getByRole('button', { name: new RegExp(`^${tab} [1-9]`) });
        await chosen.click();
        await panel.getByRole('button', { name: `${verb} all` }).click();
        await confirm(page, verb);
      }
    },
  },
  {
    name: 'finds mail by address and shows the domains',
    run: async (page) => {
      await navigate(page, 'Mail', 'Queue');
      await page
        .locator('#mail-queue')
        .getByRole('button', { name: /^Waiting/ })
        .click();
      const field = page.getByLabel('Address or domain');
      await field.fill('nowhere.example');
      await field.press('Enter');
      await page.getByText('No message matches.').waitFor();
      await field.fill('');
      await field.press('Enter');
      await page.locator('#mail-queue tbody tr').first().waitFor();
      await navigate(page, 'Destinations');
      await page.locator('#mail-domains').getByText('example.net').waitFor();
    },
  },
  {
    name: 'opens a queue, and changes its jobs',
    run: async (page) => {
      await navigate(page, 'Jobs');
      await page.locator('#queues').getByRole('link', { name: 'work', exact: true }).click();
      await applyToAllJobs(page, /^Dead [1-9]/, 'Retry');
      await applyToAllJobs(page, /^Delayed [1-9]/, 'Run now');
      await applyToAllJobs(page, /^Ready [1-9]/, 'Hold');
      await applyToAllJobs(page, /^Held [1-9]/, 'Release');
      await applyToAllJobs(page, /^Ready [1-9]/, 'Move', { Queue: 'elsewhere' });
      await button(page, /^Leased [1-9]/).click();
      await eventually('a running job is shown', async () => {
        await page.locator('#jobs tbody a').first().click();
        const dialog = page.getByRole('dialog');
        const payload = dialog.getByText('"text": "<b>');
        // The job may have finished in the meantime.
        await payload.or(dialog.getByText('This job is not in the queue.')).waitFor();
        const isShown = await payload.isVisible();
        await button(page, 'Close').click();
        return isShown;
      });
      await button(page, 'Pause').click();
      await confirm(page, 'Pause');
      await page.getByText('Paused: workers get no jobs.').waitFor();
      await button(page, 'Resume').click();
      await confirm(page, 'Resume');
      await page.getByRole('link', { name: 'All queues' }).click();
    },
  },
  {
    name: 'deletes a queue, and sends a test job',
    run: async (page) => {
      await navigate(page, 'Jobs');
      await page.locator('#queues').getByRole('link', { name: 'elsewhere' }).click();
      await button(page, 'Delete queue').click();
      await confirm(page, 'Delete queue');
      await navigate(page, 'Jobs');
      await page.locator('#queues').getByRole('link', { name: 'work', exact: true }).waitFor();
      await page.getByRole('link', { name: 'elsewhere' }).waitFor({ state: 'detached' });
      await eventually('the test job is done', async () => {
        await button(page, 'Send a test job').click();
        const notice = page.getByText(/^The test job /);
        await notice.waitFor();
        return (await notice.textContent())!.includes('was stored');
      });
    },
  },
  {
    name: 'takes a mail node out of service and back',
    run: async (page) => {
      await navigate(page, 'Mail', 'Nodes');
      const row = page.locator('#mail').getByRole('row', { name: 'smtp-1' });
      await row.getByRole('button', { name: 'Take out of service' }).click();
      await confirm(page, 'Take out of service');
      await row.getByText('maintenance').waitFor();
      await row.getByRole('button', { name: 'Put back into service' }).click();
      await confirm(page, 'Put back into service');
      await row.getByText('active').waitFor();
    },
  },
  {
    name: 'writes a snapshot and transfers leadership',
    run: async (page, dying = '') => {
      await navigate(page, 'Cluster');
      const enabledButton = (name: string): Locator =>
        page
          .locator(`#nodes button:enabled:not([aria-description="${dying}"])`, { hasText: name })
          .first();
      await enabledButton('Snapshot').click();
      await confirm(page, 'Write snapshot');
      await enabledButton('Make leader').click();
      await confirm(page, 'Make leader');
    },
  },
];

describe.skipIf(!isEnabled)('the dashboard under load', () => {
  let cluster: Cluster;
  let browser: Browser;
  let dashboard: MonitoredPage;
  const mail: ChildProcess[] = [];
  let smtpPort = 0;
  let load: Promise<unknown>;
  let isStopped = false;

  beforeAll(async () => {
    browser = await openBrowser();
    const all = [1, 2, 3];
    const ports = await freePorts(4);
    cluster = await Cluster.prepare([all, all, all], (node) => [
      `-gateway-listen=127.0.0.1:${ports[node]}`,
    ]);
    await cluster.startAll();
    await cluster.ready();
    const yaml = join(temporaryDirectory(), 'mail.yaml');
    writeFileSync(yaml, testYaml({}));
    const storeUrl = `valkey://${cluster.ports.map((port) => `127.0.0.1:${port}`).join(',')}`;
    for (const id of ['smtp-1', 'smtp-2']) {
      mail.push(spawnNode({ id, storeUrl, nextHopPort: 1 }, yaml));
    }
    smtpPort = (await registeredPorts('smtp-1', cluster.daemons[0]!)).smtp_port;
    load = Promise.all([
      runJobLoad(cluster.daemons, () => isStopped),
      runMailLoad(smtpPort, () => isStopped),
    ]);
    dashboard = await openPage(browser, `http://127.0.0.1:${httpPort(cluster.daemons[0]!)}/`);
    dashboard.page.setDefaultTimeout(100_000);
  }, 120_000);
  afterAll(async () => {
    isStopped = true;
    await load;
    await browser?.close();
    await Promise.all(mail.map((child) => endProcess(child, 'SIGKILL')));
    await cluster?.stop();
  }, 120_000);

  it.each(STEPS)('$name', ({ run }) => run(dashboard.page), 600_000);

  it.each(STEPS)(
    '$name while a mail node dies',
    async ({ run }) => {
      mail[1]!.kill('SIGKILL');
      await run(dashboard.page);
    },
    600_000,
  );

  it('names the mail node that died, and removes it', async () => {
    const { page } = dashboard;
    await navigate(page, 'Overview');
    await page.getByText('SMTP node smtp-2 has failed').waitFor();
    await navigate(page, 'Mail', 'Nodes');
    const row = page.locator('#mail').getByRole('row', { name: 'smtp-2' });
    await row.getByRole('button', { name: 'Remove' }).click();
    await confirm(page, 'Remove smtp-2');
    await row.waitFor({ state: 'detached' });
  }, 600_000);

  it.each(STEPS)(
    '$name while its store node dies',
    async ({ run }) => {
      const { page } = dashboard;
      const answering = (await page.locator('#answered-by').textContent())!.split(' ').at(-1);
      const victim = cluster.daemons.find(({ id }) => id === answering)!;
      const death = sleep(500).then(() => victim.kill());
      try {
        await run(page, victim.id);
        await death;
        await page.locator('#summary', { hasText: `${victim.id} does not answer` }).waitFor();
      } finally {
        await death;
        await victim.start();
      }
      await page.locator('#summary', { hasText: 'All 3 nodes answer' }).waitFor();
    },
    600_000,
  );

  it('logs no errors other than unanswered requests', () => {
    const expectedErrors = /Failed to load resource|net::ERR|CORS|Content Security/;
    expect(dashboard.errors.filter((text) => !expectedErrors.test(text))).toEqual([]);
  });
});

/** Keeps jobs in every state in the queue `runJobLoad`, through any node that answers. */
async function runJobLoad(nodes: readonly Daemon[], shouldStop: () => boolean): Promise<void> {
  for (let turn = 0; !shouldStop(); turn++) {
    const node = nodes[turn % nodes.length]!;
    const post = async (path: string, body: object) =>
      (await http(node, 'POST', `/v1/queues/work/${path}`, body)).body as Record<string, unknown>;
    try {
      const job = { payload: { text: '<b>"x"</b>' }, max_retries: 1 };
      await post('enqueue_batch', { jobs: [job, job, job, job, { ...job, delay_ms: 3_600_000 }] });
      const { jobs = [] } = await post('lease', { max_jobs: 2, visibility_ms: 20_000 });
      const [first] = jobs as readonly { id: string; lease_id: string }[];
      const lease = { job_id: first?.id, lease_id: first?.lease_id, reason: 'no such host' };
      if (first !== undefined) await http(node, 'POST', '/v1/nack', lease);
    } catch {
      // The node was killed.
    }
    await sleep(200);
  }
}

/** Sends mail that the next hop does not accept. */
async function runMailLoad(port: number, shouldStop: () => boolean): Promise<void> {
  while (!shouldStop()) {
    await sendOne(port, { to: ['ann@example.net'] }).catch(() => '');
    await sleep(200);
  }
}
