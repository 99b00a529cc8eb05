// Extracts from an attempt what the servers have said about single mailboxes, for the suppression
// list.

import type { RecipientSessions } from './attempt-events.js';
import type { DeliveryOutcome } from './outcome.js';

export interface MailboxVerdict {
  readonly to: string;
  /** When the transaction began, as Unix time in ms. */
  readonly at: number;
  readonly destination: string;
  /** Identifies the addresses from which this node sends. */
  readonly source: string;
  /** The permanent refusal of this recipient; undefined after a delivery. */
  readonly refusal: string | undefined;
  /** When a refusal's transaction ended. Undefined if it has accepted a later recipient. */
  readonly endedAt: number | undefined;
  /** A backup MX may have an outdated list of mailboxes, or none. */
  readonly isBackup: boolean;
}

export interface AttemptVerdicts {
  /** In the order of the recipients. */
  readonly mailboxes: readonly MailboxVerdict[];
  /** The recipients that were offered to a preferred host, whatever it said. */
  readonly answered: readonly string[];
}

export function mailboxVerdicts(
  { delivered, failed }: DeliveryOutcome,
  sessions: RecipientSessions,
  nodeSource: string,
): AttemptVerdicts {
  const offered = [...sessions];
  const lastDelivery = offered.findLastIndex(([to]) => delivered.includes(to));
  const mailboxes = offered.flatMap(([to, session], index) => {
    const { startedAt: at, destination = '', isBackup, recipients } = session;
    const source = session.sourceAddress ?? nodeSource;
    const failure = failed.find((one) => one.to === to);
    const { is, stage = 'mail', reason: refusal } = failure ?? {};
    const isOwnReply = stage === 'rcpt' || (stage !== 'mail' && recipients === 1);
    const counts = failure === undefined ? delivered.includes(to) : is === 'rejected' && isOwnReply;
    const endedAt = index > lastDelivery ? failure?.endedAt : undefined;
    return counts ? { to, at, destination, source, refusal, endedAt, isBackup } : [];
  });
  const answered = offered.filter(([, one]) => one.hadPreferredHost).map(([to]) => to);
  return { mailboxes, answered };
}
