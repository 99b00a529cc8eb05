// Where the mail queue is in the store. It consists of two job queues (client/jobs/keys.ts): the
// messages under `<ns>{q}:`, and their large bodies under `<ns>{bodies}:`. Whatever a script changes
// together with a message has the prefix of the messages too, so that it is on the same shard.
//
// The store keeps their jobs on disk, and recognizes them by their hash tags
// (base/protocol/mail-on-disk.ts).

import { BODY_QUEUE, MESSAGE_QUEUE } from '../base/protocol/mail-on-disk.js';
import { QueueKeys } from '../client/jobs/keys.js';

export { BODY_QUEUE, MESSAGE_QUEUE };

/** The keys beside those of the job queue, by the file that describes them. */
type SideKey =
  /** Never exists. Commands on it reach the queue's shard, and show whether it is full. */
  | 'probe'
  /** Never exists, so only flushes affect it. */
  | 'flushes'
  // history/streams.ts
  | 'history'
  // queue/destination-figures.ts
  | 'figures'
  | 'figure-expiry'
  // queue/census.ts
  | `census:${string}`
  // queue/login-counts.ts
  | `logins:${string}`
  // queue/idempotency-keys.ts
  | `once:${string}`
  // queue/kept-mail.ts
  | 'kept-unreported'
  // queue/waiting-bounces.ts
  | `acknowledged:${string}`
  // keys.ts
  | `test:${string}`
  // deliver/scheduling/slot-store.ts
  | 'destinations'
  | 'budgets'
  | 'throttled'
  | 'wanted'
  | 'pauses'
  | 'paused'
  | 'parked'
  | 'parking'
  | 'pause-expiry';

export class QueueLayout {
  readonly messages: QueueKeys;
  readonly bodies: QueueKeys;
  /** Begins every key on the shard of the messages. */
  readonly prefix: string;

  /** `namespace` ends with a separator, as in `helios:mail:`. */
  constructor(namespace: string) {
    this.messages = new QueueKeys(namespace, MESSAGE_QUEUE);
    this.bodies = new QueueKeys(namespace, BODY_QUEUE);
    this.prefix = `${namespace}{${MESSAGE_QUEUE}}:`;
  }

  key(name: SideKey): string {
    return this.prefix + name;
  }
}
