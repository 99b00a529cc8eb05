// Refuses mail for addresses that do not exist before it is accepted, so that nobody gets a bounce
// for mail that was sent in his name. A list decides about the domains of its addresses, whoever
// sends. About other domains the next hop is asked, for strangers only: a bounce to our own clients
// reaches somebody.

import type { RelayPolicy } from '../receive/relay-policy.js';
import type { MailConfig } from '../settings.js';
import { enhancedCode, SmtpReply } from '../smtp-reply.js';
import type { RecipientFile } from './recipient-file.js';
import { RecipientTable } from './recipient-table.js';
import type { RecipientVerification } from './verification.js';

export interface KnownRecipientsOptions {
  readonly config: Pick<MailConfig, 'recipients' | 'askNextHop'>;
  readonly relay: RelayPolicy;
  readonly file: RecipientFile | null;
  readonly asked: RecipientVerification;
}

export class KnownRecipients {
  readonly #options: KnownRecipientsOptions;
  readonly #list: RecipientTable;

  constructor(options: KnownRecipientsOptions) {
    this.#options = options;
    this.#list = new RecipientTable(options.config.recipients);
  }

  /** What is wrong with the file; empty if nothing is. */
  get problem(): string {
    return this.#options.file?.problem ?? '';
  }

  /** Why the lists refuse the recipient, or null. */
  unlisted(recipient: string): SmtpReply | null {
    const isListed = this.#isListed(recipient);
    if (isListed === 'unsure') return unsure(recipient, 'the list of recipients is not whole');
    return isListed === false ? unknown(recipient, 'User unknown in relay recipient table') : null;
  }

  /** Why the next hop refuses the recipient of a stranger, or null. */
  async unverified(recipient: string): Promise<SmtpReply | null> {
    const { config, asked } = this.#options;
    if (config.askNextHop === 'never' || this.#isListed(recipient) !== null) return null;
    const { is, reason } = await asked.look(recipient);
    if (is === 'unknown') {
      const why = `undeliverable address: ${reason}`;
      const code = enhancedCode(550, reason);
      return code === '5.0.0' ? unknown(recipient, why) : unknown(recipient, why, code);
    }
    return is === 'unsure' && config.askNextHop === 'always' ? unsure(recipient, reason) : null;
  }

  close(): void {
    this.#options.file?.close();
    this.#options.asked.close();
  }

  /** Null if no list says anything about it. */
  #isListed(recipient: string): boolean | 'unsure' | null {
    if (!this.#options.relay.isOurs(recipient)) return null;
    // Every domain has a postmaster (RFC 5321, 4.5.1).
    if (/^postmaster@/i.test(recipient)) return true;
    const answers = [this.#list.has(recipient), this.#options.file?.has(recipient) ?? null];
    return [true, 'unsure' as const, false].find((one) => answers.includes(one)) ?? null;
  }
}

/** The texts are those of Postfix, which programs look for in logs. */
function unknown(recipient: string, why: string, code = '5.1.1'): SmtpReply {
  return new SmtpReply(550, `${code} <${recipient}>: Recipient address rejected: ${why}`);
}

function unsure(recipient: string, why: string): SmtpReply {
  const text = `4.1.1 <${recipient}>: Recipient address rejected: unverified address: ${why}`;
  return new SmtpReply(450, text);
}
