// DNSBL lookups against a local DNS server.

import { afterAll, beforeAll, expect, it } from 'vitest';
import { InvalidValue } from '../../../../src/config/problem.js';
import { dnsZone } from '../../../../src/mail/filter/dns-zone.js';
import { Dnsbls } from '../../../../src/mail/filter/dnsbl.js';
import { systemClock } from '../../../../src/platform/time/clock.js';
import { type LogLine, recordingLogger } from '../../../e2e/smtp/node.js';
import { DnsServer } from '../../../harness/dns-server.js';
import { mailConfigOf } from '../../../harness/settings.js';

const aRecords = (...addresses: string[]) => ({ addresses });
const REVERSED_IPV6 = '1.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.8.b.d.0.1.0.0.2';
const KEY = 'k7f3q9x2m4b8c1d5e6g0h2j4n6';
let dns: DnsServer;
beforeAll(async () => {
  dns = await DnsServer.start({
    '9.2.0.192.bad.test': aRecords('127.0.0.4'),
    [`${REVERSED_IPV6}.bad.test`]: aRecords('127.0.0.2'),
    '9.2.0.192.worse.test': { ...aRecords('127.0.0.10'), txt: 'sent\r\n250 spam' },
    [`9.2.0.192.${KEY}.zen.dq.paid.test`]: {
      ...aRecords('127.0.0.2'),
      txt: `see /q?k=${KEY.toUpperCase()}`,
    },
    [`9.2.0.192.${KEY}.paid.test`]: aRecords('127.0.0.2'),
    '9.2.0.192.short.zen.paid.test': aRecords('127.0.0.2'),
    '9.2.0.192.zen.paid.test': aRecords('127.0.0.2'),
    [`9.2.0.192.${KEY}.error.test`]: aRecords('127.255.255.250'),
    [`9.2.0.192.${KEY}.broken.test`]: { fails: true },
    '9.2.0.192.good.test': aRecords('127.0.5.1'),
    '9.2.0.192.error.test': aRecords('127.255.255.254'),
    '9.2.0.192.sold.test': aRecords('192.0.2.80'),
    '9.2.0.192.broken.test': { fails: true },
    '9.2.0.192.dead.test': aRecords('127.0.0.2'),
    '1.0.0.127.dead.test': aRecords('127.0.0.2'),
  });
});
afterAll(() => dns.close());

async function rejectionFor(
  zones: string,
  client = '192.0.2.9',
  threshold = 1,
  log: LogLine[] = [],
) {
  const config = mailConfigOf(
    `smtp: { dns_lists: [${zones}], dns_lists_threshold: ${threshold} }
next_hop: { dns: ["${dns.address}"] }`,
  );
  const lists = new Dnsbls(config, systemClock, recordingLogger(log));
  return (await lists.refusal(client))?.message ?? null;
}

it('rejects a client that is on enough lists', async () => {
  const text = '5.7.1 Service unavailable; Client host [192.0.2.9] blocked using';
  expect(await rejectionFor('bad.test')).toBe(`${text} bad.test`);
  expect(await rejectionFor('bad.test, worse.test*2')).toBe(`${text} worse.test; sent 250 spam`);
  expect(await rejectionFor('bad.test, { zone: worse.test, weight: 2 }', '192.0.2.9', 4)).toBe(
    null,
  );
  expect(await rejectionFor('bad.test, worse.test*2, good.test*-3')).toBe(null);
  expect(await rejectionFor('"bad.test=127.0.0.[2;4..5]"')).toBe(`${text} bad.test`);
  expect(await rejectionFor('"bad.test=127.0.0.[5..9]"')).toBe(null);
  expect(await rejectionFor('bad.test', '2001:db8:0::1')).toContain('[2001:db8::1] blocked');
  expect(await rejectionFor('bad.test', '::ffff:192.0.2.9')).toBe(`${text} bad.test`);
  expect(await rejectionFor('bad.test', '192.0.2.8')).toBe(null);
});

it('fails open if a DNSBL does not answer or lists every address', async () => {
  const log: LogLine[] = [];
  expect(
    await rejectionFor('error.test, sold.test, broken.test, dead.test', '192.0.2.9', 1, log),
  ).toBe(null);
  expect(log).toContainEqual(expect.objectContaining({ zone: 'broken.test' }));
  expect(log).toContainEqual(expect.objectContaining({ zone: 'dead.test' }));
});

it.each([
  [`${KEY}.zen.dq.paid.test`, 'zen.dq.paid.test; see /q?k='],
  [`${KEY}.paid.test`, 'paid.test'],
  ['short.zen.paid.test', 'zen.paid.test'],
  ['zen.paid.test', 'zen.paid.test'],
])('a refusal by %s shows no account key', async (zone, shown) => {
  expect((await rejectionFor(zone))?.split('blocked using ')[1]).toBe(shown);
});

it('warnings quote an error answer, and show no account key', async () => {
  const log: LogLine[] = [];
  expect(await rejectionFor(`${KEY}.error.test, ${KEY}.broken.test`, '192.0.2.9', 1, log)).toBe(
    null,
  );
  expect(log).toHaveLength(2);
  expect(log).toContainEqual(expect.objectContaining({ answer: '127.255.255.250' }));
  expect(JSON.stringify(log)).not.toContain(KEY);
});

it.each([
  '',
  '.x.test',
  'x test',
  'x.test=',
  'x.test=127.0.0',
  'x.test=127.0.0.[9..2]',
  'x.test*a',
])('%j is not a valid zone', (text) => expect(dnsZone.parse(text)).toBeInstanceOf(InvalidValue));
