// The dashboard's Keys and Activity views in Chromium.

import { Redis } from 'ioredis';
import type { Browser, Locator, Page } from 'playwright-core';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { RedisJobStore } from '../../src/client/jobs/store.js';
import { RateLimiter } from '../../src/client/limits/rate-limiter.js';
import {
  HAS_BROWSER,
  navigate,
  openBrowser,
  openPage,
  seriousViolations,
} from '../harness/browser.js';
import type { Daemon } from '../harness/daemon.js';
import { FREE_HTTP_PORT, httpPort } from '../harness/http-api.js';
import { RespClient } from '../harness/resp-client.js';
import { ShardNodes } from '../harness/shards.js';
import { eventually } from '../harness/waiting.js';

const MARKUP = '<img/src=x>';

describe.skipIf(!HAS_BROWSER)('the Keys and Activity views', () => {
  let nodes: ShardNodes;
  let daemon: Daemon;
  let client: RespClient;
  let browser: Browser;

  const run = (line: string): Promise<unknown> => client.call(line.split(' '));

  beforeAll(async () => {
    nodes = new ShardNodes();
    [daemon, browser] = await Promise.all([
      nodes.start('node', {}, [FREE_HTTP_PORT]),
      openBrowser(),
    ]);
    client = await RespClient.connect('127.0.0.1', daemon.port, 30_000);
    await run('DEBUG POPULATE 200 billing:invoice 5000');
    await run('DEBUG POPULATE 100 shop:cart 1000');
    await run('DEBUG POPULATE 300 shop:user 10');
    await run('ACL SETUSER shop on >pw +@all %R~shop:*');
    await run('ACL SETUSER reader on >pw +@read +info +raft.status ~*');
    await run('CONFIG SET slowlog-log-slower-than 0');
    await run('CLIENT SETNAME checkout');
    await run('ACL SETUSER default >pw');
  });
  afterAll(async () => {
    client?.close();
    await browser?.close();
    await nodes.stop();
  });

  async function logIn(user: string): Promise<Page> {
    const { page } = await openPage(browser, `http://127.0.0.1:${httpPort(daemon)}/#/keys`);
    onTestFinished(() => page.close());
    await page.getByLabel('User', { exact: true }).fill(user);
    await page.getByLabel('Password').fill('pw');
    await page.keyboard.press('Enter');
    await firstLink(page, 'Keys').waitFor();
    return page;
  }

  function firstLink(page: Page, card: string): Locator {
    return page.getByRole('region', { name: card, exact: true }).locator('tbody a').first();
  }

  it('shows and lifts the lockout of a user', async () => {
    const redis = new Redis({ port: daemon.port, password: 'pw' });
    onTestFinished(async () => {
      await redis.del(await redis.keys('helios:limits:*'));
      redis.disconnect();
    });
    const rule = { max: 1, perMs: 3_600_000, lockoutMs: 3_600_000 };
    const limiter = new RateLimiter(new RedisJobStore(redis), 'login', rule);
    await limiter.take(MARKUP);
    expect((await limiter.take(MARKUP)).reason).toBe('lockout');
    const page = await logIn('default');
    await navigate(page, 'Rate limits');
    await page.getByLabel('Name of the limit').fill('lgoin');
    await page.getByLabel('Client, user or key').fill(MARKUP);
    await page.keyboard.press('Enter');
    await page.getByText('no limit named lgoin').waitFor();
    await page.getByLabel('Name of the limit').fill('login');
    await page.keyboard.press('Enter');
    const row = page.getByRole('row', { name: MARKUP });
    await row.getByText('1 of 1').waitFor();
    expect(await row.locator('time').count()).toBe(1);
    expect(await seriousViolations(page)).toEqual([]);
    await row.getByRole('button', { name: 'Reset' }).click();
    await page.getByRole('dialog').getByRole('button', { name: 'Reset' }).click();
    await row.getByText('0 of 1').waitFor();
    expect((await limiter.take(MARKUP)).allowed).toBe(true);
  });

  it.each([
    ['default', 'billing:', 'billing:invoice:'],
    ['shop', 'shop:', 'shop:cart:'],
  ])('lets the user %s find the prefix that fills the memory', async (user, outer, inner) => {
    const page = await logIn(user);
    await navigate(page, 'Memory');
    expect(await firstLink(page, 'Memory by prefix').textContent()).toBe(outer);
    expect((await page.content()).includes('billing')).toBe(user === 'default');
    expect(await seriousViolations(page)).toEqual([]);
    await firstLink(page, 'Memory by prefix').press('Enter');
    expect(await firstLink(page, `Memory of ${outer}`).textContent()).toBe(inner);
    await firstLink(page, 'Largest keys').click();
    const drawer = page.getByRole('dialog', { name: inner });
    await drawer.getByText(/^value:/).waitFor();
    expect(await drawer.getByRole('button', { name: 'Delete' }).count()).toBe(
      user === 'default' ? 1 : 0,
    );
  });

  it('shows markup as text, pages through a value, and asks before it changes a key', async () => {
    await run(`DEL ${MARKUP}`);
    await run(`RPUSH ${MARKUP} ${'first '.repeat(50)}${MARKUP}`);
    const page = await logIn('default');
    await page.getByLabel('Type', { exact: true }).selectOption('list');
    await page.getByRole('link', { name: MARKUP }).click();
    const drawer = page.getByRole('dialog', { name: MARKUP });
    await drawer.getByRole('button', { name: 'Next' }).click();
    await drawer.getByRole('cell', { name: MARKUP }).waitFor();
    expect(await seriousViolations(page)).toEqual([]);

    await drawer.getByRole('button', { name: 'Set TTL' }).click();
    await page.getByLabel('Seconds').fill('9000');
    await page.keyboard.press('Enter');
    await drawer.getByText('2 h').waitFor();
    await drawer.getByRole('button', { name: 'Delete' }).click();
    const confirm = page.getByRole('dialog', { name: 'Delete this key?' });
    await confirm.waitFor();
    expect(await run(`EXISTS ${MARKUP}`)).toBe(1);
    await confirm.getByRole('button', { name: 'Delete' }).click();
    await page.getByText('No matching keys').waitFor();
    expect(await run(`EXISTS ${MARKUP}`)).toBe(0);
  });

  it('shows a restricted user the activity without unreadable keys', async () => {
    const page = await logIn('shop');
    const read = async (): Promise<void> => {
      await run('STRLEN billing:invoice:1');
      await run('STRLEN shop:cart:1');
    };
    await read();
    await navigate(page, 'Activity');
    await page.getByText('STRLEN shop:cart:1').first().waitFor();
    expect(await page.content()).not.toContain('billing');
    expect(await seriousViolations(page)).toEqual([]);
    await navigate(page, 'CPU and hot keys');
    await eventually('a hot key', async () => {
      await read();
      if (await firstLink(page, 'Hot keys').isVisible()) return true;
      if (await page.getByText('No commands ran').isVisible())
        await page.getByRole('button', { name: 'Sample again' }).click();
      return false;
    });
    expect(await firstLink(page, 'Hot keys').textContent()).toBe('shop:cart:1');
    expect(await page.content()).not.toContain('billing');
    await navigate(page, 'Clients');
    await page.getByRole('cell', { name: 'checkout' }).waitFor();
  });

  it("hides Helios's own keys and slow commands until the user asks for them", async () => {
    const mailNode = await RespClient.connect('127.0.0.1', daemon.port, 30_000);
    onTestFinished(() => mailNode.close());
    for (const line of ['AUTH pw', 'CLIENT SETNAME helios-smtp-1', 'SADD helios:mail:own a'])
      await mailNode.call(line.split(' '));
    await run('SADD my-helios:set a');
    const page = await logIn('default');
    const entry = (text: string): Locator => page.locator('tbody').getByText(text);
    const showsOnRequest = async (users: string, own: string): Promise<void> => {
      await entry(users).waitFor();
      expect(await entry(own).count()).toBe(0);
      await page.getByRole('link', { name: "Show Helios's own" }).click();
      await entry(own).waitFor();
      await page.getByRole('link', { name: "Hide Helios's own" }).click();
      await entry(own).waitFor({ state: 'detached' });
    };
    await page.getByLabel('Type', { exact: true }).selectOption('set');
    await showsOnRequest('my-helios:set', 'helios:mail:own');
    await page.getByLabel('Pattern').fill('helios:mail:*');
    await page.getByLabel('Pattern').press('Enter');
    await entry('helios:mail:own').waitFor();
    await navigate(page, 'Activity');
    await showsOnRequest('SADD my-helios:set', 'SADD helios:mail:own');
  });

  it('denies the slow log to a user without SLOWLOG', async () => {
    const page = await logIn('reader');
    await navigate(page, 'Activity');
    expect(await page.getByText('may not do this').textContent()).toContain('SLOWLOG');
  });
});
