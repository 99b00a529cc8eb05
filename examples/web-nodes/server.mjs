// One node of a web application. Any number of them serve the same users, since everything they
// share is in Helios.
// PORT=4001 NODE_NAME=web1 node examples/web-nodes/server.mjs

import { createServer } from 'node:http';
import { Redis } from 'ioredis';
import { Accounts } from './accounts.mjs';
import { Cache } from './cache.mjs';
import { HttpError } from './http-error.mjs';
import { Limit } from './limit.mjs';
import { Payments } from './payments.mjs';
import { Tokens } from './tokens.mjs';

const { PORT = '4001', NODE_NAME = `web-${PORT}`, HELIOS_PASSWORD: password } = process.env;
const { LISTEN_HOST = '127.0.0.1', JWT_SECRET } = process.env;
const nodes = (process.env.HELIOS_NODES ?? '127.0.0.1:6379,127.0.0.1:6380,127.0.0.1:6381')
  .split(',')
  .map((node) => ({ host: node.split(':')[0], port: Number(node.split(':')[1]) }));

// Every Helios node also acts as a Sentinel, which gives the client automatic failover.
const redis = new Redis({
  sentinels: nodes,
  name: 'mymaster',
  password,
  sentinelPassword: password,
  sentinelRetryStrategy: () => 200,
  retryStrategy: () => 100,
  commandTimeout: 3000,
});
redis.on('error', (error) => console.error(`${NODE_NAME}: ${error.message}`));

const accounts = new Accounts(redis, new Tokens(redis, JWT_SECRET));
const cache = new Cache(redis);
const limit = new Limit(redis, { max: 100, windowSeconds: 60 });
const payments = new Payments(redis, NODE_NAME);

const startedAt = performance.now();
const health = (status) => ({
  status,
  timestamp: new Date().toISOString(),
  version: '1.0.0',
  uptime: (performance.now() - startedAt) / 1000,
  node: NODE_NAME,
});

/** Each handler takes the request's body and bearer token, and returns a status and content. */
const routes = {
  'GET /api/health': async () => [200, health('ok')],
  'GET /api/health/live': async () => [200, health('alive')],
  'GET /api/health/ready': async () => {
    const store = await redis.get('web:ready').then(
      () => 'ok',
      (error) => error.message,
    );
    const ready = store === 'ok';
    return [ready ? 200 : 503, { status: ready ? 'ready' : 'not_ready', checks: { store } }];
  },
  'POST /api/users': async ({ body }) => [201, { data: await accounts.register(body) }],
  'POST /api/auth/login': async ({ body }) => [200, { data: await accounts.login(body) }],
  'POST /api/auth/logout': async ({ token }) => [200, { data: await accounts.logout(token) }],
  'GET /api/auth/me': async ({ token }) => [200, { data: await accounts.userOf(token) }],
  'GET /api/report': async () => [
    200,
    { data: await cache.get('report', 300, () => payments.report()) },
  ],
  'POST /api/payments': async ({ body, token }) => {
    const user = await accounts.userOf(token);
    return [202, { data: await payments.order(user.email, body) }];
  },
  'GET /api/payments': async ({ token }) => {
    const user = await accounts.userOf(token);
    return [200, { data: await payments.of(user.email) }];
  },
};

const BODY_BYTES_MAX = 64 * 1024;

async function readBody(request) {
  let text = '';
  for await (const chunk of request.setEncoding('utf8')) {
    text += chunk;
    if (text.length > BODY_BYTES_MAX) throw new HttpError(413, 'the body is too large');
  }
  try {
    const body = JSON.parse(text || '{}');
    if (typeof body === 'object' && body !== null) return body;
  } catch {}
  throw new HttpError(400, 'the body is not a JSON object');
}

async function answer(request, response) {
  const path = request.url.split('?')[0];
  const route = routes[`${request.method} ${path}`];
  if (route === undefined) throw new HttpError(404, `there is no ${request.method} ${path}`);
  // Health checks are exempt from the rate limit. The load balancer sets X-Real-IP.
  if (!path.startsWith('/api/health')) {
    const client = request.headers['x-real-ip'] ?? request.socket.remoteAddress;
    await limit.take(client, response);
  }
  const [, token = ''] = /^Bearer (.+)$/.exec(request.headers.authorization ?? '') ?? [];
  return route({ body: await readBody(request), token });
}

const server = createServer(async (request, response) => {
  const [status, content] = await answer(request, response).catch((error) => {
    if (error instanceof HttpError) return [error.status, { error: error.content }];
    console.error(`${NODE_NAME}: ${request.method} ${request.url}: ${error.message}`);
    return [503, { error: { type: 'unavailable', message: 'try again', code: 503 } }];
  });
  response.writeHead(status, { 'content-type': 'application/json' });
  response.end(`${JSON.stringify(content)}\n`);
});

server.listen(Number(PORT), LISTEN_HOST, () => {
  console.log(`${NODE_NAME} listens on ${LISTEN_HOST}:${server.address().port}`);
});

process.once('SIGTERM', async () => {
  server.close();
  await payments.stop();
  redis.disconnect();
});
