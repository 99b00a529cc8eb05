// Describes an ordinary day: healthy nodes, and receivers that are untidy but honest. Helios and
// the plain MTA both work from this description.

import type { Wording } from '../wording.js';

export interface Receiver {
  readonly domain: string;
  readonly wording: Wording;
  readonly greylistMs?: number;
  /** The preferred MX host is dead, and a backup MX takes the mail. */
  readonly firstMx?: 'down' | 'silent';
  /** The receiver refuses connections for this long from the start of the day. */
  readonly downMs?: number;
}

export interface PlannedMessage {
  /** Milliseconds since the start of the day. */
  readonly at: number;
  readonly from: string;
  readonly to: readonly string[];
}

export interface OrdinaryDay {
  readonly nodes: number;
  /** All other domains are typos. */
  readonly receivers: readonly Receiver[];
  /** Takes all mail. It knows the receivers' mailboxes, and defers mistyped domains. */
  readonly smarthost?: Receiver;
  /** In the order of their times. An address occurs once. */
  readonly messages: readonly PlannedMessage[];
  /** By recipient, how many of the first attempts get a sporadic 451. */
  readonly sporadic: ReadonlyMap<string, number>;
  /** From 0 for the shortest retry delays to 1 for the longest. */
  readonly jitter: number;
}

export const SECOND_MAILING_AT = 2 * 86_400_000;

/** Writes to every address again. Its sender is new, so that greylisting treats all clients alike. */
export function secondMailing({ messages }: OrdinaryDay): PlannedMessage[] {
  return messages.map(({ to }, index) => ({
    at: SECOND_MAILING_AT + index * 200,
    from: 'offers@app.test',
    to,
  }));
}

/** Undefined for a mistyped domain. */
export function receiverOf({ receivers }: OrdinaryDay, to: string): Receiver | undefined {
  return receivers.find(({ domain }) => to.endsWith(`@${domain}`));
}
