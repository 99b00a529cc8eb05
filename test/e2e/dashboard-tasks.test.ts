// Walks through an operator's tasks in a real browser, as an administrator and as a user with key
// patterns, and checks every view with axe-core. dashboard-keys.test.ts has the memory task.

import type { Browser, Page } from 'playwright-core';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { JobQueue, JobWorker } from '../../src/client/jobs/jobs.js';
import { ROLE_ACL_RULES } from '../../src/gateway/access/roles.js';
import type { SmtpNode } from '../../src/mail/node/node.js';
import {
  HAS_BROWSER,
  horizontalOverflow,
  navigate,
  openBrowser,
  openPage,
  seriousViolations,
  visitAllSections,
} from '../harness/browser.js';
import { FREE_HTTP_PORT } from '../harness/http-api.js';
import { eventually } from '../harness/waiting.js';
import { PartitionedNodes } from '../integration/store/replica/partitioned-nodes.js';
import { sendOne } from './smtp/client.js';
import { refuse, type Sink, startSink } from './smtp/next-hop.js';
import { startNode } from './smtp/node.js';

const PASSWORD = 'secret';
const USERS = {
  admin: ROLE_ACL_RULES.admin.join(' '),
  support: `${ROLE_ACL_RULES.user.join(' ')} resetkeys %R~helios:mail:* ~helios:jobs:{emails*`,
  carts: `${ROLE_ACL_RULES.user.join(' ')} resetkeys ~cart:*`,
  monitor: '+info +raft.status',
  // With a password, a partitioned node refuses to tell the others about itself.
  default: 'resetpass',
};
const REPLY = '5.1.1 <img src=x> has no mailbox';
const WIDE = { width: 1280, height: 800 };
const NARROW = { width: 375, height: 800 };
const TIMEOUT_MS = 300_000;

describe.skipIf(!HAS_BROWSER)('the dashboard', { timeout: TIMEOUT_MS }, () => {
  const nodes = new PartitionedNodes();
  let browser: Browser;
  let sink: Sink;
  let mail: SmtpNode;
  let queueCount = 0;

  beforeAll(async () => {
    browser = await openBrowser();
    await nodes.start(3, 0, [FREE_HTTP_PORT]);
    await nodes.answers(1, 'SET cart:1 x', 'OK');
    for (const [name, rules] of Object.entries(USERS)) {
      await nodes.answers(1, `ACL SETUSER ${name} on ${rules} >${PASSWORD}`, 'OK');
    }
    sink = await startSink({
      rcpt: (to) => (to.startsWith('ann@') ? refuse(550, REPLY) : refuse(452, '4.2.2 full')),
    });
    const storeUrl = `valkey://admin:${PASSWORD}@127.0.0.1:${nodes.port(1)}`;
    mail = await startNode({ id: 'smtp-1', storeUrl, nextHopPort: sink.port });
    for (const to of ['ann@example.net', 'bob@example.net']) {
      await eventually('the message is accepted', async () =>
        /^250 /.test(await sendOne(mail.smtpPort, { to: [to] })),
      );
    }
    await new JobQueue(mail.service.store, 'payroll').enqueue({ payload: 1 });
  }, TIMEOUT_MS);
  afterAll(async () => {
    await browser?.close();
    await mail?.stop();
    await sink?.close();
    await nodes.group?.stop();
  });

  async function logIn(user: keyof typeof USERS): Promise<Page> {
    const [, address] = /HTTP API {"address":"(.*?)"/.exec(nodes.node(1).log.lines.join())!;
    const { page } = await openPage(browser, `http://${address}/`, { viewport: WIDE });
    await page.getByLabel('User').fill(user);
    await page.getByLabel('Password').fill(PASSWORD);
    await page.keyboard.press('Enter');
    await page.locator('.account').waitFor();
    return page;
  }

  describe.each(['admin', 'support'] as const)('lets the user %s', (user) => {
    let page: Page;
    beforeAll(async () => {
      page = await logIn(user);
    }, TIMEOUT_MS);
    afterAll(() => page?.close());

    async function openView(...titles: readonly string[]): Promise<void> {
      await page.keyboard.press('Escape');
      await navigate(page, ...titles);
    }

    it('find out why a message bounced', async () => {
      await openView('Mail', 'History');
      await page.getByText(/deferred, [1-9] bounced/).waitFor();
      await page.getByLabel('Address, domain or ID').fill('ann@example.net');
      await page.keyboard.press('Enter');
      await page.getByRole('link', { name: 'ann@example.net' }).first().press('Enter');
      const steps = page.getByRole('dialog').getByRole('listitem');
      await steps.getByText(REPLY).waitFor();
      const types = await steps.locator('strong').allTextContents();
      expect([types[0], types.at(-1)]).toEqual(['accepted', 'bounced']);
      expect(await page.getByText('bob@example.net').count()).toBe(0);
      expect(await seriousViolations(page)).toEqual([]);
    });

    it('read the stack trace of a failed job, and retry the job', async () => {
      const name = `emails-${++queueCount}`;
      const queue = new JobQueue(mail.service.store, name);
      let isFixed = false;
      async function renderTemplate(): Promise<void> {
        if (!isFixed) throw new Error('no such template');
      }
      const worker = new JobWorker(queue, renderTemplate, { onError: () => {} });
      onTestFinished(async () => {
        await worker.stop();
        queue.close();
      });
      await queue.enqueue({ payload: 'welcome', attempts: 1 });
      await openView('Jobs');
      await page.getByRole('link', { name }).waitFor();
      expect((await page.content()).includes('payroll')).toBe(user === 'admin');
      await page.getByRole('link', { name }).click();
      await page.getByRole('button', { name: 'Dead 1' }).click();
      await page.getByRole('link', { name: 'welcome' }).click();
      const details = page.getByRole('dialog');
      await details.getByText(/Error: no such template\s+at .*renderTemplate/).waitFor();
      expect(await seriousViolations(page)).toEqual([]);
      isFixed = true;
      await details.getByRole('button', { name: 'Retry' }).click();
      await page
        .getByRole('dialog', { name: 'Retry 1 job' })
        .getByRole('button', { name: 'Retry' })
        .click();
      await page.getByText('1 job run again.').waitFor();
      await page.getByText('1 completed in total').waitFor();
      await openView('Cluster', 'Audit log');
      await page.getByText(user === 'admin' ? `run jobs ${name}` : 'Access denied').waitFor();
    });

    it('spot a partitioned voter', async () => {
      await openView('Overview');
      await page.getByText('1 more can fail').waitFor();
      nodes.partition([1, 2]);
      onTestFinished(() => nodes.heal());
      await page
        .getByRole('article', { name: 'node-3' })
        .getByText('No link to node-1 and node-2')
        .waitFor();
      await page.getByText('Next failure stops writes', { exact: true }).waitFor();
      const finding = page
        .getByRole('listitem')
        .filter({ hasText: 'node-3: answers clients, but' });
      await finding.getByText('check the firewall between the Raft ports').waitFor();
      expect(await seriousViolations(page)).toEqual([]);
    });
  });

  it('is accessible in every view, in light mode on a desktop and in dark mode on a phone', async () => {
    const page = await logIn('admin');
    onTestFinished(() => page.close());
    const views = new Set<string>();
    for await (const title of visitAllSections(page)) {
      views.add(await page.innerText('h1'));
      expect.soft(await page.getByText('This view failed').count(), title).toBe(0);
      for (const [size, colorScheme] of [
        [NARROW, 'dark'],
        [WIDE, 'light'],
      ] as const) {
        await page.setViewportSize(size);
        await page.emulateMedia({ colorScheme });
        expect.soft(await seriousViolations(page), `${title}, ${colorScheme}`).toEqual([]);
        expect.soft(await horizontalOverflow(page), title).toBe(0);
      }
    }
    expect([...views]).toEqual(['Overview', 'Cluster', 'Keys', 'Activity', 'Mail', 'Jobs']);
  });

  it('tells a user without access to the job queues why the list is empty', async () => {
    const page = await logIn('carts');
    onTestFinished(() => page.close());
    await navigate(page, 'Jobs');
    await page.getByText('No job queue that you may read').waitFor();
    expect(await page.content()).not.toContain('payroll');
  });

  it('shows no data to a user who may read no keys, and fetches nothing for hidden views', async () => {
    const page = await logIn('monitor');
    onTestFinished(() => page.close());
    await page.getByText('Log in as a user who may read the mail keys').waitFor();
    await page.clock.install();
    for await (const title of visitAllSections(page)) {
      expect(await page.content(), title).not.toMatch(/payroll|cart:|example\.net|smtp-1/);
    }
    await navigate(page, 'Cluster');
    const paths = await requestsDuringNextMinute(page, '');
    const shared = /\/(?:overview|diagnosis|events|auth\/me|dashboard\/members)$/;
    expect(paths.filter((path) => !shared.test(path))).toEqual([]);
    await eventually('the status line is polled', async () =>
      (await requestsDuringNextMinute(page, '')).includes('/v1/overview'),
    );
    const hideTab = `Object.defineProperty(document, 'hidden', { value: true });
      document.dispatchEvent(new Event('visibilitychange'))`;
    expect(await requestsDuringNextMinute(page, hideTab)).toEqual([]);
  });
});

/** Runs `script`, advances the page's clock, and returns the paths that the page has fetched. */
async function requestsDuringNextMinute(page: Page, script: string): Promise<string[]> {
  await page.evaluate(`${script};
    window.realFetch ??= fetch;
    window.fetch = (url, options) => (paths.push(url.pathname), realFetch(url, options));
    window.paths = [];`);
  await page.clock.fastForward(60_000);
  return page.evaluate('paths');
}
