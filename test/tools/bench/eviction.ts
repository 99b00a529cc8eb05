// `npm run bench -- --only eviction`: whether a cache that is full answers writes with errors.

import { ask } from '../../harness/resp-client.js';
import { type Bench, EXPECT_ZERO, type Figure } from './figure.js';
import type { Load } from './load-client.js';
import { redis, startHeliosNode, type Target } from './targets.js';

const REQUESTS = 1_500_000;
const COMMAND = ['SET', 'key:000#', 'x'.repeat(200)];

export async function* eviction({ load }: Bench): AsyncGenerator<Figure> {
  const ours = await errors(load, await startHeliosNode('interval'));
  const base = await errors(load, await redis());
  const what = `${REQUESTS} SETs of 200 bytes, maxmemory 256mb, allkeys-lru`;
  yield { what, unit: 'errors', ours, base, goal: EXPECT_ZERO };
}

async function errors(load: Load, { port, stop }: Target): Promise<number> {
  for (const setting of ['maxmemory 256mb', 'maxmemory-policy allkeys-lru']) {
    const reply = await ask(port, `CONFIG SET ${setting}`);
    if (reply !== 'OK') throw new Error(`CONFIG SET ${setting}: ${reply}`);
  }
  const options = { keys: 10_000_000, requests: REQUESTS, pipeline: 100, mayFail: true };
  const outcome = load(port, COMMAND, options);
  const kept = Number(await ask(port, 'DBSIZE'));
  if (kept > REQUESTS - outcome.errors - 1000) throw new Error(`no key was evicted: ${kept} keys`);
  await stop();
  return outcome.errors;
}
