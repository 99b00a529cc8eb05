// The store calls of a RCPT command that has been pipelined, but whose turn has not come. The calls
// of all these commands overlap. A charge whose command never uses it is refunded.

import { assert } from '../../base/assert.js';
import type { Receipt } from '../limits/limits.js';
import type { SmtpReply } from '../smtp-reply.js';

/** Pipelined recipients of one session whose checks run at once. */
export const EARLY_CHECKS_MAX = 100;

export class EarlyCheck {
  /** The address as the client gave it. */
  readonly given: string;
  /** The refusal by the checks that precede the rate limits. */
  readonly screening: Promise<SmtpReply | null>;
  #charge: Promise<Receipt | null> | null;

  constructor(
    given: string,
    screening: Promise<SmtpReply | null>,
    charge: Promise<Receipt | null>,
  ) {
    this.given = given;
    this.screening = screening;
    this.#charge = charge;
  }

  /** Resolves with null if the recipient has not been charged. */
  takeCharge(): Promise<Receipt | null> {
    const charge = this.#charge;
    assert(charge !== null, 'an early charge is used at most once, and never after its refund');
    this.#charge = null;
    return charge;
  }

  /** Refunds the charge, unless it has been taken. */
  release(): void {
    if (this.#charge !== null) void this.takeCharge().then((receipt) => receipt?.refund(0));
  }
}
