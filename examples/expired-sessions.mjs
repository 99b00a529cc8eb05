// Handles every expired session, including those that expired while this program was not running.
// node examples/expired-sessions.mjs [redis://host:port]

import { Redis } from 'ioredis';

const redis = new Redis(process.argv[2] ?? 'redis://127.0.0.1:6379', { protocol: 2 });
const feed = 'expired-sessions';
await redis.call('FEED', 'CREATE', feed, 'PREFIX', 'session:', 'EVENTS', 'x', 'VALUES', '1kb');
await redis.xgroup('CREATE', feed, 'logout', '0').catch((error) => {
  if (!error.message.startsWith('BUSYGROUP')) throw error;
});
await redis.set('session:42', 'alice', 'PX', 500);

for (;;) {
  // '0' returns the events that were delivered but not acknowledged, and '>' waits for new ones.
  for (const from of ['0', '>']) {
    const options = ['COUNT', 100, 'BLOCK', 5000, 'STREAMS', feed, from];
    const reply = await redis.xreadgroup('GROUP', 'logout', 'worker-1', ...options);
    for (const [id, fields] of reply?.[0][1] ?? []) {
      const [, event, key, , value] = (fields ?? []).filter((_, at) => at % 2 === 1);
      if (event === 'expired') console.log(`${key} of ${value} has expired`);
      await redis.xack(feed, 'logout', id);
    }
  }
}
