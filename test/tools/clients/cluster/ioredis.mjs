// ioredis in Cluster mode. The application itself sends shared changes to each node.

import { Cluster } from 'ioredis';
import { channel, keys, library, name, seeds } from './arguments.mjs';

const cluster = new Cluster(seeds, { shardedSubscribers: true, lazyConnect: true });
cluster.on('error', (error) => console.error(error.message));
await cluster.connect();

await Promise.all(cluster.nodes('master').map((node) => node.function('LOAD', library)));
for (const key of keys) console.log(await cluster.fcall(name, 1, key));
const nodes = cluster.nodes('all');
await Promise.all(nodes.map((node) => node.config('SET', 'set-max-intset-entries', '77')));
await Promise.all(nodes.map((node) => node.acl('SETUSER', name, 'on', '>secret')));

cluster.on('smessage', (_channel, message) => console.log(message));
await cluster.ssubscribe(channel);
console.log('ready');
