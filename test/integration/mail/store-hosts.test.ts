// Discovery of store hosts through a local DNS server.

import { createHook } from 'node:async_hooks';
import { afterEach, expect, it, onTestFinished } from 'vitest';
import { createSrvLookup, resolveSrvHosts } from '../../../src/client/connection/store-hosts.js';
import { TestClock } from '../../../src/testing/test-clock.js';
import { DnsServer } from '../../harness/dns-server.js';

let dns: DnsServer | null = null;
afterEach(() => {
  dns?.close();
  dns = null;
});

it('resolves host addresses with the DNS server that listed the hosts', async () => {
  dns = await DnsServer.start({
    'valkey.service.consul': {
      srv: [
        [6379, 'one.node.consul'],
        [6380, 'two.node.consul'],
        [6381, 'known-to-the-system'],
      ],
    },
    'one.node.consul': { addresses: ['10.0.0.1'] },
    'two.node.consul': { addresses: ['10.0.0.2', 'fd00::2'] },
  });
  expect(await resolveSrvHosts('valkey.service.consul', [dns.address])).toEqual([
    { host: '10.0.0.1', port: 6379, name: 'one.node.consul' },
    { host: '10.0.0.2', port: 6380, name: 'two.node.consul' },
    { host: 'fd00::2', port: 6380, name: 'two.node.consul' },
    { host: 'known-to-the-system', port: 6381 },
  ]);
});

it('creates one resolver a minute, however often the lookup fails', async () => {
  dns = await DnsServer.start({});
  let resolvers = 0;
  const hook = createHook({
    init(_id, type) {
      if (type === 'DNSCHANNEL') resolvers++;
    },
  }).enable();
  onTestFinished(() => void hook.disable());
  const clock = new TestClock();
  const lookup = createSrvLookup('valkey.service.consul', [dns.address], clock);

  for (let i = 0; i < 20; i++) await expect(lookup()).rejects.toThrow('ENOTFOUND');
  dns.zones['valkey.service.consul'] = { srv: [[6379, 'one']] };
  expect(await lookup()).toEqual([{ host: 'one', port: 6379 }]);
  expect(resolvers).toBe(1);

  await clock.advance(60_000);
  await lookup();
  expect(resolvers).toBe(2);
});
