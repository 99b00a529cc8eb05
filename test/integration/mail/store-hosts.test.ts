// Discovery of store hosts through a local DNS server.

import { afterEach, expect, it } from 'vitest';
import { resolveSrvHosts } from '../../../src/client/connection/store-hosts.js';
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
