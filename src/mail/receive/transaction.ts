// One message of a session, from MAIL to the end of its data: the checks of its sender and
// recipients, its aliases, and its charges to the rate limits.

import type { SMTPServerAddress, SMTPServerEnvelope } from 'smtp-server';
import { canonicalIp } from '../../base/addresses/ip-address.js';
import { assert } from '../../base/assert.js';
import { InvalidValue } from '../../config/problem.js';
import { returnPathOf } from '../address/return-path.js';
import { localDomainsOf, qualified } from '../address/table-lookup.js';
import { dsnRequestOf } from '../message/dsn.js';
import { KeyRefusalError, type SubmissionKey } from '../queue/idempotency-keys.js';
import type { MailConfig } from '../settings/settings.js';
import { SmtpReply, SuppressedReply } from '../smtp-reply.js';
import type { ClientIdentity, GivenRecipient } from './admission.js';
import { AliasedEnvelope } from './aliased-envelope.js';
import { TransactionCharges } from './charges.js';
import { type ClientLink, isText, senderOf } from './client-link.js';
import { EARLY_CHECKS_MAX, type EarlyCheck } from './early-check.js';
import { IncomingReport, ONLY_READ } from './incoming-report.js';
import {
  type AcceptedMessage,
  type MessageData,
  type MessageOrigin,
  QUEUE_UNAVAILABLE,
  receiveMessage,
  skipMessage,
} from './intake.js';
import type { ProxiedSession } from './proxied-session.js';
import type { Reception } from './reception.js';

/** What a transaction needs from its session. */
export interface TransactionOwner {
  readonly link: ClientLink;
  readonly proxied: ProxiedSession | null;
  readonly isClosed: boolean;
  /** Null unless the session's login has since been disabled or changed. */
  refuseRevoked(): SmtpReply | null;
}

const NO_REFUSAL = Promise.resolve(null);
const SEND_SEPARATELY = new SmtpReply(
  452,
  '4.5.3 Too many recipients, a return address needs a transaction of its own',
);

export class InboundTransaction {
  readonly #reception: Reception;
  readonly #session: TransactionOwner;
  readonly envelope: SMTPServerEnvelope;
  readonly #aliased: AliasedEnvelope;
  readonly #charges = new TransactionCharges();
  /** The sender before it was qualified, because rewrite rules tell the two apart. */
  #givenSender = '';
  /** The checks of pipelined recipients, in the order of their commands. */
  #earlyChecks: EarlyCheck[] = [];
  /** Null unless a recipient is in a return domain. */
  #report: IncomingReport | null = null;
  /** The reason for each suppressed recipient that was accepted. */
  #skipped: Map<string, string> | undefined;

  constructor(reception: Reception, session: TransactionOwner) {
    this.#reception = reception;
    this.#session = session;
    this.envelope = session.link.envelope;
    this.#aliased = new AliasedEnvelope(this.envelope);
  }

  get #identity(): ClientIdentity {
    const { address, user } = this.#session.link;
    return { client: address, user };
  }

  async checkSender(sender: SMTPServerAddress): Promise<SmtpReply | null> {
    const { calls, admission } = this.#reception.options;
    const isReplayed = this.#session.proxied?.takeReplayed();
    // If the store is down, refuse the message before the client sends its data.
    if (!(await calls.isAvailable())) return QUEUE_UNAVAILABLE;
    this.#givenSender = sender.address;
    if (sender.address !== '') sender.address = this.#qualify(sender.address);
    if (isReplayed) return null;
    const identity = this.#identity;
    if (admission.isOwn(identity)) await this.#reception.options.lists.ensureLoaded();
    const { lists, capacity } = this.#reception.options;
    const refusal =
      this.#session.refuseRevoked() ??
      lists.logins.refuseSender(identity.user, sender.address) ??
      capacity.refuse(identity.user, sender.address);
    if (refusal !== null) return refusal;
    const verdict = admission.sender(identity, sender.address, this.#charges);
    this.#checkPipelined(sender.address, [], verdict);
    return verdict;
  }

  async checkRecipient(recipient: SMTPServerAddress): Promise<SmtpReply | null> {
    const early = this.#takeEarlyCheck(recipient.address);
    const refusal = await this.#admitRecipient(recipient, early);
    early?.release();
    return refusal;
  }

  async #admitRecipient(
    address: SMTPServerAddress,
    early: EarlyCheck | undefined,
  ): Promise<SmtpReply | null> {
    const { config, calls, admission, capacity, returnAddresses, log } = this.#reception.options;
    const count = this.envelope.rcptTo.length;
    if (count >= config.maxRecipients) {
      const text = `4.5.3 Too many recipients, at most ${config.maxRecipients} in one message`;
      return new SmtpReply(452, text);
    }
    if (!isText(address.address)) return new SmtpReply(501, '5.1.3 The address is not UTF-8');
    const full = this.#qualify(address.address);
    const recipient = this.#resolveRecipient(address.address);
    if (recipient instanceof InvalidValue) {
      log.error('Alias expansion failed', { to: full, reason: recipient.what });
      return new SmtpReply(451, '4.3.5 The alias cannot be expanded');
    }
    const { targets, isPublic } = recipient;
    const tooMany = this.#aliased.refusal(targets?.length ?? 1);
    if (tooMany !== null) return tooMany;
    const from = senderOf(this.envelope);
    const isReturned = returnAddresses.has(full);
    const isReport = isReturned && from === '';
    const isOnlyRead = isReturned && targets === null && !isPublic && this.#isOnlyRead(recipient);
    const refusal =
      this.#session.proxied?.takeReplayed() || isOnlyRead
        ? null
        : await admission.recipient(
            this.#identity,
            from,
            recipient,
            this.#charges,
            () => capacity.refuseRecipient(this.#identity.user, from, targets?.[0] ?? full),
            early,
          );
    if (refusal instanceof SuppressedReply && this.#session.link.skipsSuppressed) {
      address.address = full;
      this.#skipped ??= new Map();
      this.#skipped.set(full, refusal.message);
      return null;
    }
    // A report is read even if it cannot be forwarded, as when the sender has no mailbox.
    if (refusal !== null && !(isReport && refusal.responseCode >= 500)) return refusal;
    // The one reply to the data could not refuse the return address and accept this recipient.
    if (this.#report?.isRequired && !isOnlyRead) return SEND_SEPARATELY;
    // The store went down after MAIL. Once a recipient is accepted, the client sends its data.
    if (count === 0 && !(await calls.isAvailable())) {
      this.#charges.refundAll();
      return QUEUE_UNAVAILABLE;
    }
    address.address = full;
    if (isReturned) {
      const client = canonicalIp(this.#identity.client);
      this.#report ??= new IncomingReport(this.#reception.options, { from, to: full, client });
      this.#report.setForwarded(full, refusal === null && !isOnlyRead);
    }
    if (targets !== null && refusal === null) this.#aliased.add(address, targets);
    return null;
  }

  /** Whether a return address is accepted although no message will be queued for it. */
  #isOnlyRead({ to }: GivenRecipient): boolean {
    const { returnAddresses } = this.#reception.options;
    const { client, user } = this.#identity;
    if (senderOf(this.envelope) === '')
      return !returnAddresses.mayForward(client, user, this.#qualify(to));
    // Sender verification probes and some reports have a sender, but no ordinary recipient.
    const isAlone = this.envelope.rcptTo.length === 0 || this.#report?.isRequired === true;
    return isAlone && returnAddresses.takesOnlyReports(client, user, to);
  }

  #resolveRecipient(given: string): GivenRecipient | InvalidValue {
    const { admission, aliases, returnAddresses } = this.#reception.options;
    const isRole = returnAddresses.isRole(given);
    const targets = isRole || admission.isOwn(this.#identity) ? aliases.targetsOf(given) : null;
    if (targets instanceof InvalidValue) return targets;
    // RFC 5321 section 4.5.1: everybody may write to the postmaster of this node.
    const to = given.toLowerCase() === 'postmaster' ? given : this.#qualify(given);
    const isPublic = isRole && (targets !== null || returnAddresses.hasMailboxRoute(to));
    return { given, to, targets, isPublic };
  }

  /** Appends the default domain, which scripts and devices often omit. */
  #qualify(address: string): string {
    return qualified(address, localDomainsOf(this.#reception.options.config).defaultDomain);
  }

  /** The early check of the current RCPT command, which the caller must release. */
  #takeEarlyCheck(given: string): EarlyCheck | undefined {
    if (this.#earlyChecks.length === 0) {
      this.#checkPipelined(senderOf(this.envelope), [given], NO_REFUSAL);
    }
    if (this.#earlyChecks[0]?.given === given) return this.#earlyChecks.shift();
    this.releaseEarlyChecks();
    return undefined;
  }

  /** Starts the store calls for `current` and for the RCPT commands that directly follow. */
  #checkPipelined(
    from: string,
    current: readonly string[],
    senderRefusal: Promise<SmtpReply | null>,
  ): void {
    const { config, admission, capacity } = this.#reception.options;
    const session = this.#session;
    if (!gainsFromEarlyChecks(config) || session.isClosed) return;
    // In a full queue, each refusal changes what the next recipient is charged.
    if (capacity.use.refusal !== '') return;
    const room = Math.min(EARLY_CHECKS_MAX, config.maxRecipients - this.envelope.rcptTo.length);
    const recipients: GivenRecipient[] = [];
    let targetCount = 0;
    const add = (given: string): boolean => {
      if (recipients.length >= room || !isText(given)) return false;
      const recipient = this.#resolveRecipient(given);
      if (recipient instanceof InvalidValue) return false;
      targetCount += recipient.targets?.length ?? 1;
      if (this.#aliased.refusal(targetCount) !== null) return false;
      recipients.push(recipient);
      return true;
    };
    if (!current.every(add)) return;
    for (const given of session.link.pipelinedRecipients()) if (!add(given)) break;
    if (recipients.length === current.length) return;
    assert(this.#earlyChecks.length === 0, 'an early check is used or refunded, never dropped');
    this.#earlyChecks = admission.checkEarly(this.#identity, from, recipients, senderRefusal);
  }

  /** Refunds the charges of pipelined recipients whose commands will not run. */
  releaseEarlyChecks(): void {
    for (const check of this.#earlyChecks) check.release();
    this.#earlyChecks.length = 0;
  }

  /** Refunds all charges, for a message that the client will have to submit again as a whole. */
  cancel(): void {
    this.releaseEarlyChecks();
    this.#charges.refundAll();
  }

  /**
   * Queues the message. Resolves with null for a report that is only read. Rejects with the
   * refusal, or with the error of a lost connection.
   */
  async receive(data: MessageData, key?: SubmissionKey): Promise<AcceptedMessage | null> {
    const { intake, admission } = this.#reception.options;
    const session = this.#session;
    this.releaseEarlyChecks();
    const origin = { ...this.#messageOrigin(), key };
    const admit = async (sizeBytes: number): Promise<SmtpReply | null> =>
      session.refuseRevoked() ??
      // After a failover, the previous node may already have charged this message.
      (session.proxied?.isMoved(session.link.transactionNumber)
        ? null
        : admission.data(this.#identity, origin.envelope.from, sizeBytes, this.#charges));
    try {
      const report = this.#report;
      if (report === null) return this.#settle(await receiveMessage(intake, data, origin, admit));
      const admitAndRead = async (sizeBytes: number): Promise<SmtpReply | null> =>
        (await admit(sizeBytes)) ?? report.read(origin);
      if (origin.envelope.to.length > 0)
        return await receiveMessage(intake, report.watch(data), origin, admitAndRead);
      const refusal = await admitAndRead(await skipMessage(intake, report.watch(data)));
      if (refusal !== null) throw refusal;
      return null;
    } catch (error) {
      if (error === ONLY_READ) return null;
      if (error === QUEUE_UNAVAILABLE || error instanceof KeyRefusalError)
        this.#charges.refundAll();
      throw error;
    }
  }

  /** The first message with the key has paid for its repeats. */
  #settle(message: AcceptedMessage): AcceptedMessage {
    if (message.isRepeat) this.#charges.refundAll();
    return message;
  }

  #messageOrigin(): MessageOrigin {
    const { config, admission, lists } = this.#reception.options;
    const { link, proxied } = this.#session;
    const { user } = link;
    const expanded = this.#aliased.expand();
    const from = senderOf(this.envelope);
    const isOwn = admission.isOwn(this.#identity);
    const submission = { user, sender: from, protocol: link.protocol };
    return {
      envelope: {
        from,
        to: expanded.rcptTo
          .map((one) => one.address)
          .filter((to) => !this.#skipped?.has(to) && (this.#report?.isForwardedTo(to) ?? true)),
        eightBit: expanded.bodyType === '8bitmime',
        smtpUtf8: expanded.smtpUtf8 === true,
        dsn: dsnRequestOf(expanded),
        ...this.#aliased.originals(expanded),
      },
      node: config.nodeId,
      clientIp: canonicalIp(link.address),
      clientName: link.name,
      helo: link.helo,
      user,
      tags: link.tags,
      skipped: this.#skipped,
      // A program's own onMailFrom may have replaced the sender since.
      givenSender: this.#qualify(this.#givenSender) === from ? this.#givenSender : from,
      protocol: link.protocol,
      isOwn,
      returnPath: isOwn ? returnPathOf(config, submission) : undefined,
      refuseAuthors: (authors, agents) =>
        lists.logins.refuseAuthors(user, authors) ??
        lists.logins.refuseAgents(user, agents, lists.dkim),
      ...(proxied !== null && { once: proxied.messageKey(link.transactionNumber) }),
    };
  }
}

/** A leaky bucket would refuse simultaneous charges that it only delays when they take turns. */
function gainsFromEarlyChecks({ limits, suppressionsEnabled, greylistMs }: MailConfig): boolean {
  const counting = limits.filter(({ of }) => of === 'recipients');
  if (counting.some(({ algorithm }) => algorithm === 'leaky-bucket')) return false;
  return counting.length > 0 || suppressionsEnabled || greylistMs > 0;
}
