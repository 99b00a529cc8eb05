// Relay access control, for direct clients and for clients behind a proxy.

import { execFileSync } from 'node:child_process';
import { networkInterfaces } from 'node:os';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it } from 'vitest';
import type { SmtpNode } from '../../../src/mail/node/node.js';
import type { Daemon } from '../../harness/daemon.js';
import { DnsServer } from '../../harness/dns-server.js';
import { authUser } from '../../harness/smtp-user.js';
import { SmtpClient, sendOne } from './client.js';
import { type Sink, startSink } from './next-hop.js';
import { type LogLine, recordingLogger, startNode, testYaml } from './node.js';
import { emptyStore, removeStore, startStore, urlOf } from './store.js';

describe('relaying', () => {
  let store: Daemon;
  let sink: Sink;
  let nodes: SmtpNode[] = [];

  beforeAll(async () => {
    store = await startStore();
    sink = await startSink();
  });
  afterAll(async () => {
    await sink.close();
    await removeStore(store);
  });
  beforeEach(() => emptyStore(store));
  afterEach(async () => {
    await Promise.all(nodes.map((node) => node.stop()));
    nodes = [];
  });

  /** `dns` serves lookups of client addresses. By default there is no DNS server. */
  const start = async (smtp: string, lines: LogLine[] = [], dns = ''): Promise<number> => {
    const nextHopPort = dns === '' ? sink.port : null;
    const plan = { id: 'node-1', storeUrl: urlOf(store), nextHopPort };
    const log = recordingLogger(lines);
    const next = `{ host: 127.0.0.1, port: ${sink.port}, tls: none, dns: ["${dns}"] }`;
    const yaml = testYaml({ smtp, ...(dns === '' ? {} : { next_hop: next }) });
    const node = await startNode({ ...plan, yaml, log });
    nodes.push(node);
    return node.smtpPort;
  };

  /** Returns the RCPT reply for a client announced by the PROXY header `line`. */
  const throughProxy = async (port: number, line: string): Promise<string> => {
    const client = SmtpClient.open(port);
    try {
      client.write(`${line}\r\n`);
      const greeting = await client.reply();
      if (!greeting.startsWith('220')) return greeting;
      await client.say('EHLO client.test');
      await client.say('MAIL FROM:<a@x.test>');
      return await client.say('RCPT TO:<b@y.test>');
    } finally {
      client.end();
    }
  };

  const externalIp = Object.values(networkInterfaces())
    .flatMap((each) => each ?? [])
    .find((each) => !each.internal && each.family === 'IPv4')?.address;

  it.skipIf(externalIp === undefined)('is not offered to other machines by default', async () => {
    const port = await start('{ drain_timeout: 1s }');
    expect(await sendOne(port, { host: externalIp ?? '' })).toBe('');
    expect(await sendOne(port)).toMatch(/^250 /);
  });

  it.skipIf(externalIp === undefined)('is refused to a client that is not listed', async () => {
    const port = await start('{ host: 0.0.0.0, drain_timeout: 1s, relay_domains: [ours.test] }');
    const host = externalIp ?? '';
    expect(await sendOne(port, { host })).toMatch(
      /^554 5\.7\.1 Relay access denied: .* is not in smtp\.relay_domains, and \S+ is not in smtp\.myn/,
    );
    expect(await sendOne(port, { host, to: ['b@ours.test'] })).toMatch(/^250 /);
  });

  it('rules exempt postmaster, whose mail goes to the first local domain', async () => {
    const port = await start(
      '{ host: 127.0.0.1, drain_timeout: 1s, mynetworks: [], relay_domains: [ours.test, b.test] }',
    );
    expect(await sendOne(port, { to: ['Postmaster'] })).toMatch(/^250 /);
    await sink.until(() => sink.received.some(({ to }) => to[0] === 'Postmaster@ours.test'));
  });

  it("depends on the client's own address behind a trusted proxy", async () => {
    const port = await start('{ host: 127.0.0.1, drain_timeout: 1s, proxy_from: [127.0.0.1] }');
    const own = 'PROXY TCP4 127.0.0.9 127.0.0.1 40000 25';
    expect(await throughProxy(port, own)).toMatch(/^250 /);
    const other = 'PROXY TCP4 203.0.113.9 127.0.0.1 40000 25';
    expect(await throughProxy(port, other)).toMatch(/^554 5\.7\.1 .* 203\.0\.113\.9 is not in /);
    const ipv6 = 'PROXY TCP6 2001:db8::1 ::1 40000 25';
    expect(await throughProxy(port, ipv6)).toMatch(/^554 5\.7\.1 .* 2001:db8::1 is not in /);
    expect(await throughProxy(port, 'PROXY UNKNOWN')).toMatch(/^554 5\.7\.1 /);
  });

  it('is refused to unauthenticated clients listed on a DNSBL', async () => {
    const zones = {
      '9.113.0.203.bl.test': { addresses: ['127.0.0.2'], txt: 'see http://bl.test/' },
    };
    const dns = await DnsServer.start(zones);
    const lists = `dns_lists: [bl.test], allow: [203.0.113.8]`;
    const own = 'drain_timeout: 1s, proxy_from: [127.0.0.1], mynetworks: [203.0.112.0/24]';
    const port = await start(`{ ${own}, relay_domains: [y.test], ${lists} }`, [], dns.address);
    const from = (address: string): Promise<string> =>
      throughProxy(port, `PROXY TCP4 ${address} 127.0.0.1 40000 25`);
    expect(await from('203.0.113.9')).toBe(
      '554 5.7.1 Service unavailable; Client host [203.0.113.9] blocked using bl.test; see http://bl.test/\r\n',
    );
    expect(await from('203.0.113.7')).toMatch(/^250 /);
    const dnsblQueries = (): string[] => dns.asked.filter((name) => name.includes('.bl.test'));
    const before = dnsblQueries();
    for (const exempt of ['203.0.113.8', '203.0.112.9'])
      expect(await from(exempt)).toMatch(/^250 /);
    expect(dnsblQueries()).toEqual(before);
    dns.close();
  });

  it('does not trust a PROXY header from an untrusted address', async () => {
    const port = await start(
      '{ host: 127.0.0.1, drain_timeout: 1s, mynetworks: [192.0.2.0/24], proxy_from: [127.0.0.2] }',
    );
    const claim = 'PROXY TCP4 192.0.2.1 127.0.0.1 40000 25';
    expect(await throughProxy(port, claim)).toMatch(/^421 /);
    expect(await sendOne(port)).toMatch(/^554 5\.7\.1 .* 127\.0\.0\.1 is not in smtp\.mynetworks/);
  });

  it('is allowed for authenticated users, whose passwords are never logged', async () => {
    const lines: LogLine[] = [];
    const users = `auth: { users: ["${authUser('alice', 's3cret')}"], allow_without_tls: yes }`;
    const own = 'host: 127.0.0.1, drain_timeout: 1s, mynetworks: [192.0.2.0/24]';
    const client = SmtpClient.open(await start(`{ ${own}, ${users} }`, lines));
    await client.reply();
    await client.say('EHLO client.test');
    const plain = (password: string): string =>
      `AUTH PLAIN ${Buffer.from(`\0alice\0${password}`).toString('base64')}`;
    expect(await client.say(plain('s3cret-no'))).toMatch(/^535 /);
    expect(await client.message()).toMatch(/^554 5\.7\.1 /);
    await client.say('RSET');
    expect(await client.say(plain('s3cret'))).toMatch(/^235 /);
    expect(await client.message({ body: 'Subject: s3cret\r\n\r\nx\r\n' })).toMatch(/^250 /);
    client.end();
    const events = lines.map((line) => line.event);
    expect(events).toEqual(expect.arrayContaining(['login failed', 'rejected', 'accepted']));
    expect(JSON.stringify(lines)).not.toContain('s3cret');
  });

  it('is allowed with a password hash generated from a file saved on Windows', async () => {
    const input = Buffer.from('\ufeffs3cret\r\n', 'utf16le');
    const options = { input, encoding: 'utf8' } as const;
    const hash = execFileSync('bin/helios-smtp', ['-hash-password'], options).trim();
    const port = await start(
      `{ host: 127.0.0.1, drain_timeout: 1s, mynetworks: [192.0.2.0/24],
        auth: { users: ["ann:${hash}"], allow_without_tls: yes } }`,
    );
    const client = SmtpClient.open(port);
    await client.reply();
    await client.say('EHLO client.test');
    expect(await client.say(`AUTH PLAIN ${btoa('\0ann\0s3cret')}`)).toMatch(/^235 /);
    expect(await client.message()).toMatch(/^250 /);
    client.end();
  });
});
