// PROXY headers from a network of load balancers, at a mail node and at helios-proxy.

import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import type { SmtpNode } from '../../../src/mail/node/node.js';
import type { SmtpProxy } from '../../../src/mail/proxy/proxy.js';
import type { Daemon } from '../../harness/daemon.js';
import { SmtpClient } from './client.js';
import { type Sink, startSink } from './next-hop.js';
import { perClientLimit, startNode, testYaml } from './node.js';
import { startProxy, waitForNodes } from './proxy.js';
import { removeStore, startStore, urlOf } from './store.js';

const BALANCERS = '127.0.1.0/24';
const BALANCER = '127.0.1.5';
const V2 = '\r\n\r\n\0\r\nQUIT\n';
const LOCAL = `${V2}\x20\0\0\0`;
const UNKNOWN = 'PROXY UNKNOWN\r\n';

let store: Daemon;
let sink: Sink;
let node: SmtpNode;
let proxy: SmtpProxy;

beforeAll(async () => {
  store = await startStore();
  sink = await startSink();
  const yaml = testYaml({
    smtp: `{ proxy_from: ${BALANCERS} }`,
    limits: perClientLimit(2, 'of: connections, per: 1h'),
  });
  node = await startNode({ id: 'n', storeUrl: urlOf(store), nextHopPort: sink.port, yaml });
  proxy = await startProxy(store, [`--smtp-proxy-from=${BALANCERS}`]);
  await waitForNodes(proxy, 1);
});
afterAll(async () => {
  await proxy.stop();
  await node.stop();
  await Promise.all([sink.close(), removeStore(store)]);
});

function headerFor(...address: number[]): string {
  return `${V2}\x21\x11\0\x0c${String.fromCharCode(...address, 127, 0, 0, 1, 4, 0, 0, 25)}`;
}

describe.each([
  ['a node', () => node.smtpPort, 1],
  ['the proxy', () => proxy.smtpPort, 2],
])('%s', (_, port, host) => {
  function open(header: string): SmtpClient {
    const client = SmtpClient.open(port(), '127.0.0.1', BALANCER);
    onTestFinished(() => client.end());
    client.write(header);
    return client;
  }

  it.each([
    ['a client in mynetworks', headerFor(127, 0, 1, host), /^250 /],
    ['another client', headerFor(192, 0, 2, host), /^554 .* 192\.0\.2\./],
    ['LOCAL', LOCAL, /^554 /],
    ['UNKNOWN', UNKNOWN, /^554 /],
  ])('applies the relay rules to %s', async (_, header, reply) => {
    const client = open(header);
    await client.reply();
    await client.say('EHLO client.test');
    expect(await client.message()).toMatch(reply);
  });

  it.each([
    [LOCAL, '220'],
    [UNKNOWN, '220'],
    [`PROXY TCP4 ${BALANCER} 127.0.0.1 1024 25\r\n`, '220'],
    [headerFor(198, 51, 100, host), '421'],
  ])('limits clients, but not health checks (%#)', async (header, third) => {
    const codes: string[] = [];
    while (codes.length < 3) codes.push((await open(header).reply()).slice(0, 3));
    expect(codes).toEqual(['220', '220', third]);
  });

  it.each(['EHLO a\r\n', 'PROXY TCP4 name 127.0.0.1 1 25\r\n'])('refuses %j', async (header) => {
    expect(await open(header).reply()).toMatch(/^421 .*PROXY/);
  });
});
