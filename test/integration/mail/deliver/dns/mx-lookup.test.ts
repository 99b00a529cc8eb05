// MX lookup against a real DNS server.

import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { MxLookup } from '../../../../../src/mail/deliver/dns/mx-lookup.js';
import { SendError } from '../../../../../src/mail/deliver/replies/send-error.js';
import { Routing } from '../../../../../src/mail/deliver/routing/routing.js';
import { DnsServer } from '../../../../harness/dns-server.js';
import { mailConfigOf } from '../../../../harness/settings.js';

const SETTINGS = mailConfigOf('');

describe('MX lookup', () => {
  let dns: DnsServer;
  beforeEach(async () => {
    dns = await DnsServer.start({
      'one.test': { addresses: ['192.0.2.1', '2001:db8::1'] },
      'two.test': { addresses: ['192.0.2.2'] },
      'three.test': { addresses: ['192.0.2.3'] },
      'bare.test': {},
      'broken.test': { fails: true },
      'local.test': { addresses: ['127.0.0.1'] },
    });
  });
  afterEach(() => dns.close());

  const find = async (domain: string, random = Math.random, ownPort = 0): Promise<string[]> => {
    const own = { ownNames: () => ['mx.us.test', 'mx2.us.test'], ownPort: () => ownPort };
    const options = { ...own, dns: [dns.address], timeoutMs: 2_000, port: 25, random };
    const destination = new Routing(SETTINGS).destinationOf(`a@${domain}`);
    const servers = await new MxLookup(options).find(destination);
    return servers.map(({ name, address }) => `${name} ${address}`);
  };
  const lookupError = async (domain: string, ownPort = 0): Promise<string> => {
    const error = await find(domain, Math.random, ownPort).catch((reason: unknown) => reason);
    return error instanceof SendError
      ? `${error.kind.code} ${error.message}`
      : `none: ${String(error)}`;
  };

  it('orders hosts by preference, IPv4 first', async () => {
    dns.zones['x.test'] = {
      mx: [
        [20, 'two.test'],
        [10, 'one.test'],
      ],
    };
    const expected = ['one.test 192.0.2.1', 'one.test 2001:db8::1', 'two.test 192.0.2.2'];
    expect(await find('x.test')).toEqual(expected);
  });

  it('shuffles hosts of equal preference', async () => {
    dns.zones['x.test'] = {
      mx: [
        [10, 'two.test'],
        [10, 'three.test'],
      ],
    };
    const fixedRandom = (...list: number[]) => list.shift.bind(list) as () => number;
    expect(await find('x.test', fixedRandom(0.1, 0.9))).toEqual([
      'two.test 192.0.2.2',
      'three.test 192.0.2.3',
    ]);
    expect(await find('x.test', fixedRandom(0.9, 0.1))).toEqual([
      'three.test 192.0.2.3',
      'two.test 192.0.2.2',
    ]);
  });

  it('keeps an IPv6 address of a host with many IPv4 addresses', async () => {
    const addresses = Array.from({ length: 5 }, (_, at) => `192.0.2.${10 + at}`);
    dns.zones['x.test'] = { addresses: [...addresses, '2001:db8::1'] };
    expect((await find('x.test')).slice(3)).toEqual(['x.test 2001:db8::1']);
  });

  it('does not fill the result with one host if there are others', async () => {
    const addresses = Array.from({ length: 9 }, (_, at) => `192.0.2.${10 + at}`);
    dns.zones['many.test'] = { addresses };
    const exchangers = ['many.test', 'two.test'].map((name, at) => [at, name] as const);
    dns.zones['x.test'] = { mx: exchangers };
    expect((await find('x.test')).at(-1)).toBe('two.test 192.0.2.2');
  });

  it("falls back to the domain's address records without an MX record", async () => {
    expect(await find('two.test')).toEqual(['two.test 192.0.2.2']);
  });

  it('follows a CNAME', async () => {
    dns.zones['alias.test'] = { alias: 'two.test' };
    expect(await find('alias.test')).toEqual(['alias.test 192.0.2.2']);
    dns.zones['two.test'] = { mx: [[1, 'three.test']] };
    expect(await find('alias.test')).toEqual(['three.test 192.0.2.3']);
  });

  it('resolves an internationalized domain name', async () => {
    dns.zones['xn--exmple-cua.test'] = { mx: [[1, 'two.test']] };
    expect(await find('EXÄMPLE.test')).toEqual(['two.test 192.0.2.2']);
  });

  it.each([
    ['[192.0.2.9]', '192.0.2.9'],
    ['[IPv6:2001:db8::9]', '2001:db8::9'],
  ])('uses the address literal %s directly', async (domain, address) => {
    expect(await find(domain)).toEqual([`${address} ${address}`]);
    expect(dns.asked).toEqual([]);
  });

  it('skips a host without an address, unless it is the only host', async () => {
    dns.zones['x.test'] = {
      mx: [
        [1, 'bare.test'],
        [2, 'two.test'],
      ],
    };
    expect(await find('x.test')).toEqual(['two.test 192.0.2.2']);
    dns.zones['x.test'] = { mx: [[1, 'bare.test']] };
    expect(await lookupError('x.test')).toBe('550 5.4.4 the mail server bare.test has no address');
    dns.zones['x.test'] = {
      mx: [
        [1, 'bare.test'],
        [2, 'broken.test'],
      ],
    };
    expect(await lookupError('x.test')).toMatch(/^0 4\.4\.3 address of broken\.test: .*SERVFAIL/);
  });

  it('returns only hosts that are preferred over this node', async () => {
    const zone = (...names: string[]) => ({
      mx: names.map((name, at) => [at, name] as const),
    });
    dns.zones['mx.us.test'] = { addresses: ['192.0.2.7'] };
    dns.zones['x.test'] = zone('two.test', 'MX.us.test', 'three.test');
    expect(await find('x.test')).toEqual(['two.test 192.0.2.2']);
    dns.zones['x.test'] = zone('mx.us.test', 'three.test');
    expect(await lookupError('x.test')).toMatch(/^554 5\.4\.6 mail for x\.test loops back to this/);
    dns.zones['x.test'] = zone('local.test');
    expect(await find('x.test')).toEqual(['local.test 127.0.0.1']);
    expect(await lookupError('x.test', 25)).toMatch(/^554 5\.4\.6 /);
  });

  it('excludes nodes that share the queue, to prevent mail loops', async () => {
    dns.zones['mx2.us.test'] = { addresses: ['192.0.2.8'] };
    const addresses = Array.from({ length: 4 }, (_, at) => `192.0.2.${10 + at}`);
    dns.zones['peer.test'] = { addresses };
    const backups = ['peer.test', 'two.test', 'one.test', 'mx2.us.test'];
    const mx = [[1, 'three.test'] as const, ...backups.map((name) => [2, name] as const)];
    dns.zones['x.test'] = { mx };
    expect(await find('x.test')).toEqual(['three.test 192.0.2.3']);
  });

  it('fails temporarily on a backup MX if the primary does not resolve', async () => {
    const mx = (first: number) => [[first, 'broken.test'] as const, [2, 'mx.us.test'] as const];
    dns.zones['x.test'] = { mx: mx(1) };
    expect(await lookupError('x.test')).toMatch(/^0 4\.4\.3 address of broken\.test: .*SERVFAIL/);
    dns.zones['x.test'] = { mx: mx(3) };
    expect(await lookupError('x.test')).toMatch(/^554 5\.4\.6 /);
  });

  it.each([
    ['nosuch.test', /^550 5\.1\.2 domain nosuch\.test does not exist$/],
    ['bare.test', /^550 5\.4\.4 the mail server bare\.test has no address$/],
    ['broken.test', /^0 4\.4\.3 MX of broken\.test: .*SERVFAIL/],
    ['a b', /^550 5\.1\.2 the address has no valid domain$/],
    ['[nowhere]', /^550 5\.1\.2 the address has no valid domain$/],
  ])('fails with a reason for %s', async (domain, expected) => {
    expect(await lookupError(domain)).toMatch(expected);
  });

  it('returns no hosts for a null MX', async () => {
    dns.zones['x.test'] = { mx: [[0, '.']] };
    expect(await lookupError('x.test')).toBe('556 5.1.10 x.test accepts no mail (null MX)');
  });

  it('fails temporarily if DNS does not answer', async () => {
    const { address } = dns;
    dns.close();
    const own = { ownNames: () => ['us'], ownPort: () => 0, random: Math.random };
    const servers = new MxLookup({ ...own, dns: [address], timeoutMs: 200, port: 25 });
    const destination = new Routing(SETTINGS).destinationOf('a@x.test');
    const error = await servers.find(destination).catch((reason: unknown) => reason);
    expect(error).toMatchObject({
      kind: { is: 'unanswered' },
      message: expect.stringMatching(/^4\.4\.3 MX of x/),
    });
    dns = await DnsServer.start({});
  });
});

describe('routing', () => {
  const routing = new Routing({
    ...SETTINGS,
    nextHopHost: { host: 'relay.test', port: null },
    nextHopRoutes: [
      ['ours.test', { host: { host: '10.0.0.5', port: 2525 } }],
      ['.ours.test', { host: null }],
      ['deep.ours.test', { host: { host: '2001:db8::1', port: 25 } }],
    ],
    nextHopTlsRules: [
      ['relay.test', 'none'],
      ['.ours.test', 'required'],
    ],
  });

  it.each([
    ['a@x.test', 'relay.test:25', 'none'],
    ['a@OURS.test', '10.0.0.5:2525', 'opportunistic'],
    ['a@b.ours.test', 'b.ours.test', 'required'],
    ['a@deep.ours.test', '[2001:db8::1]:25', 'required'],
    ['a@very.deep.ours.test', 'very.deep.ours.test', 'required'],
    ['postmaster', 'relay.test:25', 'none'],
  ])('sends mail for %s to the destination %s', (address, name, tls) => {
    expect(routing.destinationOf(address)).toMatchObject({ name, tls });
  });
});
