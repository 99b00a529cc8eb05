// Rejects unknown recipients at RCPT, to prevent backscatter. A recipient list is authoritative for
// its domains and applies to all clients. Other domains are verified at the next hop, but only for
// untrusted clients, whose sender address may be forged.

import type { RelayPolicy } from '../access/relay-policy.js';
import { enhancedCode, SmtpReply } from '../smtp-reply.js';
import type { RecipientFile } from './recipient-file.js';
import type { RecipientLine } from './recipient-line.js';
import { RecipientTable } from './recipient-table.js';
import type { RecipientVerification } from './verification.js';

export interface KnownRecipientsOptions {
  readonly config: {
    readonly recipients: readonly RecipientLine[];
    readonly verifyRecipients: 'never' | 'if-reachable' | 'always';
  };
  readonly relay: RelayPolicy;
  readonly file: RecipientFile | null;
  readonly asked: RecipientVerification;
}

export class KnownRecipients {
  readonly #options: KnownRecipientsOptions;
  readonly #inlineList: RecipientTable;

  constructor(options: KnownRecipientsOptions) {
    this.#options = options;
    this.#inlineList = new RecipientTable(options.config.recipients);
  }

  /** The recipient file's last reload error; empty if there is none. */
  get problem(): string {
    return this.#options.file?.problem ?? '';
  }

  /** Checks the recipient lists. Returns a rejection or null. */
  unlisted(recipient: string): SmtpReply | null {
    const isListed = this.#isListed(recipient);
    if (isListed === 'unsure') return deferral(recipient, 'the recipient list may be incomplete');
    return isListed === false
      ? rejection(recipient, 'User unknown in relay recipient table')
      : null;
  }

  /** Verifies the recipient at the next hop. Returns a rejection or null. */
  async unverified(recipient: string): Promise<SmtpReply | null> {
    const { config, asked } = this.#options;
    if (config.verifyRecipients === 'never' || this.#isListed(recipient) !== null) return null;
    const { is, reason } = await asked.look(recipient);
    if (is === 'unknown') {
      const why = `undeliverable address: ${reason}`;
      const code = enhancedCode(550, reason);
      return code === '5.0.0' ? rejection(recipient, why) : rejection(recipient, why, code);
    }
    return is === 'unsure' && config.verifyRecipients === 'always'
      ? deferral(recipient, reason)
      : null;
  }

  close(): void {
    this.#options.file?.close();
    this.#options.asked.close();
  }

  /** Null if no list covers the recipient. */
  #isListed(recipient: string): boolean | 'unsure' | null {
    if (!this.#options.relay.isOurs(recipient)) return null;
    // Every domain has a postmaster (RFC 5321, 4.5.1).
    if (/^postmaster@/i.test(recipient)) return true;
    const answers = [this.#inlineList.has(recipient), this.#options.file?.has(recipient) ?? null];
    return [true, 'unsure' as const, false].find((one) => answers.includes(one)) ?? null;
  }
}

/** Uses Postfix's wording, which log analyzers match. */
function rejection(recipient: string, why: string, code = '5.1.1'): SmtpReply {
  return new SmtpReply(550, `${code} <${recipient}>: Recipient address rejected: ${why}`);
}

function deferral(recipient: string, why: string): SmtpReply {
  const text = `4.1.1 <${recipient}>: Recipient address rejected: unverified address: ${why}`;
  return new SmtpReply(450, text);
}
