// What the shared lists say about mail that is already queued.

import type { MessageFacts } from './queue.js';

/** No method rejects. */
export interface QueueOrders {
  /** True if the login was disabled with `--hold`. */
  holdsMailOf(user: string): Promise<boolean>;
  /** Those of the recipients that must no longer get the message, each with the reason. */
  optOuts(facts: MessageFacts, recipients: readonly string[]): Promise<Map<string, string>>;
}
