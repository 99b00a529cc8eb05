// `smtp logins remove --purge` deletes the data of one login, and spares the others.

import { join } from 'node:path';
import type { Redis } from 'ioredis';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { type Daemon, startAlone } from '../harness/daemon.js';
import { authUser } from '../harness/smtp-user.js';
import { temporaryDirectory } from '../harness/temporary-directory.js';
import { eventually } from '../harness/waiting.js';
import { cli } from '../integration/cli/run-cli.js';
import { largeMessage, sendOne } from './smtp/client.js';
import { OutboundRig } from './smtp/outbound-rig.js';
import { removeStore, storeClient, urlOf } from './smtp/store.js';

const LISTS_SECRET = 'ab'.repeat(32);
let store: Daemon;
let redis: Redis;
let rig: OutboundRig;

function smtp(...args: string[]) {
  return cli(['--port', String(store.port), 'smtp', ...args], { LISTS_SECRET });
}

beforeAll(async () => {
  store = await startAlone(join(temporaryDirectory(), 'data'));
  redis = storeClient(store);
  rig = await OutboundRig.open(urlOf(store));
  const hop = await rig.provider((_verb, _session, line) => {
    if (line.includes('<full@')) return '552 5.2.2 Mailbox is full';
    if (line.includes('<slow@')) return '421 4.7.28 Your DKIM domain is rate limited';
    return /<busy@|TO:<news@/.test(line) ? '450 4.2.1 Mailbox is locked' : undefined;
  });
  const auth = { allow_without_tls: true, users: [authUser('filed', 'secret')], senders: 'any' };
  await rig.start(`host: "${hop.address}"`, 'retry_schedule: 1h', 1, {
    smtp: JSON.stringify({ hostname: 'mx.test', auth }),
    lists: `{ secret: ${LISTS_SECRET} }`,
    suppressions: '{ enabled: true }',
    limits: '[{ name: quota, of: messages, by: user, max: 100, per: 1h }]',
  });
});
afterAll(async () => {
  redis.disconnect();
  await rig.close();
  await removeStore(store);
});

/** Gives the login data of every kind. */
async function setUpLogin(name: string): Promise<void> {
  const added = await smtp('logins', 'add', name, '--senders', 'any');
  const login = [name, added.out.split('\n').at(-1)!];
  const send = (to: string, bytes = 100): Promise<string> =>
    sendOne(rig.nodes[0]!.smtpPort, {
      login,
      from: 'news@example.org',
      to: [`${to}@example.net`],
      body: `X-Customer: ${name}\r\n${largeMessage(bytes)}`,
    });
  await eventually('the login works', async () => (await send('ann')).startsWith('250'));
  for (const args of [
    ['set-limit', 'quota', name, '500', '--per', '2h'],
    ['suppressions', 'add', 'gone@example.net', '--login', name],
  ]) {
    expect(await smtp(...args)).toMatchObject({ code: 0, error: '' });
  }
  expect(await send('gone')).toMatch(/^550 /);
  const deferred = rig.events('deferred').length;
  await send('full');
  await send('busy', 200_000);
  await send('slow');
  // The bounce is deferred too.
  await rig.logged('deferred', deferred + 3);
  await rig.nodes[0]!.service.queue.figures.save();
}

const READ_COMMANDS: Readonly<Record<string, readonly string[]>> = {
  string: ['get'],
  hash: ['hgetall'],
  list: ['lrange', '0', '-1'],
  set: ['smembers'],
  zset: ['zrange', '0', '-1'],
  stream: ['xrange', '-', '+'],
};

/** A step's key holds only its last reply, for a few minutes. */
async function keysMentioning(name: string): Promise<string[]> {
  const found: string[] = [];
  for (const key of (await redis.keys('*')).filter((one) => !one.includes('}:step:')).sort()) {
    const [command, ...args] = READ_COMMANDS[await redis.type(key)] ?? ['exists'];
    const text = key + JSON.stringify(await redis.call(command!, key, ...args));
    const decoded = text.replace(/[\w+/]{100,}/g, (run) => Buffer.from(run, 'base64').toString());
    if (text.includes(name) || decoded.includes(name)) found.push(key);
  }
  return found;
}

it('deletes all data of the login, and none of another', async () => {
  await setUpLogin('bankbank');
  const kept = await keysMentioning('bankbank');
  await setUpLogin('shopshop');
  // The bounce of this message stays queued.
  const { messages } = await rig.queue.list({ login: 'shopshop', states: ['failed'] }, 1);
  expect(await rig.queue.change('delete', [messages[0]!.id])).toEqual([true]);
  const { out, code } = await smtp('logins', 'remove', 'ShopShop', '--purge');
  expect(code).toBe(0);
  expect(out).toMatch(/2 messages, .* 1 suppression, 1 day .* 1 override, .* 1 pause\.\nBackups /);
  const sealed = 'helios:mail:{cluster}:lists:sealed';
  expect(await keysMentioning('shopshop')).toEqual([sealed]);
  const fields = (await redis.hkeys(sealed)).filter((field) => field.includes('shopshop'));
  expect(fields).toEqual(['removed:login:shopshop']);
  expect(await keysMentioning('bankbank')).toEqual(expect.arrayContaining(kept));
}, 60_000);

it('permanently deletes all data of the login while the store is out of memory', async () => {
  await setUpLogin('fullfull');
  await redis.config('SET', 'maxmemory-policy', 'noeviction', 'maxmemory', '1');
  onTestFinished(async () => void (await redis.config('SET', 'maxmemory', '0')));
  await expect(redis.set('probe', '1')).rejects.toThrow(/^OOM/);
  const { figures } = rig.nodes[0]!.service.queue;
  figures.logins.note({ user: 'fullfull', receivedAt: Date.now(), isOwn: true }, 'deferred', 1);
  const result = await smtp('logins', 'remove', 'fullfull', '--purge');
  expect(result).toMatchObject({ code: 0, error: '' });
  // If the node still buffered counts for the login, this save would write them.
  await redis.config('SET', 'maxmemory', '0');
  await figures.save();
  expect(await keysMentioning('fullfull')).toEqual(['helios:mail:{cluster}:lists:sealed']);
}, 60_000);

it('says that nothing is left when a purge is repeated', async () => {
  const error = expect.stringContaining('nothing is left of a login shopshop');
  expect(await smtp('logins', 'remove', 'shopshop', '--purge')).toMatchObject({ code: 1, error });
}, 60_000);

it.each([
  [':none', 'is not a login name'],
  [':everybody', 'is not a login name'],
  ['filed', 'is in the files of node-0'],
])('refuses to purge %s', async (name, reason) => {
  const error = expect.stringContaining(reason);
  expect(await smtp('logins', 'remove', name, '--purge')).toMatchObject({ code: 1, error });
});
