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
  /** The idempotency keys of the accepted recipients. */
  readonly recipients: Set<string>;
  /** Its smtpd process has used this connection before, so no earlier request went elsewhere. */
  readonly isSeenFromStart: boolean;
  /** A limit has refused one of its recipients. */
  wasLimited: boolean;
  /** All its recipients were reserved at DATA. */
  isReservedAtData?: boolean;
}

/** Bounds memory and the size of a refund. Postfix accepts 1,000 recipients by default. */
const ENTRIES_MAX = 10_000;

export class Reservations {
  readonly #limits: RateLimits;
  #currentMessage: OpenMessage | null = null;
  #lastProcess: string | null = null;
  /** Clients for which Postfix has sent END-OF-MESSAGE on this connection. */
  readonly #clientsReportingEnd = new Set<string>();

  constructor(limits: RateLimits) {
    this.#limits = limits;
  }

  /**
   * Call it before a request is judged. False if the request completes a message that has been
   * refunded, which must not pass uncounted.
   */
  async begin(mail: Mail, withinMs: number): Promise<boolean> {
    if (mail.process === null || mail.counts.length === 0) return true;
    const previous = this.#currentMessage;
    if (previous?.mail.id !== mail.id) {
      this.#currentMessage = {
        mail,
        charges: [],
        recipients: new Set(),
        isSeenFromStart: this.#lastProcess === mail.process,
        wasLimited: false,
      };
      this.#lastProcess = mail.process;
      const isAbandoned =
        previous?.mail.process === mail.process && this.#reportsEnd(previous.mail);
      if (isAbandoned) await this.#refundAll(previous, withinMs);
    }
    if (mail.stage !== 'END-OF-MESSAGE') return true;
    if (this.#currentMessage?.isReservedAtData) return true;
    const seen = this.#currentMessage?.recipients.size ?? 0;
    if (seen > 0 && seen >= mail.recipientCount) return true;
    // Some recipients were reserved on another connection, or before another message.
    return (await this.#limits.settle(mail.id, 'sent', [], withinMs)) !== 'abandoned';
  }

  /**
   * True if no other instance can have counted this request. Postfix may send the stages after
   * RCPT to another instance, and it reconnects in the middle of a message.
   */
  isOnlyCountedHere({ id, process, stage }: Mail): boolean {
    const open = this.#currentMessage;
    return process === null || (stage === 'RCPT' && open?.mail.id === id && open.isSeenFromStart);
  }

  add(mail: Mail, charges: readonly Charge[]): void {
    const open = this.#currentMessage;
    if (open?.mail.id !== mail.id || open.charges.length >= ENTRIES_MAX) return;
    open.charges.push(...charges);
    open.isReservedAtData ||=
      mail.stage === 'DATA' && charges.some(({ limit }) => limit.of === 'recipients');
  }

  /** Call after a request is judged, with the result that Postfix receives. */
  async end(
    mail: Mail,
    result: 'passed' | 'greylisted' | 'limited',
    withinMs: number,
  ): Promise<void> {
    const open = this.#currentMessage;
    if (open?.mail.id !== mail.id) return;
    if (mail.stage === 'RCPT') {
      open.wasLimited ||= result === 'limited';
      if (result === 'passed' && open.recipients.size < ENTRIES_MAX) {
        open.recipients.add(mail.nameOf('recipients'));
      }
    }
    if (mail.stage !== 'END-OF-MESSAGE') return;
    this.#currentMessage = null;
    if (open.recipients.size > 0 && this.#clientsReportingEnd.size < ENTRIES_MAX)
      this.#clientsReportingEnd.add(clientKey(mail));
    if (result === 'passed') await this.#refundRejected(open, mail.recipientCount, withinMs);
    else await this.#refundAll(open, withinMs);
  }

  /**
   * Called when Postfix closes the connection, which idle smtpd processes also do. Refunds the open
   * message only if a limit refused one of its recipients, because mail clients then give up.
   */
  async close(withinMs: number): Promise<void> {
    const open = this.#currentMessage;
    this.#currentMessage = null;
    if (open?.wasLimited && this.#reportsEnd(open.mail)) await this.#refundAll(open, withinMs);
  }

  #reportsEnd(mail: Mail): boolean {
    return mail.promisesEnd || this.#clientsReportingEnd.has(clientKey(mail));
  }

  async #refundAll({ mail, charges }: OpenMessage, withinMs: number): Promise<void> {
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

/** A `permit_...` rule may skip the END-OF-MESSAGE request, depending on address or login. */
function clientKey({ caller }: Mail): string {
  return `${caller.client} ${caller.user === '' ? 'anonymous' : 'authenticated'}`;
}
