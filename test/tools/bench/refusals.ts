// `npm run bench -- --only refusals`: one client that keeps calling RateLimiter.take() while it is
// refused. Each measurement includes the time until the limiter has recognized the flood.

import { createRequire } from 'node:module';
import { join } from 'node:path';
import { Redis } from 'ioredis';
import type * as Coordination from '../../../src/client/coordination/exports.js';
import { BUILD_UNDER_TEST } from '../../harness/daemon.js';
import type { Bench, Figure } from './figure.js';
import { jobsLibrary } from './jobs-library.js';
import { measureInTurn, startPair } from './replicated-pair.js';
import type { Target } from './targets.js';

const SECONDS = 3;
const QUOTA = 100;

export async function* refusals({ rounds }: Bench): AsyncGenerator<Figure> {
  const pair = await startPair();
  for (const callers of [1, 50]) {
    const medianOf = await measureInTurn(pair, rounds, (target) => flood(target, callers));
    yield { what: `refused checks, ${callers} at a time`, unit: '/s', ...medianOf('rate') };
  }
}

async function flood({ port }: Target, callers: number): Promise<{ rate: number }> {
  const require = createRequire(join(BUILD_UNDER_TEST, 'package.json'));
  const { RateLimiter } = require('helios-atlas/cluster') as typeof Coordination;
  const client = new Redis(port, '127.0.0.1');
  const store = new (jobsLibrary().RedisJobStore)(client);
  const limiter = new RateLimiter(store, 'api', { max: QUOTA, perMs: 3_600_000 });
  await limiter.take('flooder', { cost: QUOTA });
  const end = performance.now() + SECONDS * 1_000;
  let refused = 0;
  const call = async (): Promise<void> => {
    while (performance.now() < end) {
      const { reason, decidedBy } = await limiter.take('flooder');
      if (reason !== 'limit' || decidedBy !== 'store') throw new Error('the store did not refuse');
      refused += 1;
    }
  };
  await Promise.all(Array.from({ length: callers }, call));
  client.disconnect();
  return { rate: refused / SECONDS };
}
