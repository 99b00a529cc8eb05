// A node's HTTP port refuses a change whose request it does not fully understand.

import { get } from 'node:http';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import type { SmtpNode } from '../../../src/mail/node/node.js';
import { CHANGE_ROUTES } from '../../../src/mail/status/queue-routes.js';
import type { Daemon } from '../../harness/daemon.js';
import { queueIdOf, sendOne } from './client.js';
import { startNode, testYaml } from './node.js';
import { removeStore, startStore, urlOf } from './store.js';

const TOKEN = 'a-long-metrics-token';
let store: Daemon;
beforeAll(async () => {
  store = await startStore();
});
afterAll(() => removeStore(store));

async function start(id: string, metrics = '{}'): Promise<SmtpNode> {
  const yaml = testYaml({ queue: '{ concurrency: 0 }', metrics });
  const node = await startNode({ id, storeUrl: urlOf(store), nextHopPort: null, yaml });
  onTestFinished(() => node.stop());
  return node;
}

it('refuses a parameter or a body that it would ignore, on every route that changes something', async () => {
  const node = await start('a', `{ token: ${TOKEN} }`);
  const id = queueIdOf(await sendOne(node.smtpPort));
  const call = (method: string, path: string, body: string | null = null) =>
    fetch(`http://127.0.0.1:${node.httpPort}${path}`, {
      method,
      body,
      headers: { authorization: `Bearer ${TOKEN}` },
    });
  const maintenance = ['enter', 'exit'].map((verb) => ({
    method: 'POST',
    path: `/maintenance/${verb}`,
  }));
  for (const { method, path } of [...CHANGE_ROUTES, ...maintenance]) {
    const isBulk = /^\/queue\/\w+$/.test(path);
    const url = `${path.replace('{id}', id)}?${isBulk ? 'all=true&' : ''}`;
    const ignored = ['ids=a', 'limit=1', 'by=to', isBulk ? 'to=a.test&to=b.test' : 'to=a.test'];
    for (const query of ignored)
      expect((await call(method, url + query)).status, url + query).toBe(400);
    expect((await call(method, url, '{"to":"other.test"}')).status, url).toBe(400);
  }
  expect(node.state).toBe('active');
  const deleted = await call('POST', '/queue/delete?state=incoming', '{}');
  expect(await deleted.json()).toEqual({ changed: 1 });
});

it('shows no addresses to a web page whose name now resolves to this machine', async () => {
  const node = await start('b');
  const statusFor = (host: string): Promise<number | undefined> =>
    new Promise((resolve, reject) => {
      const request = { host: '127.0.0.1', port: node.httpPort, path: '/queue', headers: { host } };
      get(request, (response) => resolve(response.resume().statusCode)).on('error', reject);
    });
  const hosts = ['127.0.0.1:8080', '[::1]:8080', 'localhost:8080', 'mx1', 'page.example:8080'];
  expect(await Promise.all(hosts.map(statusFor))).toEqual([200, 200, 200, 200, 401]);
});
