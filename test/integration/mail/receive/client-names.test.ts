// Reverse DNS lookup of client addresses.

import { afterAll, beforeAll, expect, it } from 'vitest';
import { systemDns } from '../../../../src/mail/platform/dns.js';
import { ClientNames } from '../../../../src/mail/receive/client-names.js';
import { systemClock } from '../../../../src/platform/time/clock.js';
import { DnsServer } from '../../../harness/dns-server.js';

const IPV6 = `9.${'0.'.repeat(23)}8.b.d.0.1.0.0.2.ip6.arpa`;

let dns: DnsServer;
let names: ClientNames;
let laterMs = 0;

beforeAll(async () => {
  dns = await DnsServer.start({
    '7.2.0.192.in-addr.arpa': { ptr: ['old.example.org', 'pc.example.org'] },
    'pc.example.org': { addresses: ['192.0.2.6', '192.0.2.7'] },
    '8.2.0.192.in-addr.arpa': { ptr: ['mail.bank.example'] },
    'mail.bank.example': { addresses: ['198.51.100.1'] },
    '9.2.0.192.in-addr.arpa': { fails: true },
    [IPV6]: { ptr: ['v6.example.org'] },
    'v6.example.org': { addresses: ['2001:db8::9'] },
  });
  const clock = { ...systemClock, monotonic: () => systemClock.monotonic() + laterMs };
  names = new ClientNames([dns.address], { dns: systemDns, clock });
});
afterAll(() => dns.close());

it.each([
  ['192.0.2.7', 'pc.example.org'],
  ['::ffff:192.0.2.7', 'pc.example.org'],
  ['2001:DB8:0::9', 'v6.example.org'],
  ['192.0.2.8', ''],
  ['192.0.2.9', ''],
  ['192.0.2.10', ''],
  ['127.0.0.1', 'localhost'],
  ['', ''],
])('%s resolves to %j with forward confirmation', async (client, name) => {
  expect(await names.nameOf(client)).toBe(name);
});

it('client names are looked up again after five minutes', async () => {
  const count = async (): Promise<number> => {
    await names.nameOf('192.0.2.7');
    return dns.asked.filter((one) => one === '7.2.0.192.in-addr.arpa PTR').length;
  };
  expect([await count(), await count()]).toEqual([1, 1]);
  laterMs = 300_001;
  expect(await count()).toBe(2);
});
