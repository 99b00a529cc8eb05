// SMTP nodes that find their store by SRV records, as in Kubernetes and with Consul.

import { expect, it } from 'vitest';
import { DnsServer } from '../../harness/dns-server.js';
import { freePort } from '../../harness/ports.js';
import { eventually } from '../../harness/waiting.js';
import { sendOne } from './client.js';
import { startNode, testYaml } from './node.js';
import { removeStore, startStore } from './store.js';

it('finds the store by its SRV records, even after it moves', async () => {
  const [first, second] = await Promise.all([startStore(), startStore()]);
  const dead = await freePort();
  const name = '_redis._tcp.helios.test';
  const dns = await DnsServer.start({ localhost: { addresses: ['127.0.0.1'] } });
  const yaml = testYaml({ store: `{ dns: ["${dns.address}"] }`, queue: '{ concurrency: 0 }' });
  const node = await startNode({ id: 'a', storeUrl: `valkey+srv://${name}`, nextHopPort: 1, yaml });
  expect(node.storeUp).toBe(false);
  const srv = (port: number) => [port, 'localhost'] as const;
  dns.zones[name] = { srv: [srv(dead), srv(first.port)] };
  await eventually('the store is found', () => node.storeUp);
  expect(await sendOne(node.smtpPort)).toMatch(/^250 /);
  dns.zones[name] = { srv: [srv(second.port)] };
  await first.kill();
  await eventually('the store is lost', () => !node.storeUp);
  await eventually('the second store is found', () => node.storeUp);
  expect(await sendOne(node.smtpPort)).toMatch(/^250 /);
  await node.stop();
  dns.close();
  await Promise.all([first, second].map(removeStore));
});
