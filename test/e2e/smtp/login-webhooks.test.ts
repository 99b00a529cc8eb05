// A login's own webhook, as Resend's package sees it.

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Resend } from 'resend';
import { afterAll, beforeAll, beforeEach, expect, it, onTestFinished } from 'vitest';
import type { SmtpNode } from '../../../src/mail/node/node.js';
import { type Daemon, startAlone } from '../../harness/daemon.js';
import { FREE_HTTP_PORT, http } from '../../harness/http-api.js';
import { hasRelease, PREVIOUS_RELEASE, releaseDirectory } from '../../harness/releases.js';
import { ResendReceiver } from '../../harness/resend-receiver.js';
import { temporaryDirectory } from '../../harness/temporary-directory.js';
import { eventually } from '../../harness/waiting.js';
import { WEBHOOK_KEY, WebhookReceiver } from '../../harness/webhook-receiver.js';
import { ListsRig, SECRET } from './lists-rig.js';
import { refuse } from './next-hop.js';
import { endProcess, registeredPorts, spawnNode, testYaml } from './node.js';
import { emptyStore, removeStore, urlOf } from './store.js';

const WAIT_MS = 30_000;

let store: Daemon;
let rig: ListsRig;
let node: SmtpNode;
let receiver: ResendReceiver;
const passwords = new Map<string, string>();

beforeAll(async () => {
  store = await startAlone(join(temporaryDirectory(), 'data'), [FREE_HTTP_PORT]);
});
beforeEach(async () => {
  await emptyStore(store);
  receiver = await ResendReceiver.start();
  onTestFinished(() => receiver.close());
  rig = await ListsRig.open(urlOf(store), {
    rcpt(to) {
      if (to.startsWith('nobody')) refuse(550, `5.1.1 <${to}>: No such user`);
      if (to.startsWith('busy@')) refuse(450, '4.2.1 Try again later');
    },
  });
});
afterAll(() => removeStore(store));

async function start(sections: Record<string, object> = {}): Promise<void> {
  node = await rig.node({ smtp: { api: { port: 0 } }, ...sections });
  for (const name of ['shop', 'news']) await addLogin(name);
}

async function addLogin(name: string): Promise<void> {
  passwords.set(name, (await rig.smtp(`logins add ${name} --senders example.org`)).password);
}

async function setWebhook(name: string, path = name): Promise<void> {
  const line = `logins webhook set ${name} ${receiver.urlOf(path)}`;
  receiver.secrets.set(path, (await rig.smtp<{ secret: string }>(line)).secret);
}

async function send(name: string, to: string, via: { smtpPort: number } = node): Promise<void> {
  const { client } = await rig.login(via, name, passwords.get(name.toLowerCase())!);
  for (const line of [`MAIL FROM:<${name}@example.org>`, `RCPT TO:<${to}>`, 'DATA'])
    await client.say(line);
  expect(await client.say(`From: ${name}@example.org\r\n\r\nHello\r\n.`)).toMatch(/^250/);
}

async function eventsOf(login: string, count: number): Promise<string[]> {
  const isComplete = (): boolean => receiver.eventsOf(login).length >= count;
  await eventually(`${login} has ${count} events`, isComplete, WAIT_MS);
  return receiver
    .eventsOf(login)
    .map(({ type, data }) => `${data.to} ${type}`)
    .sort();
}

async function listed() {
  type Row = { name: string; waiting: number; failure: string };
  return (await rig.smtp<{ webhooks: Row[] }>('logins webhook list')).webhooks;
}

const failure = () =>
  eventually('a failure shows', async () => (await listed())[0]!.failure || null, WAIT_MS);

it('gets the fate of its own HTTP and SMTP mail, and nothing else', async () => {
  const aliases = ['team@example.net nobody-private@example.net'];
  await start({ history: { subjects: true }, rewrite: { aliases } });
  await send('shop', 'earlier@example.net');
  await eventually('the earlier mail is done', async () =>
    (await rig.cli('queue history')).out.includes('delivered'),
  );
  await setWebhook('shop');
  await setWebhook('news');
  await rig.smtp('suppressions add gone@example.net --login shop');
  const baseUrl = `http://127.0.0.1:${node.apiPort}`;
  const { data } = await new Resend(`shop:${passwords.get('shop')}`, { baseUrl }).emails.send({
    from: 'Shop <shop@example.org>',
    to: ['ann', 'nobody', 'gone', 'team'].map((name) => `${name}@example.net`),
    subject: 'Order',
    text: 'Thanks',
    tags: [{ name: 'order', value: '17' }],
  });
  await send('News', 'busy@example.net');
  expect(await eventsOf('shop', 8)).toEqual([
    'ann@example.net email.delivered',
    'ann@example.net email.sent',
    'gone@example.net email.sent',
    'gone@example.net email.suppressed',
    'nobody@example.net email.bounced',
    'nobody@example.net email.sent',
    'team@example.net email.bounced',
    'team@example.net email.sent',
  ]);
  const events = receiver.eventsOf('shop');
  expect(JSON.stringify(events)).not.toContain('private');
  expect(events.find((one) => 'bounce' in one.data && /^nobody/.test(one.data.to[0]!))).toEqual({
    type: 'email.bounced',
    created_at: expect.stringMatching(/^\d{4}-.*Z$/),
    data: {
      created_at: expect.stringMatching(/^\d{4}-.*Z$/),
      email_id: data!.id,
      message_id: expect.stringMatching(/^<.+@.+>$/),
      from: 'shop@example.org',
      to: ['nobody@example.net'],
      subject: 'Order',
      tags: { order: '17' },
      bounce: { type: 'Permanent', subType: 'General', message: expect.stringContaining('5.1.1') },
    },
  });

  await eventsOf('news', 2);
  await rig.smtp('suppressions add busy@example.net --login news');
  // The first attempts rely on the check at RCPT.
  await eventually(
    'an attempt sees the opt-out',
    () => rig.cli('queue retry --login news').then(() => receiver.eventsOf('news').length > 2),
    WAIT_MS,
  );
  expect(await eventsOf('news', 3)).toEqual(
    ['delivery_delayed', 'sent', 'suppressed'].map((type) => `busy@example.net email.${type}`),
  );
});

it('serves others while an endpoint hangs, and keeps the events for a new URL', async () => {
  await start();
  await setWebhook('shop');
  await setWebhook('news');
  receiver.statusOf = (login) => ({ news: 410, shop: null })[login as 'news'];
  await send('shop', 'ann@example.net');
  await eventually('the request hangs', () => receiver.requests.includes('shop'));
  await send('news', 'eve@example.net');
  expect(await failure()).toBe('HTTP status 410');
  expect((await http(store, 'GET', '/v1/mail/logins?login=news')).body).toMatchObject({
    items: [{ webhookHealth: { failure: 'HTTP status 410' } }],
  });

  receiver.statusOf = (login) => (login === 'moved' ? 200 : null);
  receiver.secrets.set('moved', receiver.secrets.get('news')!);
  const moved = await rig.smtp(`logins webhook set news ${receiver.urlOf('moved')}`);
  expect(moved).toMatchObject({ secret: null });
  expect(await eventsOf('moved', 2)).toHaveLength(2);
  expect(receiver.eventsOf('shop')).toEqual([]);
});

it("never gives a removed login's waiting events to a new login of that name", async () => {
  await start();
  await setWebhook('shop');
  receiver.statusOf = (login) => (login === 'shop' ? 503 : 200);
  await send('shop', 'ann@example.net');
  await failure();
  await rig.smtp('logins remove shop');
  await addLogin('shop');
  await setWebhook('shop', 'successor');
  await send('shop', 'bob@example.net');
  expect(await eventsOf('successor', 2)).toEqual([
    'bob@example.net email.delivered',
    'bob@example.net email.sent',
  ]);
});

it('lets only its own 2xx replace a bounce, and only under webhook_logins', async () => {
  const operator = await WebhookReceiver.start();
  onTestFinished(() => operator.close());
  const history = { webhooks: [{ url: operator.url, secret: WEBHOOK_KEY }] };
  const smtp = { api: { port: 0 } };
  const bouncesTo = (name: string) =>
    rig.sink.received.filter(({ to }) => to.includes(`${name}@example.org`));
  await start({ history, bounces: { webhook_logins: ['*'] } });
  await setWebhook('shop');
  receiver.statusOf = (_, { type }) => (type === 'email.bounced' ? 500 : 200);
  await send('shop', 'nobody1@example.net');
  await send('news', 'nobody2@example.net');
  await eventually(
    'the login without a webhook has its bounce',
    () => bouncesTo('news').length > 0,
  );
  await eventually(
    "the operator's webhook has acknowledged all",
    () => operator.events.values().some(({ type, from }) => type === 'delivered' && from === ''),
    WAIT_MS,
  );
  // A rejected event does not hold up the next.
  await send('shop', 'ann@example.net');
  await eventsOf('shop', 3);
  const waiting = async () => (await rig.cli('queue --to shop@example.org --json')).out;
  expect(JSON.parse(await waiting())).toMatchObject({ total: 1 });
  receiver.statusOf = () => 200;
  await eventually(
    'the bounce is gone',
    async () => JSON.parse(await waiting()).total === 0,
    WAIT_MS,
  );
  expect(bouncesTo('shop')).toEqual([]);

  await rig.reload(node, { smtp, history });
  await send('shop', 'nobody3@example.net');
  await eventually('the bounce arrives', () => bouncesTo('shop').length === 1);
}, 90_000);

it('is set, tested and removed over HTTP, and its secrets stay out of the logs', async () => {
  await start({ metrics: { host: '127.0.0.1' } });
  const { token } = await rig.smtp<{ token: string }>('token portal');
  const call = async (method: string, path: string, body = {}) => {
    const response = await fetch(`http://127.0.0.1:${node.httpPort}/logins/${path}`, {
      method,
      headers: { authorization: `Bearer ${token}` },
      body: JSON.stringify(body),
    });
    return { status: response.status, ...((await response.json()) as { secret: string }) };
  };
  const url = receiver.urlOf('shop');
  for (const wrong of ['ftp://127.0.0.1/', 'http://a:b@127.0.0.1/', 'hook'])
    expect(await call('PUT', 'shop/webhook', { url: wrong })).toMatchObject({ status: 400 });
  expect(await call('PUT', 'typo/webhook', { url })).toMatchObject({ status: 404 });
  const { secret } = await call('PUT', 'shop/webhook', { url });
  receiver.secrets.set('shop', secret);
  expect(await call('POST', 'shop/webhook/test')).toMatchObject({ status: 200 });
  expect(await eventsOf('shop', 1)).toEqual(['test@helios.invalid email.sent']);

  await rig.smtp(`logins webhook set shop ${url} --new-secret`);
  expect(await rig.cli('smtp logins webhook test shop')).toMatchObject({
    code: 1,
    error: expect.stringContaining('HTTP status 401'),
  });
  const shown = [
    await http(store, 'GET', '/admin/audit'),
    await http(store, 'GET', '/v1/mail/logins'),
  ];
  const text = JSON.stringify(shown.map(({ body }) => body)) + store.output;
  expect(text).toContain('set webhook of mail login shop');
  for (const hidden of ['url-token', secret.slice(6)]) expect(text).not.toContain(hidden);
  expect(await call('DELETE', 'shop/webhook')).toMatchObject({ status: 200 });
  expect(await call('POST', 'shop/webhook/test')).toMatchObject({ status: 404 });
  expect(await listed()).toEqual([]);
});

it('has doctor name a node that records no events', async () => {
  await start({ history: { enabled: false } });
  expect(await rig.doctor()).not.toContain('webhooks');
  await setWebhook('shop');
  expect(await rig.doctor()).toContain("the logins' webhooks need history.enabled");
});

it.skipIf(!hasRelease(PREVIOUS_RELEASE))(
  'survives a change of the login by the previous release, and gets the events of its nodes',
  async () => {
    await start();
    await setWebhook('shop');
    await setWebhook('news');
    await node.stop();
    const file = join(temporaryDirectory(), 'smtp.yaml');
    const smtp = '{ host: 127.0.0.1, auth: { allow_without_tls: true } }';
    writeFileSync(file, testYaml({ smtp, lists: `{ secret: ${SECRET} }` }));
    const options = { id: 'released', storeUrl: urlOf(store), nextHopPort: rig.sink.port };
    const released = spawnNode(options, file, releaseDirectory(PREVIOUS_RELEASE));
    onTestFinished(() => endProcess(released, 'SIGKILL'));
    const ports = await registeredPorts('released', store);
    const { token } = await rig.smtp<{ token: string }>('token portal');
    const rotation = await fetch(`http://127.0.0.1:${ports.http_port}/logins/shop/rotate`, {
      method: 'POST',
      headers: { authorization: `Bearer ${token}` },
    });
    expect(rotation.status).toBe(200);
    await send('shop', 'ann@example.net', { smtpPort: ports.smtp_port });
    await send('news', 'eve@example.net', { smtpPort: ports.smtp_port });
    await rig.node();
    for (const [login, to] of Object.entries({ shop: 'ann', news: 'eve' })) {
      expect(await eventsOf(login, 2)).toEqual(
        ['delivered', 'sent'].map((type) => `${to}@example.net email.${type}`),
      );
    }
  },
  90_000,
);
