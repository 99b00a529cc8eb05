// The middleware in a real HTTP server. test/tools/clients/frameworks.test.ts has the frameworks.

import { once } from 'node:events';
import { rmSync } from 'node:fs';
import {
  createServer,
  get,
  type IncomingMessage,
  type Server,
  type ServerResponse,
} from 'node:http';
import { type AddressInfo, connect } from 'node:net';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { Redis } from 'ioredis';
import { afterEach, beforeEach, expect, it, onTestFinished, vi } from 'vitest';
import {
  clientAddress,
  RateLimiter,
  type RateLimitMiddleware,
  RedisJobStore,
  rateLimit,
} from '../../../../src/client/coordination/exports.js';
import { libraryClock } from '../../../../src/client/platform/library-clock.js';
import { MemoryJobStore, TestClock } from '../../../../src/testing/exports.js';
import { freePorts } from '../../../harness/ports.js';
import { temporaryDirectory } from '../../../harness/temporary-directory.js';

let server: Server | undefined;
// The fields count down from the decision.
beforeEach(() => void vi.spyOn(libraryClock, 'now').mockReturnValue(1_800_000_000_000));
afterEach(() => {
  server?.closeAllConnections();
  server?.close();
  vi.restoreAllMocks();
});

const newLimiter = (max: number, name = 'api', perMs = 60_000) =>
  new RateLimiter(new MemoryJobStore(new TestClock()), name, { max, perMs });

async function serve(...middlewares: RateLimitMiddleware<IncomingMessage, ServerResponse>[]) {
  server = createServer(async (request, response) => {
    for (const limit of middlewares) if (!(await limit(request, response))) return;
    response.end('served');
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  return async (headers = {}) => {
    const response = await fetch(url, { headers });
    const text = await response.text();
    return { status: response.status, text, ...Object.fromEntries(response.headers) };
  };
}

it('answers 429 with the rate-limit fields', async () => {
  const get = await serve(rateLimit(newLimiter(2)));
  expect(await get()).toMatchObject({
    text: 'served',
    ratelimit: '"api";r=1;t=60;a=1;w=60',
    'ratelimit-policy': '"api";q=2;w=60',
    'x-ratelimit-limit': '2',
    'x-ratelimit-remaining': '1',
  });
  expect(await get()).not.toHaveProperty('retry-after');
  expect(await get()).toMatchObject({
    status: 429,
    text: 'Too Many Requests\n',
    'retry-after': '60',
    'x-ratelimit-remaining': '0',
  });
});

it('charges the key its cost, and the address if there is no key', async () => {
  const limiter = newLimiter(10);
  const get = await serve(
    rateLimit(limiter, {
      key: ({ headers }) => headers['x-api-key'],
      cost: async ({ headers }) => Number(headers.cost ?? 1),
      onRefused: (_, response, { reason }) => response.end(reason),
    }),
  );
  await get({ 'x-api-key': 'k1', cost: '10' });
  expect(await get({ 'x-api-key': 'k1' })).toMatchObject({ status: 429, text: 'limit' });
  const tooLarge = await get({ 'x-api-key': 'k2', cost: '11' });
  expect(tooLarge).toMatchObject({ status: 429, text: 'cost' });
  expect(tooLarge).not.toHaveProperty('retry-after');
  await get({ 'x-api-key': '127.0.0.1', cost: '10' });
  await get();
  expect(await get({ 'x-api-key': '' })).toMatchObject({ 'x-ratelimit-remaining': '8' });
});

it('lets the address stand in for one of several keys', async () => {
  const limits = ['user', 'team'].map((by) => ({ by, max: 1, perMs: 60_000 }));
  const limiter = new RateLimiter(new MemoryJobStore(), 'api', { limits });
  const get = await serve(
    rateLimit(limiter, { key: ({ headers: { user, team } }) => ({ user, team }) }),
  );
  expect((await get({ team: 'a' })).status).toBe(200);
  expect((await get({ team: 'b' })).status).toBe(429);
});

it('lists stacked limiters, and shows the stricter one in the older fields', async () => {
  const get = await serve(rateLimit(newLimiter(2, 'strict')), rateLimit(newLimiter(9, 'wide')));
  expect(await get()).toMatchObject({
    ratelimit: '"strict";r=1;t=60;a=1;w=60, "wide";r=8;t=60;a=8;w=60',
    'x-ratelimit-limit': '2',
  });
});

it('Retry-After also covers an earlier limiter that the request has used up', async () => {
  const hourly = rateLimit(newLimiter(2, 'hourly', 3_600_000));
  const get = await serve(hourly, rateLimit(newLimiter(1)));
  await get();
  expect(await get()).toMatchObject({
    status: 429,
    'retry-after': '3600',
    'x-ratelimit-reset': '1800003600',
  });
});

it('the window of a token bucket ends with its next token, and not after Retry-After', async () => {
  const options = { algorithm: 'token-bucket', max: 10, perMs: 60_000 } as const;
  const limiter = new RateLimiter(new MemoryJobStore(new TestClock()), 'api', options);
  const get = await serve(rateLimit(limiter, { cost: ({ headers }) => Number(headers.cost) }));
  expect(await get({ cost: '10' })).toMatchObject({
    status: 200,
    ratelimit: '"api";r=0;t=6;a=0;w=6',
  });
  expect(await get({ cost: '1' })).toMatchObject({
    ratelimit: '"api";r=0;t=6;a=0;w=6',
    'retry-after': '6',
  });
});

it('states no window that is not a whole number of seconds', async () => {
  const get = await serve(rateLimit(newLimiter(5, 'api', 100)));
  expect(await get()).toMatchObject({ 'ratelimit-policy': '"api";q=5' });
});

it('wraps a fetch handler, even one whose response is immutable', async () => {
  const key = (request: Request) => request.headers.get('user');
  const limit = rateLimit(newLimiter(1), { key });
  const handler = vi.fn(() => Response.redirect('http://app.example/home', 302));
  const send = (headers = {}) => limit(new Request('http://app.example', { headers }), handler);
  const first = await send({ user: 'ann' });
  const second = await send({ user: 'ann' });
  expect([first.status, first.headers.get('ratelimit')]).toEqual([302, '"api";r=0;t=60;a=0;w=60']);
  expect([second.status, second.headers.get('retry-after')]).toEqual([429, '60']);
  await expect(send()).rejects.toThrow('no client address');
  await expect(limit(new Request('http://app.example'), {} as never)).rejects.toThrow('handler');
  expect(handler).toHaveBeenCalledOnce();
});

it('on a Unix socket, serves a request with a key, and fails one without', async () => {
  const directory = temporaryDirectory();
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const socketPath = join(directory, 'app.sock');
  const limit = rateLimit(newLimiter(1), { key: ({ headers }) => headers.user });
  server = createServer((request, response) =>
    limit(request, response, (error) => response.end(String(error ?? 'served'))),
  );
  await once(server.listen(socketPath), 'listening');
  const send = async (headers = {}) =>
    text((await once(get({ socketPath, headers }), 'response'))[0]);
  expect(await send({ user: 'ann' })).toBe('served');
  expect(await send()).toContain('no client address');
});

it('a client that hangs up before its address is read causes a warning, not an error', async () => {
  const warn = vi.spyOn(process, 'emitWarning').mockImplementation(() => {});
  server = createServer();
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const client = connect((server.address() as AddressInfo).port, '127.0.0.1');
  client.write('GET / HTTP/1.1\r\nHost: app.example\r\n\r\n');
  const [request] = await once(server, 'request');
  client.destroy();
  await once(request.socket, 'close');
  expect(clientAddress(request)).toBe('disconnected');
  expect(warn).toHaveBeenCalledOnce();
});

it('answers 503 while a limiter that fails closed has no store', async () => {
  const [port] = await freePorts(1);
  const redis = new Redis(port!, '127.0.0.1').on('error', () => {});
  const options = { max: 1, perMs: 1, timeoutMs: 20, onWarning() {} };
  const limiter = new RateLimiter(new RedisJobStore(redis), 'api', {
    ...options,
    onStoreError: 'closed',
  });
  const get = await serve(rateLimit(limiter));
  expect(await get().finally(() => redis.disconnect())).toMatchObject({
    status: 503,
    'retry-after': '1',
  });
});

const requestFrom = (remoteAddress: string, more = {}) =>
  ({ socket: { remoteAddress }, headers: {}, ...more }) as IncomingMessage;

it.each([
  ['::ffff:192.0.2.1', '192.0.2.1'],
  ['192.0.2.1:50123', '192.0.2.1'],
  ['2001:DB8:1:2:3:4:5:6', '2001:db8:1:2::/64'],
  ['[2001:db8:1:2::9]:443', '2001:db8:1:2::/64'],
  ['2001:no address', '2001:no address'],
  ['::1', '::1'],
])('the client %s has the key %s', (ip, key) => {
  expect(clientAddress(requestFrom('10.0.0.1', { ip }))).toBe(key);
});

it('ignores X-Forwarded-For from a proxy that is not trusted, and warns', () => {
  const warn = vi.spyOn(process, 'emitWarning').mockImplementation(() => {});
  const headers = { 'x-forwarded-for': '192.0.2.1' };
  expect(clientAddress(requestFrom('10.0.0.1', { headers, ip: '192.0.2.1' }))).toBe('192.0.2.1');
  expect(warn).not.toHaveBeenCalled();
  expect(clientAddress(requestFrom('10.0.0.1', { headers }))).toBe('10.0.0.1');
  expect(warn).toHaveBeenCalledOnce();
});
