// Access checks for each SMTP stage: allow and deny lists, relay rules, DNSBLs, greylisting and
// rate limits. Each check returns a rejection or null, after any delay that a leaky bucket imposes.

import { canonicalIp } from '../../base/addresses/ip-address.js';
import { reasonOf } from '../../base/errors.js';
import type { Logger } from '../../observe/logger.js';
import type { Clock } from '../../platform/time/clock.js';
import { pause } from '../../platform/time/deadline.js';
import type { RelayPolicy } from '../access/relay-policy.js';
import { AccessList, type AccessListEntry } from '../address/access-list.js';
import { Balancers } from '../address/balancers.js';
import { clientGroupsOf } from '../address/client-groups.js';
import { domainOf } from '../address/domains.js';
import type { Dnsbls } from '../filter/dnsbl.js';
import type { Greylist } from '../limits/greylist.js';
import type { Counted } from '../limits/limit.js';
import type { RateLimits, Receipt, Taken, TakeOptions } from '../limits/limits.js';
import type { Caller } from '../limits/uses.js';
import type { MergedLogins } from '../lists/merged-logins.js';
import type { SuppressionGuard } from '../lists/suppression-guard.js';
import type { KnownRecipients } from '../recipients/known-recipients.js';
import { SmtpReply } from '../smtp-reply.js';
import type { ConnectionCharge, TransactionCharges } from './charges.js';
import type { ClientNames } from './client-names.js';
import { EarlyCheck } from './early-check.js';
import { DISABLED_LOGIN, PendingLogins, WRONG_PASSWORD } from './pending-logins.js';
import type { ProxiedClient } from './proxied-session.js';

export interface ClientIdentity {
  readonly client: string;
  /** Empty without login. */
  readonly user: string;
}

export interface GivenRecipient {
  /** The address as the client gave it. */
  readonly given: string;
  /** The address to check: with the default domain, except for this node's postmaster. */
  readonly to: string;
  /** The mailboxes of an alias; null for any other address. */
  readonly targets: readonly string[] | null;
  /** Everybody may write to it: it is postmaster@ or abuse@ of a return domain, with a mailbox. */
  readonly isPublic: boolean;
}

export interface AdmissionOptions {
  readonly allow: readonly AccessListEntry[];
  readonly deny: readonly AccessListEntry[];
  /** Addresses of load balancers that use the PROXY protocol. */
  readonly proxyFrom: readonly string[];
  readonly limits: RateLimits;
  readonly relay: RelayPolicy;
  readonly recipients: KnownRecipients;
  readonly dnsLists: Dnsbls;
  readonly greylist: Greylist;
  readonly names: ClientNames;
  readonly users: MergedLogins;
  readonly suppressions: SuppressionGuard | null;
  readonly clock: Clock;
  readonly log: Logger;
}

const UNKNOWN_USER = '(unknown)';
const CONNECTION_EVENTS: readonly Counted[] = ['connections', 'open-connections'];

/**
 * A proxied session has several links to nodes, one after another. They share the name of the
 * connection's charge, so that a login on any of them can release it. Each has its own lease.
 */
function chargeNamesOf({ session, connection }: ProxiedClient): TakeOptions {
  return {
    nameOf: (of) => (of === 'connections' ? session : `${session}.${connection}`),
    isNew: connection === 0,
  };
}

export class ClientAdmission {
  readonly #options: AdmissionOptions;
  readonly #allowlist: AccessList;
  readonly #denylist: AccessList;
  readonly #balancers: Balancers;
  readonly #loginsByClient = new Map<string, PendingLogins>();

  constructor(options: AdmissionOptions) {
    this.#options = options;
    this.#allowlist = new AccessList(options.allow);
    this.#denylist = new AccessList(options.deny);
    this.#balancers = new Balancers(options.proxyFrom);
  }

  /**
   * The caller must release `charge`. `isCounted` marks a load balancer's health check, or a
   * proxied session that was admitted before its STARTTLS or failover.
   */
  async connect(
    charge: ConnectionCharge,
    client: string,
    isCounted: boolean,
    proxied?: ProxiedClient,
  ): Promise<SmtpReply | null> {
    const options = proxied === undefined ? {} : chargeNamesOf(proxied);
    if (isCounted) {
      const wasCharged = proxied !== undefined && proxied.connection > 0;
      const taken = wasCharged && !this.#isExempt({ client }) ? CONNECTION_EVENTS : [];
      charge.hold(Promise.resolve(this.#options.limits.takeOver(taken, { client }, options)));
      return null;
    }
    if (this.#denylist.hasClient(client) && !this.#allowlist.hasClient(client)) {
      return new SmtpReply(554, `5.7.1 ${canonicalIp(client)} may not send mail here`);
    }
    const taken = this.#charge(CONNECTION_EVENTS, { client }, 1, options);
    charge.hold(taken);
    const receipt = await taken;
    // A connection that closes before its greeting is a health check, and does not count.
    if (charge.isReleased) void receipt.refund(0);
    return this.#applyReceipt(receipt);
  }

  /** True if the client may relay and have its mail signed for our domains. */
  isOwn({ client, user }: ClientIdentity): boolean {
    return this.#options.relay.isOwn(client, user);
  }

  /** True if the operator has listed the address, so that it never gives way on a full node. */
  isTrusted(client: string): boolean {
    return this.isOwn({ client, user: '' }) || this.#isExempt({ client });
  }

  /** The configured spelling of a login name, which login() expects. */
  resolveUser(name: string): string {
    return this.#options.users.resolve(name);
  }

  /** The name of a failed login for the log. An unknown name may be a misplaced password. */
  loggedUser(name: string): string {
    return this.#options.users.has(name) ? name : UNKNOWN_USER;
  }

  /**
   * Runs `check` within the limit of failed logins. Resolves with the user or the refusal.
   * `isCustom`: a program's `onAuth` decides, and has users that the node does not know.
   */
  async login(
    client: string,
    name: string,
    password: string,
    check: () => Promise<string | SmtpReply>,
    isCustom = false,
  ): Promise<string | SmtpReply> {
    const { users } = this.#options;
    const unavailable = users.refuseLogin(name);
    if (unavailable !== null) return unavailable;
    // A device that repeats an outdated password makes one guess.
    const guess = users.fingerprint(name, password);
    // A limit by user puts the name into the store and the log, so an unknown one gets a digest.
    const user = isCustom || users.has(name) ? name : users.fingerprint(name, '');
    const charge = (): Promise<Receipt> =>
      this.#charge(['failed-logins'], { client, user }, 1, { nameOf: () => guess });
    return this.#withLoginsOf(client, (logins) => logins.attempt(guess, charge, check));
  }

  /** Null if the password is correct. Call it only from the `check` of login(). */
  async checkPassword(client: string, name: string, password: string): Promise<SmtpReply | null> {
    const { users, log } = this.#options;
    const verdict = await this.#withLoginsOf(client, ({ hashing }) =>
      hashing(() => users.check(name, password, client)),
    ).catch((error: unknown) => {
      log.error('Password verification failed', {
        user: this.loggedUser(name),
        reason: reasonOf(error),
      });
      return null;
    });
    if (verdict === null)
      return new SmtpReply(454, '4.7.0 Too many concurrent logins, try again later');
    return { correct: null, wrong: WRONG_PASSWORD, disabled: DISABLED_LOGIN }[verdict];
  }

  /** The addresses of an IPv6 network share a limit, so their logins must wait for each other. */
  async #withLoginsOf<T>(address: string, work: (logins: PendingLogins) => Promise<T>): Promise<T> {
    const { client } = clientGroupsOf(address);
    const logins = this.#loginsByClient.getOrInsertComputed(client, () => new PendingLogins());
    logins.callers += 1;
    try {
      return await work(logins);
    } finally {
      logins.callers -= 1;
      if (logins.callers === 0) this.#loginsByClient.delete(client);
    }
  }

  async sender(
    visitor: ClientIdentity,
    sender: string,
    charges: TransactionCharges,
  ): Promise<SmtpReply | null> {
    const senderDomain = domainOf(sender);
    if (this.#denylist.hasDomain(senderDomain) && !this.#isAllowed(visitor.client, senderDomain)) {
      return new SmtpReply(550, `5.7.1 Mail from ${senderDomain} is not accepted`);
    }
    const foreign = this.#options.relay.senderRefusal(visitor.client, visitor.user, sender);
    if (foreign !== null) return foreign;
    const receipt = await this.#charge(['messages'], { ...visitor, senderDomain });
    charges.begin(receipt);
    return this.#applyReceipt(receipt);
  }

  /**
   * Starts the checks of several recipients at once. Their charges reach the store in order, after
   * every other check has finished, so a refused recipient or sender never uses quota.
   */
  checkEarly(
    visitor: ClientIdentity,
    from: string,
    recipients: readonly GivenRecipient[],
    senderRefusal: Promise<SmtpReply | null>,
  ): EarlyCheck[] {
    // Greylisting records each attempt, so it has to wait for the verdict on the sender.
    const mayScreen = this.isOwn(visitor) ? Promise.resolve(null) : senderRefusal;
    const screenings = recipients.map(
      async (recipient) => (await mayScreen) ?? this.#screen(visitor, from, recipient),
    );
    const verdicts = Promise.all([senderRefusal, Promise.all(screenings)]);
    return recipients.map(({ given, to }, at) => {
      const charge = verdicts.then(([refusal, refusals]) =>
        (refusal ?? refusals[at]) === null ? this.#chargeRecipient(visitor, from, to) : null,
      );
      return new EarlyCheck(given, screenings[at]!, charge);
    });
  }

  async recipient(
    visitor: ClientIdentity,
    from: string,
    recipient: GivenRecipient,
    charges: TransactionCharges,
    refuseIfFull: () => Promise<SmtpReply | null>,
    early?: EarlyCheck,
  ): Promise<SmtpReply | null> {
    const { to, isPublic } = recipient;
    const screened = await (early?.screening ?? this.#screen(visitor, from, recipient));
    if (screened !== null) return screened;
    const full = await refuseIfFull();
    if (full !== null) {
      await charges.refundMessage();
      return full;
    }
    if (charges.isMessageRefunded) {
      const overLimit = await this.#chargeTransaction(charges, 'messages', {
        ...visitor,
        senderDomain: domainOf(from),
      });
      if (overLimit !== null) return overLimit;
    }
    charges.confirmMessage();
    const receipt = (await early?.takeCharge()) ?? (await this.#chargeRecipient(visitor, from, to));
    const refusal = await this.#addToTransaction(charges, receipt);
    return (
      refusal ?? (this.isOwn(visitor) || isPublic ? null : this.#options.recipients.unverified(to))
    );
  }

  /** The checks of a recipient that do not depend on the other recipients. */
  async #screen(
    visitor: ClientIdentity,
    from: string,
    { to, targets, isPublic }: GivenRecipient,
  ): Promise<SmtpReply | null> {
    const { relay, recipients, dnsLists } = this.#options;
    const { client, user } = visitor;
    const denied =
      relay.refusal(client, user, to) ?? (targets === null ? recipients.unlisted(to) : null);
    if (denied !== null && !isPublic) return denied;
    if (this.isOwn(visitor)) return this.#suppression(to, targets, user);
    if (this.#isAllowed(client, domainOf(from))) return null;
    return (await dnsLists.refusal(client)) ?? this.#checkGreylist(client, from, to);
  }

  #chargeRecipient(visitor: ClientIdentity, from: string, to: string): Promise<Receipt> {
    const caller = { ...visitor, senderDomain: domainOf(from), recipientDomain: domainOf(to) };
    return this.#charge(['recipients'], caller);
  }

  /** An alias is refused only if all its targets are suppressed. None is dropped silently. */
  async #suppression(
    to: string,
    targets: readonly string[] | null,
    user: string,
  ): Promise<SmtpReply | null> {
    let refusal: SmtpReply | null = null;
    for (const mailbox of targets ?? [to]) {
      refusal = (await this.#options.suppressions?.refusal(mailbox, user, mailbox !== to)) ?? null;
      if (refusal === null) break;
    }
    return refusal;
  }

  data(
    visitor: ClientIdentity,
    from: string,
    bytes: number,
    charges: TransactionCharges,
  ): Promise<SmtpReply | null> {
    const caller = { ...visitor, senderDomain: domainOf(from) };
    return this.#chargeTransaction(charges, 'bytes', caller, bytes);
  }

  async #chargeTransaction(
    charges: TransactionCharges,
    of: Counted,
    caller: Caller,
    amount = 1,
  ): Promise<SmtpReply | null> {
    return this.#addToTransaction(charges, await this.#charge([of], caller, amount));
  }

  #addToTransaction(charges: TransactionCharges, receipt: Receipt): Promise<SmtpReply | null> {
    charges.add(receipt);
    return this.#applyReceipt(receipt);
  }

  async #checkGreylist(
    client: string,
    sender: string,
    recipient: string,
  ): Promise<SmtpReply | null> {
    const { greylist, names, log } = this.#options;
    if (!greylist.isEnabled) return null;
    try {
      const clientName = await names.nameOf(client);
      return await greylist.refusal({ client, clientName, sender, recipient });
    } catch (error) {
      // Fail open: without the store, the message is deferred at DATA anyway.
      log.debug('Greylist check failed', { client, reason: reasonOf(error) });
      return null;
    }
  }

  async #applyReceipt({ refusal, pauseMs }: Taken): Promise<SmtpReply | null> {
    if (pauseMs > 0) await pause(this.#options.clock, pauseMs);
    return refusal;
  }

  #charge(
    of: readonly Counted[],
    caller: Caller,
    amount = 1,
    options: TakeOptions = {},
  ): Promise<Receipt> {
    return this.#options.limits.take(this.#isExempt(caller) ? [] : of, caller, amount, options);
  }

  #isExempt({ client, senderDomain = '' }: Caller): boolean {
    // A connection from the address of a proxy is a health check of the proxy.
    return this.#balancers.isListedHost(client) || this.#isAllowed(client, senderDomain);
  }

  #isAllowed(client: string, senderDomain: string): boolean {
    return this.#allowlist.hasClient(client) || this.#allowlist.hasDomain(senderDomain);
  }
}
