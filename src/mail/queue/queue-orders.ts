// What the shared lists say about mail that is already queued.

import type { AgentField } from '../message/header-editor.js';
import type { MessageFacts } from './queue.js';

/** No method rejects. */
export interface QueueOrders {
  /** True if the login was disabled with `--hold`. */
  holdsMailOf(user: string): Promise<boolean>;
  /** False if intake would refuse these fields from the login, given today's DKIM keys. */
  allowsAgents(user: string, fields: readonly AgentField[]): boolean;
  /** Those of the recipients that must no longer get the message, each with the reason. */
  optOuts(facts: MessageFacts, recipients: readonly string[]): Promise<Map<string, string>>;
}
