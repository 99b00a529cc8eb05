// The store calls of RCPT commands that have been pipelined, but whose turn has not come. The calls
// of all these commands overlap. A charge whose command never uses it is refunded.

import type { Receipt } from '../limits/limits.js';
import type { SmtpReply } from '../smtp-reply.js';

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

  /** Null if the recipient has not been charged. */
  takeCharge(): Promise<Receipt | null> | null {
    const charge = this.#charge;
    this.#charge = null;
    return charge;
  }

  /** Refunds the charge, unless it has been taken. */
  release(): void {
    void this.takeCharge()?.then((receipt) => receipt?.refund(0));
  }
}

/** The early checks of each session, in the order of their commands. */
export class EarlyChecks {
  readonly #bySession = new WeakMap<object, EarlyCheck[]>();

  has(session: object): boolean {
    return (this.#bySession.get(session)?.length ?? 0) > 0;
  }

  set(session: object, checks: EarlyCheck[]): void {
    this.release(session);
    this.#bySession.set(session, checks);
  }

  /** The check of the current command, which the caller must release. */
  take(session: object, given: string): EarlyCheck | undefined {
    const checks = this.#bySession.get(session);
    if (checks?.[0]?.given === given) return checks.shift();
    this.release(session);
    return undefined;
  }

  release(session: object): void {
    for (const check of this.#bySession.get(session)?.splice(0) ?? []) check.release();
  }
}
