// One SMTP client, from its connection to its disconnect. Each command is a method that resolves
// with its result or its refusal. The session holds the login and the connection's charge, and
// leaves the checks of a message to its transaction.

import type { SMTPServerAddress } from 'smtp-server';
import { canonicalIp } from '../../base/addresses/ip-address.js';
import { AssertionError, assert } from '../../base/assert.js';
import { reasonOf } from '../../base/errors.js';
import { passwordDigest } from '../lists/login-record.js';
import type { LoginProof } from '../lists/merged-logins.js';
import { acceptedEvents, filterEvents, skippedEvents } from '../queue/entry-events.js';
import type { SubmissionKey } from '../queue/idempotency-keys.js';
import { isSubmission } from '../settings/ports.js';
import { SmtpReply } from '../smtp-reply.js';
import { logAccepted, logDropped, logFailedLogin, logHeld } from '../telemetry/mail-log.js';
import { ConnectionCharge } from './charges.js';
import { type ClientLink, isText } from './client-link.js';
import type { AcceptedMessage, MessageData } from './intake.js';
import { type NamedLogin, type ProxiedClient, ProxiedSession } from './proxied-session.js';
import type { Reception } from './reception.js';
import { loggedClient, RefusalLog, type RefusedCommand } from './refusal-log.js';
import type { SessionListing } from './sessions.js';
import { answerProbe, probeTokenIn, UNKNOWN_TEST } from './test-probe.js';
import { InboundTransaction, type TransactionOwner } from './transaction.js';

const AUTH_FAILURES_MAX = 3;
const TOO_MANY_LOGINS = new SmtpReply(421, '4.7.0 Too many failed logins');
export const STOPPING_REPLY = new SmtpReply(421, '4.3.2 This server is stopping');
/** The queue cannot keep that promise, since a next hop may lack TLS (RFC 8689). */
const NO_REQUIRETLS = new SmtpReply(555, '5.5.4 REQUIRETLS is not supported');

/** Checks a password against the node's logins. Resolves with the user or the refusal. */
export type PasswordCheck = (username: string, password: string) => Promise<string | SmtpReply>;

/** A program's own check of a login. Resolves with its user, its refusal, or null for our check. */
export type CustomLogin = (ours: PasswordCheck) => Promise<string | SmtpReply | null>;

/** Thrown at the end of a message's data, so that this message is received in its place. */
export class MessageReplacedError extends Error {
  readonly data: MessageData;

  constructor(data: MessageData) {
    super('the program has replaced the message');
    this.data = data;
  }
}

export class InboundSession implements TransactionOwner {
  readonly #reception: Reception;
  readonly link: ClientLink;
  readonly #refusals: RefusalLog;
  readonly #charge = new ConnectionCharge();
  #proxied: ProxiedSession | null = null;
  /** The entry in the cluster's list of sessions; null until the client is admitted. */
  #listing: SessionListing | null = null;
  /** The latest transaction. It is over once the link has another envelope. */
  #transaction: InboundTransaction | null = null;
  #loginProof: LoginProof | undefined;
  #authFailures = 0;
  /** Each session may try one token of `smtp test`, since probes are not rate limited. */
  #hasProbed = false;
  /** True from a refusal by this session until the link reports that it has sent the refusal. */
  #isRefusalLogged = false;
  #isClosed = false;

  /** The caller must close() the session, even if connect() refuses the client. */
  constructor(reception: Reception, link: ClientLink) {
    this.#reception = reception;
    this.link = link;
    this.#refusals = new RefusalLog(reception, link);
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  /** Null unless the client is connected to helios-proxy. */
  get proxied(): ProxiedSession | null {
    return this.#proxied;
  }

  /** True between transactions, or if a proxy can replay the transaction on another node. */
  get canDisconnect(): boolean {
    if (!this.link.envelope.mailFrom) return true;
    return this.#proxied !== null && this.#listing?.state.state !== 'data';
  }

  /** What helios-proxy carries to the next node. Null unless the user has a name. */
  get namedLogin(): NamedLogin | null {
    const { user } = this.link;
    return user === '' ? null : { user, account: this.#loginProof?.user ?? '' };
  }

  /** Marks the client as one of helios-proxy, and continues its login. Call it before connect(). */
  useProxy(client: ProxiedClient): void {
    assert(this.#proxied === null && this.#listing === null, 'a proxy introduces its client first');
    this.#proxied = new ProxiedSession(client);
    const { user, account, loginAt } = client;
    if (user === '') return;
    this.link.user = user;
    if (account !== '') this.#loginProof = { by: 'proxy', user: account, at: loginAt };
  }

  /** Resolves with null if the client is to be greeted. */
  async connect(): Promise<SmtpReply | null> {
    const { metrics, admission } = this.#reception.options;
    const { link } = this;
    const proxied = this.#proxied?.client;
    if (proxied?.isCheck) return null;
    if (this.#reception.draining) {
      metrics.connections.inc();
      return this.#refuse('CONNECT', STOPPING_REPLY);
    }
    const isCounted = proxied?.isCounted === true || link.isBalancers;
    const refusal = await admission.connect(this.#charge, link.address, isCounted, proxied);
    // close() has already run, so nothing would ever remove this session from the registry.
    if (this.#isClosed) return refusal;
    metrics.connections.inc();
    if (refusal !== null) return this.#refuse('CONNECT', refusal);
    this.#listing ??= this.#register();
    return null;
  }

  #register(): SessionListing {
    assert(!this.#isClosed, 'a closed session is not listed');
    const { config, sessions, clock } = this.#reception.options;
    const { link } = this;
    return sessions.open(link.id, {
      node: config.nodeId,
      clientIp: canonicalIp(link.address),
      startedAt: clock.now(),
      helo: '',
      user: link.user,
      tls: link.isSecure,
      state: 'connected',
      mailFrom: '',
      recipients: 0,
      accepted: 0,
      rejected: 0,
    });
  }

  /** Resolves with the configured spelling of the user's name, or with the refusal. */
  async auth(
    method: string,
    username: string,
    password: string,
    customLogin?: CustomLogin,
  ): Promise<string | SmtpReply> {
    const { admission, lists, log } = this.#reception.options;
    const { link } = this;
    await lists.ensureLoaded();
    const user = admission.resolveUser(username);
    let proof: LoginProof | undefined;
    const checkPassword: PasswordCheck = async (typed, secret) => {
      const name = admission.resolveUser(typed);
      const refusal = await admission.checkPassword(link.address, name, secret);
      if (refusal === null) proof = { by: 'password', user: name, digest: passwordDigest(secret) };
      return refusal ?? name;
    };
    const check = async (): Promise<string | SmtpReply> =>
      (await customLogin?.(checkPassword)) ?? checkPassword(username, password);
    const isCustom = customLogin !== undefined;
    const login = await admission.login(link.address, user, password, check, isCustom);
    if (!(login instanceof SmtpReply)) {
      this.#loginProof = proof;
      this.#listing?.update({ user: login, tls: link.isSecure });
      this.#charge.noteLogin();
      return login;
    }
    logFailedLogin(log, {
      ...loggedClient(link),
      method,
      user: admission.loggedUser(user),
      reason: login.message,
    });
    this.#authFailures += 1;
    return this.#countRefusal(this.#authFailures >= AUTH_FAILURES_MAX ? TOO_MANY_LOGINS : login);
  }

  /**
   * A session for one message, which runs alongside others of this connection. It shares the login
   * and the listing, and needs neither connect() nor close().
   */
  branch(link: ClientLink): InboundSession {
    const session = new InboundSession(this.#reception, link);
    session.#loginProof = this.#loginProof;
    session.#listing = this.#listing;
    return session;
  }

  /** Gives up the transaction, and refunds its charges. */
  cancel(): void {
    this.#transaction?.cancel();
    this.#listing?.update({ state: 'connected', mailFrom: '', recipients: 0 });
  }

  refuseRevoked(): SmtpReply | null {
    return this.#reception.options.lists.logins.refuseSession(this.link.user, this.#loginProof);
  }

  /** Begins a transaction. Appends the default domain to `sender.address` if it has no domain. */
  async mail(sender: SMTPServerAddress): Promise<SmtpReply | null> {
    const { hiddenProxies } = this.#reception.options;
    const { link } = this;
    const transaction = this.#beginTransaction();
    // A program's own onAuth logs its users in without auth().
    if (link.user !== '') this.#charge.noteLogin();
    const token = probeTokenIn(sender.address);
    if (token !== null) return this.#answerProbe(token);
    const refusal = this.#refuseMail(sender) ?? (await transaction.checkSender(sender));
    if (refusal !== null) return this.#refuse('MAIL', refusal, sender.address);
    if (link.user === '' && this.#reception.mayRelay(link.address)) {
      hiddenProxies.note(link.address, link.helo);
    }
    this.#listing?.update({
      helo: link.helo,
      tls: link.isSecure,
      state: 'mail',
      mailFrom: sender.address,
      recipients: 0,
    });
    return null;
  }

  /** The checks of MAIL that need no store. */
  #refuseMail({ address, args }: SMTPServerAddress): SmtpReply | null {
    const { draining, options } = this.#reception;
    if (draining) return STOPPING_REPLY;
    if (!isText(address)) return new SmtpReply(501, '5.1.7 The address is not UTF-8');
    if (args && 'REQUIRETLS' in args) return NO_REQUIRETLS;
    const needsLogin =
      isSubmission(this.link.purpose) || this.#proxied?.isSubmission || options.config.authRequired;
    // smtp-server does not enforce a login while AUTH is hidden, as it is before STARTTLS.
    if (needsLogin && this.link.user === '') {
      return new SmtpReply(530, '5.7.0 Log in first, after STARTTLS');
    }
    return null;
  }

  async #answerProbe(token: string): Promise<SmtpReply> {
    const isFirst = !this.#hasProbed;
    this.#hasProbed = true;
    const reply = isFirst
      ? await answerProbe(this.#reception, token, this.link, this.#charge)
      : UNKNOWN_TEST;
    // A test is not logged as a rejection, so that fail2ban does not count it.
    this.#isRefusalLogged = true;
    return reply;
  }

  /** Appends the default domain to `recipient.address` if it is accepted and has no domain. */
  async rcpt(recipient: SMTPServerAddress): Promise<SmtpReply | null> {
    const count = this.link.envelope.rcptTo.length;
    const refusal = await this.#currentTransaction().checkRecipient(recipient);
    if (refusal !== null) return this.#refuse('RCPT', refusal, recipient.address);
    if (this.#listing !== null) this.#listing.state.recipients = count + 1;
    return null;
  }

  /** Resolves with the text of the 250 reply once the queue has stored the message. */
  async data(data: MessageData): Promise<string | SmtpReply> {
    const id = await this.submit(data);
    if (id instanceof SmtpReply) return id;
    return id === null ? '2.0.0 Ok: report received' : `2.0.0 Ok: queued as ${id}`;
  }

  /** Like data(), but resolves with the queue ID, or with null for a report that is only read. */
  async submit(data: MessageData, key?: SubmissionKey): Promise<string | null | SmtpReply> {
    const listing = this.#listing;
    this.#reception.options.metrics.received.inc();
    listing?.update({ state: 'data' });
    try {
      const message = await this.#receive(data, key);
      if (message === null) {
        this.#reception.options.metrics.accepted.inc();
        return null;
      }
      if (!message.isRepeat) await this.#recordAccepted(message);
      return message.id;
    } catch (error) {
      if (error instanceof AssertionError) throw error;
      if (listing !== null) listing.state.rejected += 1;
      if (error instanceof SmtpReply) return this.#refuse('DATA', error);
      // The client has disconnected and will not get this reply.
      return this.#countRefusal(new SmtpReply(451, `4.3.0 ${reasonOf(error)}`));
    } finally {
      listing?.update({ state: 'connected', mailFrom: '', recipients: 0 });
    }
  }

  async #receive(data: MessageData, key?: SubmissionKey): Promise<AcceptedMessage | null> {
    try {
      return await this.#currentTransaction().receive(data, key);
    } catch (error) {
      if (error instanceof MessageReplacedError) return this.#receive(error.data);
      throw error;
    }
  }

  async #recordAccepted({ id, facts, isDropped, isHeld }: AcceptedMessage): Promise<void> {
    const { metrics, capacity, history, log } = this.#reception.options;
    assert(!(isDropped && isHeld), 'a discarded message is not in quarantine');
    metrics.accepted.inc();
    this.#reception.accepted += 1;
    if (facts.isOwn) this.#reception.hasSubmissions = true;
    capacity.noteAccepted(facts.user, facts.sizeBytes);
    if (this.#listing !== null) this.#listing.state.accepted += 1;
    if (isDropped) {
      if (facts.envelope.to.length > 0) logDropped(log, id, facts);
      await history.write([
        ...acceptedEvents(id, facts),
        ...filterEvents('discarded', id, facts),
        ...skippedEvents(id, facts),
      ]);
    } else {
      logAccepted(log, id, facts, this.link.name);
    }
    if (isHeld) logHeld(log, id, facts);
    for (const [to, reply] of facts.skipped ?? [])
      log.info('Recipient discarded', { id, to, reply });
  }

  /** The client has disconnected. A pending command still resolves. */
  close(): void {
    this.#isClosed = true;
    this.#transaction?.releaseEarlyChecks();
    this.#charge.release();
    this.#listing?.close();
  }

  /** The link reports every refusal that it sends. This logs those that the link made itself. */
  noteRefusal(command: RefusedCommand, code: number, text: string): void {
    if (this.#isRefusalLogged) this.#isRefusalLogged = false;
    else this.#refusals.add(command, code, text);
  }

  #beginTransaction(): InboundTransaction {
    this.#transaction?.releaseEarlyChecks();
    this.#transaction = new InboundTransaction(this.#reception, this);
    return this.#transaction;
  }

  /** A program with its own server may have accepted MAIL without calling mail(). */
  #currentTransaction(): InboundTransaction {
    const latest = this.#transaction;
    return latest?.envelope === this.link.envelope ? latest : this.#beginTransaction();
  }

  #refuse(verb: string, reply: SmtpReply, address = ''): SmtpReply {
    this.#refusals.add({ verb, address }, reply.responseCode, reply.message);
    return this.#countRefusal(reply);
  }

  #countRefusal(reply: SmtpReply): SmtpReply {
    this.#reception.options.metrics.rejected.inc({ code: String(reply.responseCode) });
    this.#isRefusalLogged = true;
    return reply;
  }
}
