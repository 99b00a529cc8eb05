// Sets up a customer in a real browser: a login, a domain, an override and suppressions.

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Browser, Page } from 'playwright-core';
import { afterAll, beforeAll, beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import { DnsMonitor } from '../../src/mail/lists/dns-monitor.js';
import type { SmtpNode } from '../../src/mail/node/node.js';
import type { MailList } from '../../src/mail/queue/mail-entry.js';
import { silentLogger } from '../../src/observe/logger.js';
import {
  HAS_BROWSER,
  navigate,
  openBrowser,
  openPage,
  seriousViolations,
} from '../harness/browser.js';
import { type Daemon, startAlone } from '../harness/daemon.js';
import { FREE_HTTP_PORT, httpPort } from '../harness/http-api.js';
import { ResendReceiver } from '../harness/resend-receiver.js';
import { temporaryDirectory } from '../harness/temporary-directory.js';
import { sendOne } from './smtp/client.js';
import { ListsRig, SECRET } from './smtp/lists-rig.js';
import { Provider } from './smtp/provider.js';
import { emptyStore, removeStore, urlOf } from './smtp/store.js';

const LIMITS = [{ name: 'quota', of: 'messages', by: 'user', max: 10, per: '1h' }];

describe.skipIf(!HAS_BROWSER)('the mail forms of the dashboard', { timeout: 120_000 }, () => {
  let store: Daemon;
  let browser: Browser;
  let rig: ListsRig;
  let node: SmtpNode;
  let page: Page;
  let token: string;
  /** The URLs, headers and bodies of the page's requests. */
  let sent: string;

  beforeAll(async () => {
    browser = await openBrowser();
    store = await startAlone(join(temporaryDirectory(), 'data'), [FREE_HTTP_PORT]);
  });
  beforeEach(async () => {
    await emptyStore(store);
    rig = await ListsRig.open(urlOf(store));
    node = await rig.node({ limits: LIMITS });
    ({ token } = await rig.smtp<{ token: string }>('token ann'));
    ({ page } = await openPage(browser, `http://127.0.0.1:${httpPort(store)}/`));
    onTestFinished(() => page.close());
    sent = '';
    page.on('request', (request) => {
      sent += JSON.stringify([request.url(), request.headers(), request.postData()]);
    });
  });
  afterAll(async () => {
    await browser?.close();
    await removeStore(store);
  });

  const dialog = () => page.getByRole('dialog');
  const row = (text: string) => page.getByRole('row').filter({ hasText: text });

  function open(name: string, inRow?: string): Promise<void> {
    return (inRow ? row(inRow) : page).getByRole('button', { name, exact: true }).click();
  }

  async function submit(values: Readonly<Record<string, string>> = {}): Promise<void> {
    for (const [label, value] of Object.entries(values))
      await dialog().getByLabel(label, { exact: true }).fill(value);
    await dialog().locator('[type=submit]').click();
  }

  async function refusalOf(values: Readonly<Record<string, string>>): Promise<string | null> {
    await submit(values);
    await dialog().locator('[type=submit]:enabled').waitFor();
    return dialog().locator('[role=alert]:not(:empty)').textContent();
  }

  async function save(values: Readonly<Record<string, string>> = {}): Promise<void> {
    await submit(values);
    await dialog().waitFor({ state: 'detached' });
    await rig.settle();
  }

  async function resultOf(values: Readonly<Record<string, string>> = {}): Promise<string> {
    await submit(values);
    const text = await page.locator('.result').locator('code, pre').textContent();
    expect(await seriousViolations(page)).toEqual([]);
    await open('Done');
    await rig.settle();
    return text!;
  }

  it('manage a login, and send the store neither the token nor another secret', async () => {
    await navigate(page, 'Mail', 'Logins');
    await open('Add login');
    const shop = { Name: 'shop', 'Allowed senders': 'example.org' };
    expect(await refusalOf({ ...shop, 'Mail token': SECRET })).toMatch(/^Enter a mail token/);
    expect(await refusalOf({ 'Mail token': token.replace('.ann.', '.bob.') })).toBe(
      'the mail token is wrong or has expired',
    );
    expect(await refusalOf({ 'Allowed senders': 'example', 'Mail token': ` ${token} ` })).toBe(
      '"example" is not a sender; expected an address or a domain',
    );
    expect(await seriousViolations(page)).toEqual([]);
    const first = await resultOf(shop);
    expect(await rig.loginCode(node, 'shop', first)).toBe(235);

    await open('Senders', 'shop');
    expect(await dialog().getByLabel('Allowed senders').inputValue()).toBe('@example.org');
    await save({ 'Allowed senders': 'a@example.net' });
    await row('a@example.net').waitFor();
    await open('Rotate', 'shop');
    const second = await resultOf({ Overlap: '0' });
    expect(await rig.loginCode(node, 'shop', first)).toBe(535);
    await open('Disable', 'shop');
    await dialog().getByLabel('Put its queued mail on hold').check();
    await save();
    expect(await rig.loginCode(node, 'shop', second)).toBe(535);
    await open('Enable', 'shop');
    await save();
    expect(await rig.loginCode(node, 'shop', second)).toBe(235);
    await open('Remove', 'shop');
    await save();
    await page.getByText('No shared logins yet').waitFor();
    expect(store.output).toContain('disable mail login shop hold');
    expect(sent).toContain('sealed-requests');
    for (const secret of [token.slice(-43), SECRET]) expect(sent).not.toContain(secret);
  });

  it("set, test and remove a login's webhook, and show that it fails", async () => {
    const receiver = await ResendReceiver.start();
    onTestFinished(() => receiver.close());
    const { password } = await rig.smtp('logins add shop --senders any');
    await navigate(page, 'Mail', 'Logins');
    await open('Webhook', 'shop');
    const secret = await resultOf({ URL: receiver.urlOf('shop'), 'Mail token': token });
    receiver.secrets.set('shop', secret);
    await open('Test webhook', 'shop');
    await save();
    expect(receiver.eventsOf('shop')).toHaveLength(1);
    receiver.statusOf = () => 503;
    const { client } = await rig.login(node, 'shop', password);
    for (const line of [
      'MAIL FROM:<a@a.test>',
      'RCPT TO:<b@b.test>',
      'DATA',
      'From: a@a.test\r\n\r\n.',
    ])
      await client.say(line);
    await row('HTTP status 503')
      .getByText(/^\d waiting$/)
      .waitFor();
    await open('Remove webhook', 'shop');
    await save();
    await row('127.0.0.1').waitFor({ state: 'detached' });
    expect(sent).not.toContain('url-token');
  });

  it('purge a login only on request, also after its removal', async () => {
    for (const name of ['news', 'shop']) {
      await rig.smtp(`logins add ${name} --senders any`);
      await rig.smtp(`suppressions add ann@b.test --login ${name}`);
    }
    await navigate(page, 'Mail', 'Logins');
    await open('Purge a removed login');
    expect(await refusalOf({ Name: 'news', 'Mail token': token })).toBe(
      'the login news exists; remove it first',
    );
    await open('Cancel');
    await open('Remove', 'news');
    await dialog().getByText('a new login of this name inherits them').waitFor();
    await save();
    expect(await rig.smtp('suppressions')).toMatchObject({ total: 2 });
    // A purge waits for the nodes, so a second tab runs the other purge meanwhile.
    const first = page;
    await open('Remove', 'shop');
    await dialog().getByLabel('Purge: also delete its mail').check();
    await submit();
    ({ page } = await openPage(browser, first.url()));
    onTestFinished(() => first.close());
    await open('Purge a removed login');
    await submit({ Name: 'News', 'Mail token': token });
    for (const tab of [first, page]) await tab.getByText('Backups still hold').waitFor();
    expect(await rig.smtp('suppressions')).toMatchObject({ items: [] });
  });

  it('manage a domain', async () => {
    await navigate(page, 'Mail', 'Domains');
    await open('Add domain');
    expect(await refusalOf({ Domain: 'https://example.org', 'Mail token': token })).toMatch(
      /^"https:\/\/example.org" is not a domain/,
    );
    expect(await resultOf({ Domain: 'Example.org' })).toMatch(/_domainkey\.example\.org.*DKIM1/);
    // With this clock, no report is ever due.
    node.service.lists.monitor = new DnsMonitor(node.service.store, { now: () => 0 }, silentLogger);
    await open('Check now', 'example.org');
    await save();
    await page.getByText('Record to publish').first().click();
    const copy = page.getByRole('button', { name: 'Copy the DKIM record' });
    const { x, y, width, height } = (await copy.boundingBox())!;
    const uncovered = `document.elementFromPoint(${x + width / 2}, ${y + height / 2})?.closest('button')?.title`;
    expect(await page.evaluate(uncovered)).toBe('Copy');
    await copy.click();
    expect(await page.evaluate('String(getSelection())')).toMatch(/_domainkey.*DKIM1/);
    await open('Rotate', 'example.org');
    expect(await resultOf()).toContain('switch to the pending key');
    await open('Remove', 'example.org');
    expect(await resultOf()).toContain('Removed example.org');
    await page.getByText('No sending domains yet').waitFor();
  });

  it("refresh the history, and count only a login's deliveries in a search for it", async () => {
    const { password } = await rig.smtp('logins add shop --senders any');
    await navigate(page, 'Mail', 'History');
    await page.getByText('once an application has sent it').waitFor();
    await sendOne(node.smtpPort, { to: ['ann@b.test', 'bob@b.test'] });
    await sendOne(node.smtpPort, { to: ['carol@b.test'], login: ['shop', password] });
    await row('carol@b.test').getByText('delivered').waitFor();
    // A node saves its counts when it stops.
    await node.stop();
    await page.getByLabel('Login, or :none').fill('shop');
    await page.keyboard.press('Enter');
    const chart = page.getByRole('region', { name: 'Deliveries of the login shop' });
    await chart.getByText(/^1 delivered, 0 deferred/).waitFor();
  });

  it('manage an override', async () => {
    await rig.smtp('logins add shop --senders any');
    await navigate(page, 'Mail', 'Limits');
    await open('Add override', 'messages by user10 per 1h');
    const who = 'Login, or @domain of logins';
    const values = { [who]: 'shpo', Maximum: '500', Period: '1d' };
    expect(await refusalOf(values)).toContain('no login matches shpo');
    expect(await refusalOf({ [who]: 'shop', Period: '1 day' })).toBe(
      '"1 day" contains a space; expected a value such as 5000, 10MB or 1h',
    );
    await save({ ...values, [who]: 'Shop' });
    await open('Add override', 'messages by user');
    expect(await refusalOf({ [who]: 'SHOP', Maximum: '1' })).toBe(
      'quota already has an override for shop; edit that one instead',
    );
    await open('Cancel');
    expect(await rig.smtp('overrides')).toMatchObject({ overrides: [{ max: '500' }] });
    await open('Edit', 'shop');
    await save({ Maximum: 'unlimited', Period: '' });
    await row('unlimited').waitFor();
    expect(await rig.smtp('overrides')).toEqual({
      overrides: [{ limit: 'quota', target: 'shop', max: 'unlimited' }],
    });
    await open('Remove', 'shop');
    await save();
    await page.getByText('No limit has an override').waitFor();
  });

  it('offer what a limit takes, and give advice that works without a configuration file', async () => {
    const limits = [{ name: 'total', of: 'messages', by: 'cluster', max: 10, per: '1h' }];
    await rig.reload(node, { limits });
    await navigate(page, 'Mail', 'Limits');
    await open('Add override', 'connections by client');
    await save({ 'IP address or network': '192.0.2.0/24', Maximum: '5' });
    await open('Add override', 'messages by cluster');
    await save({ Maximum: '6' });
    expect(await rig.smtp('overrides')).toMatchObject({
      overrides: [{ target: '192.0.2.0/24' }, { target: 'all' }],
    });
    const file = join(temporaryDirectory(), 'shared.yaml');
    const { out } = await rig.cli('smtp settings show');
    writeFileSync(file, `${out}\n${await page.getByText(/^limits: /).textContent()}`);
    await rig.smtp(`settings apply ${file}`);
    await page.reload();
    await row('messages by user').waitFor();
  });

  it.each([
    ['Logins', 'Senders', 'logins senders shop example.net'],
    ['Logins', 'Remove', 'logins rotate shop'],
    ['Logins', 'Disable', 'logins disable shop --hold'],
    ['Logins', 'Remove webhook', 'logins webhook set shop http://127.0.0.1:1/theirs'],
    ['Domains', 'Remove', 'domains rotate shop.test'],
    ['Limits', 'Edit', 'set-limit quota shop 7'],
    ['Suppressions', 'Remove', 'suppressions remove shop@b.test;suppressions add shop@b.test'],
  ])('refuse %s > %s after "%s"', async (section, label, change) => {
    await rig.smtp('logins add shop --senders any');
    await rig.smtp('set-limit quota shop 5');
    await rig.smtp('suppressions add shop@b.test');
    if (label === 'Remove webhook')
      await rig.smtp('logins webhook set shop http://127.0.0.1:1/mine');
    if (section === 'Domains') {
      rig.publish((await rig.smtp('domains add shop.test')).records);
      await rig.cli(`smtp domains check --dns ${rig.dns.address}`);
    }
    await navigate(page, 'Mail', section);
    await open(label, 'shop');
    for (const line of change.split(';')) await rig.smtp(line);
    const list = () => rig.smtp(section === 'Limits' ? 'overrides' : section.toLowerCase());
    const before = await list();
    await submit(['Logins', 'Domains'].includes(section) ? { 'Mail token': token } : {});
    await page.locator('[type=submit]:disabled').waitFor({ state: 'detached' });
    expect(await page.getByText('This has changed since it was shown.').count()).toBe(1);
    expect(await list()).toMatchObject(before);
  });

  it('show and change only the searched recipient of mail to an MX host', async () => {
    const mx = await Provider.start((verb, _, line) => {
      const name = verb === 'RCPT' && /<(\w+)@/.exec(line)![1];
      if (name === 'dan') return '550 5.7.1 dan is blocked';
      return name && name !== 'eve' ? `450 4.2.2 ${name} is full` : undefined;
    }, '127.0.0.2');
    onTestFinished(() => mx.close());
    rig.dns.zones['b.test'] = { mx: [[10, 'mx.b.test']] };
    rig.dns.zones['mx.b.test'] = { addresses: ['127.0.0.2'] };
    await node.stop();
    node = await rig.node({ next_hop: { port: mx.port }, queue: { retry_schedule: ['1h'] } });
    const to = ['ann', 'bob', 'dan', 'eve'].map((name) => `${name}@b.test`);
    await sendOne(node.smtpPort, { from: 'app@a.test', to });
    const show = (fragment: string) => page.goto(new URL(`#/mail/${fragment}`, page.url()).href);
    const listed = async (state: string) => {
      const { out } = await rig.cli(`--json queue --from app@a.test --state ${state}`);
      return (JSON.parse(out) as MailList).messages;
    };
    const deleteInDrawer = async (address: string): Promise<void> => {
      await show(`queue?state=deferred&find=${address}`);
      await page.getByRole('link', { name: new RegExp(`^${address}`) }).click();
      await open('Delete');
      await submit();
      await page.getByText(/^1 message deleted/).waitFor();
      await open('Close');
    };
    await expect
      .poll(() => listed('deferred'), { timeout: 30_000 })
      .toMatchObject([{ kept: { to: ['dan@b.test'] } }]);
    await show('queue?state=failed');
    await row('dan is blocked').getByRole('link', { name: 'dan@b.test', exact: true }).click();
    await dialog().getByRole('button', { name: 'Resend' }).waitFor();
    expect(await dialog().getByRole('button', { name: 'Delete' }).count()).toBe(0);
    await sendOne(node.smtpPort, { to: ['eve@b.test', 'fay@b.test'] });
    await show('history');
    await row('fay@b.test').getByText('fay is full').waitFor();
    await show('queue?find=ann@b.test');
    await row('ann is full').waitFor();

    await deleteInDrawer('ann@b.test');
    expect(await listed('deferred')).toMatchObject([{ to: ['bob@b.test'] }]);
    await deleteInDrawer('bob@b.test');
    expect(await listed('failed')).toMatchObject([{ kept: { to: ['dan@b.test'] } }]);
    mx.script = () => undefined;
    await show('queue?state=failed&by=from&find=app@a.test');
    await open('Resend all');
    await submit();
    await expect
      .poll(() => mx.received.flatMap((each) => each.to), { timeout: 30_000 })
      .toContain('dan@b.test');
  });

  it('say which mail nodes ignore a list', async () => {
    const notice = page.getByText('This list is ignored by');
    const ignoring = { suppressions: { enabled: false }, lists: {} };
    await rig.node(ignoring);
    await navigate(page, 'Mail', 'Suppressions');
    await notice.getByText('by n2. Run helios-cli smtp settings show').waitFor();
    await navigate(page, 'Logins');
    await notice.getByText('by n2. To use it, set lists.secret').waitFor();
    await rig.reload(node, { suppressions: { enabled: false } });
    await navigate(page, 'Suppressions');
    await notice.getByText('by all mail nodes.').waitFor();
  });

  it('add, filter and remove suppressions by login', async () => {
    await rig.smtp('logins add shop --senders any');
    await rig.smtp('suppressions add ann@b.test');
    await navigate(page, 'Mail', 'Suppressions');
    await open('Add addresses');
    const list = 'Addresses, one per line';
    expect(await refusalOf({ [list]: 'ann@b.test\nbob' })).toBe('"bob" is not an address');
    await save({ [list]: ' ann@b.test\n\nbob@b.test\n', 'Only for this login': 'shop' });
    await row('bob@b.test').waitFor();
    await page.getByLabel('Login, :none or :everybody').fill('news');
    await page.keyboard.press('Enter');
    await page.getByText('1 of 3 shown').waitFor();
    await open('Remove', 'everybody');
    await save();
    expect(await rig.smtp('suppressions')).toMatchObject({
      items: [{ address: 'ann@b.test', login: 'shop' }, { address: 'bob@b.test' }],
    });
    await page.getByLabel('Login, :none or :everybody').fill(':none');
    await page.keyboard.press('Enter');
    await page.getByText('Nothing matches.').waitFor();
    expect(await page.getByText('This list is ignored').count()).toBe(0);
  });
});
