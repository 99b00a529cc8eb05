// Tests the dashboard in a real browser, on three nodes under load that are killed and restarted.

import { createServer, request } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { pipeline } from 'node:stream';
import { Redis } from 'ioredis';
import type { Browser, Locator, Page } from 'playwright-core';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { withLoginCode } from '../../src/cli/monitoring/dashboard-address.js';
import { JobQueue } from '../../src/client/jobs/queue.js';
import { RedisJobStore } from '../../src/client/jobs/store.js';
import {
  HAS_BROWSER,
  horizontalOverflow,
  type MonitoredPage,
  navigate,
  openBrowser,
  openPage,
} from '../harness/browser.js';
import { Cluster } from '../harness/cluster.js';
import { type Daemon, startAlone } from '../harness/daemon.js';
import { FREE_HTTP_PORT, http, httpPort } from '../harness/http-api.js';
import { freePorts } from '../harness/ports.js';
import { ask, RespClient } from '../harness/resp-client.js';
import { temporaryDirectory } from '../harness/temporary-directory.js';
import { eventually, sleep } from '../harness/waiting.js';
import { SmtpClient, sendOne } from './smtp/client.js';
import { perClientLimit, startNode, testYaml } from './smtp/node.js';
import { removeStore } from './smtp/store.js';

const PHONE = { viewport: { width: 390, height: 844 }, isMobile: true, hasTouch: true };

describe.skipIf(!HAS_BROWSER)('the dashboard', () => {
  let cluster: Cluster;
  /** Starts as a standalone node. */
  let spare: Daemon;
  let browser: Browser;
  let load: Promise<void>;
  let isStopped = false;

  beforeAll(async () => {
    browser = await openBrowser();
    const all = [1, 2, 3];
    // Members advertise their dashboard URLs to each other, so the ports must be known in advance.
    const ports = await freePorts(4);
    const flags = (node: number): string[] => [`-gateway-listen=127.0.0.1:${ports[node]}`];
    cluster = await Cluster.prepare([all, all, all, []], flags);
    spare = cluster.daemons.pop()!;
    await cluster.startAll();
    await cluster.ready();
    load = runWriteLoad(cluster.ports, () => isStopped);
  });
  afterAll(async () => {
    isStopped = true;
    await load;
    await browser?.close();
    await spare?.kill();
    await cluster?.stop();
  });

  const openDashboard = (node = 0, path = '', options = {}): Promise<MonitoredPage> =>
    openPage(browser, `http://127.0.0.1:${httpPort(cluster.daemons[node]!)}/${path}`, options);

  it('shows the nodes, and loads nothing from outside the cluster', async () => {
    const { page, errors, origins } = await openDashboard(0, 'cluster');
    const leader = await cluster.leader();
    await waitForSummary(page, `${leader.id} leads. All 3 nodes answer.`);
    expect(await page.locator('#nodes thead th').allTextContents()).toEqual([
      'node-1',
      'node-2',
      'node-3',
    ]);
    const writes = cellsOfRow(page, 'Writes per second');
    await eventually('the writes are counted', async () => {
      await ask(cluster.ports[0]!, 'SET key value');
      return Number((await writes.allTextContents())[0]) > 0;
    });
    // The page fails over to another member if its own node answers slowly.
    const members = cluster.daemons.map((node) => `http://127.0.0.1:${httpPort(node)}`);
    expect(members).toEqual(expect.arrayContaining([...origins]));
    expect(errors).toEqual([]);
    await page.close();
  });

  it('fits a phone screen without horizontal scrolling', async () => {
    const { page } = await openDashboard(1, '#/cluster', PHONE);
    await waitForSummary(page, 'All 3 nodes answer');
    expect(await horizontalOverflow(page)).toBeLessThanOrEqual(0);
    await page.close();
  });

  it('transfers leadership, writes snapshots, and removes and adds a node', async () => {
    const { page, errors } = await openDashboard(0, '#/cluster');
    const old = await cluster.leader();
    const next = cluster.others(old)[0]!;
    const at = cluster.daemons.indexOf(next);
    await clickAndConfirm(
      page,
      page.getByRole('button', { name: 'Make leader' }).nth(at),
      'Make leader',
    );
    await waitForSummary(page, `${next.id} leads`);

    await clickAndConfirm(
      page,
      page.getByRole('button', { name: 'Snapshot' }).nth(at),
      'Write snapshot',
    );
    await cellsOfRow(page, 'Snapshot').nth(at).filter({ hasText: 'ago' }).waitFor();

    await spare.start();
    await clickAndConfirm(page, page.getByRole('button', { name: 'Add a node' }), 'Add node', {
      Name: spare.id,
      'Member address': `127.0.0.1:${spare.raftPort}`,
    });
    await waitForSummary(page, 'All 4 nodes answer');
    const remove = page.getByRole('button', { name: 'Remove' });
    expect(await remove.nth(3).getAttribute('aria-description')).toBe(spare.id);
    // A second operator is about to do the same.
    const other = await openDashboard(1, '#/cluster');
    await waitForSummary(other.page, 'All 4 nodes answer');
    await other.page.getByRole('button', { name: 'Remove' }).nth(3).click();
    await clickAndConfirm(page, remove.nth(3), `Remove ${spare.id}`);
    await waitForSummary(page, 'All 3 nodes answer');
    const dialog = other.page.getByRole('dialog');
    await dialog.getByRole('button', { name: `Remove ${spare.id}` }).click();
    // The page compares the members first, but its node caches them for a second.
    await dialog.getByText(/has changed since it was shown|is not a member/).waitFor();
    await other.page.close();
    expect(errors).toEqual([]);
    await page.close();
  });

  it('shows queues with failed jobs, retries them, and sends a test job', async () => {
    const [node] = cluster.daemons as [Daemon];
    await failJob(node, 'emails');
    const { page, errors } = await openDashboard(1, '#/jobs');
    const row = page.getByRole('row', { name: 'emails' });
    const failed = (count: number, queue = row): Promise<void> =>
      queue.getByRole('cell').nth(1).getByText(String(count), { exact: true }).waitFor();
    await failed(1);
    await row.getByRole('button', { name: 'Retry dead' }).click();
    const dialog = page.getByRole('dialog');
    await dialog.getByText('The last one failed with "no such host".').waitFor();
    await dialog.getByRole('button', { name: 'Retry' }).click();
    await failed(0);
    for (const queue of ['emails', 'invoices']) await failJob(node, queue);
    const invoices = page.getByRole('row', { name: 'invoices' });
    await Promise.all([failed(1), failed(1, invoices)]);
    await clickAndConfirm(page, page.getByRole('button', { name: 'Retry all dead jobs' }), 'Retry');
    await Promise.all([failed(0), failed(0, invoices)]);
    await clickAndConfirm(page, row.getByRole('button', { name: 'Pause' }), 'Pause');
    await row.getByRole('cell', { name: ', paused' }).waitFor();
    await clickAndConfirm(page, row.getByRole('button', { name: 'Resume' }), 'Resume');
    await row.getByRole('button', { name: 'Pause' }).waitFor();
    await page.getByRole('button', { name: 'Send a test job' }).click();
    await page.getByText('The test job was stored').waitFor();
    expect(errors).toEqual([]);
    await page.close();
  });

  it('opens a queue and edits its jobs', async () => {
    const [node] = cluster.daemons as [Daemon];
    const add = (payload: unknown, more: object = {}) =>
      http(node, 'POST', '/v1/queues/reports/enqueue', { payload, max_retries: 1, ...more });
    await add({ html: '<img src=x onerror=alert(1)>' });
    await failJob(node, 'reports');
    await add({ big: 'x'.repeat(200_000) }, { delay_ms: 3_600_000 });
    const { page, errors } = await openDashboard(1, '#/jobs?queue=reports');
    const tab = (name: string): Promise<void> => page.getByRole('button', { name }).click();
    await tab('Dead 1');
    await page.getByRole('cell', { name: 'no such host' }).waitFor();
    await clickAndConfirm(page, page.getByRole('button', { name: 'Retry all' }), 'Retry');
    await page.getByText('1 job run again.').waitFor();
    await tab('Ready 2');
    await page.getByRole('link', { name: '<img src=x' }).click();
    const details = page.getByRole('dialog');
    await details.getByText('"html": "<img src=x onerror=alert(1)>"').waitFor();
    // A second operator deletes the job in the meantime.
    await http(node, 'POST', '/v1/queues/reports/delete', { place: 'ready' });
    await details.getByText('This job is not in the queue.').waitFor();
    await details.getByRole('button', { name: 'Close' }).click();
    await tab('Delayed 1');
    await clickAndConfirm(page, page.getByRole('button', { name: 'Move all' }), 'Move', {
      Queue: 'archive',
    });
    await page.getByText('1 job moved.').waitFor();
    await clickAndConfirm(page, page.getByRole('button', { name: 'Add a job' }), 'Add', {
      'Payload (JSON)': '{"id": 12345678901234567890}',
    });
    await tab('Ready 1');
    await page.getByRole('link', { name: '{"id": 12345678901234567890}' }).click();
    await details.getByRole('button', { name: 'Add a copy' }).click();
    await page.getByRole('button', { name: 'Add', exact: true }).click();
    await details.getByRole('button', { name: 'Close' }).click();
    await tab('Ready 2');
    await clickAndConfirm(page, page.getByRole('button', { name: 'Delete queue' }), 'Delete queue');
    await page.getByText('reports was deleted.').waitFor();
    await http(node, 'DELETE', '/v1/queues/archive', {});
    // The request for the deleted job gets an expected 404.
    expect(errors.filter((text) => !text.includes('404'))).toEqual([]);
    await page.close();
  });

  it('shows the outcome to both operators who press the same button', async () => {
    const [node] = cluster.daemons as [Daemon];
    await registerFailedMailNode(node.port, 'smtp-8');
    await failJob(node, 'both');
    const pages = (
      await Promise.all([openDashboard(0, '#/mail/nodes'), openDashboard(1, '#/mail/nodes')])
    ).map(({ page }) => page);
    const [first, second] = pages as [Page, Page];
    /**
     * Both operators open the dialog, then confirm in turn. Returns the second operator's dialog.
     */
    const confirmOnBothPages = async (
      button: (page: Page) => Locator,
      verb: string,
    ): Promise<Locator> => {
      for (const page of pages) await button(page).click();
      for (const page of pages) {
        await page.getByRole('dialog').getByRole('button', { name: verb }).click();
        if (page === first) await page.getByRole('dialog').waitFor({ state: 'detached' });
      }
      return second.getByRole('dialog');
    };
    const failed = (page: Page): Locator =>
      page.locator('#mail').getByRole('row', { name: 'smtp-8' });
    const removal = await confirmOnBothPages(
      (page) => failed(page).getByRole('button', { name: 'Remove' }),
      'Remove smtp-8',
    );
    await removal.getByText('there is no mail node smtp-8').waitFor();
    await removal.getByRole('button', { name: 'Cancel' }).click();
    for (const page of pages) {
      await navigate(page, 'Jobs');
      await page.getByRole('link', { name: 'both' }).click();
      await page.getByRole('button', { name: 'Dead 1' }).click();
      await page.getByLabel('Select all').last().check();
    }
    await confirmOnBothPages((page) => page.getByRole('button', { name: 'Retry 1' }), 'Retry');
    await first.getByText('1 job run again.').waitFor();
    await second.getByText('0 jobs run again. 1 skipped: no longer dead').waitFor();
    const deletion = await confirmOnBothPages(
      (page) => page.getByRole('button', { name: 'Delete queue' }),
      'Delete queue',
    );
    await deletion.getByText('there is no queue both; it may have been deleted').waitFor();
    await Promise.all(pages.map((page) => page.close()));
  });

  it('shows more of a long queue list, and searches it', async () => {
    const [node] = cluster.daemons as [Daemon];
    const names = Array.from({ length: 30 }, (_, at) => `tenant-${at + 10}`);
    const add = (name: string) => http(node, 'POST', `/v1/queues/${name}/enqueue`, { payload: 1 });
    await Promise.all([...names.map(add), failJob(node, 'W'.repeat(100))]);
    const { page, errors } = await openDashboard(1, '#/jobs');
    await page.getByText(/^20 of \d+ queues/).waitFor();
    expect(await page.locator('#queues tbody tr').count()).toBe(20);
    expect(await horizontalOverflow(page)).toBeLessThanOrEqual(0);
    await page.getByRole('button', { name: 'Show more' }).click();
    await page.getByRole('link', { name: 'tenant-39' }).waitFor();
    await page.getByLabel('Find a queue').fill('ANT-39');
    await page.keyboard.press('Enter');
    await page.getByText(/^1 of \d+ queues/).waitFor();
    expect(await page.locator('#queues tbody td').first().textContent()).toBe('tenant-39');
    expect(errors).toEqual([]);
    await page.close();
  });

  it('toggles maintenance mode on a mail node, and shows its rate limit rejections', async () => {
    const node = await startNode({
      id: 'smtp-1',
      storeUrl: `valkey://127.0.0.1:${cluster.ports[0]}`,
      nextHopPort: 1,
      yaml: testYaml({ limits: perClientLimit(1, 'of: connections, per: 1h') }),
    });
    for (const code of ['220', '421']) {
      expect(await SmtpClient.open(node.smtpPort).reply()).toMatch(RegExp(`^${code} `));
    }
    const { page, errors } = await openDashboard(1, '#/mail/limits');
    await page.getByRole('row', { name: 'ip Mail nodes 1' }).waitFor();
    await navigate(page, 'Nodes');
    const row = page.locator('#mail').getByRole('row', { name: 'smtp-1' });
    await clickAndConfirm(page, row.getByRole('button'), 'Take out of service');
    await row.getByText('maintenance').waitFor();
    await clickAndConfirm(page, row.getByRole('button'), 'Put back into service');
    await row.getByText('active').waitFor();
    expect(errors).toEqual([]);
    await Promise.all([page.close(), node.stop()]);
  });

  it('shows and edits queued mail, and reports and removes a dead mail node', async () => {
    const [port = 0] = cluster.ports;
    const plan = { id: 'smtp-2', storeUrl: `valkey://127.0.0.1:${port}`, nextHopPort: 1 };
    const node = await startNode(plan);
    const to = ['"&lt;ann&gt;"@example.net'];
    expect(await sendOne(node.smtpPort, { to })).toMatch(/^250 /);
    const { page, errors } = await openDashboard(1, '#/mail/queue');
    const message = page.getByRole('link', { name: '&lt;ann&gt;' });
    await page.getByRole('row').filter({ has: message }).getByText('ECONNREFUSED').waitFor();
    await page.getByLabel('Address or domain').fill('elsewhere.example');
    await page.getByLabel('Address or domain').press('Enter');
    await page.getByText('No message matches.').waitFor();
    await page.getByText('The search finds 0 messages in this tab.').waitFor();
    await page.getByText('The search takes a whole address').waitFor();
    await page.getByLabel('Address or domain').fill('example.net');
    await page.getByLabel('Address or domain').press('Enter');
    await page.getByRole('button', { name: 'Delete all' }).click();
    await page.getByRole('heading', { name: 'Delete 1 message to example.net' }).waitFor();
    await page.getByRole('button', { name: 'Cancel' }).click();
    await page.getByLabel('Address or domain').fill('');
    await page.getByLabel('Address or domain').press('Enter');
    await message.click();
    const details = page.getByRole('dialog');
    await details.getByText('Subject: test').waitFor();
    await details.getByRole('button', { name: 'Hold' }).click();
    await page
      .getByRole('dialog', { name: 'Hold 1 message' })
      .getByText('Hold', { exact: true })
      .click();
    await details.getByText('on hold', { exact: true }).waitFor();
    await details.getByRole('button', { name: 'Close' }).click();
    await page.getByRole('button', { name: 'On hold 1' }).click();
    await page.getByLabel('Select all').first().check();
    await clickAndConfirm(page, page.getByRole('button', { name: 'Delete 1' }), 'Delete');
    await page.getByText('The mail queue is empty.').waitFor();
    await node.stop();
    await registerFailedMailNode(port, 'smtp-9');
    await navigate(page, 'Overview');
    await page.getByText('SMTP node smtp-9 has failed').waitFor();
    await navigate(page, 'Mail', 'Nodes');
    const failed = page.locator('#mail').getByRole('row', { name: 'smtp-9' });
    await clickAndConfirm(page, failed.getByRole('button', { name: 'Remove' }), 'Remove smtp-9');
    await failed.waitFor({ state: 'detached' });
    expect(errors).toEqual([]);
    await page.close();
  });

  it('searches a large mail queue in parts', async () => {
    const store = await startAlone(join(temporaryDirectory(), 'data'), [FREE_HTTP_PORT]);
    onTestFinished(() => removeStore(store));
    const redis = new Redis(store.port, '127.0.0.1');
    onTestFinished(() => redis.disconnect());
    const queue = new JobQueue(new RedisJobStore(redis), 'q', { prefix: 'helios:mail:' });
    const facts = { envelope: { from: 'a@b.test', to: ['ann@bulk.test'] }, receivedAt: 1000 };
    const payload = { facts, failures: [], body: '' };
    for (let batch = 0; batch < 12; batch++) {
      await Promise.all(Array.from({ length: 500 }, () => queue.enqueue({ payload })));
    }
    const url = `http://127.0.0.1:${httpPort(store)}/#/mail/queue?find=bulk.test`;
    const { page } = await openPage(browser, url);
    await page.getByText('Partial result: each page searches').waitFor();
    await page.getByRole('button', { name: 'Next' }).click();
    await page.getByRole('button', { name: /^Waiting (1,000|\d{3})$/ }).waitFor();
    await page.getByRole('button', { name: 'Delete all' }).click();
    await page.getByRole('heading', { name: 'Delete 6,000 messages to bulk.test' }).waitFor();
    await page.getByRole('button', { name: 'Cancel' }).click();
    await navigate(page, 'Destinations');
    await page.getByText('Partial result: each page counts').waitFor();
    await page.close();
  });

  it('works under a reverse proxy path prefix', async () => {
    const node = { host: '127.0.0.1', port: httpPort(cluster.daemons[0]!) };
    const proxy = createServer(({ url = '', method, headers }, outgoing) => {
      const path = url.replace('/helios', '');
      request({ ...node, path, method, headers }, (answer) => {
        outgoing.writeHead(answer.statusCode!, answer.headers);
        // The page may have been closed in the meantime.
        if (outgoing.destroyed) answer.destroy();
        else pipeline(answer, outgoing, () => {});
      }).end();
    });
    await new Promise<void>((resolve) => proxy.listen(0, '127.0.0.1', resolve));
    const { port } = proxy.address() as AddressInfo;
    const { page } = await openPage(browser, `http://127.0.0.1:${port}/helios/`);
    await waitForSummary(page, 'All 3 nodes answer');
    await page.close();
    proxy.closeAllConnections();
    proxy.close();
  });

  it('shows the new leader after a kill, and fails over to another node', async () => {
    const leader = await cluster.leader();
    const { page } = await openDashboard(cluster.daemons.indexOf(leader), '#/cluster');
    await waitForSummary(page, 'All 3 nodes answer');
    await leader.kill();
    const next = await cluster.leader();
    await waitForSummary(page, `${next.id} leads. ${leader.id} does not answer.`);
    // The new leader has not heard from the dead node, and must not report it as empty.
    const lag = cellsOfRow(page, 'Lag').nth(cluster.daemons.indexOf(leader));
    expect(await lag.textContent()).toBe('–');
    await leader.start();
    await waitForSummary(page, 'All 3 nodes answer');
    await leader.end('SIGTERM');
    await waitForSummary(page, `${leader.id} was stopped.`);
    await leader.start();
    await waitForSummary(page, 'All 3 nodes answer');
    await page.close();
  });

  it('asks for a password, and says when it is wrong', async () => {
    // A node that was restarted refuses writes for a moment.
    await cluster.ready();
    expect(await ask(cluster.ports[1]!, 'ACL SETUSER default resetpass >secret')).toBe('OK');
    const { page } = await openDashboard(1);
    const dialog = page.getByRole('dialog');
    await dialog.getByLabel('Password').fill('guess');
    await dialog.getByRole('button', { name: 'Log in' }).click();
    await dialog.getByText('wrong user name or password').waitFor();
    await dialog.getByLabel('Password').fill('secret');
    await dialog.getByRole('button', { name: 'Log in' }).click();
    await waitForSummary(page, 'All 3 nodes answer');
    await page.getByRole('button', { name: 'Log out' }).click();
    await dialog.getByLabel('Password').waitFor();
    await page.close();
  });

  it('opens without a password through a one-time login URL', async () => {
    const url = `http://127.0.0.1:${httpPort(cluster.daemons[0]!)}/`;
    const address = await withLoginCode(url, 'default', 'secret');
    const first = await openPage(browser, address);
    await waitForSummary(first.page, 'All 3 nodes answer');
    const second = await openPage(browser, address);
    await second.page.getByRole('dialog').waitFor();
    await Promise.all([first, second].map(({ page }) => page.close()));
  });
});

/** Creates the registry entry that a killed mail node leaves behind. */
async function registerFailedMailNode(port: number, id: string): Promise<void> {
  const client = await RespClient.connect('127.0.0.1', port, 10_000);
  const record = `${Date.now() - 1000} active start-1 {}`;
  await client.call(['HSET', 'helios:mail:{cluster}:nodes', id, record]);
  client.close();
}

/** Adds a job, and lets its only attempt fail. */
async function failJob(node: Daemon, queue: string): Promise<void> {
  const path = `/v1/queues/${queue}`;
  await http(node, 'POST', `${path}/enqueue`, { payload: 'x', max_retries: 1, priority: 9 });
  const { body } = await http(node, 'POST', `${path}/lease`, {});
  const reason = 'no such host';
  const [job] = (body as { jobs: readonly { id: string; lease_id: string }[] }).jobs;
  await http(node, 'POST', '/v1/nack', { job_id: job!.id, lease_id: job!.lease_id, reason });
}

/** Writes to all nodes until stopped. Killed nodes do not reply. */
async function runWriteLoad(ports: readonly number[], shouldStop: () => boolean): Promise<void> {
  for (let turn = 0; !shouldStop(); turn++) {
    await Promise.all(ports.map((port) => ask(port, `SET load:${turn % 100} x`).catch(() => '')));
    await sleep(50);
  }
}

function waitForSummary(page: Page, text: string): Promise<void> {
  return page.locator('#summary', { hasText: text }).waitFor();
}

function cellsOfRow(page: Page, name: string): Locator {
  return page.getByRole('row', { name }).getByRole('cell');
}

/** Clicks, fills in the fields of the dialog by label, and confirms with the button `verb`. */
async function clickAndConfirm(
  page: Page,
  target: Locator,
  verb: string,
  fields: Readonly<Record<string, string>> = {},
): Promise<void> {
  await target.click();
  const dialog = page.getByRole('dialog');
  for (const [label, value] of Object.entries(fields)) await dialog.getByLabel(label).fill(value);
  await dialog.getByRole('button', { name: verb }).click();
  await dialog.waitFor({ state: 'detached' });
}
