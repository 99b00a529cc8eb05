// The simulated loop, processes and store link.

import { expect, it } from 'vitest';
import { RedisJobStore } from '../../../src/client/jobs/store.js';
import { systemClock } from '../../../src/platform/time/clock.js';
import { isolated } from './isolation.js';
import { SimLoop } from './loop.js';
import { SimProcess } from './process.js';
import { SimStore } from './store.js';
import { StoreLink } from './store-link.js';

function setUp() {
  const loop = new SimLoop(1);
  const server = new SimStore(loop);
  const app = new SimProcess(loop, 'app');
  const link = new StoreLink(server, app);
  return { loop, server, app, link, store: new RedisJobStore(link.client(), app) };
}

it('holds the timers of a frozen process in order, and drops those of a crashed one', async () => {
  const { loop, app } = setUp();
  const fired: string[] = [];
  for (const ms of [20, 10, 500]) app.after(ms, () => fired.push(`${ms} at ${loop.now}`));
  app.freeze();
  await loop.advance(100);
  app.thaw();
  await loop.advance(100);
  app.crash();
  await loop.advance(1_000);
  expect(fired).toEqual(['10 at 100', '20 at 100']);
});

it.each([
  ['lost request', null, null],
  ['lost reply', '1', '1'],
  ['late request', null, '1'],
] as const)('fails a call with a %s', async (fault, atOnce, later) => {
  const { loop, server, link, store } = setUp();
  link.faultOf = () => fault;
  await expect(loop.finish(store.command('incr', 'n'))).rejects.toThrow('maxRetriesPerRequest');
  expect(server.call('get', 'n')).toBe(atOnce);
  await loop.advance(10_000);
  expect(server.call('get', 'n')).toBe(later);
});

it('reconnects after an outage, and wakes a blocked command', async () => {
  const { loop, server, link, store } = setUp();
  link.state = 'down';
  await expect(loop.finish(store.command('get', 'n'))).rejects.toThrow();
  link.state = 'up';
  await loop.advance(1_000);
  loop.after(50, () => server.call('zadd', 'z', 1, 'a'));
  expect(await loop.finish(store.openWaiter().pop('z', 5_000), 100)).toBe(true);
});

it('refuses writes in a full store', async () => {
  const { loop, server, store } = setUp();
  server.call('set', 'a', 'b');
  server.maxmemory = 1;
  await expect(loop.finish(store.command('set', 'c', 'd'))).rejects.toThrow(/^OOM/);
});

it('fails a simulation that uses the real clock, even if it catches the error', async () => {
  const cheat = async (): Promise<unknown> => (async () => systemClock.now())().catch(() => 0);
  await expect(isolated(new SimLoop(1), cheat)).rejects.toThrow('the real systemClock.now');
});
