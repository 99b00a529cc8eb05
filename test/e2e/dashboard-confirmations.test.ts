// In a real browser: a confirmation covers only what it has counted, and stale data looks stale.

import { join } from 'node:path';
import { Redis } from 'ioredis';
import type { Browser, Page } from 'playwright-core';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { JobQueue } from '../../src/client/jobs/queue.js';
import { RedisJobStore } from '../../src/client/jobs/store.js';
import { RateLimiter } from '../../src/client/limits/rate-limiter.js';
import { HAS_BROWSER, openBrowser, openPage } from '../harness/browser.js';
import { Cluster } from '../harness/cluster.js';
import { type Daemon, startAlone } from '../harness/daemon.js';
import { FREE_HTTP_PORT, httpPort } from '../harness/http-api.js';
import { freePorts } from '../harness/ports.js';
import { temporaryDirectory } from '../harness/temporary-directory.js';
import { removeStore } from './smtp/store.js';

/** Needs several pages to count, and several requests to change. The drill uses a real backlog. */
const MANY = process.env.HELIOS_TEST_DASHBOARD === 'all' ? 300_000 : 10_500;
const TIMEOUT_MS = 300_000;

let browser: Browser;
let store: Daemon;
let redis: Redis;

async function open(node: Daemon, fragment: string): Promise<Page> {
  const { page } = await openPage(browser, `http://127.0.0.1:${httpPort(node)}/#/${fragment}`);
  page.setDefaultTimeout(TIMEOUT_MS / 3);
  onTestFinished(() => page.close());
  return page;
}

async function add(queue: JobQueue, count: number, job: object = {}): Promise<string[]> {
  const ids: string[] = [];
  while (ids.length < count) {
    const length = Math.min(1000, count - ids.length);
    const adding = Array.from({ length }, () => queue.enqueue({ payload: 1, ...job }));
    ids.push(...(await Promise.all(adding)));
  }
  return ids;
}

async function kill(queue: JobQueue, max: number): Promise<void> {
  for (const job of await queue.lease({ max })) await queue.nack(job, { reason: 'broken' });
}

const queueNamed = (name: string) => new JobQueue(new RedisJobStore(redis), name);
const mailQueue = () => new JobQueue(new RedisJobStore(redis), 'q', { prefix: 'helios:mail:' });
const button = (page: Page, name: string) => page.getByRole('button', { name, exact: true });

function mailTo(...to: string[]): object {
  const facts = { envelope: { from: 'a@b.test', to }, receivedAt: 1000, isInHistory: true };
  return { payload: { facts, failures: [], body: '' } };
}

/** Opens a confirmation, and returns a function that confirms it. */
async function ask(page: Page, label: string, title: string): Promise<() => Promise<void>> {
  await button(page, label).first().click();
  const dialog = page.getByRole('dialog', { name: title, exact: true });
  await dialog.waitFor();
  return () => dialog.locator('[type=submit]').click();
}

async function idsIn(queue: JobQueue, state: 'ready' | 'dead'): Promise<string[]> {
  return (await queue.admin.ids(state, { limit: 1000 })).sort();
}

describe.skipIf(!HAS_BROWSER)('the dashboard', { timeout: TIMEOUT_MS }, () => {
  beforeAll(async () => {
    browser = await openBrowser();
    store = await startAlone(join(temporaryDirectory(), 'data'), [FREE_HTTP_PORT]);
    redis = new Redis(store.port, '127.0.0.1');
  }, TIMEOUT_MS);
  afterAll(async () => {
    redis?.disconnect();
    await browser?.close();
    await removeStore(store);
  });
  describe('in a confirmation', testConfirmations);
  describe('with selected rows', testSelections);
  describe('with dead jobs that fail again', testRepeatedFailures);
  describe('in a hold', testHolds);
  describe('in other actions', testOtherActions);
  describe('in a queue', testQueues);
  describe('with a frozen node', testStaleness);
});

function testConfirmations(): void {
  it('deletes the counted jobs, but neither later ones nor those that left the tab', async () => {
    const queue = queueNamed('backlog');
    const [held] = await add(queue, MANY);
    const page = await open(store, 'jobs?queue=backlog&state=ready');
    const confirm = await ask(page, 'Delete all', `Delete ${MANY.toLocaleString('en-US')} jobs`);
    const later = await add(queue, 20, { priority: 9 });
    await queue.admin.hold([held!]);
    await confirm();
    await page.getByText(`${(MANY - 1).toLocaleString('en-US')} jobs deleted. 1 skipped`).waitFor();
    expect(await idsIn(queue, 'ready')).toEqual(later.sort());
    expect((await queue.admin.stats()).held).toBe(1);
  });

  it('deletes the counted mail, and no later mail', async () => {
    const queue = mailQueue();
    await add(queue, 5, mailTo('ann@bulk.test'));
    const others = await add(queue, 2, mailTo('bob@other.test'));
    const page = await open(store, 'mail/queue?find=bulk.test');
    const confirm = await ask(page, 'Delete all', 'Delete 5 messages to bulk.test');
    const later = await add(queue, 20, mailTo('ann@bulk.test'));
    await confirm();
    await page.getByText('5 messages deleted for bulk.test.').waitFor();
    expect(await idsIn(queue, 'ready')).toEqual([...others, ...later].sort());
  });

  it('lists and deletes the mail of one login, and finds it in the history', async () => {
    await redis.flushall();
    const queue = mailQueue();
    const mailOf = (user: string) => {
      const envelope = { from: 'a@b.test', to: [`${user || 'cron'}@to.test`] };
      const facts = { envelope, user, receivedAt: 1000, isInHistory: true };
      return { payload: { facts, failures: [], body: '' } };
    };
    await add(queue, 3, mailOf('News'));
    await add(queue, 2, mailOf(''));
    const others = await add(queue, 1, mailOf('shop'));
    const page = await open(store, 'mail/queue');
    const rowsOf = (text: string) => page.getByRole('row').filter({ hasText: text });
    const searchFor = async (login: string): Promise<void> => {
      await page.getByLabel('Login, or :none').fill(login);
      await button(page, 'Search').click();
    };
    for (const [login, count] of [
      ['NEWS', 3],
      [':none', 2],
    ] as const) {
      await searchFor(login);
      await rowsOf(login === 'NEWS' ? 'News@to.test' : 'cron@to.test')
        .first()
        .waitFor();
      await rowsOf('shop@to.test').waitFor({ state: 'detached' });
      const confirm = await ask(page, 'Delete all', `Delete ${count} messages login ${login}`);
      await confirm();
      await page.getByText(`${count} messages deleted.`).waitFor();
    }
    expect(await idsIn(queue, 'ready')).toEqual(others);
    await page.getByRole('link', { name: 'History', exact: true }).click();
    await rowsOf('cron@to.test').first().waitFor();
    await searchFor('news');
    await expect
      .poll(() => rowsOf('@to.test').allTextContents())
      .toEqual(Array(3).fill(expect.stringContaining('News@to.test')));
  });

  it('keeps a queue that has received jobs since they were counted', async () => {
    const queue = queueNamed('busy');
    await add(queue, 3);
    const page = await open(store, 'jobs?queue=busy');
    const confirm = await ask(page, 'Delete queue', 'Delete busy');
    await page.getByText('This deletes 3 jobs').waitFor();
    const later = await add(queue, 2);
    await confirm();
    await page.getByText('The queue stays, because some jobs are new or have changed.').waitFor();
    expect(await idsIn(queue, 'ready')).toEqual(later.sort());
  });

  it('retries only the dead jobs that it has counted', async () => {
    const queue = queueNamed('failing');
    const counted = await add(queue, 2, { attempts: 1 });
    await kill(queue, 2);
    const later = await add(queue, 1, { attempts: 1 });
    const page = await open(store, 'jobs');
    const confirm = await ask(page, 'Retry dead', 'Retry 2 dead jobs of failing');
    await kill(queue, 1);
    await confirm();
    await page.getByText('2 jobs run again.').waitFor();
    expect([await idsIn(queue, 'ready'), await idsIn(queue, 'dead')]).toEqual([
      counted.sort(),
      later,
    ]);
  });

  it('does not offer the whole list when the selected row leaves it', async () => {
    const queue = queueNamed('selected');
    const [id] = await add(queue, 3);
    const page = await open(store, 'jobs?queue=selected');
    await page.getByLabel(`Select ${id}`).check();
    await button(page, 'Delete 1').waitFor();
    await queue.admin.remove([id!]);
    await page.getByText('The selected rows have changed or left this list.').waitFor();
    expect(await button(page, 'Delete 0').isDisabled()).toBe(true);
    expect(await button(page, 'Delete all').count()).toBe(0);
    await button(page, 'Clear the selection').click();
    await button(page, 'Delete all').waitFor();
  });
}

function testSelections(): void {
  it('spares a dead job that somebody retries before the confirmation', async () => {
    const queue = queueNamed('contested');
    const [id] = (await add(queue, 1, { attempts: 1 })) as [string];
    await kill(queue, 1);
    const page = await open(store, 'jobs?queue=contested&state=dead');
    await page.getByLabel(`Select ${id}`).check();
    const confirm = await ask(page, 'Delete 1', 'Delete 1 job');
    await queue.admin.retry([id]);
    await confirm();
    await page.getByText('0 jobs deleted. 1 skipped').waitFor();

    await page.goto(`${page.url()}&job=${id}`);
    const move = await ask(page, 'Move', 'Move 1 job');
    await page.getByLabel('Queue', { exact: true }).fill('elsewhere');
    await queue.admin.hold([id]);
    await move();
    await page.getByText('0 jobs moved. 1 skipped').waitFor();
    expect(await queue.admin.get(id)).toMatchObject({ place: 'held' });
  });

  it('spares a message that somebody releases, but not one that has had an attempt', async () => {
    await redis.flushall();
    const queue = mailQueue();
    const [released, held, tried] = await add(queue, 3, mailTo('ann@to.test'));
    await queue.admin.hold([released!, held!]);
    const [lease] = await queue.lease();
    const page = await open(store, 'mail/queue');
    await page.getByLabel(`Select ${tried}`).waitFor();
    await page.getByLabel('Select all').check();
    const confirm = await ask(page, 'Delete 3', 'Delete 3 messages');
    await queue.nack(lease!, { reason: '451 later', delayMs: 3_600_000 });
    await queue.admin.release([released!]);
    await confirm();
    await page.getByText('2 messages deleted. 1 skipped').waitFor();
    expect(await idsIn(queue, 'ready')).toEqual([released]);
  });

  it('deletes only the recipients that the search names', async () => {
    await redis.flushall();
    const queue = mailQueue();
    const [id] = await add(queue, 1, mailTo('ann@to.test', 'bob@to.test'));
    const page = await open(store, 'mail/queue?find=ann@to.test');
    await page.getByLabel(`Select ${id}`).check();
    await button(page, 'Delete 1').click();
    await page.getByRole('dialog').getByText('Other recipients keep their mail.').waitFor();
    await page.getByRole('dialog').locator('[type=submit]').click();
    await page.getByText('1 message deleted for ann@to.test.').waitFor();
    expect(await queue.admin.get(id!)).toMatchObject({
      payload: { facts: { envelope: { to: ['bob@to.test'] } } },
    });
  });
}

function testRepeatedFailures(): void {
  async function failAgain(queue: JobQueue, id: string): Promise<void> {
    await queue.admin.retry([id]);
    for (const job of await queue.lease()) await queue.nack(job, { reason: 'a new error' });
  }

  async function withDeadJobs(name: string, count: number) {
    const queue = queueNamed(name);
    const ids = await add(queue, count, { attempts: 1 });
    await kill(queue, count);
    return { queue, ids, page: await open(store, `jobs?queue=${name}&state=dead`) };
  }

  it.each([
    ['Delete', '2', 'deleted'],
    ['Delete', 'all', 'deleted'],
    ['Move', 'all', 'moved'],
  ])('spares them in "%s %s"', async (verb, which, done) => {
    const { queue, ids, page } = await withDeadJobs(`${verb}-${which}`, 2);
    if (which !== 'all') await page.getByLabel('Select all').check();
    const confirm = await ask(page, `${verb} ${which}`, `${verb} 2 jobs`);
    if (verb === 'Move') await page.getByLabel('Queue', { exact: true }).fill('elsewhere');
    await failAgain(queue, ids[0]!);
    await confirm();
    await page.getByText(new RegExp(`^\\d jobs? ${done}`)).waitFor();
    expect(await idsIn(queue, 'dead')).toEqual([ids[0]]);
  });

  it('drops them from the selection', async () => {
    const { queue, ids, page } = await withDeadJobs('unread', 2);
    await page.getByLabel('Select all').check();
    await failAgain(queue, ids[0]!);
    await page.getByText('a new error').waitFor();
    expect(await page.getByLabel(`Select ${ids[0]}`).isChecked()).toBe(false);
    expect(await button(page, 'Delete 1').count()).toBe(1);
  });

  it('spares them, and retried ones, in "Delete queue"', async () => {
    const { queue, ids, page } = await withDeadJobs('revived', 3);
    const confirm = await ask(page, 'Delete queue', 'Delete revived');
    await failAgain(queue, ids[0]!);
    await queue.admin.retry([ids[1]!]);
    await confirm();
    await page.getByText(/The queue stays|revived was deleted/).waitFor();
    expect([await idsIn(queue, 'dead'), await idsIn(queue, 'ready')]).toEqual([[ids[0]], [ids[1]]]);
  });

  it('spares a schedule that was added during "Delete queue"', async () => {
    const { page } = await withDeadJobs('planned', 1);
    const confirm = await ask(page, 'Delete queue', 'Delete planned');
    const url = `http://127.0.0.1:${httpPort(store)}/v1/queues/planned/schedules`;
    await fetch(`${url}/nightly`, { method: 'PUT', body: '{"payload":1,"cron":"0 3 * * *"}' });
    await confirm();
    await page.getByText(/has changed since|planned was deleted/).waitFor();
    expect(await (await fetch(url)).json()).toMatchObject({ schedules: [{ name: 'nightly' }] });
  });

  it('deletes a queue with jobs in every state, while a worker takes one', async () => {
    const { queue, page } = await withDeadJobs('mixed', 1);
    await queue.admin.hold(await add(queue, 1));
    await add(queue, 1, { delayMs: 3_600_000 });
    await add(queue, 2, { children: [{ payload: 1 }] });
    const confirm = await ask(page, 'Delete queue', 'Delete mixed');
    expect(await queue.lease()).toHaveLength(1);
    await confirm();
    await page.getByText('mixed was deleted.').waitFor();
  });

  it('deletes dead jobs through a member of 0.13.0', async () => {
    const { queue, page } = await withDeadJobs('upgrading', 1);
    const json = { error: 'unknown fields: failed_until; nothing was changed' };
    await page.route('**/delete', (route) =>
      'failed_until' in route.request().postDataJSON()
        ? route.fulfill({ status: 400, json })
        : route.continue(),
    );
    await (await ask(page, 'Delete all', 'Delete 1 job'))();
    await page.getByText('1 job deleted.').waitFor();
    expect(await idsIn(queue, 'dead')).toEqual([]);
  });
}

function testHolds(): void {
  it('holds a job that fails an attempt meanwhile, and says that it keeps its delay', async () => {
    const queue = queueNamed('moving');
    const [id] = (await add(queue, 1)) as [string];
    const page = await open(store, 'jobs?queue=moving&state=ready');
    const hold = await ask(page, 'Hold all', 'Hold 1 job');
    await page.getByRole('dialog').getByText('keep their due time').waitFor();
    const [lease] = await queue.lease();
    await queue.nack(lease!, { reason: 'broken', delayMs: 3_600_000 });
    await hold();
    await page.getByText('1 job held.', { exact: true }).waitFor();

    await button(page, 'Held 1').click();
    const release = await ask(page, 'Release all', 'Release 1 job');
    await page.getByRole('dialog').getByText('once they are due').waitFor();
    await release();
    await page.getByText('1 job released.').waitFor();
    expect(await queue.admin.get(id)).toMatchObject({ place: 'delayed' });
  });

  it('holds a deferred message that becomes due meanwhile', async () => {
    await redis.flushall();
    const queue = mailQueue();
    const ids = await add(queue, 1, { ...mailTo('ann@to.test'), delayMs: 3_600_000 });
    const page = await open(store, 'mail/queue?state=deferred');
    const confirm = await ask(page, 'Hold all', 'Hold 1 message');
    await queue.admin.runNow(ids);
    await confirm();
    await page.getByText(/^\d messages? on hold\./).waitFor();
    expect(await queue.admin.get(ids[0]!)).toMatchObject({ place: 'held' });
  });
}

function testOtherActions(): void {
  it('copies a job with its group, attempts and headers', async () => {
    const queue = queueNamed('copied');
    const job = { group: 'shop', attempts: 7, headers: { trace: 'a1' }, priority: 2 };
    const [id] = await add(queue, 1, job);
    const page = await open(store, `jobs?queue=copied&job=${id}`);
    await (await ask(page, 'Add a copy', 'Add a job to copied'))();
    await page.getByText('1 job added.').waitFor();
    expect(await queue.admin.list('ready')).toMatchObject([job, job]);
  });

  it('does not pause a queue that has been deleted', async () => {
    const queue = queueNamed('gone');
    await add(queue, 1);
    const page = await open(store, 'jobs?queue=gone');
    const confirm = await ask(page, 'Pause', 'Pause gone');
    await queue.delete();
    await confirm();
    await page.getByText('there is no queue gone').waitFor();
    await add(queue, 1);
    expect(await queue.lease()).toHaveLength(1);
  });

  it('resets one rule of a limiter', async () => {
    const limits = [
      { max: 5, perMs: 3_600_000 },
      { max: 20, perMs: 86_400_000 },
    ];
    const limiter = new RateLimiter(new RedisJobStore(redis), 'api', { limits });
    await limiter.take('ann');
    await expect.poll(() => redis.exists('helios:limits:{api}:_rules')).toBe(1);
    const page = await open(store, 'mail/limits?limit=api&who=ann');
    await page.getByRole('row', { name: '5 per 1h' }).getByRole('button').click();
    await page.getByRole('dialog').locator('[type=submit]').click();
    await page.getByText('0 of 5').waitFor();
    expect(await page.getByRole('row', { name: '20 per 24h' }).innerText()).toContain('1 of 20');
    await limiter.take('ann');
    await page.getByText('2 of 20').waitFor();
  });

  it('finds and resets a key that really ends in a space', async () => {
    const limiter = new RateLimiter(new RedisJobStore(redis), 'form', { max: 5, perMs: 3_600_000 });
    for (const key of ['ann', 'ann ', 'ann ']) await limiter.take(key);
    await expect.poll(() => redis.exists('helios:limits:{form}:_rules')).toBe(1);
    const page = await open(store, 'mail/limits?limit=form');
    await page.getByLabel('Client, user or key').fill('ann ');
    await page.keyboard.press('Enter');
    await page.getByText('1 of 5').waitFor();
    expect(await page.getByRole('row', { name: 'of 5' }).allInnerTexts()).toEqual([
      expect.stringContaining('1 of 5'),
      expect.stringMatching(/"ann ".*2 of 5/s),
    ]);
    await page.getByRole('row', { name: '2 of 5' }).getByRole('button').click();
    await page.getByRole('dialog').locator('[type=submit]').click();
    await page.getByText('2 of 5').waitFor({ state: 'detached' });
    expect(await limiter.peek('ann')).toMatchObject({ remaining: 4 });
  });
}

function testQueues(): void {
  it('applies each action on waiting mail to the messages that it can change', async () => {
    await redis.flushall();
    const queue = mailQueue();
    const held = await add(queue, 3, mailTo('ann@to.test'));
    await queue.admin.hold(held);
    const deferred = await add(queue, 1, { ...mailTo('bob@to.test'), delayMs: 3_600_000 });
    const page = await open(store, 'mail/queue');
    await page.getByLabel(`Select ${held[0]}`).check();
    expect(await button(page, 'Retry 0').isDisabled()).toBe(true);
    await (await ask(page, 'Release 1', 'Release 1 message'))();
    await page.getByText('1 message released.', { exact: true }).waitFor();
    await (await ask(page, 'Release all', 'Release 2 messages'))();
    await page.getByText('2 messages released.', { exact: true }).waitFor();
    expect(await idsIn(queue, 'ready')).toEqual(held.toSorted());
    await (await ask(page, 'Retry all', 'Retry 1 message'))();
    await page.getByText('1 message to be delivered now.', { exact: true }).waitFor();
    expect(await idsIn(queue, 'ready')).toEqual([...held, ...deferred].sort());
    await button(page, 'Retry all').click();
    await page.getByText('This list has no message to retry.').waitFor();
  });

  it('shows the result in the drawer of a job that has run after its retry', async () => {
    const queue = queueNamed('retried');
    const [id] = await add(queue, 1, { attempts: 1 });
    await kill(queue, 1);
    const page = await open(store, `jobs?queue=retried&job=${id}`);
    await (await ask(page, 'Retry', 'Retry 1 job'))();
    const drawer = page.getByRole('dialog', { name: `Job ${id}` });
    await drawer.getByText('1 job run again.').waitFor();
    for (const job of await queue.lease({ max: 1 })) await queue.ack(job);
    await drawer.getByText('This job is not in the queue.').waitFor();
    expect(await drawer.locator('.problem').count()).toBe(0);
  });

  it('shows the result of a deletion in the drawer, and finds the message by local part', async () => {
    await redis.flushall();
    const [id] = await add(mailQueue(), 1, mailTo('Bob@to.test'));
    const page = await open(store, `mail/queue?message=${id}`);
    await (await ask(page, 'Delete', 'Delete 1 message'))();
    const drawer = page.getByRole('dialog', { name: `Message ${id}` });
    await drawer.getByText('This message is not in the queue.').waitFor();
    await drawer.getByText('1 message deleted.').waitFor();
    expect(await drawer.locator('.problem').count()).toBe(0);
    await drawer.getByRole('link', { name: 'Show its history' }).click();
    await drawer.getByRole('listitem').getByText('deleted').waitFor();
    await button(page, 'Close').click();
    await page.getByLabel('Address, domain or ID').fill('bo');
    await button(page, 'Search').click();
    await page.getByText('The search takes a whole address').waitFor();
    await page.getByLabel('Address, domain or ID').fill('bob');
    await button(page, 'Search').click();
    await page.getByRole('link', { name: 'Bob@to.test' }).waitFor();
  });
}

function testStaleness(): void {
  it('marks its figures as stale within five seconds, until they are current again', async () => {
    const page = await open(store, 'overview');
    await page.clock.install();
    await page.reload();
    await page.locator('.headlines').waitFor();
    // The page's own clock decides, so a slow machine cannot fail the test.
    await page.clock.pauseAt(Date.now() + 60_000);
    const current = page.locator('main:not(.stale):not(:has(.stale-note)) .headlines');
    await current.waitFor();
    process.kill(store.pid, 'SIGSTOP');
    try {
      // Small steps let the page handle a response that was already under way.
      for (let ms = 0; ms < 5000; ms += 100) await page.clock.runFor(100);
      await page.locator('.stale-note ~ .headlines').waitFor();
      await page.locator('main.stale #summary:not(.good)').waitFor();
    } finally {
      process.kill(store.pid, 'SIGCONT');
    }
    await page.clock.resume();
    await current.waitFor();
  });

  it('gets the diagnosis from another node', async () => {
    const all = [1, 2, 3];
    const ports = await freePorts(3);
    const flags = (node: number): string[] => [`-gateway-listen=127.0.0.1:${ports[node]}`];
    const cluster = await Cluster.prepare([all, all, all], flags);
    onTestFinished(() => cluster.stop());
    await cluster.startAll();
    await cluster.ready();
    const [own] = cluster.others(await cluster.leader());
    const page = await open(own!, 'overview');
    const tolerance = page.locator('.headlines .good').filter({ hasText: '1 more can fail' });
    await tolerance.waitFor();
    process.kill(own!.pid, 'SIGSTOP');
    try {
      await tolerance.waitFor({ state: 'detached' });
    } finally {
      process.kill(own!.pid, 'SIGCONT');
    }
    expect(await page.locator('#answered-by').textContent()).not.toContain(own!.id);
  });
}
