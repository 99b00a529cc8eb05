// Valkey GLIDE in Cluster mode. It routes shared changes and renews subscriptions by itself.

import { GlideClusterClient, Logger } from '@valkey/valkey-glide';
import { channel, keys, library, name, seeds } from './arguments.mjs';

const TIMEOUT_MS = 20_000;

// Its log goes to the standard output.
Logger.init('off');
const cluster = await GlideClusterClient.createClient({
  addresses: seeds,
  requestTimeout: TIMEOUT_MS,
  periodicChecks: { duration_in_sec: 1 },
  advancedConfiguration: { connectionTimeout: TIMEOUT_MS },
  pubsubSubscriptions: {
    channelsAndPatterns: {},
    callback: ({ message }) => console.log(String(message)),
  },
});

await cluster.functionLoad(library);
for (const key of keys) console.log(await cluster.fcall(name, [key], []));
await cluster.configSet({ 'set-max-intset-entries': '77' });
await cluster.customCommand(['ACL', 'SETUSER', name, 'on', '>secret']);

await cluster.ssubscribe([channel], TIMEOUT_MS);
console.log('ready');
process.stdin.resume();
