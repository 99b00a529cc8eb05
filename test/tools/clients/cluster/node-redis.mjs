// node-redis in Cluster mode, with reads from replicas. It routes shared changes by itself.

import { createCluster } from 'redis';
import { channel, keys, library, name, seeds } from './arguments.mjs';

const rootNodes = seeds.map((socket) => ({ socket }));
const cluster = createCluster({ rootNodes, useReplicas: true });
cluster.on('error', (error) => console.error(error.message));
cluster.on('sharded-channel-moved-error', (error) => console.error(error.message));
await cluster.connect();

await cluster.functionLoad(library);
for (const key of keys) console.log(await cluster.fCall(name, { keys: [key] }));
await cluster.configSet('set-max-intset-entries', '77');
await cluster.aclSetUser(name, ['on', '>secret']);

await cluster.sSubscribe(channel, (message) => console.log(message));
console.log('ready');
