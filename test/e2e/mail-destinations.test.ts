// helios-cli, the HTTP API and the dashboard show a paused destination and the reason.

import { join } from 'node:path';
import { Redis } from 'ioredis';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { JobQueue } from '../../src/client/jobs/jobs.js';
import { RedisJobStore } from '../../src/client/jobs/store.js';
import { newQueueId } from '../../src/mail/queue/queue.js';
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
  const hop = await rig.provider((verb) => (verb === 'AUTH' ? `${REFUSAL} \x1b[2J` : undefined));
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

it('helios-cli and the HTTP API show the same destination with its waiting mail', async () => {
  const { out } = await at(store, 'queue', 'destinations');
  expect(out).toMatch(
    /^127\.0\.0\.1:\d+ +paused, probe in .* 1 .*\n +last refusal.* 535 5\.7\.8 /m,
  );
  expect(out).not.toContain('\x1b');
  const overview = [{ state: 'paused', waiting: 1, restrictions: [{ cause: 'login' }] }];
  expect(await jsonAt(store, 'queue', 'destinations', '--figures')).toMatchObject({ overview });
  expect(await (await fetch(`http://${gateway}/v1/mail/destinations`)).json()).toMatchObject({
    destinations: [{ state: 'paused', cause: 'login' }],
    overview,
    total: 1,
  });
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

it('a mail node saves its count of a long queue, without the held mail', async () => {
  const redis = new Redis(store.port, '127.0.0.1');
  const queue = new JobQueue(new RedisJobStore(redis), 'q', { prefix: 'helios:mail:' });
  onTestFinished(() => {
    queue.close();
    redis.disconnect();
  });
  const held = () => ({ id: newQueueId(Date.now()), payload: 0, held: true });
  await Promise.all(Array.from({ length: 2_500 }, () => queue.enqueue(held())));
  const saved = async () => JSON.parse(`${await redis.get('helios:mail:{q}:census:backlog')}`);
  await expect.poll(saved, { timeout: 25_000 }).toMatchObject({ value: { waiting: { count: 1 } } });
});
