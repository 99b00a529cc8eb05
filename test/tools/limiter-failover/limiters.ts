// The limiters that the drill compares. All use the ioredis client of the manual's example.

import { createRequire } from 'node:module';
import { join } from 'node:path';
import type { Redis } from 'ioredis';
import {
  type RateLimit,
  RateLimiter,
  RedisJobStore,
} from '../../../src/client/coordination/exports.js';
import { REPOSITORY } from '../../harness/repository.js';

/** Resolves with true if the call is allowed. */
export type Check = (key: string) => Promise<boolean>;
type Open = (redis: Redis, max: number) => Check;

/** Long enough that a bucket regains no token during a run. */
const PERIOD_MS = 366 * 86_400_000;

function ours(algorithm: RateLimit['algorithm'], onStoreError: 'closed' | 'share'): Open {
  return (redis, max) => {
    const limiter = new RateLimiter(new RedisJobStore(redis), `${algorithm}.${onStoreError}`, {
      max,
      perMs: PERIOD_MS,
      algorithm,
      onStoreError,
      prefix: 'shop:',
      onWarning() {},
    });
    return async (key) => (await limiter.take(key)).allowed;
  };
}

/** A failed call counts as refused. */
const flexible: Open = (redis, max) => {
  const require = createRequire(join(REPOSITORY, 'test/tools/clients/package.json'));
  const limiter = new (require('rate-limiter-flexible').RateLimiterRedis)({
    storeClient: redis,
    keyPrefix: 'shop:flexible',
    points: max,
    duration: PERIOD_MS / 1000,
  });
  return (key) =>
    limiter.consume(key).then(
      () => true,
      () => false,
    );
};

export const LIMITERS: Readonly<Record<string, Open>> = {
  'fixed window': ours('fixed-window', 'closed'),
  'sliding window': ours('sliding-window', 'closed'),
  'token bucket': ours('token-bucket', 'closed'),
  'fixed window, `share`': ours('fixed-window', 'share'),
  'rate-limiter-flexible': flexible,
};
