// `helios-cli smtp test` against running SMTP nodes, directly and through load balancers.

import { readFileSync } from 'node:fs';
import { connect, createServer } from 'node:net';
import { dirname } from 'node:path';
import { afterAll, beforeAll, beforeEach, expect, it, onTestFinished } from 'vitest';
import type { SmtpNode } from '../../../src/mail/node/node.js';
import { listenOn } from '../../../src/platform/network/net.js';
import { certificate } from '../../harness/certificates.js';
import type { Daemon } from '../../harness/daemon.js';
import { freePort } from '../../harness/ports.js';
import { authUser } from '../../harness/smtp-user.js';
import { at } from '../../integration/cli/run-cli.js';
import { sendOne } from './client.js';
import { type NodeTls, perClientLimit, startNode, testYaml } from './node.js';
import { startProxy, waitForNodes } from './proxy.js';
import { emptyStore, removeStore, startStore, urlOf } from './store.js';

const host = '127.0.0.1';
let store: Daemon;

beforeAll(async () => {
  store = await startStore();
});
afterAll(() => removeStore(store));
beforeEach(() => emptyStore(store));

async function startTestNode(
  id: string,
  sections: Record<string, string> = {},
  tls: NodeTls | null = null,
): Promise<SmtpNode> {
  const yaml = testYaml({ queue: '{ concurrency: 0 }', ...sections });
  const started = await startNode({ id, storeUrl: urlOf(store), nextHopPort: 1, yaml }, tls);
  onTestFinished(() => started.stop());
  return started;
}

/** A round-robin TCP balancer. Resolves with its address. */
async function startBalancer(
  nodes: readonly SmtpNode[],
  hasProxyProtocol: boolean,
): Promise<string> {
  let turn = 0;
  const server = createServer((client) => {
    const upstream = connect(nodes[turn++ % nodes.length]!.smtpPort, host);
    if (hasProxyProtocol) upstream.write(`PROXY TCP4 ${host} ${host} ${client.remotePort} 25\r\n`);
    for (const socket of [client, upstream]) socket.on('error', () => {});
    client.pipe(upstream).pipe(client);
  });
  onTestFinished(() => void server.close());
  return `${host}:${(await listenOn(server, { host, port: 0 })).port}`;
}

const smtpTest = (...args: string[]) => at(store, 'smtp', 'test', ...args);

it.each(['sliding-window', 'fixed-window', 'token-bucket'])(
  'smtp test confirms that nodes share limits and a queue, without using the quota of a real %s limit',
  async (algorithm) => {
    const limits = perClientLimit(
      2,
      `of: connections, per: 720h, lockout: 1h, algorithm: ${algorithm}`,
    );
    const [first] = await Promise.all(['a', 'b', 'c'].map((id) => startTestNode(id, { limits })));
    expect(await sendOne(first!.smtpPort)).toMatch(/^250 /);
    for (let run = 0; run < 2; run++) {
      const { code, out } = await smtpTest();
      expect(out).toMatch(/allowed +1\n.*refused +1\n.*refused +1\nPassed: 3 nodes share/);
      expect(code).toBe(0);
    }
    expect(await sendOne(first!.smtpPort)).toMatch(/^250 /);
    expect(await first!.service.queue.depth()).toEqual({ pending: 2, leased: 0, failed: 0 });
  },
);

it('reports separate counters, different limits, another queue and unusable addresses', async () => {
  await startTestNode('a');
  await startTestNode('b', { store: '{ command_timeout: 10s, rate_limit_prefix: "other:" }' });
  await startTestNode('c', { limits: perClientLimit(5) });
  const foreign = await startTestNode('d', {
    store: '{ command_timeout: 10s, namespace: "other:" }',
  });
  const { code, out } = await smtpTest(
    `${host}:${foreign.smtpPort}`,
    `${host}:${await freePort()}`,
  );
  expect(out).toContain('a (elemta:ratelimit:) and b (other:) count separately');
  expect(out).toContain('c and a have different values');
  expect(out).toContain('the node uses another queue');
  expect(out).toContain('ECONNREFUSED');
  expect([code, out.split('\n').at(-1)]).toEqual([1, 'Failed: 4 problems.']);
});

it('reports a balancer that hides its clients, and accepts helios-proxy', async () => {
  const nodes = [await startTestNode('a'), await startTestNode('b')];
  const hidden = await smtpTest(await startBalancer(nodes, false));
  expect(hidden.out).toMatch(/nodes see the load balancer .* and may relay/);
  expect(hidden.code).toBe(1);
  const proxy = await startProxy(store);
  onTestFinished(() => proxy.stop());
  await waitForNodes(proxy, 2);
  expect((await smtpTest('--no-direct', `${host}:${proxy.smtpPort}`)).out).toContain('Passed');
});

it('passes with the PROXY protocol, even from the address of the balancer', async () => {
  const smtp = `{ proxy_from: [${host}] }`;
  const nodes = [await startTestNode('a', { smtp }), await startTestNode('b', { smtp })];
  const { out } = await smtpTest(await startBalancer(nodes, true), '--json');
  const visits = ['a', 'b', 'a', 'b'].map((id) => ({ node: id }));
  expect(JSON.parse(out)).toMatchObject({ visits, problems: [] });
});

it('tests a node that requires TLS and a login, and skips one in maintenance', async () => {
  const { cert, key } = certificate(dirname(store.dataDir), 'mx');
  const smtp = `{ ports: ["submissions:0"], tls: { cert: ${cert}, key: ${key} }, auth: { users: ["${authUser('ann', 'secret')}"] } }`;
  await startTestNode(
    'a',
    { smtp },
    { cert: readFileSync(cert, 'utf8'), key: readFileSync(key, 'utf8') },
  );
  await (await startTestNode('b')).want('maintenance');
  expect((await smtpTest()).out).toContain('Not tested: b (maintenance).\nPassed: 1 node');
});

it('refuses to run without nodes or with a bad address', async () => {
  expect((await smtpTest()).error).toContain('no SMTP node is in service');
  expect((await smtpTest('2525')).error).toContain('expected host or host:port');
});
