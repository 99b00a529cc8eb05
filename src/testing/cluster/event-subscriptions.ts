// Carries subscriptions to job events over a clock step or a reset. A subscription expires by the
// store's clock, but its subscriber renews it in real time (client/jobs/events.ts).

import { HASH_TAG_END, SETTINGS_KEY } from '../../base/protocol/queue-rules.js';
import { SUBSCRIPTION_TTL_MS } from '../../client/jobs/subscribers.js';
import { databasesInUse, type NodeCommand, type StoreLogin, withClient } from './store-access.js';

export interface EventSubscription {
  readonly database: string;
  readonly settingsKey: Buffer;
  readonly leftMs: number;
}

const FIELD = 'listened';

/** Includes the subscriptions that only a clock step of `steppedMs` has made expire. */
export function readSubscriptions(
  login: StoreLogin,
  steppedMs: number,
): Promise<EventSubscription[]> {
  return withClient(login, async (send) => {
    const now = (await timeOf(send)) - steppedMs;
    const found: EventSubscription[] = [];
    for (const database of await databasesInUse(send)) {
      await send('SELECT', database);
      for (const settingsKey of (await send(
        'KEYS',
        `*${HASH_TAG_END}${SETTINGS_KEY}`,
      )) as Buffer[]) {
        // The key may belong to the application, and have another type.
        const until = await send('HGET', settingsKey, FIELD).catch(() => null);
        const leftMs = Math.min(Number(String(until)) - now, SUBSCRIPTION_TTL_MS);
        if (leftMs > 0) found.push({ database, settingsKey, leftMs });
      }
    }
    return found;
  });
}

/** Makes the subscriptions and their unread events outlast a coming clock step of `stepMs`. */
export async function writeSubscriptions(
  login: StoreLogin,
  subscriptions: readonly EventSubscription[],
  stepMs: number,
): Promise<void> {
  if (subscriptions.length === 0) return;
  await withClient(login, async (send) => {
    const now = await timeOf(send);
    for (const { database, settingsKey, leftMs } of subscriptions) {
      const until = Math.ceil(now + stepMs + leftMs);
      const prefix = settingsKey.subarray(0, -SETTINGS_KEY.length);
      await send('SELECT', database);
      await send('HSET', settingsKey, FIELD, until);
      await send('PEXPIREAT', Buffer.concat([prefix, Buffer.from('events')]), until, 'GT');
    }
  });
}

/** True if a client of this node is waiting for a stream, as subscribers do. */
export function hasStreamReader(node: StoreLogin): Promise<boolean> {
  return withClient(node, async (send) => / cmd=xread /.test(String(await send('CLIENT', 'LIST'))));
}

async function timeOf(send: NodeCommand): Promise<number> {
  const [seconds] = (await send('TIME')) as readonly Buffer[];
  return Number(String(seconds)) * 1_000;
}
