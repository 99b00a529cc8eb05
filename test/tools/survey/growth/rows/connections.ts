// Small calls beside many subscriptions, and beside many idle connections.

import { strict as assert } from 'node:assert';
import { Redis } from 'ioredis';
import { RespClient } from '../../../../harness/resp-client.js';
import type { Site } from '../../site.js';
import { command, EVERYDAY_CALLS } from '../common-rows.js';
import { state } from '../state.js';

const REPLY_MS_MAX = 60_000;
const CHANGE_OF_A_USER = command('ACL SETUSER other resetkeys ~$n', /OK/);

const subscriptions = state({
  unit: 'channels and patterns',
  size: 5000,
  async prepare(site) {
    await site.redis.call('ACL', 'SETUSER', 'app', 'on', '>secret', '&*', '+@pubsub', '+info');
    const subscriber = new Redis(site.url, { username: 'app', password: 'secret', protocol: 2 });
    site.defer(() => subscriber.disconnect());
    await site.inBatches(async (numbers) => {
      await subscriber.subscribe(...numbers.map((n) => `room:${n}`));
      await subscriber.psubscribe(...numbers.map((n) => `user:${n}:*`));
    });
    return subscriber;
  },
  rows: [
    command('PUBLISH room:$n hello', /^1$/),
    command('PUBLISH user:$n:news hello', /^1$/),
    command("EVAL return(redis.call('publish','room:$n','hello')) 0", /^1$/),
    command('PUBSUB NUMSUB room:$n', /,1$/),
    command('PUBSUB NUMPAT', /000$/),
    {
      interface: 'RESP',
      feature: 'SUBSCRIBE and UNSUBSCRIBE',
      async call(_, number, subscriber) {
        await subscriber.subscribe(`reply:${number}`);
        await subscriber.unsubscribe(`reply:${number}`);
      },
    },
    CHANGE_OF_A_USER,
    ...EVERYDAY_CALLS,
  ],
});

async function connect({ server }: Site): Promise<RespClient> {
  const client = await RespClient.connect('127.0.0.1', server.port, REPLY_MS_MAX);
  assert.equal(await client.call(['PING']), 'PONG');
  return client;
}

const connections = state({
  unit: 'connections',
  size: 900,
  async prepare(site) {
    const keep = async (): Promise<void> => {
      const client = await connect(site);
      site.defer(() => client.close());
    };
    await site.inBatches((numbers) => Promise.all(numbers.map(keep)), site.size, 200);
  },
  rows: [
    {
      interface: 'RESP',
      feature: 'connect, PING and close',
      call: async (site) => (await connect(site)).close(),
    },
    command('GET key', /./),
    CHANGE_OF_A_USER,
    ...EVERYDAY_CALLS,
  ],
});

export const CONNECTIONS = [subscriptions, connections];
