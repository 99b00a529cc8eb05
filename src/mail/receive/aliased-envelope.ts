// Replaces the aliases among a transaction's recipients with their targets.

import type { SMTPServerAddress, SMTPServerEnvelope } from 'smtp-server';
import { asciiDomain, isAscii } from '../address/domains.js';
import { mailboxKey } from '../address/table-lookup.js';
import { SmtpReply } from '../smtp-reply.js';

/** The highest value of smtp.max_recipients. The queue adds a message in one atomic step. */
const TARGETS_MAX = 10_000;
const TOO_MANY = new SmtpReply(
  452,
  `4.5.3 Too many recipients, aliases expand to over ${TARGETS_MAX}`,
);

export class AliasedEnvelopes {
  readonly #targets = new WeakMap<SMTPServerAddress, readonly string[]>();
  /** The recipients that aliases have added to each transaction that has an alias. */
  readonly #addedCounts = new WeakMap<SMTPServerEnvelope, number>();

  /** Null if the transaction has room for `count` more recipients. */
  refusal(envelope: SMTPServerEnvelope, count: number): SmtpReply | null {
    const present = envelope.rcptTo.length + (this.#addedCounts.get(envelope) ?? 0);
    return present + count > TARGETS_MAX ? TOO_MANY : null;
  }

  add(envelope: SMTPServerEnvelope, alias: SMTPServerAddress, targets: readonly string[]): void {
    this.#targets.set(alias, targets);
    this.#addedCounts.set(envelope, (this.#addedCounts.get(envelope) ?? 0) + targets.length - 1);
  }

  /** Each mailbox occurs once. A target inherits the DSN request, with its alias as ORCPT. */
  expand(envelope: SMTPServerEnvelope): SMTPServerEnvelope {
    if (!this.#addedCounts.has(envelope)) return envelope;
    const recipients = new Map<string, SMTPServerAddress>();
    for (const given of envelope.rcptTo) {
      const original = asciiDomain(given.address);
      const dsn = { ...(isAscii(original) && { orcpt: `rfc822;${original}` }), ...given.dsn };
      for (const address of this.#targets.get(given) ?? [given.address]) {
        const key = mailboxKey(address);
        if (address === given.address) recipients.set(key, given);
        else if (!recipients.has(key)) recipients.set(key, { ...given, address, dsn });
      }
    }
    return { ...envelope, rcptTo: [...recipients.values()] };
  }
}
