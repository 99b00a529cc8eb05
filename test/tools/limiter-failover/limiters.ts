// The limiters that the drill compares. Ours have default options, apart from their limits.

import { createRequire } from 'node:module';
import { join } from 'node:path';
import type { Redis } from 'ioredis';
import {
  type JobStore,
  type RateLimit,
  RateLimiter,
} from '../../../src/client/coordination/exports.js';
import { REPOSITORY } from '../../harness/repository.js';

export interface Connection {
  /** Keeps the counters of this client apart. */
  readonly id: string;
  readonly store: JobStore;
  /** Only for the manual's first example, on which the limiters are compared. */
  readonly redis: Redis | undefined;
}

/** Resolves with true if the call is allowed. */
export type Check = (key: string) => Promise<boolean>;
type Open = (connection: Connection, max: number) => Check | null;

/** Long enough that a bucket regains no token during a run. */
const PERIOD_MS = 366 * 86_400_000;

/** The warnings of this process. Each means that a limiter has decided without the store. */
export const warnings: string[] = [];

function ours(algorithm: RateLimit['algorithm'], lockoutMs = 0): Open {
  return ({ id, store }, max) => {
    const limiter = new RateLimiter(store, `${id}.${algorithm}.${lockoutMs}`, {
      max,
      perMs: PERIOD_MS,
      algorithm,
      lockoutMs,
      prefix: 'shop:',
      onWarning: (text) => warnings.push(text),
    });
    return async (key) => (await limiter.take(key)).allowed;
  };
}

/** A failed call counts as refused. */
const flexible: Open = ({ redis }, max) => {
  if (redis === undefined) return null;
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
  'fixed window': ours('fixed-window'),
  'sliding window': ours('sliding-window'),
  'token bucket': ours('token-bucket'),
  'sliding window with a lockout': ours('sliding-window', PERIOD_MS),
  'rate-limiter-flexible': flexible,
};
