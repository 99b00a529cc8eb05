// examples/web-nodes: three application nodes behind nginx, which share everything through three
// Helios nodes. These are the acceptance scenarios of such an application.

import { type ChildProcess, spawn } from 'node:child_process';
import { createHmac, hash } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Redis } from 'ioredis';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { allocateNodes, Cluster } from '../harness/cluster.js';
import { Daemon, memberFlags } from '../harness/daemon.js';
import { addPeer, waitForVoters } from '../harness/membership.js';
import { freePorts } from '../harness/ports.js';
import { cli, hasPrograms, run } from '../harness/programs.js';
import { RespClient, raftInfo } from '../harness/resp-client.js';
import { eventually } from '../harness/waiting.js';
import { endProcess } from './smtp/node.js';

const EXAMPLE = 'examples/web-nodes';
const PASSWORD = 'password123';
const USER = {
  email: 'ann@example.org',
  full_name: 'Ann',
  password: PASSWORD,
  password_confirmation: PASSWORD,
};

interface ApiResponse {
  readonly status: number;
  readonly headers: Headers;
  /** Each response contains a subset of these fields. */
  readonly content: {
    readonly status: string;
    readonly timestamp: string;
    readonly uptime: number;
    readonly node: string;
    readonly data: Record<'access_token' | 'at' | 'email' | 'id', string>;
    readonly error: object;
  };
}

describe.skipIf(!hasPrograms('nginx', 'redis-cli', 'curl'))('three web nodes', () => {
  let cluster: Cluster;
  const web: ChildProcess[] = [];
  let nginx: ChildProcess;
  let ports: number[] = [];
  let balancerUrl = '';
  let clients: Redis[] = [];

  function startWeb(at: number): void {
    const env = {
      ...process.env,
      PORT: String(ports[at]),
      NODE_NAME: `web${at + 1}`,
      HELIOS_NODES: cluster.ports.map((port) => `127.0.0.1:${port}`).join(','),
    };
    web[at] = spawn(process.execPath, [`${EXAMPLE}/server.mjs`], { env, stdio: 'ignore' });
  }

  async function call(
    path: string,
    options: { body?: object; token?: string } = {},
  ): Promise<ApiResponse> {
    const { body, token = '' } = options;
    const response = await fetch(path.startsWith('http') ? path : `${balancerUrl}/api/${path}`, {
      method: body === undefined ? 'GET' : 'POST',
      headers: { authorization: `Bearer ${token}` },
      body: body === undefined ? null : JSON.stringify(body),
    });
    return {
      status: response.status,
      headers: response.headers,
      // nginx serves its own error page when no node answers in time.
      content: (await response.json().catch(() => ({}))) as ApiResponse['content'],
    };
  }
  const nodeName = async (): Promise<string> => (await call('health')).content.node;
  /** Retries until the request succeeds, because freshly started nodes may reject it. */
  const resetRateLimit = (): Promise<unknown> =>
    eventually('the limit is reset', async () => {
      const deletions = clients.map((client) =>
        client.del(`web:limits:{api}:60000:${hash('sha256', '127.0.0.1').slice(0, 32)}`),
      );
      return (await Promise.allSettled(deletions)).some(({ status }) => status === 'fulfilled');
    });
  /** Logs the test user in and returns the access token. */
  const login = async (): Promise<string> =>
    (await call('auth/login', { body: USER })).content.data.access_token;

  beforeAll(async () => {
    cluster = await Cluster.start(3);
    await cluster.ready();
    const options = { maxRetriesPerRequest: 0, retryStrategy: () => 50 };
    clients = cluster.ports.map((port) => new Redis(port, '127.0.0.1', options));
    for (const client of clients) client.on('error', () => {});
    const [balancer, ...others] = await freePorts(4);
    ports = others;
    for (const at of [0, 1, 2]) startWeb(at);
    let text = readFileSync(`${EXAMPLE}/nginx.conf`, 'utf8').replace(
      'listen 127.0.0.1:4000',
      `listen 127.0.0.1:${balancer}`,
    );
    ports.forEach((port, at) => {
      text = text.replace(`127.0.0.1:${4001 + at}`, `127.0.0.1:${port}`);
    });
    const file = join(cluster.directory, 'nginx.conf');
    writeFileSync(file, text);
    nginx = spawn('nginx', ['-e', 'stderr', '-p', cluster.directory, '-c', file]);
    balancerUrl = `http://127.0.0.1:${balancer}`;
  });

  afterAll(async () => {
    for (const client of clients) client.disconnect();
    await Promise.all([...web, nginx].map((child) => endProcess(child, 'SIGTERM')));
    await cluster.stop();
  });

  it('all become healthy', async () => {
    for (const port of cluster.ports) expect(await cli(port, 'ping')).toBe('PONG');
    for (const port of ports) {
      const ready = (): Promise<ApiResponse> => call(`http://127.0.0.1:${port}/api/health/ready`);
      await eventually('the node is ready', async () => (await ready()).status === 200);
    }
    await eventually('nginx is ready', nodeName);
  });

  it('the load balancer spreads health requests over all nodes', async () => {
    const { content } = await call('health');
    expect(content).toMatchObject({ status: 'ok', version: '1.0.0' });
    expect(Date.parse(content.timestamp)).toBeGreaterThan(0);
    const uptimes = new Set<number>();
    for (let i = 0; i < 10; i++) uptimes.add(Math.round((await call('health')).content.uptime));
    const names = new Set(await Promise.all(Array.from({ length: 10 }, nodeName)));
    expect([...names].sort()).toEqual(['web1', 'web2', 'web3']);
  });

  it('100 requests, ten at a time, all succeed', async () => {
    for (let i = 0; i < 10; i++) {
      const answers = await Promise.all(Array.from({ length: 10 }, () => call('health')));
      expect(answers.every(({ status }) => status === 200)).toBe(true);
    }
  });

  it('test_multi_node.sh passes, unless a node is down', async () => {
    const script = (): ReturnType<typeof run> =>
      run(`${EXAMPLE}/test_multi_node.sh`, [balancerUrl]);
    const passed = await script();
    expect(passed.output).not.toContain('FAILED');
    expect(passed.code).toBe(0);
    await endProcess(web[2]!, 'SIGTERM');
    await resetRateLimit();
    const failed = await script();
    expect(failed.output).toMatch(/FAILED {2}30 requests reach all nodes: expected 3, found 2/);
    expect(failed.code).toBe(1);
    startWeb(2);
    await resetRateLimit();
  });

  it('the load balancer skips a stopped or killed node', async () => {
    await eventually('web3 is back', async () => (await nodeName()) === 'web3');
    for (const signal of ['SIGTERM', 'SIGKILL'] as const) {
      await endProcess(web[0]!, signal);
      for (let i = 0; i < 6; i++) expect((await call('health')).status).toBe(200);
      startWeb(0);
      await eventually('web1 is back', async () => (await nodeName()) === 'web1');
    }
  });

  it('a session created on one node is valid on all nodes', async () => {
    expect((await call('users', { body: USER })).status).toBe(201);
    expect((await call('users', { body: USER })).status).toBe(409);
    const token = await login();
    for (let i = 0; i < 10; i++) {
      const port = ports[i % 3];
      const { content } = await call(`http://127.0.0.1:${port}/api/auth/me`, { token });
      expect(content.data.email).toBe(USER.email);
    }
    await call('auth/logout', { token, body: {} });
    for (const port of ports) {
      expect((await call(`http://127.0.0.1:${port}/api/auth/me`, { token })).status).toBe(401);
    }
  });

  it('the token is a stateless JWT, validated by its signature and expiry', async () => {
    const secret = (await clients[0]!.get('web:jwt-secret'))!;
    const signToken = (claims: object, key = secret, alg = 'HS256'): string => {
      const signed = [{ alg, typ: 'JWT' }, claims]
        .map((part) => Buffer.from(JSON.stringify(part)).toString('base64url'))
        .join('.');
      return `${signed}.${createHmac('sha256', key).update(signed).digest('base64url')}`;
    };
    const statusOf = async (token: string): Promise<number> =>
      (await call('auth/me', { token })).status;
    const issued = await login();
    const claims = JSON.parse(Buffer.from(issued.split('.')[1]!, 'base64url').toString());
    expect(issued).toBe(signToken(claims));
    expect(await statusOf(signToken({ ...claims, jti: 'unknown to the store' }))).toBe(200);
    expect(await statusOf(signToken({ ...claims, exp: claims.iat - 1 }))).toBe(401);
    expect(await statusOf(signToken(claims, 'another key'))).toBe(401);
    expect(await statusOf(signToken(claims, secret, 'none'))).toBe(401);
    expect(await statusOf('nonsense')).toBe(401);
  });

  it('cached values are the same at every node', async () => {
    const [first] = clients;
    await first!.setex('ledger_cache:user:1', 300, '{"id":1}');
    await first!.set('ledger_cache:user:1:meta', '{}');
    for (const client of clients) {
      expect(await client.get('ledger_cache:user:1')).toBe('{"id":1}');
      const seconds = await client.ttl('ledger_cache:user:1');
      expect(seconds > 0 && seconds <= 300).toBe(true);
    }
    expect(await clients[1]!.del('ledger_cache:user:1', 'ledger_cache:user:1:meta')).toBe(2);
    for (const client of clients) expect(await client.keys('ledger_cache:*')).toEqual([]);
  });

  it('only one node computes a value that all nodes request', async () => {
    const locks = clients.map((client, at) => client.set('lock:x', at, 'PX', 5000, 'NX'));
    expect((await Promise.all(locks)).filter((reply) => reply === 'OK')).toHaveLength(1);
    await clients[0]!.del('web:cache:report');
    const reports = await Promise.all(Array.from({ length: 9 }, () => call('report')));
    expect(new Set(reports.map(({ content }) => content.data.at)).size).toBe(1);
  });

  it('all nodes share one rate limit', async () => {
    await resetRateLimit();
    const answers = await Promise.all(Array.from({ length: 130 }, () => call('report')));
    const refused = answers.filter(({ status }) => status === 429);
    expect(refused).toHaveLength(30);
    const [{ headers, content }] = refused as [ApiResponse];
    expect(headers.get('x-ratelimit-limit')).toBe('100');
    expect(headers.get('x-ratelimit-remaining')).toBe('0');
    expect(Number(headers.get('x-ratelimit-reset'))).toBeGreaterThan(0);
    expect(content.error).toMatchObject({ type: 'rate_limit_exceeded', code: 429 });
    await resetRateLimit();
  });

  it('each job completes once across a rolling restart of the store and a failover', async () => {
    const token = await login();
    const ids = new Set<string>();
    const order = async (count: number): Promise<void> => {
      await resetRateLimit();
      for (let i = 0; i < count; i++) {
        const answer = await call('payments', { token, body: { amount: 100 } });
        if (answer.status === 202) ids.add(answer.content.data.id);
      }
    };
    for (const daemon of cluster.daemons) {
      const ordering = order(10);
      await daemon.end('SIGTERM');
      await daemon.start();
      await cluster.ready();
      await ordering;
    }
    await (await cluster.leader()).kill();
    await order(10);
    await cluster.startAll();
    await cluster.ready();
    expect(ids.size).toBeGreaterThan(20);
    const settled = await eventually('all payments are settled', async () => {
      await resetRateLimit();
      const { data } = (await call('payments', { token })).content;
      const payments = data as unknown as readonly { id: string; settled_by: string }[];
      return payments.length >= ids.size ? payments : null;
    });
    // An order whose answer was lost may have been accepted.
    const found = new Set(settled.map(({ id }) => id));
    expect([...ids].filter((id) => !found.has(id))).toEqual([]);
    expect(found.size).toBe(settled.length);
    expect(new Set(settled.map((payment) => payment.settled_by)).size).toBeGreaterThan(1);
  });

  it('a client that only speaks RESP2 and sends AUTH and SELECT is served', async () => {
    const port = cluster.ports[1]!;
    await clients[0]!.acl('SETUSER', 'web', 'on', '>pw', '~*', '+@all');
    const client = await RespClient.connect('127.0.0.1', port, 5000);
    expect(await client.call(['AUTH', 'web', 'pw'])).toBe('OK');
    expect(await client.call(['SELECT', '0'])).toBe('OK');
    expect(await client.call(['SETEX', 'k', '300', 'v'])).toBe('OK');
    expect(await client.call(['GET', 'k'])).toBe('v');
    client.close();
  });

  it('four members need a quorum of three', async () => {
    const [place] = await allocateNodes(join(cluster.directory, 'fourth'), 1);
    const env = { HELIOS_CLUSTER_SECRET: 'secret of the tests' };
    const named = { ...place!, id: 'node-4' };
    const fourth = new Daemon(named, [...memberFlags(named), '-raft-bootstrap-grace=500ms'], {
      env,
    });
    await fourth.start();
    await addPeer(await cluster.leader(), fourth);
    await waitForVoters(await cluster.leader(), 4);
    expect((await raftInfo(cluster.ports[0]!)).raft_quorum).toBe('3');
    await fourth.kill();
  });

  it('a web node whose store has no quorum is live but not ready', async () => {
    const [first, ...others] = cluster.daemons;
    await Promise.all(others.map((daemon) => daemon.kill()));
    const ready = await eventually('not ready', async () => {
      const answer = await call('health/ready');
      return answer.status === 503 ? answer : null;
    });
    expect(ready.content.status).toBe('not_ready');
    expect((await call('health/live')).content.status).toBe('alive');
    expect(first!.running).toBe(true);
  });
});
