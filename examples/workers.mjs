// Leader election, shared configuration and a lock. Start several of these processes.
// node examples/workers.mjs [name]

import { Cluster, RedisJobStore } from 'helios-atlas/cluster';
import { Redis } from 'ioredis';

const redis = new Redis(process.env.REDIS_URL ?? 'redis://127.0.0.1:6379');
const [name = `worker-${process.pid}`] = process.argv.slice(2);
const cluster = new Cluster(new RedisJobStore(redis), name, { onError: console.error });

cluster.on('configurationUpdated', ({ configuration }) => {
  console.log('The configuration is', configuration);
});
// While this process leads: `signal` is aborted when that ends.
cluster.lead(async (term, signal) => {
  console.log(`${name} leads in term ${term}`);
  if (!signal.aborted) await cluster.configure({ limit: 100, by: name });
});
await cluster.join();

// The lock lets only one worker write the report at a time.
await cluster.locks.hold('report', async () => {
  const count = await cluster.shared.increment('reports');
  console.log(`${name} writes report ${count}`);
});

process.once('SIGTERM', async () => {
  await cluster.leave();
  redis.disconnect();
});
