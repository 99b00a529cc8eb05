// The operator's view of queued mail in helios-cli, the HTTP API and the dashboard. This file has
// only types, so that browser code can import it.

/** Named after Postfix's queues. A failed message has been bounced. */
export type MailState = 'incoming' | 'active' | 'deferred' | 'hold' | 'failed';

export interface MailEntry {
  readonly id: string;
  readonly state: MailState;
  readonly from: string;
  /** The pending recipients; for a failed message, those that failed. */
  readonly to: readonly string[];
  /** The login that submitted the message; empty if there was none. */
  readonly user: string;
  readonly bytes: number;
  /** Unix time in ms. */
  readonly receivedAt: number;
  /** The number of failed attempts so far. */
  readonly attempts: number;
  /**
   * Unix ms of the next attempt (deferred), the lease expiry (active) or the failure (failed). Null
   * for mail that waits for a warm-up budget.
   */
  readonly at: number | null;
  /** The last reply or error. */
  readonly reason: string;
  /** The failed recipients that can be resent. `isUnreported`: their bounce has failed too. */
  readonly kept?: { readonly to: readonly string[]; readonly isUnreported: boolean };
  /** The entry has only the failed recipients of a message whose other recipients still wait. */
  readonly isPartlyFailed?: true;
}

export interface MailDetails extends MailEntry {
  readonly client: string;
  readonly helo: string;
  /** The node that accepted it. */
  readonly node: string;
  readonly failures: readonly { readonly to: string; readonly reason: string }[];
  /** The rule by which the message last went to another node. */
  readonly handover?: string;
  /** The header of the message; empty if its body is gone. */
  readonly header: string;
}

export interface MailList {
  /** The number of matches, including those beyond the limit. */
  readonly total: number;
  /** Sorted oldest first. */
  readonly messages: readonly MailEntry[];
}

/** A message list as the gateway returns it. */
export interface MailPage extends MailList {
  readonly counts: Readonly<Record<MailState, number>>;
  /**
   * True if only part of the queue was read. A search then lists and counts the matches in that
   * part, and an unfiltered list has the messages due next.
   */
  readonly is_partial: boolean;
  /** The cursor that continues a bounded search; absent at the end of the queue. */
  readonly next?: string;
}

/** A destination to which delivery is slowed down or suspended. */
export interface DestinationStatus {
  /** The destination, or the part of its mail that is paused. */
  readonly name: string;
  readonly destination: string;
  readonly state: 'throttled' | 'paused';
  /**
   * Throttled by its `limit`, by the server's `feedback` or by a learned `pace`; paused for
   * `failures` or a `login`.
   */
  readonly cause: 'limit' | 'feedback' | 'pace' | 'failures' | 'login';
  /** The learned pace, in messages per minute. */
  readonly pace?: number;
  /** How many connections all nodes together may have at present. */
  readonly connections: number;
  /** When a pause allows the next probe, ms since 1970. */
  readonly until: number | null;
  /** The paused nodes, if other nodes have no such failures. */
  readonly nodes?: readonly string[];
  /** The paused source addresses, if pools have other addresses that are not paused. */
  readonly addresses?: readonly string[];
  readonly reason: string;
}

/** Counts of recipients. `deferred` counts each attempt. */
export interface OutcomeCounts {
  readonly delivered: number;
  readonly deferred: number;
  readonly failed: number;
  readonly complaints: number;
}

/** How mail stands with one destination. Times are Unix ms. */
export interface DestinationReport {
  readonly name: string;
  /**
   * `partly paused`: only for some senders, recipients or nodes. `rejecting`: ten messages in a row
   * were rejected, and not because of their recipients.
   */
  readonly state: 'open' | 'throttled' | 'partly paused' | 'paused' | 'rejecting';
  /** When the pause allows the next probe. Throttling has no set end. */
  readonly until: number | null;
  /** Messages in the queue, except those on hold. */
  readonly waiting: number;
  readonly stalled: number;
  /** When the oldest waiting message was accepted. */
  readonly oldestAt: number | null;
  readonly hour: OutcomeCounts;
  readonly day: OutcomeCounts;
  readonly deliveredAt: number | null;
  /** The last one. If only a waiting message tells of it, its time and domain are unknown. */
  readonly refusal: {
    readonly at: number | null;
    readonly domain: string;
    readonly reply: string;
  } | null;
  /** The first few, widest first. */
  readonly restrictions: readonly DestinationStatus[];
}

/** The recipients that an address may send to at one provider today (UTC), while it warms up. */
export interface WarmUpBudget {
  readonly address: string;
  /** A destination, or `others`. */
  readonly provider: string;
  /** `halved` today after refusals, `fixed` by the operator, or `warm` and no longer limited. */
  readonly state: 'warming' | 'halved' | 'fixed' | 'warm';
  readonly limit: number;
  readonly used: number;
}

export interface DestinationOverview {
  readonly budgets: readonly WarmUpBudget[];
  /** Worst first. */
  readonly overview: readonly DestinationReport[];
  /** The number of destinations, including those beyond the limit. */
  readonly total: number;
}

/** The destinations as the gateway returns them. */
export interface DestinationPage extends DestinationOverview {
  /** Only the pauses and the throttling. */
  readonly destinations: readonly DestinationStatus[];
}

/** Counts of recipients. `deferred` counts a recipient once. */
export interface LoginCounts {
  readonly sent: number;
  readonly delivered: number;
  readonly deferred: number;
  /** All failures but `blocked` and `expired`, which are not the sender's fault. */
  readonly bounced: number;
  readonly complained: number;
  /** Failed because the server refused the node's source address. */
  readonly blocked: number;
  /** Expired behind a warm-up budget. */
  readonly expired: number;
}

/** The totals of one login. */
export interface LoginStats extends LoginCounts {
  readonly login: string;
  /** The UTC days with mail, newest first. `date` is YYYY-MM-DD. */
  readonly days: readonly (LoginCounts & { readonly date: string })[];
}

export interface LoginStatsPage {
  /** Busiest first. */
  readonly logins: readonly LoginStats[];
  /** The number of logins with mail, including those beyond the limit. */
  readonly total: number;
}

/** A summary as the gateway returns it. */
export interface DomainPage {
  readonly domains: readonly DomainSummary[];
  /** When the figures were exact, if a mail node has counted them before this request. */
  readonly countedAt?: number;
  /** The cursor that continues a bounded summary; absent at the end of the queue. */
  readonly next?: string;
}

/** Counts of messages by age. */
export interface DomainSummary {
  readonly domain: string;
  readonly total: number;
  /** Younger than 5, 10, 20, 40, 80, 160, 320, 640 and 1280 minutes, and the rest. */
  readonly ages: readonly number[];
}

/** The field `mail` of /v1/diagnosis. It is null without mail, or if the queue cannot be read. */
export interface MailQueueFigures {
  /** All queued messages, including the deferred and held ones. */
  readonly messages: number;
  readonly deferred: number;
  readonly held: number;
  /** Those that have waited for over an hour, without held mail. */
  readonly old: number;
  readonly nodes: number;
  /** The mail nodes that are in service. */
  readonly active_nodes: number;
}
