// One message of a request, as the commands of an SMTP transaction. Unlike SMTP, a response has no
// room for a single recipient. A suppressed one is skipped, and other refusals stop the message.

import type { SMTPServerAddress } from 'smtp-server';
import { isAscii } from '../address/domains.js';
import { localPartOf, mailboxKey } from '../address/table-lookup.js';
import type { SubmissionKey } from '../queue/idempotency-keys.js';
import type { InboundSession } from '../receive/inbound-session.js';
import type { IntakeOptions } from '../receive/intake.js';
import { SmtpReply } from '../smtp-reply.js';
import { newEnvelope } from './client.js';
import { composeMessage } from './compose.js';
import type { Email } from './email.js';
import { errorOfReply, type SendingError } from './errors.js';

const RECIPIENT_FIELDS = ['to', 'cc', 'bcc'] as const;
/** For a report whose only recipient is the node itself. */
const NO_ID = '0'.repeat(22);
/** An application reads events, not delay warnings. Later servers get this request too. */
const NO_WARNING = { notify: ['FAILURE'] };

export class ApiTransaction {
  readonly #email: Email;
  readonly #session: InboundSession;
  /** The recipients whose RCPT is still to come, each with its place in the request. */
  readonly #pending: { readonly field: string; readonly address: string }[];

  constructor(login: InboundSession, email: Email) {
    const { from, to, cc, bcc, reply_to: replyTo } = email;
    const all = [from, ...to, ...cc, ...bcc, ...replyTo];
    const needsUtf8 = all.some(({ address }) => !isAscii(localPartOf(address)));
    this.#email = email;
    this.#pending = distinctRecipients(email);
    this.#session = login.branch({
      ...login.link,
      envelope: newEnvelope(needsUtf8),
      skipsSuppressed: true,
      allRecipients: this.#pending.map(({ address }) => address),
      tags: email.tags,
      pipelinedRecipients: () => this.#pending.values().map(({ address }) => address),
    });
  }

  /** MAIL and RCPT. Resolves with null if send() or cancel() is to follow. */
  async open(): Promise<SendingError | null> {
    const session = this.#session;
    const { envelope } = session.link;
    const sender: SMTPServerAddress = { address: this.#email.from.address, args: false };
    const refused = await session.mail(sender);
    if (refused !== null) return this.#fail(refused, 'from');
    envelope.mailFrom = sender;
    for (let next = this.#pending.shift(); next !== undefined; next = this.#pending.shift()) {
      const recipient: SMTPServerAddress = { address: next.address, args: false, dsn: NO_WARNING };
      const refusal = await session.rcpt(recipient);
      if (refusal !== null) return this.#fail(refusal, `${next.field} (${next.address})`);
      envelope.rcptTo.push(recipient);
    }
    return null;
  }

  /** DATA. Resolves with the queue ID, or with NO_ID. */
  async send(
    intake: IntakeOptions,
    key: SubmissionKey | undefined,
  ): Promise<string | SendingError> {
    const id = await this.#session.submit(composeMessage(this.#email, intake.entropy), key);
    if (!(id instanceof SmtpReply)) return id ?? NO_ID;
    // As in SMTP, a message that the filter rejects has used its quota.
    return id.responseCode < 500 ? this.#fail(id, '') : errorOfReply(id);
  }

  cancel(): void {
    this.#session.cancel();
  }

  #fail(reply: SmtpReply, field: string): SendingError {
    this.cancel();
    return errorOfReply(reply, field);
  }
}

function distinctRecipients(email: Email) {
  const byMailbox = new Map<string, { field: string; address: string }>();
  for (const name of RECIPIENT_FIELDS) {
    for (const [index, { address }] of email[name].entries()) {
      byMailbox.getOrInsert(mailboxKey(address), { field: `${name}.${index}`, address });
    }
  }
  return [...byMailbox.values()];
}
