// A message of the mail queue as operators see it, with helios-cli, over HTTP and on the dashboard.
// Only types: a browser's code cannot import more.

/** The queues of Postfix. A failed message was returned to its sender. */
export type MailState = 'incoming' | 'active' | 'deferred' | 'hold' | 'failed';

export interface MailEntry {
  readonly id: string;
  readonly state: MailState;
  readonly from: string;
  /** Those that still wait; of a failed message the last ones. */
  readonly to: readonly string[];
  readonly bytes: number;
  /** ms since 1970. */
  readonly receivedAt: number;
  /** Failed ones until now. */
  readonly attempts: number;
  /** When the next attempt is due, the lease of an active message ends, or it failed, ms. */
  readonly at: number | null;
  /** The last reply or error. */
  readonly reason: string;
}

export interface MailDetails extends MailEntry {
  readonly client: string;
  readonly helo: string;
  readonly user: string;
  /** The node that accepted it. */
  readonly node: string;
  readonly failures: readonly { readonly to: string; readonly reason: string }[];
  /** The header of the message; empty if its body is gone. */
  readonly header: string;
}

export interface MailList {
  /** Also those that are not in the list. */
  readonly total: number;
  /** The oldest first. */
  readonly messages: readonly MailEntry[];
}

/** Over HTTP. */
export interface MailPage extends MailList {
  readonly counts: Readonly<Record<MailState, number>>;
  /** These are not the oldest, but those that are tried next: there are too many to compare. */
  readonly is_partial: boolean;
}

/** A destination to which delivery is slowed down or suspended. */
export interface DestinationStatus {
  readonly name: string;
  readonly state: 'throttled' | 'paused';
  /** Throttled by its `limit` or by the server's `feedback`; paused for `failures` or a `login`. */
  readonly cause: 'limit' | 'feedback' | 'failures' | 'login';
  /** How many connections all nodes together may have at present. */
  readonly connections: number;
  /** When a pause allows the next probe, ms since 1970. */
  readonly until: number | null;
  readonly reason: string;
}

/** Counts of messages by age. */
export interface DomainSummary {
  readonly domain: string;
  readonly total: number;
  /** Younger than 5, 10, 20, 40, 80, 160, 320, 640 and 1280 minutes, and the rest. */
  readonly ages: readonly number[];
}
