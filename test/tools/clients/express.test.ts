// The rate limit middleware in Express.

import { once } from 'node:events';
import { createRequire } from 'node:module';
import { expect, it, onTestFinished } from 'vitest';

const require = createRequire(import.meta.url);
const express = require('express');
const { RateLimiter, rateLimit } = require('../../../dist/library/cluster.cjs');
const { MemoryJobStore } = require('../../../dist/library/jobs-testing.cjs');

type Reply = { send(body: unknown): void; status(code: number): Reply };

it('limits the clients of a trusted proxy one by one, and passes errors on', async () => {
  const limiter = new RateLimiter(new MemoryJobStore(), 'api', { max: 1, perMs: 60_000 });
  const app = express().set('trust proxy', 'loopback');
  app.use('/broken', rateLimit(limiter, { cost: () => -1 }));
  app.use(rateLimit(limiter));
  app.use((request: { rateLimit: object }, reply: Reply) => reply.send(request.rateLimit));
  app.use((error: Error, _: unknown, reply: Reply, _next: unknown) =>
    reply.status(500).send(error.message),
  );
  const server = app.listen(0, '127.0.0.1');
  onTestFinished(() => server.close());
  await once(server, 'listening');
  const get = (client: string, path = '/') =>
    fetch(`http://127.0.0.1:${server.address().port}${path}`, {
      headers: { 'x-forwarded-for': client, connection: 'close' },
    });
  expect(await (await get('2001:db8::1')).json()).toMatchObject({ allowed: true, remaining: 0 });
  expect((await get('2001:db8::2')).status).toBe(429);
  expect((await get('192.0.2.1')).status).toBe(200);
  expect(await (await get('192.0.2.2', '/broken')).text()).toContain('cost is -1');
});
