// When a node opens its port for proxies, and where the proxies' key is.

import { once } from 'node:events';
import { connect, createServer } from 'node:net';
import { join } from 'node:path';
import type { Redis } from 'ioredis';
import { afterAll, beforeAll, beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import { mailKeys } from '../../../src/mail/keys.js';
import type { SmtpNode } from '../../../src/mail/node/node.js';
import { NodeLink } from '../../../src/mail/proxy/node-link.js';
import { proxyIdentity } from '../../../src/mail/receive/adapter/proxy-link.js';
import type { ProxiedClient } from '../../../src/mail/receive/proxied-session.js';
import { type Clock, systemClock } from '../../../src/platform/time/clock.js';
import type { Daemon } from '../../harness/daemon.js';
import { startMail } from '../../harness/mail-program.js';
import { freePort } from '../../harness/ports.js';
import { hasRelease, PREVIOUS_RELEASE, releaseDirectory } from '../../harness/releases.js';
import { eventually } from '../../harness/waiting.js';
import { sendOne } from './client.js';
import { SECRET } from './lists-rig.js';
import { startNode, testYaml } from './node.js';
import { nodesOf, startProxy, waitForNodes } from './proxy.js';
import { emptyStore, removeStore, startSingleStore, storeClient, urlOf } from './store.js';

const { proxyKey: KEY } = mailKeys('helios:mail:');
const HEX_KEY = /^[\da-f]{64}$/;
const WITH_SECRET = [`--lists-secret=${SECRET}`];
/** A node counts its grace periods in polls, which this clock repeats 20 times as often. */
const fastClock: Clock = {
  ...systemClock,
  every: (ms, run) => systemClock.every(ms === 1_000 ? 50 : ms, run),
};

let store: Daemon;
let redis: Redis;
let port: number;

beforeAll(async () => {
  store = await startSingleStore();
  redis = storeClient(store);
});
beforeEach(async () => {
  await emptyStore(store);
  port = await freePort();
});
afterAll(async () => {
  redis.disconnect();
  await removeStore(store);
});

async function runNode(secret = SECRET): Promise<SmtpNode> {
  const yaml = testYaml({
    lists: `{ secret: "${secret}" }`,
    proxy: `{ address: 127.0.0.1, port: ${port} }`,
    queue: '{ concurrency: 0 }',
  });
  const options = { id: 'mx', storeUrl: urlOf(store), nextHopPort: 1, yaml, clock: fastClock };
  const node = await startNode(options);
  onTestFinished(() => node.stop());
  return node;
}

async function runProxy(flags: readonly string[] = []) {
  const proxy = await startProxy(store, flags);
  onTestFinished(() => proxy.stop());
  return proxy;
}

async function runReleased(program: string, ...flags: string[]) {
  const file = join(releaseDirectory(PREVIOUS_RELEASE), 'bin', program);
  const running = await startMail(file, [`--valkey-url=${urlOf(store)}`, ...flags]);
  onTestFinished(() => running.end());
  return running;
}

function isOpen(): Promise<boolean> {
  const socket = connect(port, '127.0.0.1');
  return once(socket, 'connect')
    .then(
      () => true,
      () => false,
    )
    .finally(() => socket.destroy());
}

async function takesKey(hex: string): Promise<boolean> {
  const hello: ProxiedClient = {
    session: 'a',
    connection: 0,
    isCounted: true,
    address: '127.0.0.1',
    port: 1,
    purpose: 'relay',
    tls: false,
    user: '',
    account: '',
    loginAt: 0,
    messages: 0,
    repeated: 0,
    isCheck: true,
  };
  const options = {
    host: '127.0.0.1',
    port,
    identity: proxyIdentity(),
    key: Buffer.from(hex, 'hex'),
    connectMs: 30_000,
    replyMs: 30_000,
    clock: systemClock,
    onData() {},
    links: new Set<NodeLink>(),
  };
  const opened = await NodeLink.open(options, hello).catch(() => null);
  opened?.link.close();
  return opened !== null;
}

async function expectMail({ smtpPort }: { smtpPort: number }): Promise<void> {
  expect(await sendOne(smtpPort)).toMatch(/^250 /);
}

/** Ends the key's lease early. */
async function expireKey(): Promise<void> {
  await eventually('the key has an expiry', async () => (await redis.pttl(KEY)) > 0);
  await redis.del(KEY);
}

it('a node has the port open, and the store a key, only while a proxy runs', async () => {
  await runNode();
  expect([await isOpen(), await redis.get(KEY)]).toEqual([false, null]);
  for (const flags of [WITH_SECRET, []]) {
    const proxy = await startProxy(store, flags);
    await expectMail(proxy);
    expect(HEX_KEY.test((await redis.get(KEY))!)).toBe(flags !== WITH_SECRET);
    await proxy.stop();
    await expireKey();
    await eventually('the port is closed', async () => !(await isOpen()));
  }
}, 60_000);

it('the stored key stops working once all proxies have lists.secret', async () => {
  await runNode();
  const plain = await startProxy(store);
  const derived = await runProxy(WITH_SECRET);
  await Promise.all([plain, derived].map(expectMail));
  const key = (await redis.get(KEY))!;
  expect(await takesKey(key)).toBe(true);
  await plain.stop();
  await expireKey();
  await eventually('the key is refused', async () => !(await takesKey(key)));
  await expectMail(derived);
  expect(await redis.get(KEY)).not.toMatch(HEX_KEY);
}, 60_000);

it('a proxy works with a node that has another lists.secret', async () => {
  await runNode(SECRET.toUpperCase());
  await expectMail(await runProxy(WITH_SECRET));
});

it('a node reports a port that is taken, and opens it once it is free', async () => {
  const node = await runNode();
  const other = createServer().listen(port, '127.0.0.1');
  await once(other, 'listening');
  const starting = runProxy();
  await eventually('the heartbeat names the problem', () =>
    String(node.cluster.view.nodes[0]?.facts.problems).includes('another process uses this port'),
  );
  other.close();
  await expectMail(await starting);
}, 60_000);

describe.skipIf(!hasRelease(PREVIOUS_RELEASE))('in a rolling upgrade', { timeout: 90_000 }, () => {
  const releasedNode = () =>
    runReleased(
      'helios-smtp',
      '--node-id=old',
      '--proxy-address=127.0.0.1',
      '--queue-concurrency=0',
      '--next-hop-dns=127.0.0.1:9',
      ...WITH_SECRET,
    );

  it('a proxy of the previous release keeps working', async () => {
    const old = await releasedNode();
    const proxy = await runReleased('helios-proxy', '--nodes-check-interval=200ms');
    await expectMail(proxy);
    await runNode();
    await old.end();
    await expectMail(proxy);
    // The proxy restores its key, also beside a proxy that needs none.
    const key = await redis.get(KEY);
    const upgraded = await runProxy(WITH_SECRET);
    await expireKey();
    await eventually('the key is back', async () => (await redis.get(KEY)) === key);
    await Promise.all([proxy, upgraded].map(expectMail));
  });

  it('a proxy of the previous release makes a node open its port', async () => {
    await runNode();
    await expectMail(await runReleased('helios-proxy', '--nodes-check-interval=200ms'));
  });

  it('a proxy with lists.secret reaches the nodes of both releases', async () => {
    await Promise.all([releasedNode(), runNode()]);
    const proxy = await runProxy([
      ...WITH_SECRET,
      '--nodes-balance=round-robin',
      '--nodes-slow-start=0',
    ]);
    await waitForNodes(proxy, 2);
    const clients = [0, 1].map(() => connect(proxy.smtpPort, '127.0.0.1'));
    await Promise.all(clients.map((client) => once(client, 'data')));
    expect((await nodesOf(proxy)).map(({ sessions }) => sessions)).toEqual([1, 1]);
    for (const client of clients) client.destroy();
  });
});
