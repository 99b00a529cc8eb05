// A per-client rate limit. The counter is in the store, so the limit applies across all nodes.

import { HttpError } from './http-error.mjs';

export class Limit {
  constructor(redis, { max, windowSeconds }) {
    this.redis = redis;
    this.max = max;
    this.windowSeconds = windowSeconds;
  }

  /** Counts a request from `client`. Throws a 429 error if it exceeds the limit. */
  async take(client, response) {
    const key = `web:limit:${client}`;
    const results = await this.redis
      .multi()
      .incr(key)
      .expire(key, this.windowSeconds, 'NX')
      .ttl(key)
      .exec();
    const [[, count], , [, reset]] = results;
    response.setHeader('x-ratelimit-limit', this.max);
    response.setHeader('x-ratelimit-remaining', Math.max(0, this.max - count));
    response.setHeader('x-ratelimit-reset', reset);
    if (count <= this.max) return;
    response.setHeader('retry-after', reset);
    throw new HttpError(429, `more than ${this.max} requests`, 'rate_limit_exceeded');
  }
}
