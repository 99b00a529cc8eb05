// Tracks what the current message on one Postfix connection has taken from the limits, and refunds
// it on evidence that the message was not sent. Without evidence, a message counts as sent.
//
// An smtpd process handles one message at a time over its own connection. If it reports the end of
// data, and moves on to another message without doing so, the client has abandoned the first one.
// The store records each refund, so a refunded message that turns up after all is deferred.

import type { Charge, RateLimits } from '../limits/limits.js';
import type { Mail } from './mail.js';

interface OpenMessage {
  /** The first request about the message. */
  readonly mail: Mail;
  readonly charges: Charge[];
  /** The unit names of the recipients that have passed. */
  readonly recipients: Set<string>;
  /** A limit has refused one of its recipients. */
  wasLimited: boolean;
}

/** Bounds memory and the size of a refund. Postfix accepts 1,000 recipients by default. */
const TRACKED_MAX = 10_000;

export class Reservations {
  readonly #limits: RateLimits;
  #open: OpenMessage | null = null;
  /** The kinds of clients whose end of data Postfix has reported on this connection. */
  readonly #reported = new Set<string>();

  constructor(limits: RateLimits) {
    this.#limits = limits;
  }

  /**
   * Call it before a request is judged. False if the request completes a message that has been
   * refunded, which must not pass uncounted.
   */
  async begin(mail: Mail, withinMs: number): Promise<boolean> {
    if (mail.process === null || mail.counts.length === 0) return true;
    const previous = this.#open;
    if (previous?.mail.id !== mail.id) {
      this.#open = { mail, charges: [], recipients: new Set(), wasLimited: false };
      const isAbandoned =
        previous?.mail.process === mail.process && this.#reportsEnd(previous.mail);
      if (isAbandoned) await this.#abandon(previous, withinMs);
    }
    if (mail.stage !== 'END-OF-MESSAGE') return true;
    const seen = this.#open?.recipients.size ?? 0;
    if (seen > 0 && seen >= mail.recipientCount) return true;
    // Some recipients were reserved on another connection, or before another message.
    return (await this.#limits.settle(mail.id, 'sent', [], withinMs)) !== 'abandoned';
  }

  add(mail: Mail, charges: readonly Charge[]): void {
    const open = this.#open;
    if (open?.mail.id !== mail.id || open.charges.length >= TRACKED_MAX) return;
    // Bytes are the last thing counted, so they are only taken for mail that passes.
    open.charges.push(...charges.filter(({ limit }) => limit.of !== 'bytes'));
  }

  /** Call after a request is judged, with the result that Postfix receives. */
  async end(
    mail: Mail,
    result: 'passed' | 'greylisted' | 'limited',
    withinMs: number,
  ): Promise<void> {
    const open = this.#open;
    if (open?.mail.id !== mail.id) return;
    if (mail.stage === 'RCPT') {
      open.wasLimited ||= result === 'limited';
      if (result === 'passed' && open.recipients.size < TRACKED_MAX) {
        open.recipients.add(mail.nameOf('recipients'));
      }
    }
    if (mail.stage !== 'END-OF-MESSAGE') return;
    this.#open = null;
    if (open.recipients.size > 0 && this.#reported.size < TRACKED_MAX)
      this.#reported.add(kindOf(mail));
    if (result === 'passed') await this.#refundRejected(open, mail.recipientCount, withinMs);
    else await this.#abandon(open, withinMs);
  }

  /**
   * Postfix has closed the connection, as an idle smtpd process does when it exits. That alone is
   * not evidence, but it is after a refused recipient, at which mail clients give up.
   */
  async close(withinMs: number): Promise<void> {
    const open = this.#open;
    this.#open = null;
    if (open?.wasLimited && this.#reportsEnd(open.mail)) await this.#abandon(open, withinMs);
  }

  #reportsEnd(mail: Mail): boolean {
    return mail.promisesEnd || this.#reported.has(kindOf(mail));
  }

  async #abandon({ mail, charges }: OpenMessage, withinMs: number): Promise<void> {
    if (charges.length > 0) await this.#limits.settle(mail.id, 'abandoned', charges, withinMs);
  }

  /**
   * Refunds recipients that a later restriction of Postfix has rejected. Postfix reports only how
   * many it has accepted, so limits by recipient domain keep their count.
   */
  async #refundRejected(open: OpenMessage, accepted: number, withinMs: number): Promise<void> {
    if (accepted === 0 || accepted >= open.recipients.size) return;
    const rejected = new Set([...open.recipients].slice(accepted));
    const charges = open.charges.filter(
      ({ limit, member }) => rejected.has(member) && limit.by !== 'recipient-domain',
    );
    if (charges.length > 0) await this.#limits.settle(open.mail.id, 'sent', charges, withinMs);
  }
}

/** A `permit_...` in smtpd_end_of_data_restrictions may skip us for users or for some networks. */
function kindOf({ caller }: Mail): string {
  return `${caller.client} ${caller.user === '' ? 'anonymous' : 'authenticated'}`;
}
