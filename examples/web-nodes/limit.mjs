// A per-client rate limit. The counter is in the store, so the limit applies across all nodes.

import { RateLimiter, RedisJobStore } from 'helios-atlas/cluster';
import { HttpError } from './http-error.mjs';

export class Limit {
  constructor(redis, { max, windowSeconds }) {
    this.limiter = new RateLimiter(new RedisJobStore(redis), 'api', {
      max,
      perMs: windowSeconds * 1000,
      prefix: 'web:',
      // The API needs the store anyway, so a request waits out a failover.
      onStoreError: 'closed',
      timeoutMs: 3000,
    });
  }

  /** Counts a request from `client`. Throws a 429 error if it exceeds the limit. */
  async take(client, response) {
    const { allowed, reason, limit, remaining, resetMs } = await this.limiter.take(client);
    if (reason === 'unavailable') throw new HttpError(503, 'try again', 'unavailable');
    const reset = Math.ceil(resetMs / 1000);
    response.setHeader('x-ratelimit-limit', limit.max);
    response.setHeader('x-ratelimit-remaining', remaining);
    response.setHeader('x-ratelimit-reset', reset);
    if (allowed) return;
    response.setHeader('retry-after', reset);
    throw new HttpError(429, `more than ${limit.max} requests`, 'rate_limit_exceeded');
  }
}
