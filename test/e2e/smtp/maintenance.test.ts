// Maintenance mode and rolling restarts of mail nodes.

import type { ChildProcess } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { networkInterfaces, tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it } from 'vitest';
import type { SmtpNode } from '../../../src/mail/node/node.js';
import type { Daemon } from '../../harness/daemon.js';
import { SCALE } from '../../harness/scale.js';
import { eventually, sleep } from '../../harness/waiting.js';
import { at } from '../../integration/cli/run-cli.js';
import { queueIdOf, SmtpClient, sendOne } from './client.js';
import { type Sink, startSink } from './next-hop.js';
import { endProcess, httpJson, registeredPorts, spawnNode, startNode, testYaml } from './node.js';
import { nodesOf, startProxy, waitForNodes } from './proxy.js';
import { emptyStore, removeStore, startStore, urlOf } from './store.js';

function post(port: number, path: string, headers = {}): Promise<Response> {
  return fetch(`http://127.0.0.1:${port}${path}`, { method: 'POST', headers });
}

describe('maintenance', () => {
  let store: Daemon;
  let sink: Sink;
  let holdNextDelivery = false;
  let release = (): void => {};
  const nodes: SmtpNode[] = [];

  beforeAll(async () => {
    store = await startStore();
  });
  afterAll(() => removeStore(store));
  beforeEach(async () => {
    await emptyStore(store);
    const held = new Promise<void>((resolve) => {
      release = resolve;
    });
    // The first delivery takes longer than the drain timeout.
    sink = await startSink({
      rcpt: () => {
        if (!holdNextDelivery) return;
        holdNextDelivery = false;
        return held;
      },
    });
  });
  afterEach(async () => {
    release();
    await Promise.all(nodes.splice(0).map((node) => node.stop()));
    await sink.close();
  });

  const start = async (id: string, sections = {}): Promise<SmtpNode> => {
    const yaml = testYaml({ smtp: '{ host: 127.0.0.1, drain_timeout: 1s }', ...sections });
    const node = await startNode({ id, storeUrl: urlOf(store), nextHopPort: sink.port, yaml });
    nodes.push(node);
    return node;
  };
  const readinessStatus = async ({ httpPort }: SmtpNode): Promise<number> =>
    (await fetch(`http://127.0.0.1:${httpPort}/readyz`)).status;

  it('a node finishes its transactions, releases its leases, and later resumes', async () => {
    const first = await start('a');
    holdNextDelivery = true;
    const id = queueIdOf(await sendOne(first.smtpPort));
    await eventually('the delivery has started', () => !holdNextDelivery);
    const second = await start('b');
    const idle = SmtpClient.open(first.smtpPort);
    const busy = SmtpClient.open(first.smtpPort);
    for (const client of [idle, busy]) await client.reply();
    await busy.say('EHLO client.test');
    await busy.say('MAIL FROM:<a@b.test>');
    const entering = post(first.httpPort, '/maintenance/enter');
    expect(await idle.reply()).toMatch(/^421 4\.3\.2 /);
    expect(await readinessStatus(first)).toBe(503);
    expect(await busy.say('RCPT TO:<c@d.test>')).toMatch(/^250 /);
    expect(await busy.say('DATA')).toMatch(/^354 /);
    expect(await busy.say('Subject: x\r\n\r\nx\r\n.')).toMatch(/^250 /);
    expect(await (await entering).json()).toEqual({ state: 'maintenance' });
    await sink.until(() => sink.counts().has(id));
    expect(await sendOne(first.smtpPort)).toBe('');
    const status = () => httpJson(second.httpPort, '/cluster/status');
    await eventually('the other node leads', async () => (await status()).leader === 'b');
    expect(await status()).toMatchObject({ status: 'degraded', healthy_nodes: 1 });
    expect((await post(first.httpPort, '/maintenance/exit')).status).toBe(200);
    expect(await readinessStatus(first)).toBe(200);
    expect(await sendOne(first.smtpPort)).toMatch(/^250 /);
  });

  it('can be set with helios-cli, which needs only the store', async () => {
    const node = await start('a');
    const cli = (...args: string[]) => at(store, 'smtp', ...args);
    expect(await cli('leave', 'a')).toMatchObject({ code: 0, out: 'a is out of service.' });
    expect(await readinessStatus(node)).toBe(503);
    expect((await cli('list')).out).toMatch(/^a +maintenance +0 /m);
    expect(await cli('return', 'a')).toMatchObject({ code: 0, out: 'a is in service.' });
    expect(await readinessStatus(node)).toBe(200);
    expect(await cli('leave', 'b')).toMatchObject({ code: 1 });
  });

  it('requires a local client or the token', async () => {
    const open = await start('a');
    const guarded = await start('b', { metrics: '{ host: 127.0.0.1, token: secret }' });
    const path = '/maintenance/exit';
    expect((await post(open.httpPort, path, { origin: 'http://evil.test' })).status).toBe(401);
    expect((await post(guarded.httpPort, path)).status).toBe(401);
    const authorization = 'Bearer secret';
    expect((await post(guarded.httpPort, path, { authorization })).status).toBe(200);
  });

  const externalIp = Object.values(networkInterfaces())
    .flatMap((each) => each ?? [])
    .find((each) => !each.internal && each.family === 'IPv4')?.address;

  it.skipIf(externalIp === undefined)(
    'hides mail addresses from remote clients without the token',
    async () => {
      const { httpPort } = await start('a', { metrics: '{ host: 0.0.0.0 }' });
      const statusAt = async (host: string, path: string): Promise<number> =>
        (await fetch(`http://${host}:${httpPort}${path}`)).status;
      for (const path of ['/sessions', '/queue']) {
        expect(await statusAt('127.0.0.1', path)).toBe(200);
        expect(await statusAt(externalIp ?? '', path)).toBe(401);
      }
      expect(await statusAt(externalIp ?? '', '/metrics')).toBe(200);
    },
  );

  it('the usual health probe paths respond', async () => {
    const { httpPort, smtpPort } = await start('a');
    expect(await sendOne(smtpPort)).toMatch(/^250 /);
    for (const path of ['/readyz', '/livez', '/cluster/status', '/nodes']) {
      expect((await fetch(`http://127.0.0.1:${httpPort}${path}`)).status, path).toBe(200);
    }
    await eventually('the message is counted', async () => {
      const metrics = await (await fetch(`http://127.0.0.1:${httpPort}/metrics`)).text();
      expect(metrics).toContain('zetian_cluster_nodes_total{node_id="a"} 1');
      return metrics.includes('zetian_cluster_messages_total{node_id="a"} 1');
    });
  });
});

it('a rolling restart is invisible to clients, and loses or duplicates no message', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'helios-rolling-'));
  const file = join(directory, 'node.yaml');
  writeFileSync(file, testYaml({}));
  const [store, sink] = await Promise.all([startStore(), startSink()]);
  const plan = { storeUrl: urlOf(store), nextHopPort: sink.port };
  const ids = SCALE > 1 ? ['a', 'b', 'c'] : ['a', 'b'];
  const children = new Map<string, ChildProcess>();
  const launch = (id: string): void => void children.set(id, spawnNode({ ...plan, id }, file));
  for (const id of ids) launch(id);
  const proxy = await startProxy(store);
  await waitForNodes(proxy, ids.length);

  let isOver = false;
  const accepted: string[] = [];
  const runClient = async (pauseMs: number): Promise<void> => {
    while (!isOver) {
      const client = SmtpClient.open(proxy.smtpPort);
      expect(await client.reply()).toMatch(/^220 /);
      expect(await client.say('EHLO client.test')).toMatch(/^250 /m);
      for (let message = 0; message < 3; message += 1) {
        expect(await client.say('MAIL FROM:<a@b.test>')).toMatch(/^250 /);
        expect(await client.say('RCPT TO:<c@d.test>')).toMatch(/^250 /);
        await sleep(pauseMs);
        expect(await client.say('DATA')).toMatch(/^354 /);
        client.write('Subject: x\r\n\r\n');
        await sleep(pauseMs);
        const reply = await client.say('x\r\n.');
        expect(reply).toMatch(/^250 /);
        accepted.push(queueIdOf(reply));
      }
      expect(await client.say('QUIT')).toMatch(/^221 /);
    }
  };
  const load = Promise.all(Array.from({ length: 8 }, (_, at) => runClient(20 * (at + 1))));
  const restartAll = async (): Promise<void> => {
    for (const id of ids) {
      const { http_port: port } = await registeredPorts(id, store);
      if (id !== 'a') expect((await post(port, '/maintenance/enter')).status).toBe(200);
      await endProcess(children.get(id)!, 'SIGTERM');
      expect(children.get(id)!.exitCode).toBe(0);
      launch(id);
      const restarted = await eventually('the node has restarted', async () => {
        const now = await registeredPorts(id, store);
        return now.http_port === port ? null : now;
      });
      await post(restarted.http_port, '/maintenance/exit');
      await waitForNodes(proxy, ids.length);
    }
    isOver = true;
  };
  await Promise.all([load, restartAll()]);
  await sink.until(() => sink.received.length >= accepted.length);
  expect(sink.received.map(({ queueId }) => queueId).sort()).toEqual(accepted.sort());
  expect((await nodesOf(proxy)).map(({ state }) => state)).toEqual(ids.map(() => 'up'));

  await proxy.stop();
  await Promise.all([...children.values()].map((child) => endProcess(child, 'SIGKILL')));
  await sink.close();
  await removeStore(store);
  rmSync(directory, { recursive: true });
});
