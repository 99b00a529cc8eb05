// Direct delivery by MX lookup.

import { afterAll, beforeAll, expect, it } from 'vitest';
import type { SmtpNode } from '../../../src/mail/node/node.js';
import type { Daemon } from '../../harness/daemon.js';
import { DnsServer } from '../../harness/dns-server.js';
import { freePort } from '../../harness/ports.js';
import { eventually } from '../../harness/waiting.js';
import { sendOne } from './client.js';
import { type Sink, startSink } from './next-hop.js';
import { type LogLine, recordingLogger, startNode, testYaml } from './node.js';
import { removeStore, startStore, urlOf } from './store.js';

let store: Daemon;
let dns: DnsServer;
let node: SmtpNode;
let port: number;
let firstMx: Sink;
let secondMx: Sink;
const lines: LogLine[] = [];
/** The second server awaits this before it accepts a message. */
let acceptGate: Promise<void> = Promise.resolve();

beforeAll(async () => {
  store = await startStore();
  port = await freePort();
  firstMx = await startSink({ at: { host: '127.0.0.2', port } });
  secondMx = await startSink({ at: { host: '127.0.0.3', port }, data: () => acceptGate });
  dns = await DnsServer.start({
    'one.test': { addresses: ['127.0.0.2'] },
    'two.test': { addresses: ['127.0.0.3'] },
    'down.test': { addresses: ['127.0.0.4'] },
    'a.test': { mx: [[10, 'one.test']] },
    'b.test': {
      mx: [
        [10, 'down.test'],
        [20, 'two.test'],
      ],
    },
    'peer.test': { addresses: ['127.0.0.5'] },
    'c.test': {
      mx: [
        [10, 'down.test'],
        [20, 'peer.test'],
      ],
    },
    'nomail.test': { mx: [[0, '.']] },
  });
  const yaml = testYaml({
    queue: '{ concurrency: 4, destination_concurrency: 2 }',
    smtp: '{ host: 127.0.0.1, drain_timeout: 3s, hostname: pc }',
    next_hop: `{ port: ${port}, dns: ["${dns.address}"], timeout: 5s }`,
  });
  const log = recordingLogger(lines);
  node = await startNode({ id: 'node-1', storeUrl: urlOf(store), nextHopPort: null, yaml, log });
});

afterAll(async () => {
  await node.stop();
  dns.close();
  await Promise.all([firstMx.close(), secondMx.close(), removeStore(store)]);
});

it('a node warns if receivers will reject its hostname', () => {
  expect(lines).toContainEqual({
    event: expect.stringMatching(/not fully qualified/),
    hostname: 'pc',
  });
});

it("delivers to the MX hosts of each recipient's domain", async () => {
  const to = ['x@a.test', 'y@b.test', 'z@nomail.test', 'z@nosuch.test'];
  expect(await sendOne(node.smtpPort, { from: 'me@a.test', to })).toMatch(/^250 /);
  await secondMx.until(() => secondMx.received.length === 1);
  await firstMx.until(() => firstMx.received.length === 3);
  expect(secondMx.received[0]?.to).toEqual(['y@b.test']);
  const mail = firstMx.received.filter(({ from }) => from === 'me@a.test');
  expect(mail).toMatchObject([{ to: ['x@a.test'] }]);
  const bounces = firstMx.received.filter(({ from }) => from === '').map(({ text }) => text);
  expect(bounces.join('')).toMatch(/nomail\.test accepts no mail \(null MX\)/);
  expect(bounces.join('')).toMatch(/domain nosuch\.test does not exist/);
});

it('mail does not loop among nodes that share a queue while an MX host is down', async () => {
  const yaml = testYaml({
    queue: '{ concurrency: 0 }',
    smtp: `{ host: 127.0.0.5, hostname: peer.test, ports: ["relay:${port}"] }`,
  });
  const peer = await startNode({ id: 'peer', storeUrl: urlOf(store), nextHopPort: null, yaml });
  const waitForLog = (what: string, matches: (line: LogLine) => boolean): Promise<LogLine> =>
    eventually(what, () => lines.find(matches) ?? null);
  await waitForLog(
    'the node sees its peer',
    ({ event, node: id }) => event === 'Node has joined' && id === 'peer',
  );
  expect(await sendOne(node.smtpPort, { to: ['x@c.test'] })).toMatch(/^250 /);
  const isAttempt = ({ to, relay }: LogLine): boolean => to === 'x@c.test' && relay !== undefined;
  const { event, reply } = await waitForLog('an attempt', isAttempt);
  await peer.stop();
  expect([event, reply]).toEqual(['deferred', expect.stringContaining('127.0.0.4')]);
});

it('a slow server does not delay other destinations', async () => {
  let release = (): void => undefined;
  acceptGate = new Promise((resolve) => {
    release = resolve;
  });
  const before = [firstMx.received.length, secondMx.received.length] as const;
  const slow = Array.from({ length: 6 }, () => sendOne(node.smtpPort, { to: ['s@b.test'] }));
  expect((await Promise.all(slow)).join('')).toMatch(/^(?:250 .*\r\n){6}$/);
  const to = ['s@b.test', 'x@a.test'];
  expect(await sendOne(node.smtpPort, { to })).toMatch(/^250 /);
  await firstMx.until(() => firstMx.received.length === before[0] + 1);
  expect(secondMx.received).toHaveLength(before[1]);
  release();
  await secondMx.until(() => secondMx.received.length === before[1] + 7);
  expect(firstMx.received).toHaveLength(before[0] + 1);
});
