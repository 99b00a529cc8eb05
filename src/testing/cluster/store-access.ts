// The supervisor's own commands to the store of a test cluster.

import { Redis } from 'ioredis';
import { QueueKeys } from '../../client/jobs/keys.js';
import { HOST } from './protocol.js';
import { MAIL_DATABASE, MAIL_NAMESPACE } from './test-plan.js';

export interface StoreLogin {
  readonly port: number;
  readonly password: string;
}

const COMMAND_TIMEOUT_MS = 30_000;

export async function flushAll(login: StoreLogin): Promise<void> {
  await withClient(login, (client) => client.flushall());
}

export function isMailQueueEmpty(login: StoreLogin): Promise<boolean> {
  return withClient(login, async (client) => {
    await client.select(MAIL_DATABASE);
    const keys = new QueueKeys(MAIL_NAMESPACE, 'q');
    // Separate counts of ready and leased jobs could miss a job that moves between them.
    const dead = await client.zcard(keys.named('dead'));
    return (await client.hlen(keys.named('state'))) <= dead;
  });
}

/** No connection stays open, so that a test sees only its own clients. */
async function withClient<T>(login: StoreLogin, use: (client: Redis) => Promise<T>): Promise<T> {
  const client = new Redis({ ...login, host: HOST, commandTimeout: COMMAND_TIMEOUT_MS });
  // Connection errors also surface as rejected commands.
  client.on('error', () => {});
  try {
    return await use(client);
  } finally {
    client.disconnect();
  }
}
