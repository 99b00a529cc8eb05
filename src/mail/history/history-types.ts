// The mail history as helios-cli, the HTTP API, webhooks and the dashboard present it. This file
// has only types, so that browser code can import it.

export type MailEventType =
  | 'accepted'
  | 'deferred'
  | 'held'
  | 'released'
  | 'delivered'
  | 'bounced'
  | 'expired'
  | 'complained'
  | 'deleted'
  | 'discarded'
  | 'refused'
  | 'unmatched';

/** What a refusal is about. */
export type MailEventCause =
  'mailbox' | 'sender' | 'account' | 'client address' | 'content' | 'rate';

/** `unrecorded`: the recipient left the queue, but no event of that is stored. */
export type RecipientOutcome =
  Exclude<MailEventType, 'accepted' | 'released'> | 'pending' | 'unrecorded';

/** What happened to one recipient, as stored. Optional fields are omitted if they are empty. */
export interface MailEventData {
  readonly type: MailEventType;
  /** The ID in the 250 reply; empty for a refusal and for an unmatched report. */
  readonly queueId: string;
  /** The recipient's entry in the queue, if it differs from `queueId`. */
  readonly entryId?: string | undefined;
  readonly from: string;
  /** Empty for a refusal before RCPT, and for a complaint that names none of several recipients. */
  readonly to: string;
  /** The addresses that the client gave, if an alias or a redirect has replaced them with `to`. */
  readonly originalTo?: readonly string[] | undefined;
  /** Without angle brackets. */
  readonly messageId?: string | undefined;
  /** The mail node; omitted for an operator's action. */
  readonly node?: string | undefined;
  readonly client?: string | undefined;
  readonly user?: string | undefined;
  /** The client's ENVID parameter (RFC 3461). */
  readonly envid?: string | undefined;
  /** The tags of a request to the sending API, by name. */
  readonly tags?: Readonly<Record<string, string>> | undefined;
  readonly bytes?: number | undefined;
  readonly subject?: string | undefined;
  readonly attempt?: number | undefined;
  /** The next hop. For a complaint: the server that took the message. */
  readonly server?: string | undefined;
  /** For the mail of a pool: the address from which it was offered. */
  readonly sourceAddress?: string | undefined;
  /** Protocol version and cipher; omitted for plaintext. */
  readonly tls?: string | undefined;
  /** The enhanced status code, such as 5.1.1. */
  readonly status?: string | undefined;
  readonly reply?: string | undefined;
  /** Omitted if the reply does not tell. */
  readonly cause?: MailEventCause | undefined;
  /** The next hop had accepted the message, and a report has revealed its failure. */
  readonly late?: true | undefined;
  /** For `discarded`: the recipient is on the suppression list. */
  readonly suppressed?: true | undefined;
  /** For a late bounce: the address concerned, if the receiver had forwarded `to` there. */
  readonly finalTo?: string | undefined;
  /** For a complaint: its Feedback-Type (RFC 5965), such as `abuse` or `not-spam`. */
  readonly feedbackType?: string | undefined;
  /** For a complaint without `to`: tells the reports about one message apart. */
  readonly reportId?: string | undefined;
  /** For a delivery: the hash of the token that a report must quote. */
  readonly tokenHash?: string | undefined;
  /** For a failure: the queue ID of the bounce that a webhook's acknowledgement cancels. */
  readonly bounceId?: string | undefined;
  /** Replaces `bounceId` if only the login's own webhook can cancel the bounce. */
  readonly loginBounceId?: string | undefined;
}

export interface MailEvent extends MailEventData {
  /** The position in the history, as a stream ID. */
  readonly id: string;
  /** Unix ms on the store's clock. */
  readonly at: number;
}

export interface RecipientHistory {
  readonly to: string;
  readonly outcome: RecipientOutcome;
  /** Oldest first. A deferral that repeats the previous reply has no event. */
  readonly events: readonly MailEvent[];
}

/** Unknown text is empty, and unknown numbers are null. */
export interface MessageHistory {
  /** The queue ID; empty for a refusal. */
  readonly id: string;
  readonly from: string;
  readonly messageId: string;
  readonly subject: string;
  readonly bytes: number | null;
  readonly receivedAt: number | null;
  readonly node: string;
  readonly client: string;
  readonly user: string;
  /** A search returns only the recipients that match. */
  readonly recipients: readonly RecipientHistory[];
}

export interface HistoryPage {
  /** Sorted by their latest matching event, newest first. */
  readonly messages: readonly MessageHistory[];
  /** The cursor of the next page; null at the end. A page before the end may be short or empty. */
  readonly next: string | null;
  /** How far back the history reaches, in Unix ms; null if it is empty. */
  readonly oldestAt: number | null;
}

/** The events that are counted over time. */
export type DeliveryEventType = 'accepted' | 'delivered' | 'deferred' | 'bounced' | 'expired';

export interface HistoryBucket extends Record<DeliveryEventType, number> {
  /** The start of the interval, in Unix ms. */
  readonly at: number;
}

export interface HistoryCounts {
  readonly stepMs: number;
  /** Oldest first, including empty intervals. */
  readonly buckets: readonly HistoryBucket[];
}
