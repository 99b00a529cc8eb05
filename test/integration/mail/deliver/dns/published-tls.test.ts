// DANE and MTA-STS policies, with local DNS, HTTPS and SMTP servers.

import { createHash, X509Certificate } from 'node:crypto';
import { readFileSync, rmSync } from 'node:fs';
import { createServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it } from 'vitest';
import { Dane } from '../../../../../src/mail/deliver/dns/dane.js';
import { MtaSts, parsePolicy } from '../../../../../src/mail/deliver/dns/mta-sts.js';
import { MxLookup } from '../../../../../src/mail/deliver/dns/mx-lookup.js';
import { PublishedTls } from '../../../../../src/mail/deliver/dns/published-tls.js';
import { SecureDns } from '../../../../../src/mail/deliver/dns/secure-dns.js';
import { Routing } from '../../../../../src/mail/deliver/routing/routing.js';
import { Channel } from '../../../../../src/mail/deliver/smtp/channel.js';
import { NextHops } from '../../../../../src/mail/deliver/smtp/next-hop.js';
import { phaseTimeouts } from '../../../../../src/mail/deliver/smtp/phase-limits.js';
import { systemMailPlatform } from '../../../../../src/mail/platform/mail-platform.js';
import { silentLogger } from '../../../../../src/observe/logger.js';
import { systemClock } from '../../../../../src/platform/time/clock.js';
import { type LogLine, recordingLogger } from '../../../../e2e/smtp/node.js';
import { certificate } from '../../../../harness/certificates.js';
import { DnsServer, type Zone } from '../../../../harness/dns-server.js';
import { mailConfigOf } from '../../../../harness/settings.js';
import { type ListeningServer, serveSmtp } from '../../../../harness/smtp-server.js';
import { temporaryDirectory } from '../../../../harness/temporary-directory.js';

const directory = temporaryDirectory();
const authority = certificate(directory, 'authority');
const pem = (file: string): string => readFileSync(file, 'utf8');

const intermediate = certificate(directory, 'intermediate', authority);
const leaf = certificate(directory, 'x.test', intermediate);
const leafWithChain = (...chain: { cert: string }[]) => ({
  cert: [leaf, ...chain].map(({ cert }) => pem(cert)).join(''),
  key: pem(leaf.key),
});

/** Mail server certificates, each with its chain. */
const CHAINS = {
  /** Issued by the CA for mx.x.test. */
  valid: chainOf('mx.x.test'),
  /** Issued by the CA for another name. */
  other: chainOf('mx.other.test'),
  reversed: leafWithChain(authority, intermediate),
  repeated: leafWithChain(leaf, intermediate, authority),
  incomplete: leafWithChain(authority),
  /** Self-signed. */
  own: (({ cert, key }) => ({ cert: pem(cert), key: pem(key) }))(certificate(directory, 'own')),
};

function chainOf(name: string): { readonly cert: string; readonly key: string } {
  const { cert, key } = certificate(directory, name, authority);
  return { cert: pem(cert) + pem(authority.cert), key: pem(key) };
}

type Tlsa = NonNullable<Zone['tlsa']>[number];

/** Builds a TLSA record from the digest of the public key or of the whole certificate. */
function tlsa(usage: number, selector: number, text: string): Tlsa {
  const it = new X509Certificate(text);
  const bytes = selector === 0 ? it.raw : it.publicKey.export({ type: 'spki', format: 'der' });
  return [usage, selector, 1, createHash('sha256').update(bytes).digest()];
}

let dns: DnsServer;
let mail: ListeningServer | null = null;
let opened: { close(): unknown }[] = [];
const lines: LogLine[] = [];
const web = { policy: '', type: 'text/plain', asked: 0, port: 0 };
const storedValues = new Map<string, string>();
const store = {
  command: async (name: string, ...[key, value]: readonly unknown[]) => {
    if (name === 'set' && storedValues.has('full')) throw new Error('OOM');
    if (name === 'set') storedValues.set(String(key), String(value));
    return storedValues.get(String(key)) ?? null;
  },
};
const webServer = createServer(
  (({ cert, key }) => ({ cert: pem(cert), key: pem(key) }))(
    certificate(directory, 'mta-sts.x.test', authority),
  ),
  ({ url, headers }, response) => {
    web.asked += 1;
    const isRight = url === '/.well-known/mta-sts.txt' && headers.host === 'mta-sts.x.test';
    response.writeHead(isRight && web.policy !== '' ? 200 : 404, { 'content-type': web.type });
    response.end(web.policy);
  },
);

beforeAll(async () => {
  await new Promise<void>((resolve) => {
    webServer.listen(0, '127.0.0.1', resolve);
  });
  web.port = (webServer.address() as AddressInfo).port;
});
afterAll(() => {
  webServer.close();
  rmSync(directory, { recursive: true });
});
beforeEach(async () => {
  dns = await DnsServer.start({
    'x.test': { mx: [[1, 'mx.x.test']] },
    'mx.x.test': { addresses: ['127.0.0.1'] },
    'mta-sts.x.test': { addresses: ['127.0.0.1'] },
  });
  opened = [dns];
  storedValues.clear();
  lines.length = 0;
  Object.assign(web, { policy: '', type: 'text/plain', asked: 0 });
});
afterEach(() => {
  void mail?.close();
  for (const one of opened) one.close();
});

/** Sends a message to x.test from a fresh node. Returns the server's reply or the error. */
async function send(chain: keyof typeof CHAINS | null, nextHop = ''): Promise<string> {
  void mail?.close();
  mail = await serveSmtp(chain === null ? { disabledCommands: ['STARTTLS'] } : CHAINS[chain]);
  const { port } = mail;
  const { tlsa = [], ...rest } = dns.zones.tlsa ?? {};
  dns.zones[`_${port}._tcp.mx.x.test`] = { tlsa, ...rest };
  dns.zones[`_${port}._tcp.mx.other.test`] = dns.zones.targetTlsa ?? {};
  const hops = createNextHops(port);
  const channel = new Channel();
  opened.push(hops, { close: () => channel.disconnect() });
  const config = mailConfigOf(`next_hop: { ${nextHop} }`);
  async function* body(): AsyncGenerator<Buffer> {
    yield Buffer.from('Subject: x\r\n\r\nx\r\n');
  }
  const message = { from: 'a@b.test', to: ['c@x.test'], eightBit: false, hasUtf8Header: false };
  return hops
    .send(
      new Routing(config).destinationOf('c@x.test'),
      {
        ...message,
        sizeBytes: 20,
        dsn: {},
        body,
        onEnd: () => undefined,
      },
      channel,
    )
    .then(
      ({ reply }) => reply,
      (error: Error) => error.message,
    );
}

function createNextHops(port: number): NextHops {
  const clock = systemClock;
  const log = recordingLogger(lines);
  const ca = pem(authority.cert);
  const limits = phaseTimeouts(3_000);
  const own = { ownNames: () => ['us.test'], ownPort: () => 0 };
  const at = { dns: [dns.address], port, timeoutMs: 2_000, random: Math.random };
  const dane = new Dane(new SecureDns(at.dns, 300));
  const keyOf = (domain: string): string => domain;
  const mtaSts = new MtaSts({ store, keyOf, dns: at.dns, ca, port: web.port, clock, log });
  const settings = {
    verify: true,
    ca,
    limits,
    name: 'us.test',
    clientCertificate: null,
    tlsFallback: false,
  };
  const published = new PublishedTls({ dane, mtaSts, clock, log });
  return new NextHops(settings, {
    servers: new MxLookup({ ...at, ...own }),
    published,
    platform: systemMailPlatform,
    tokens: { get: async () => '', discard() {} },
    // Handshakes go to the mail log, which is a child logger.
    log: { ...log, child: () => silentLogger },
  });
}

function markSigned(...names: string[]): void {
  for (const name of names) dns.zones[name] = { ...dns.zones[name], isSigned: true };
}

describe('DANE', () => {
  const byKey = tlsa(3, 1, CHAINS.own.cert);
  const byAuthority = tlsa(2, 0, pem(authority.cert));
  const TLSA_MISMATCH = /its certificate does not match its TLSA records \(DANE\)/;

  it.each<[string, readonly Tlsa[], keyof typeof CHAINS | null, RegExp]>([
    ['the key of its certificate', [byKey], 'own', /encrypted/],
    ['one of two certificates', [byAuthority, byKey], 'own', /encrypted/],
    ['the whole certificate', [[3, 0, 0, new X509Certificate(CHAINS.own.cert).raw]], 'own', /encr/],
    ['the CA of its certificate', [byAuthority], 'valid', /encrypted/],
    ['the root of a chain that is out of order', [byAuthority], 'reversed', /encrypted/],
    ['the root of a chain that repeats the leaf', [byAuthority], 'repeated', /encrypted/],
    ['a root that the chain does not lead to', [byAuthority], 'incomplete', TLSA_MISMATCH],
    ['another key', [byKey], 'valid', TLSA_MISMATCH],
    ['the authority, which has certified another name', [byAuthority], 'other', TLSA_MISMATCH],
    ['a CA that did not issue its certificate', [byAuthority], 'own', TLSA_MISMATCH],
    [
      'a record unusable for SMTP, so any certificate is accepted',
      [tlsa(1, 1, CHAINS.valid.cert)],
      'own',
      /enc/,
    ],
    [
      'its key, but it has no TLS',
      [byKey],
      null,
      /requires TLS by DANE; a rule in next_hop\.tls_ru/,
    ],
    ['nothing', [], 'own', /encrypted/],
    ['nothing, and it has no TLS', [], null, /readable/],
  ])('checks a server whose TLSA records list %s', async (_, records, chain, expected) => {
    markSigned('x.test', 'mx.x.test');
    dns.zones.tlsa = { tlsa: records, isSigned: true };
    expect(await send(chain)).toMatch(expected);
  });

  it('applies only if all records are DNSSEC-signed', async () => {
    dns.zones.tlsa = { tlsa: [byKey], isSigned: true };
    expect(await send('valid')).toMatch(/encrypted/);
    markSigned('x.test');
    expect(await send('valid')).toMatch(/encrypted/);
    markSigned('mx.x.test');
    expect(await send('valid')).toMatch(TLSA_MISMATCH);
    expect(await send('valid', "tls_rules: ['x.test:opportunistic']")).toMatch(/encrypted/);
    dns.zones.tlsa = { tlsa: [byKey] };
    expect(await send('valid')).toMatch(/encrypted/);
  });

  it('is looked up at the target of a CNAME first, then at the MX name', async () => {
    dns.zones['mx.x.test'] = { alias: 'mx.other.test' };
    dns.zones['mx.other.test'] = { addresses: ['127.0.0.1'] };
    markSigned('x.test', 'mx.x.test', 'mx.other.test');
    dns.zones.tlsa = { tlsa: [byKey], isSigned: true };
    expect(await send('other')).toMatch(TLSA_MISMATCH);
    dns.zones.targetTlsa = { tlsa: [byAuthority], isSigned: true };
    expect(await send('other')).toMatch(/encrypted/);
    expect(await send('own')).toMatch(TLSA_MISMATCH);
  });

  it('defers mail if the lookup fails', async () => {
    markSigned('x.test', 'mx.x.test');
    dns.zones.tlsa = { fails: true };
    expect(await send('valid')).toMatch(/4\.4\.3 TLSA of _\d+\._tcp\.mx\.x\.test: .*SERVFAIL/);
  });
});

describe('MTA-STS', () => {
  const publish = (mode: string, mx = '*.x.test', id = '1'): void => {
    web.policy = `version: STSv1\r\nmode: ${mode}\r\nmx: ${mx}\r\nmax_age: 86400\r\n`;
    dns.zones['_mta-sts.x.test'] = { txt: `v=STSv1; id=${id};` };
  };

  it('in enforce mode requires a listed MX with a valid certificate', async () => {
    expect(await send('own')).toMatch(/encrypted/);
    publish('enforce');
    expect(await send('valid')).toMatch(/encrypted/);
    expect(await send('own')).toMatch(
      /self-signed certificate.* \(x\.test requires TLS by MTA-STS; a r/,
    );
    expect(await send('other')).toMatch(/does not match certificate's altnames/);
    expect(await send(null)).toMatch(/requires TLS by MTA-STS/);
    expect(await send(null, 'tls: none')).toMatch(/readable/);
    publish('enforce', 'mx.y.test', '2');
    expect(await send('valid')).toMatch(/mx\.x\.test: the MTA-STS policy of x\.test does not list/);
  });

  it('in testing mode only reports violations', async () => {
    publish('testing');
    expect(await send('valid')).toMatch(/encrypted/);
    expect(lines).toEqual([]);
    expect(await send('own')).toMatch(/encrypted/);
    expect(await send(null)).toMatch(/readable/);
    const reasons = lines.map(({ reason }) => reason);
    expect(reasons).toEqual([expect.stringMatching(/SELF_SIGNED|self-signed/), 'it has no TLS']);
  });

  it('is cached for all nodes, and still applies if the policy is suppressed', async () => {
    publish('enforce');
    await send('valid');
    await send('valid');
    expect(web.asked).toBe(1);
    web.policy = '';
    dns.zones['_mta-sts.x.test'] = { txt: 'v=STSv1; id=2' };
    expect(await send('own')).toMatch(/self-signed/);
    delete dns.zones['_mta-sts.x.test'];
    expect(await send('own')).toMatch(/self-signed/);
    publish('none', 'x', '3');
    expect(await send('own')).toMatch(/encrypted/);
  });

  it('is enforced even if the store is too full to keep it', async () => {
    publish('enforce');
    storedValues.set('full', '');
    expect(await send('own')).toMatch(/self-signed/);
  });

  it('accepts only a plain-text policy', async () => {
    publish('enforce');
    web.type = 'text/html';
    expect(await send('own')).toMatch(/encrypted/);
    expect(lines).toMatchObject([
      { reason: 'mta-sts.x.test has the content type text/html; expected text/plain' },
    ]);
  });

  it.each([
    [
      'version: STSv1\nmode: enforce\nmx: a.test\nmx: *.B.test\nmax_age: 60\n',
      ['a.test', '*.b.test'],
    ],
    ['version:STSv1\r\nmode:none\r\nmax_age:60', []],
    ['mode: enforce\nmx: a.test\nmax_age: 60', null],
    ['version: STSv1\nmode: enforce\nmax_age: 60', null],
    ['version: STSv1\nmode: enforced\nmx: a.test\nmax_age: 60', null],
    ['version: STSv1\nmode: enforce\nmx: a.test\nmax_age: soon', null],
    ['', null],
  ])('the policy %j lists the MX hosts %j', (text, expected) => {
    expect(parsePolicy(text)?.mx ?? null).toEqual(expected);
  });
});
