// What really happened in a run, as seen from outside the mail programs. The checks compare it with
// what the programs report. Times are milliseconds since the start of the run.

/** The start of the local part decides: `dead1@`, `full1@` and `busy1@`. All others are live. */
export type MailboxState = 'live' | 'dead' | 'full' | 'busy';

/** The tag of the reports of gateways, which the nodes may forward, and the sender of some. */
export const REPORT_TAG = 'report';
export const REPORT_SENDER = 'postmaster@gateway.test';

export function mailboxState(address: string): MailboxState {
  return (/^(?:dead|full|busy)/.exec(address)?.[0] as MailboxState | undefined) ?? 'live';
}

/** One transaction or request of a sender. A retry has a tag of its own, unless it has a key. */
export interface Submission {
  readonly tag: string;
  readonly from: string;
  readonly user: string;
  /** The run of the node that received it, such as `mx2#1`. */
  readonly process: string;
  readonly isSpam: boolean;
  readonly keyIn?: 'SMTP' | 'HTTP' | undefined;
  /** An earlier submission had the same idempotency key. */
  readonly mayRepeat?: boolean;
  readonly body: string;
  readonly bytes: number;
  readonly startedAt: number;
  endedAt: number;
  /** The number of recipients that the sender had. */
  readonly offered: number;
  /** True once MAIL was accepted. */
  hasSender: boolean;
  /** The recipients that RCPT accepted. */
  to: readonly string[];
  /** `in doubt`: the final dot was sent, and no reply arrived. */
  result: 'open' | 'accepted' | 'refused' | 'abandoned' | 'in doubt';
  /** The last reply. */
  reply: string;
}

/** A message that a receiver has put into a mailbox. */
export interface Copy {
  /** The Message-ID without its domain. */
  readonly tag: string;
  readonly from: string;
  readonly to: string;
  readonly text: string;
  readonly process: string;
  readonly at: number;
  readonly isAtBackup: boolean;
  /** False if the receiver hung up instead of replying, or the sender had closed the connection. */
  isAcknowledged: boolean;
  /** A smarthost has passed this notice back to the nodes, so nobody has read it. */
  isRoutedBack?: boolean;
}

/** A recipient that a receiver has accepted, with the data of its message. */
export interface Transmission {
  readonly tag: string;
  readonly from: string;
  readonly to: string;
  /** The source address. */
  readonly address: string;
  /** When the node opened the connection, or sent MAIL on one that it had used before. */
  readonly startedAt: number;
}

export type RefusalCause =
  | 'dead'
  /** A backup MX does not know a mailbox, whether or not it exists. */
  | 'stale'
  | 'full'
  | 'busy'
  | 'spam'
  | 'greylisted'
  /** A passing fault of the receiver. */
  | 'sporadic'
  /** A smarthost cannot resolve the recipient's domain. */
  | 'unknown domain'
  | 'relay denied'
  | 'throttled'
  /** The reply names the domain of the author, or of the return path. */
  | 'throttled author'
  | 'throttled return path'
  /** A mailbox is full, and may be emptied. */
  | 'over quota'
  | 'quota'
  | 'connections'
  | 'listed'
  | 'no reverse DNS'
  | 'account';

export interface Refusal {
  readonly cause: RefusalCause;
  /** Empty before RCPT. */
  readonly to: string;
  readonly process: string;
  /** The source address. */
  readonly address: string;
  readonly at: number;
  readonly provider: string;
  readonly isFromBackup: boolean;
  readonly reply: string;
}

export type DisturbanceKind =
  /** These concern one run of a node. */
  | 'exit'
  | 'freeze'
  | 'partition'
  /** These concern the store. */
  | 'outage'
  | 'full store'
  | 'flush';

export interface Disturbance {
  readonly kind: DisturbanceKind;
  /** Empty if it concerns all nodes. */
  readonly process: string;
  readonly from: number;
  to: number;
}

export interface OperatorAction {
  readonly what:
    | 'hold'
    | 'release'
    | 'delete'
    | 'resend'
    | 'retry'
    | 'suppress'
    | 'disable'
    | 'disable and hold'
    | 'enable'
    | 'set budget'
    | 'apply settings';
  /** A queue entry, a mailbox, a login, a source address or a revision. */
  readonly target: string;
  readonly from: number;
  /** When the store confirmed the change; Infinity if it did not. */
  confirmedAt: number;
}

export class Ledger {
  readonly submissions: Submission[] = [];
  readonly copies: Copy[] = [];
  readonly transmissions: Transmission[] = [];
  /** The enqueues that the network has held up. */
  readonly lateEnqueues: { readonly process: string; readonly at: number }[] = [];
  readonly refusals: Refusal[] = [];
  readonly disturbances: Disturbance[] = [];
  readonly actions: OperatorAction[] = [];
  /** Live mailboxes that another recipient of their transaction has reported as dead. */
  readonly slandered = new Set<string>();
  /** Live mailboxes whose owners have complained. */
  readonly objectors = new Set<string>();
  /** Violations that were noticed while they happened. */
  readonly violations: string[] = [];
  /** How often each fault has occurred. */
  readonly counts = new Map<string, number>();

  count(what: string): void {
    this.counts.set(what, (this.counts.get(what) ?? 0) + 1);
  }

  /** The caller sets `to` when the disturbance ends. */
  begin(kind: DisturbanceKind, process: string, now: number): Disturbance {
    const isInstant = kind === 'exit' || kind === 'flush';
    const disturbance = { kind, process, from: now, to: isInstant ? now : Infinity };
    this.disturbances.push(disturbance);
    this.count(kind);
    return disturbance;
  }

  /** True if one of `kinds` affected the process at some time in the period. Null: any process. */
  wasDisturbed(
    process: string | null,
    kinds: readonly DisturbanceKind[],
    from = 0,
    to = Infinity,
  ): boolean {
    return this.disturbances.some(
      (one) =>
        kinds.includes(one.kind) &&
        (process === null || one.process === '' || one.process === process) &&
        one.from <= to &&
        one.to >= from,
    );
  }

  copiesOf(tag: string, to: string): Copy[] {
    return this.copies.filter((copy) => copy.tag === tag && copy.to === to);
  }
}
