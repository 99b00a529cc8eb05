// How long the proxy waits for nodes.

import { once } from 'node:events';
import { createServer } from 'node:net';
import * as tls from 'node:tls';
import { expect, it } from 'vitest';
import { NodeConnector } from '../../../../src/mail/proxy/connector.js';
import { NodePool } from '../../../../src/mail/proxy/node-pool.js';
import { PROXY_TLS } from '../../../../src/mail/receive/adapter/proxy-link.js';
import { type Clock, systemClock } from '../../../../src/platform/time/clock.js';
import { proxyConfigOf } from '../../../harness/settings.js';

it('gives a node of another region 10 s to accept a session, and others 2 s', async () => {
  const silent = createServer().listen(0, '127.0.0.1');
  await once(silent, 'listening');
  const { port } = silent.address() as { port: number };
  const clock: Clock = { ...systemClock, after: (_, run) => systemClock.after(20, run) };
  const pool = new NodePool({
    balance: 'round-robin',
    chooser: null,
    region: 'eu',
    fall: 3,
    rise: 2,
    slowStartMs: 0,
    clock,
    onChange: () => undefined,
  });
  const node = { host: '127.0.0.1', port, weight: 1, load: 0, start: '1', isLeaving: false };
  pool.update(['eu', 'us'].map((region) => ({ ...node, id: region, region })));
  const key = { current: { identity: 'helios-proxy', key: Buffer.alloc(32) } };
  const connector = new NodeConnector({ ...proxyConfigOf(), key, pool, clock });
  const problems = await Promise.all(pool.nodes.map((one) => connector.check(one)));
  expect(problems).toEqual(['no answer within 2000 ms', 'no answer within 10000 ms']);
  silent.close();
});

it('the TLS handshake between the proxy and a node uses X25519, the fastest curve', async () => {
  const psk = Buffer.alloc(32, 1);
  const node = tls.createServer({ ...PROXY_TLS, pskCallback: () => psk }).listen(0, '127.0.0.1');
  await once(node, 'listening');
  const { port } = node.address() as { port: number };
  const pskCallback = () => ({ psk, identity: 'proxy' });
  const checkServerIdentity = () => undefined;
  const at = { host: '127.0.0.1', port };
  const link = tls.connect({ ...PROXY_TLS, ...at, pskCallback, checkServerIdentity });
  await once(link, 'secureConnect');
  expect(link.getEphemeralKeyInfo()).toMatchObject({ name: 'X25519' });
  link.destroy();
  node.close();
});
