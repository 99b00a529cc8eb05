// The middleware in a real HTTP server. test/tools/clients/express.test.ts runs it in Express.

import { once } from 'node:events';
import { createServer, type IncomingMessage, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { Redis } from 'ioredis';
import { afterEach, expect, it, vi } from 'vitest';
import {
  clientAddress,
  RateLimiter,
  RedisJobStore,
  rateLimit,
} from '../../../../src/client/coordination/exports.js';
import { MemoryJobStore, TestClock } from '../../../../src/testing/exports.js';
import { freePorts } from '../../../harness/ports.js';

let server: Server | undefined;
afterEach(() => {
  server?.closeAllConnections();
  server?.close();
  vi.restoreAllMocks();
});

const newLimiter = (max: number, name = 'api') =>
  new RateLimiter(new MemoryJobStore(new TestClock()), name, { max, perMs: 60_000 });

async function serve(...middlewares: ReturnType<typeof rateLimit>[]) {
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
    ratelimit: '"api";r=1;t=60',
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
    ratelimit: '"strict";r=1;t=60, "wide";r=8;t=60',
    'x-ratelimit-limit': '2',
  });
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
