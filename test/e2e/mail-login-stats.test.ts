// helios-cli, the HTTP API and the dashboard show what became of each login's mail.

import { join } from 'node:path';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { HAS_BROWSER, openBrowser, openPage } from '../harness/browser.js';
import { type Daemon, startAlone } from '../harness/daemon.js';
import { freePort } from '../harness/ports.js';
import { authUser } from '../harness/smtp-user.js';
import { temporaryDirectory } from '../harness/temporary-directory.js';
import { at, jsonAt } from '../integration/cli/run-cli.js';
import { sendOne } from './smtp/client.js';
import { OutboundRig } from './smtp/outbound-rig.js';
import { removeStore, urlOf } from './smtp/store.js';

const SHOP = {
  login: 'shop',
  sent: 4,
  delivered: 1,
  deferred: 1,
  bounced: 1,
  complained: 0,
  blocked: 1,
  expired: 0,
};
let store: Daemon;
let gateway: string;

beforeAll(async () => {
  gateway = `127.0.0.1:${await freePort()}`;
  store = await startAlone(join(temporaryDirectory(), 'data'), [`-gateway-listen=${gateway}`]);
  const rig = await OutboundRig.open(urlOf(store));
  const hop = await rig.provider((_verb, _session, line) => {
    if (line.includes('<dead@')) return '550 5.1.1 User unknown';
    if (line.includes('<strict@')) return '554 5.7.1 Client host [127.0.0.1] blocked using a DNSBL';
    return line.includes('<busy@') ? '450 4.2.1 Mailbox is locked' : undefined;
  });
  const auth = `{ allow_without_tls: true, users: ["${authUser('Shop', 'secret')}"] }`;
  const more = { smtp: `{ hostname: mx.test, auth: ${auth} }`, history: '{ enabled: false }' };
  await rig.start(`host: "${hop.address}"`, 'retry_schedule: "1s,1h"', 1, more);
  const { smtpPort } = rig.nodes[0]!;
  const to = ['ann@example.net', 'dead@example.net', 'busy@example.net', 'strict@example.net'];
  await sendOne(smtpPort, { to, login: ['Shop', 'secret'] });
  await sendOne(smtpPort);
  await rig.logged('deferred', 2);
  await rig.close();
});
afterAll(() => removeStore(store));

it('helios-cli counts each recipient once, and no notice, without a history', async () => {
  expect(await jsonAt(store, 'smtp', 'logins', 'stats')).toMatchObject({
    logins: [SHOP, { login: ':none', sent: 1, delivered: 1 }],
  });
  expect((await at(store, 'smtp', 'logins', 'stats')).out).toMatch(/^shop +4 +1 +1 +1 +0 +1 +0$/m);
  const { out } = await at(store, 'smtp', 'logins', 'stats', 'SHOP');
  expect(out).toMatch(/^\d{4}-\d\d-\d\d +4 +1 +1 +1 +0 +1 +0\ntotal +4 /m);
  expect((await at(store, 'smtp', 'logins', 'stats', 'bank')).out).toContain('bank sent no mail');
});

it('the HTTP API returns the busiest logins, or one', async () => {
  const get = (query: string) => fetch(`http://${gateway}/v1/mail/login-stats?${query}`);
  expect(await (await get('limit=1')).json()).toMatchObject({ logins: [SHOP], total: 2 });
  expect(await (await get('login=:none')).json()).toMatchObject({ logins: [{ sent: 1 }] });
  expect((await get('login=')).status).toBe(400);
});

it.skipIf(!HAS_BROWSER)('the dashboard shows the totals, and the days of a login', async () => {
  const browser = await openBrowser();
  onTestFinished(() => browser.close());
  const { page, errors } = await openPage(browser, `http://${gateway}/#/mail/logins`);
  await page.locator('#login-stats').getByRole('link', { name: 'shop' }).click();
  await page.locator('#login-stats tbody tr', { hasText: /^\d{4}-\d\d-\d\d4111010$/ }).waitFor();
  expect(errors).toEqual([]);
});
