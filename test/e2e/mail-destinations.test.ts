// helios-cli and the dashboard show a paused destination and the reason.

import { join } from 'node:path';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { HAS_BROWSER, openBrowser, openPage } from '../harness/browser.js';
import { type Daemon, startAlone } from '../harness/daemon.js';
import { freePort } from '../harness/ports.js';
import { temporaryDirectory } from '../harness/temporary-directory.js';
import { at, jsonAt } from '../integration/cli/run-cli.js';
import { OutboundRig } from './smtp/outbound-rig.js';
import { removeStore, urlOf } from './smtp/store.js';

const REFUSAL = '535 5.7.8 <b>locked</b>';
let store: Daemon;
let rig: OutboundRig;
let gateway: string;

beforeAll(async () => {
  gateway = `127.0.0.1:${await freePort()}`;
  store = await startAlone(join(temporaryDirectory(), 'data'), [`-gateway-listen=${gateway}`]);
  rig = await OutboundRig.open(urlOf(store));
  const hop = await rig.provider((verb) => (verb === 'AUTH' ? REFUSAL : undefined));
  await rig.start(`host: "${hop.address}", user: ann, password: pw`);
  await rig.send(1);
  await rig.logged('deferred');
});
afterAll(async () => {
  await rig.close();
  await removeStore(store);
});

it('helios-cli lists a destination that is paused after a refused login', async () => {
  const { out } = await at(store, 'queue', 'summary');
  expect(out).toMatch(/^login ann at 127\.0\.0\.1:\d+ +paused.* 535 5\.7\.8 /m);
  expect(await jsonAt(store, 'queue', 'destinations')).toMatchObject([
    { state: 'paused', cause: 'login' },
  ]);
});

it.skipIf(!HAS_BROWSER)(
  'the dashboard shows the SMTP refusal of a paused destination as plain text',
  async () => {
    const browser = await openBrowser();
    onTestFinished(() => browser.close());
    const { page, errors } = await openPage(browser, `http://${gateway}/#/mail/destinations`);
    await page.locator('#destinations', { hasText: REFUSAL }).waitFor();
    expect(errors).toEqual([]);
  },
);
