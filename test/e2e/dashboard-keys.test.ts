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
import { ask, RespClient } from '../harness/resp-client.js';
import { addressOf, call, ShardNodes } from '../harness/shards.js';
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
    await page.getByLabel('Client, user or key').fill(`${MARKUP} `);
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
    await drawer.getByText(/^2 h (29|30) min$/).waitFor();
    await drawer.getByRole('button', { name: 'Delete' }).click();
    const confirm = page.getByRole('dialog', { name: 'Delete this key?' });
    await confirm.waitFor();
    expect(await run(`EXISTS ${MARKUP}`)).toBe(1);
    await confirm.getByRole('button', { name: 'Delete' }).click();
    await page.getByText('No matching keys').waitFor();
    expect(await run(`EXISTS ${MARKUP}`)).toBe(0);
  });

  async function openKey(name: string): Promise<{ page: Page; drawer: Locator }> {
    onTestFinished(async () => void (await client.call(['DEL', name])));
    const page = await logIn('default');
    await page.getByLabel('Pattern').fill(name);
    await page.keyboard.press('Enter');
    await page.getByRole('link', { name, exact: true }).click();
    return { page, drawer: page.getByRole('dialog', { name }) };
  }

  it('finds a key with brackets by its name, and shows its TTL and time of expiry', async () => {
    await run('SET cart[1] v EX 171921');
    const { page, drawer } = await openKey('cart[1]');
    await drawer.getByText('1 d 23 h').waitFor();
    const at = new Date(Number(await run('PEXPIRETIME cart[1]')));
    expect(await drawer.locator('time').getAttribute('datetime')).toBe(at.toJSON());
    await run('EXPIREAT cart[1] 4118000000');
    await page.reload();
    await drawer.getByText(/Jun 2100 \d/).waitFor();
  });

  it('deletes a busy key, but not a key that has been replaced', async () => {
    await run('SET busy 1');
    const { page, drawer } = await openKey('busy');
    const confirm = page.getByRole('dialog', { name: 'Delete this key?' });
    const deleteAfter = async (...commands: readonly string[]): Promise<void> => {
      await drawer.getByRole('button', { name: 'Delete' }).click();
      for (const command of commands) await run(command);
      await confirm.getByRole('button', { name: 'Delete' }).click();
      await page.getByText(/has changed since|The key was deleted/).waitFor();
    };
    await deleteAfter('DEL busy', 'RPUSH busy a');
    expect(await run('EXISTS busy')).toBe(1);
    await page.keyboard.press('Escape');
    await drawer.getByText('List', { exact: true }).waitFor();
    await deleteAfter('RPUSH busy b');
    expect(await run('EXISTS busy')).toBe(0);
  });

  it('counts the memory of keys without a separator', async () => {
    await run('SETRANGE plain 3000000 x');
    onTestFinished(async () => void (await run('DEL plain')));
    const page = await logIn('default');
    await navigate(page, 'Memory');
    expect(await page.locator('tbody tr').first().innerText()).toMatch(/^Other keys.*\s7\d\.\d%/s);
  });

  it('keeps the key rules that somebody adds on another shard', async () => {
    const [owner, other] = await Promise.all([
      nodes.start('a'),
      nodes.start('b', {}, [FREE_HTTP_PORT]),
    ]);
    expect(await ask(owner.port, `GROUPS ADD ${addressOf(other)}`)).not.toMatch(/^ERR/);
    const keep = (prefixes: string) => call(owner, ['CONFIG', 'SET', 'kept-prefixes', prefixes]);
    const kept = async () =>
      ((await call(owner, ['CONFIG', 'GET', 'kept-prefixes'])) as string[])[1];
    const { page } = await openPage(browser, `http://127.0.0.1:${httpPort(other)}/#/keys/rules`);
    onTestFinished(() => page.close());
    await page.locator('#summary', { hasText: 'Shard' }).waitFor();
    await page.locator('tbody tr').first().waitFor();
    const field = page.getByLabel('Kept prefixes');
    const addRule = async (prefix: string, meanwhile?: () => Promise<unknown>): Promise<void> => {
      await page.getByRole('button', { name: 'Edit' }).click();
      await field.fill(`${await field.inputValue()} ${prefix}`);
      await meanwhile?.();
      await field.press('Enter');
      await page.locator('[type=submit]:disabled').waitFor({ state: 'detached' });
    };
    await keep('a:');
    await addRule('b:');
    expect(await kept()).toBe('a: b:');
    await addRule('d:', () => keep('a: b: c:'));
    expect(await kept()).toBe('a: b: c:');
    await page.getByText('This has changed since it was shown.').waitFor();
  });

  it('shows when a hash field expires', async () => {
    await run('HSET session token t name ann');
    await run('HEXPIREAT session 4118000000 FIELDS 1 token');
    const { drawer } = await openKey('session');
    await drawer.getByRole('row', { name: /^token t .*Jun 2100/ }).waitFor();
    expect(await drawer.locator('time').count()).toBe(1);
  });

  it('keeps the line breaks of a hash field, and pages through the rest of it', async () => {
    const text = `${MARKUP}\n  indented\n${'some words '.repeat(2000)}the end`;
    await client.call(['HSET', 'article', 'title', 'Two\nlines', 'body', text]);
    const { page, drawer } = await openKey('article');
    expect(await drawer.getByText(MARKUP).innerText()).toBe(text.slice(0, 1024));
    await drawer.getByRole('button', { name: 'Show 21 KB more' }).click();
    const element = page.getByRole('dialog', { name: 'Value (body)' });
    const start = await element.locator('pre').innerText();
    expect(await seriousViolations(page)).toEqual([]);
    await element.getByRole('button', { name: 'Next' }).click();
    expect(start + (await element.getByText('the end').innerText())).toBe(text);
    await page.keyboard.press('Escape');
    await element.waitFor({ state: 'detached' });
    expect(await drawer.isVisible()).toBe(true);
  });

  it("closes a confirmation on the browser's Back, and reports an action that fails later", async () => {
    await run('SET draft v');
    const { page, drawer } = await openKey('draft');
    await drawer.getByRole('button', { name: 'Delete' }).click();
    await page.getByRole('dialog', { name: 'Delete this key?' }).waitFor();
    await page.goBack();
    await expect.poll(() => page.getByRole('dialog').count(), { timeout: 30_000 }).toBe(0);
    expect(await run('EXISTS draft')).toBe(1);

    await page.goForward();
    await drawer.getByRole('button', { name: 'Set TTL' }).click();
    await page.route('**/keys/expire', async (route) => {
      await page.goBack();
      await run('DEL draft');
      await route.continue();
    });
    await page.keyboard.press('Enter');
    await page.getByText('Set the TTL: there is no such key').waitFor();
    expect(await page.getByRole('dialog').count()).toBe(0);
  });

  it('explains invalid input by its label, and gives an empty priority the default', async () => {
    const page = await logIn('default');
    const api = `http://127.0.0.1:${httpPort(daemon)}/v1/queues/forms`;
    const headers = { authorization: `Basic ${btoa('default:pw')}` };
    onTestFinished(async () => void (await fetch(api, { method: 'DELETE', headers })));
    await page.request.post(`${api}/enqueue`, { headers, data: { payload: 0, priority: 9 } });
    await navigate(page, 'Jobs');
    await page.getByRole('link', { name: 'forms', exact: true }).click();
    const form = page.getByRole('dialog');
    const submit = async (payload: string, priority: string): Promise<void> => {
      if (!(await form.isVisible())) await page.getByRole('button', { name: 'Add a job' }).click();
      await form.getByLabel('Payload').fill(payload);
      await form.getByLabel('Priority').fill(priority);
      await page.keyboard.press('Enter');
    };
    for (const [payload, priority, problem] of [
      ['hello', '5', 'Payload (JSON): expected JSON, such as'],
      ['1', 'high', 'Priority (0 to 9): expected a whole number'],
      ['1', '10', 'Priority (0 to 9): expected at most 9'],
    ] as const) {
      await submit(payload, priority);
      await form.getByText(problem).waitFor();
    }
    for (const priority of ['', ' 0 ']) {
      await submit('1', priority);
      await form.waitFor({ state: 'detached' });
    }
    const listed = await page.request.get(`${api}/jobs?place=ready`, { headers });
    const { jobs } = (await listed.json()) as { jobs: { priority: number }[] };
    expect(jobs.map(({ priority }) => priority).sort()).toEqual([0, 5, 9]);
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
    // The page's own polling would push both entries out of the slow log.
    await run('CONFIG SET slowlog-log-slower-than -1');
    onTestFinished(async () => void (await run('CONFIG SET slowlog-log-slower-than 0')));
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
