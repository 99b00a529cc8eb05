// Mail nodes admit ordinary users: logins, greylisting of server pools, verification probes and
// limit overrides. They also notice a load balancer that makes them an open relay.

import { afterAll, afterEach, beforeAll, expect, it, onTestFinished } from 'vitest';
import type { SmtpNode } from '../../../src/mail/node/node.js';
import { readFiles } from '../../../src/mail/settings/key-files.js';
import { SmtpReply } from '../../../src/mail/smtp-reply.js';
import type { Daemon } from '../../harness/daemon.js';
import { DnsServer } from '../../harness/dns-server.js';
import { mailConfigOf } from '../../harness/settings.js';
import { serveSmtp, WITHOUT_TLS_OR_LOGIN } from '../../harness/smtp-server.js';
import { authUser } from '../../harness/smtp-user.js';
import { eventually } from '../../harness/waiting.js';
import { at } from '../../integration/cli/run-cli.js';
import { SmtpClient } from './client.js';
import { type LogLine, recordingLogger, startNode, testYaml } from './node.js';
import { emptyStore, removeStore, startStore, urlOf } from './store.js';

const IS_HELIOS = process.env.HELIOS_TEST_STORE === undefined;
const AUTH = `auth: { allow_without_tls: true,
  users: ["${authUser('ann', 'right')}", "${authUser('bob', 'right')}"] }`;
const nodes: SmtpNode[] = [];
const clients: SmtpClient[] = [];
const log: LogLine[] = [];
let store: Daemon;
let dns: DnsServer;

beforeAll(async () => {
  store = await startStore();
  dns = await DnsServer.start({
    '1.2.0.192.in-addr.arpa': { ptr: ['a.pool.test'] },
    'a.pool.test': { addresses: ['192.0.2.1'] },
    '1.100.51.198.in-addr.arpa': { ptr: ['b.pool.test'] },
    'b.pool.test': { addresses: ['198.51.100.1'] },
    // The forward lookup does not confirm this name.
    '1.113.0.203.in-addr.arpa': { ptr: ['b.pool.test'] },
  });
});
afterAll(() => Promise.all([dns.close(), removeStore(store)]));
afterEach(async () => {
  for (const client of clients.splice(0)) client.end();
  await Promise.all(nodes.splice(0).map((node) => node.stop()));
  log.length = 0;
  await emptyStore(store);
});

function yamlOf(smtp: string, sections: Record<string, string> = {}): string {
  return testYaml({
    smtp: `{ hostname: mx.test, drain_timeout: 100ms, relay_domains: [ours.test], ${smtp} }`,
    next_hop: `{ dns: ["${dns.address}"] }`,
    queue: '{ concurrency: 0 }',
    recipients: '{ verify: never }',
    ...sections,
  });
}

async function start(smtp: string, sections: Record<string, string> = {}): Promise<number> {
  const yaml = yamlOf(smtp, sections);
  const node = await startNode({
    id: `node-${nodes.length}`,
    storeUrl: urlOf(store),
    nextHopPort: null,
    yaml,
    log: recordingLogger(log),
  });
  nodes.push(node);
  return node.smtpPort;
}

/** `address` is passed with the PROXY protocol. */
async function greet(port: number, helo = 'client.test', address = ''): Promise<SmtpClient> {
  const client = SmtpClient.open(port);
  clients.push(client);
  if (address !== '') client.write(`PROXY TCP4 ${address} 127.0.0.1 40000 25\r\n`);
  await client.reply();
  await client.say(`EHLO ${helo}`);
  return client;
}

async function logIn(client: SmtpClient, name: string, password: string): Promise<number> {
  return Number.parseInt(await client.say(`AUTH PLAIN ${btoa(`\0${name}\0${password}`)}`), 10);
}

async function send(port: number, address = '', to = 'ann@ours.test'): Promise<string> {
  return (await greet(port, 'client.test', address)).message({ from: 'joe@pool.test', to: [to] });
}

it('counts a repeated wrong password as one guess on all nodes', async () => {
  const limits = '[{ name: logins, of: failed-logins, by: client, max: 2, per: 1h }]';
  const one = await start(AUTH, { limits });
  const other = await start(AUTH, { limits });
  for (const port of [one, other]) {
    for (const name of ['ann', 'Ann'])
      expect(await logIn(await greet(port), name, 'old')).toBe(535);
  }
  expect(await logIn(await greet(one), 'bob', 'right')).toBe(235);
  expect(await logIn(await greet(one), 'bob', 'old')).toBe(535);
  expect(await logIn(await greet(other), 'ann', 'third')).toBe(421);
  expect(await logIn(await greet(one), 'bob', 'right')).toBe(421);
});

it('accepts a retry from another server of a pool, if DNS confirms its name', async () => {
  const port = await start('greylist: 1s, proxy_from: [127.0.0.1]');
  expect(await send(port, '192.0.2.1')).toMatch(/^450 /);
  await eventually('the delay is over', async () => /^250 /.test(await send(port, '192.0.2.1')));
  expect(await send(port, '203.0.113.1')).toMatch(/^450 /);
  expect(await send(port, '198.51.100.1')).toMatch(/^250 /);
  expect(await send(port, '198.51.100.1', 'bob@ours.test')).toMatch(/^450 /);
  expect(await send(port, '203.0.113.1', 'postmaster@ours.test')).toMatch(/^250 /);
});

it('a client with a DNS-confirmed exempt name skips greylisting, but stays rate-limited until overridden', async () => {
  const smtp = 'greylist: 1h, greylist_exempt: { clients: [pool.test] }, proxy_from: [127.0.0.1]';
  const limits = '[{ name: ip, of: messages, by: client, max: 1, per: 1h }]';
  const port = await start(smtp, { limits });
  expect(await send(port, '203.0.113.1')).toMatch(/not known yet/);
  expect(await send(port, '192.0.2.1')).toMatch(/^250 /);
  expect(await send(port, '192.0.2.1')).toMatch(/1 messages per 3600 s/);
  expect((await at(store, 'smtp', 'set-limit', 'ip', '192.0.2.0/24', '2')).error).toBe('');
  await eventually('the override applies', async () => /^250 /.test(await send(port, '192.0.2.1')));
  expect(await send(await start(smtp, { limits }), '192.0.2.1')).toMatch(/2 messages per 3600 s/);
});

it('warns about a domain in smtp.allow', async () => {
  await start('allow: [192.0.2.0/24]');
  expect(JSON.stringify(log)).not.toContain('smtp.allow');
  await start('allow: [pool.test]');
  expect(JSON.stringify(log)).toMatch(/smtp\.allow: .* sender domain pool\.test/);
});

it('recipient verification uses the configured sender, and repeats after its cache is cleared', async () => {
  const senders: string[] = [];
  const mailboxes = await serveSmtp({
    ...WITHOUT_TLS_OR_LOGIN,
    onMailFrom({ address }, _session, done) {
      senders.push(address);
      done();
    },
    onRcptTo: (_address, _session, done) => done(new SmtpReply(550, '5.1.1 User unknown')),
  });
  onTestFinished(() => mailboxes.close());
  const hop = `{ host: 127.0.0.1, port: ${mailboxes.port} }`;
  const forget = async (...who: string[]) =>
    (await at(store, 'smtp', 'forget-recipients', ...who)).out;
  for (const [recipients, who] of [
    ['{}', []],
    ['{ probe_sender: probe@ours.test }', ['Ann@Ours.test']],
    ['{ probe_sender: "<>" }', ['ours.test']],
  ] as const) {
    const port = await start('mynetworks: []', { next_hop: hop, recipients });
    expect(await send(port)).toMatch(/^550 /);
    expect(await forget('bob@ours.test')).toBe('Cleared 0 cached results.');
    expect(await forget(...who)).toBe('Cleared 1 cached result.');
  }
  expect(senders).toEqual(['double-bounce@mx.test', 'probe@ours.test', '']);
});

it.skipIf(!IS_HELIOS)('warns if a trusted address uses many HELO names', async () => {
  const port = await start('');
  const node = nodes[0]!;
  const sendAs = (...names: string[]) =>
    Promise.all(names.map(async (name) => (await greet(port, name)).message()));
  await sendAs('localhost', 'localhost.localdomain', '[127.0.0.1]', 'mx.test', 'app.test');
  expect(node.service.problems).toEqual([]);
  await sendAs('mail.one.test', '[192.0.2.7]', 'DESKTOP-7');
  expect(log.filter(({ what }) => /open relay/.test(String(what)))).toHaveLength(1);
  await eventually('doctor reports it', async () =>
    /possible open relay.*smtp\.proxy_from/s.test((await at(store, 'doctor')).out),
  );
  const config = mailConfigOf(yamlOf('mynetworks: []'));
  node.reload({ config, ...readFiles(config) });
  expect(node.service.problems).toEqual([]);
});
