// A cache that all nodes share. When a value has expired, one node computes it and the others wait,
// which prevents a cache stampede.

import { randomUUID } from 'node:crypto';
import { setTimeout as pause } from 'node:timers/promises';

const LOCK_MS = 5000;
/** Deletes the lock only if this caller still holds it. */
const RELEASE = `if redis.call('get', KEYS[1]) == ARGV[1] then return redis.call('del', KEYS[1]) end`;

export class Cache {
  constructor(redis) {
    this.redis = redis;
  }

  async get(name, seconds, compute) {
    const key = `web:cache:${name}`;
    const lock = `web:lock:${name}`;
    const mine = randomUUID();
    for (;;) {
      const found = await this.redis.get(key);
      if (found !== null) return JSON.parse(found);
      if ((await this.redis.set(lock, mine, 'PX', LOCK_MS, 'NX')) === 'OK') break;
      await pause(20);
    }
    try {
      // Another node may have computed it between the two commands above.
      const found = await this.redis.get(key);
      if (found !== null) return JSON.parse(found);
      const value = await compute();
      await this.redis.setex(key, seconds, JSON.stringify(value));
      return value;
    } finally {
      await this.redis.eval(RELEASE, 1, lock, mine);
    }
  }
}
