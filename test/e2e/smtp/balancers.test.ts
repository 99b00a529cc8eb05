// HAProxy and nginx with the shipped configurations, in front of three SMTP nodes.

import { type ChildProcess, spawn, spawnSync } from 'node:child_process';
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it } from 'vitest';
import type { SmtpNode } from '../../../src/mail/node/node.js';
import type { Daemon } from '../../harness/daemon.js';
import { freePort } from '../../harness/ports.js';
import { temporaryDirectory } from '../../harness/temporary-directory.js';
import { eventually, sleep } from '../../harness/waiting.js';
import { sendOne } from './client.js';
import { type Sink, startSink } from './next-hop.js';
import { endProcess, perClientLimit, startNode, testYaml } from './node.js';
import { emptyStore, RATE_PREFIX, removeStore, startStore, storeClient, urlOf } from './store.js';

const LIMIT_KEY = `${RATE_PREFIX}ip:127.0.0.1`;
/** 50 health checks per second per node. */
const FAST_CHECKS = 'inter 20ms';
const MANY_CHECKS_MS = 500;

describe('a balancer in front of three SMTP nodes', () => {
  const directory = temporaryDirectory();
  let store: Daemon;
  let sink: Sink;
  let nodes: SmtpNode[] = [];
  let balancer: ChildProcess | null = null;
  let balancerPort = 0;

  beforeAll(async () => {
    store = await startStore();
  });
  afterAll(async () => {
    await removeStore(store);
    rmSync(directory, { recursive: true });
  });

  beforeEach(async () => {
    await emptyStore(store);
    sink = await startSink();
    const yaml = testYaml({
      smtp: '{ host: 127.0.0.1, drain_timeout: 1s, hostname: mx.test, proxy_from: [127.0.0.2] }',
      limits: perClientLimit(100),
    });
    for (const id of ['node0', 'node1', 'node2']) {
      nodes.push(await startNode({ id, storeUrl: urlOf(store), nextHopPort: sink.port, yaml }));
    }
    balancerPort = await freePort();
  });

  afterEach(async () => {
    if (balancer !== null) await endProcess(balancer, 'SIGKILL');
    await Promise.all(nodes.map((node) => node.stop()));
    await sink.close();
    nodes = [];
    balancer = null;
  });

  /** A copy of the example with the ports of this test. */
  const writeConfig = (example: string): string => {
    let text = readFileSync(`examples/${example}`, 'utf8')
      .replace('bind :1025', `bind 127.0.0.1:${balancerPort}`)
      .replace('listen 1025', `listen 127.0.0.1:${balancerPort}`)
      .replace('inter 2s', FAST_CHECKS);
    nodes.forEach((node, at) => {
      text = text.replace(`127.0.0.1:${2525 + at}`, `127.0.0.1:${node.smtpPort}`);
      text = text.replace(`port ${8080 + at}`, `port ${node.httpPort}`);
    });
    const file = join(directory, example);
    writeFileSync(file, text);
    return file;
  };
  const send = (): Promise<string> => sendOne(balancerPort);
  /** Sends until the balancer accepts connections. */
  const waitForBalancer = (): Promise<unknown> =>
    eventually('the balancer is up', async () => (await send()).startsWith('250 '));
  const nodesUsed = (): Set<string | undefined> =>
    new Set(sink.received.map(({ text }) => /Helios, node (\w+)/.exec(text)?.[1]));

  it('HAProxy spreads mail, skips a stopped node, and its checks use up no limit', async (context) => {
    if (spawnSync('haproxy', ['-v']).status !== 0) context.skip('no haproxy');
    balancer = spawn('haproxy', ['-db', '-f', writeConfig('haproxy.cfg')], { stdio: 'ignore' });
    await waitForBalancer();
    await sleep(MANY_CHECKS_MS);
    for (let sent = 0; sent < 9; sent += 1) expect(await send()).toMatch(/^250 /);
    const redis = storeClient(store);
    expect(await redis.zcard(LIMIT_KEY)).toBe(10);
    expect(await redis.keys('elemta:ratelimit:*')).toEqual([LIMIT_KEY]);
    redis.disconnect();
    await sink.until(() => sink.received.length === 10);
    expect(nodesUsed()).toEqual(new Set(['node0', 'node1', 'node2']));
    await nodes[1]?.stop();
    sink.received.length = 0;
    for (let sent = 0; sent < 6; sent += 1) expect(await send()).toMatch(/^250 /);
    await sink.until(() => sink.received.length === 6);
    expect(nodesUsed()).toEqual(new Set(['node0', 'node2']));
  });

  it("nginx spreads mail and passes on the clients' addresses", async (context) => {
    const file = writeConfig('nginx-stream.conf');
    const global = `pid ${directory}/nginx.pid; error_log stderr; daemon off; master_process off;`;
    const check = spawnSync('nginx', ['-t', '-g', global, '-c', file], { encoding: 'utf8' });
    if (check.status !== 0) context.skip('no nginx with the stream module');
    balancer = spawn('nginx', ['-g', global, '-c', file], { stdio: 'ignore' });
    await waitForBalancer();
    for (let sent = 0; sent < 9; sent += 1) expect(await send()).toMatch(/^250 /);
    await sink.until(() => sink.received.length === 10);
    expect(nodesUsed()).toEqual(new Set(['node0', 'node1', 'node2']));
    const redis = storeClient(store);
    expect(await redis.keys('elemta:ratelimit:*')).toEqual([LIMIT_KEY]);
    redis.disconnect();
  });
});
