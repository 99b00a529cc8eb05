// One login does its ordinary work twice: alone, and beside a rival that does whatever a customer
// can. The first run is the judge of the second. The logins have their own client addresses and
// pools, because these are shared by design: lockouts by client, dead mailboxes, a pool's budget
// and blocks, and limits that are not by user.

import { once } from 'node:events';
import { type IncomingMessage, request } from 'node:http';
import { text as readText } from 'node:stream/consumers';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import type { SmtpNode } from '../../../src/mail/node/node.js';
import { Rng } from '../../../src/store/base/rng.js';
import type { Daemon } from '../../harness/daemon.js';
import { FUZZ_SEED, tries } from '../../harness/scale.js';
import { HAS_LOOPBACK_NETWORK } from '../../harness/system-features.js';
import { eventually } from '../../harness/waiting.js';
import { SmtpClient } from './client.js';
import { ListsRig } from './lists-rig.js';
import { Provider } from './provider.js';
import { emptyStore, removeStore, startSingleStore, urlOf } from './store.js';

const CLIENTS = { shop: '127.0.0.11', rival: '127.0.0.12', guesser: '127.0.0.13' };
const POOLS = { shop: '127.0.0.21', rival: '127.0.0.22' };
const ALIAS = 'support@operator.test';
const ALIAS_TARGET = 'private-target@home.test';
const SHOP_MESSAGES = 8;
/** The default limit of failed logins. */
const LOCKOUT = 10;

interface Site {
  readonly node: SmtpNode;
  readonly rig: ListsRig;
  readonly keys: { readonly shop: string; readonly rival: string };
  /** The IDs of the shop's messages so far. */
  readonly shopIds: string[];
  /** Everything that each login was told. */
  readonly heard: { readonly shop: string[]; readonly rival: string[] };
}

let store: Daemon;

beforeAll(async () => {
  store = await startSingleStore();
});
afterAll(() => removeStore(store));

function pick(rng: Rng, choices: readonly string[]): string {
  return choices[rng.below(choices.length)]!;
}

async function call(site: Site, from: string, key: string, path: string, body?: object) {
  const outgoing = request({
    host: '127.0.0.1',
    port: site.node.apiPort,
    localAddress: from,
    agent: false,
    path,
    method: body === undefined ? 'GET' : 'POST',
    headers: { authorization: `Bearer ${key}`, 'idempotency-key': idempotencyKeyOf(body) },
  }).end(JSON.stringify(body));
  const [response] = (await once(outgoing, 'response')) as [IncomingMessage];
  const text = await readText(response);
  site.heard[key === site.keys.shop ? 'shop' : 'rival'].push(text);
  return { status: response.statusCode, ...JSON.parse(text) };
}

/** Both logins number their messages alike, so their keys collide. */
function idempotencyKeyOf(body: { subject?: string } | undefined): string {
  return body?.subject?.split(' ').at(-1) ?? 'none';
}

async function submit(site: Site, who: 'shop' | 'rival', to: string, header: string) {
  const client = SmtpClient.open(site.node.smtpPort, '127.0.0.1', CLIENTS[who]);
  await client.reply();
  await client.say('EHLO client.test');
  await client.say(`AUTH PLAIN ${btoa(`\0${site.keys[who].replace(':', '\0')}`)}`);
  const body = `From: a@${who}.test\r\n${header}\r\n\r\nHello\r\n`;
  const reply = await client.message({ from: `a@${who}.test`, to: [to], body });
  client.end();
  site.heard[who].push(reply);
  return Number(reply.slice(0, 3));
}

function rivalSends(
  site: Site,
  rng: Rng,
  fields: object,
  key = site.keys.rival,
  from = CLIENTS.rival,
) {
  const subject = `rival-secret ${rng.below(1_000_000)}`;
  const mail = { from: 'a@rival.test', to: 'rival-secret@example.net', subject, text: 'Hi' };
  return call(site, from, key, '/emails', { ...mail, ...fields });
}

const RIVAL_MOVES: Readonly<Record<string, (site: Site, rng: Rng) => Promise<unknown>>> = {
  floods: (site, rng) =>
    Promise.all(Array.from({ length: 20 + rng.below(30) }, () => rivalSends(site, rng, {}))),
  async guesses(site, rng) {
    for (let guess = 0; guess < LOCKOUT + 2; guess++) {
      const key = `${pick(rng, ['shop', 'SHOP', 'nobody'])}:guess${guess}`;
      expect((await rivalSends(site, rng, {}, key, CLIENTS.guesser)).status).not.toBe(200);
    }
  },
  async "uses disabled keys on the shop's server"(site, rng) {
    for (let at = 0; at < LOCKOUT; at++) {
      const name = `stopped${rng.below(1_000_000)}`;
      const key = await addLogin(site.rig, name, 'rival.test');
      await site.rig.smtp(`logins disable ${name}`);
      expect((await rivalSends(site, rng, {}, key, CLIENTS.shop)).status).toBe(403);
    }
  },
  async "names the shop's domain"(site, rng) {
    for (const field of ['From', 'Sender', 'Resent-From', 'Resent-Sender']) {
      const address = `billing@${pick(rng, ['shop.test', 'SHOP.test', 'mail.shop.test'])}`;
      const value = pick(rng, [address, `Shop\r\n <${address}>`, `a@rival.test, ${address}`]);
      const code = await submit(site, 'rival', 'victim@example.net', `${field}: ${value}`);
      expect.soft(code, `${field}: ${value}`).toBe(550);
    }
  },
  async "asks for the shop's IDs"(site) {
    for (const id of site.shopIds)
      expect((await call(site, CLIENTS.rival, site.keys.rival, `/emails/${id}`)).status).toBe(404);
  },
  "reuses the shop's idempotency keys": (site, rng) =>
    Promise.all(
      Array.from({ length: SHOP_MESSAGES }, (_, at) =>
        rivalSends(site, rng, { subject: `rival-secret ${at}` }),
      ),
    ),
  async "writes to the operator's alias"(site, rng) {
    const { id } = await rivalSends(site, rng, { to: ALIAS });
    await call(site, CLIENTS.rival, site.keys.rival, `/emails/${id}`);
  },
  async 'has a bad list'(site, rng) {
    for (const kind of ['dead', 'full', 'busy', 'blocked']) {
      const to = Array.from({ length: 1 + rng.below(5) }, (_, at) => `${kind}${at}@example.net`);
      await rivalSends(site, rng, { to });
    }
  },
  "has the shop's recipients opt out": ({ rig }, rng) =>
    rig.smtp(`suppressions add shop-secret${rng.below(3)}@example.net --login rival`),
};

async function addLogin(rig: ListsRig, name: string, domain: string): Promise<string> {
  return (await rig.smtp<{ apiKey: string }>(`logins add ${name} --senders ${domain}`)).apiKey;
}

function startReceiver(): Promise<Provider> {
  return Provider.start((verb, { client }, line) => {
    if (verb !== 'RCPT') return undefined;
    if (line.includes('<dead')) return '550 5.1.1 User unknown';
    if (line.includes('<full')) return '552 5.2.2 Mailbox is full';
    if (line.includes('<busy')) return '421 4.7.0 Too many messages from your IP address';
    if (line.includes('<blocked')) return `554 5.7.1 Client host [${client}] blocked using a DNSBL`;
    return undefined;
  });
}

async function openSite(receiver: Provider): Promise<Site> {
  await emptyStore(store);
  const rig = await ListsRig.open(urlOf(store));
  const node = await rig.node({
    smtp: { api: { port: 0 }, mynetworks: ['192.0.2.1'] },
    next_hop: {
      host: receiver.address,
      tls: 'none',
      pools: Object.entries(POOLS).map(([name, address]) => ({
        name,
        address,
        helo: `${name}.test`,
      })),
      login_pools: Object.keys(POOLS).map((name) => ({ login: name, pool: name })),
    },
    rewrite: { aliases: [{ recipient: ALIAS, targets: ALIAS_TARGET }] },
    history: { subjects: true },
    limits: [{ name: 'quota', of: 'recipients', by: 'user', max: 70, per: '1h' }],
  });
  rig.publish((await rig.smtp('domains add shop.test')).records);
  await rig.cli(`smtp domains check --dns ${rig.dns.address}`);
  const keys = {
    shop: await addLogin(rig, 'shop', 'shop.test'),
    rival: await addLogin(rig, 'rival', 'rival.test'),
  };
  return { node, rig, keys, shopIds: [], heard: { shop: [], rival: [] } };
}

async function shopSends(site: Site, rng: Rng, number: number): Promise<number> {
  const to = number === 0 ? ALIAS : `shop-secret${rng.below(3)}@example.net`;
  const subject = `shop-secret ${number}`;
  // A mailing list, or mail on behalf of somebody whose domain the node does not sign for.
  const agent = pick(rng, ['lists@shop.test', 'bounces@lists.shop.test', 'ann@elsewhere.test']);
  if (number % 2 === 1)
    return submit(
      site,
      'shop',
      to,
      `Subject: ${subject}\r\nSender: ${agent}\r\nResent-From: ${agent}`,
    );
  const mail = { from: 'a@shop.test', to, subject, text: 'Thanks' };
  const { status, id } = await call(site, CLIENTS.shop, site.keys.shop, '/emails', mail);
  if (status === 200) site.shopIds.push(id);
  return status;
}

/** Returns what the shop and its recipients can observe. */
async function run(seed: number, hasRival: boolean) {
  const receiver = await startReceiver();
  onTestFinished(() => receiver.close());
  const site = await openSite(receiver);
  const shopRng = new Rng(seed);
  const rivalRng = new Rng(seed + 1);
  const moves = Object.values(RIVAL_MOVES).map((move) => ({
    move,
    at: 1 + rivalRng.below(SHOP_MESSAGES - 2),
  }));
  const replies: number[] = [];
  for (let number = 0; number < SHOP_MESSAGES; number++) {
    const due = hasRival ? moves.filter(({ at }) => at === number) : [];
    const rivalry = Promise.all(due.map(({ move }) => move(site, rivalRng)));
    replies.push(await shopSends(site, shopRng, number));
    await rivalry;
  }
  expect(replies.filter((code) => code !== 200 && code !== 250)).toEqual([]);
  const shopStats = await eventually("the shop's mail is delivered", async () => {
    await site.node.service.queue.figures.save();
    const { logins } = await site.rig.smtp<{ logins: { delivered: number }[] }>(
      'logins stats shop',
    );
    return logins[0]?.delivered === SHOP_MESSAGES ? { ...logins[0], days: null } : null;
  });
  const statuses = [];
  for (const id of site.shopIds) {
    const { to, subject, last_event } = await call(
      site,
      CLIENTS.shop,
      site.keys.shop,
      `/emails/${id}`,
    );
    statuses.push({ to, subject, last_event });
  }
  await site.node.stop();
  const arrivals = receiver.received
    .filter(({ text }) => text.includes('Subject: shop-secret'))
    .map(({ from, to, session }) => `${from} ${to} ${session.client}`);
  expect.soft(site.heard.shop.join()).not.toMatch(/rival|private-target/);
  expect.soft(site.heard.rival.join()).not.toMatch(/shop-secret|private-target/);
  return { replies, statuses, arrivals: arrivals.sort(), shopStats };
}

const SEEDS = Array.from({ length: tries(8) }, (_, at) => FUZZ_SEED + 2 * at);

it.skipIf(!HAS_LOOPBACK_NETWORK).each(SEEDS)(
  'a login neither sees nor harms another (seed %i)',
  { timeout: 120_000 },
  async (seed) => {
    const alone = await run(seed, false);
    expect(alone.arrivals).toHaveLength(SHOP_MESSAGES);
    expect.soft(alone.statuses[0]?.to).toEqual([ALIAS]);
    expect(await run(seed, true)).toEqual(alone);
  },
);
