// Webhooks whose name servers fail must leave a thread for the lookups of all others.

import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import { webhookLookup } from '../../../../src/mail/history/webhook-lookup.js';
import { systemDns } from '../../../../src/mail/platform/dns.js';
import { httpRequest } from '../../../../src/platform/http/http-client.js';
import { DnsServer } from '../../../harness/dns-server.js';
import { until } from '../../../harness/waiting.js';

test('names with failing servers take one thread, and may still be in the hosts file', async () => {
  const broken = ['a.test', 'b.test', 'c.test'];
  const names = await DnsServer.start({
    ...Object.fromEntries(broken.map((name) => [name, { fails: true }])),
    'healthy.test': { addresses: ['127.0.0.1'] },
  });
  onTestFinished(() => names.close());
  const server = createServer((_, response) => response.end()).listen(0, '127.0.0.1');
  onTestFinished(() => void server.close());
  await once(server, 'listening');

  const hanging: string[] = [];
  const answered = Promise.withResolvers<void>();
  const lookup = webhookLookup({
    resolver: (options) => systemDns.resolver({ ...options, servers: [names.address] }),
    async lookup(name) {
      if (broken.includes(name)) {
        hanging.push(name);
        await answered.promise;
      }
      return [{ address: '127.0.0.1' }];
    },
  });
  const post = async (name: string): Promise<number> => {
    const url = new URL(`http://${name}:${(server.address() as AddressInfo).port}/`);
    return (await httpRequest(url, { timeoutMs: 30_000, lookup })).status;
  };

  const waiting = [...broken, ...broken].map(post);
  await until(() => hanging.length > 0);
  expect([await post('healthy.test'), await post('only-in-hosts.test')]).toEqual([200, 200]);
  expect(hanging).toHaveLength(1);
  answered.resolve();
  expect(await Promise.all(waiting)).toEqual(waiting.map(() => 200));
  expect(hanging.sort()).toEqual(broken);
});
