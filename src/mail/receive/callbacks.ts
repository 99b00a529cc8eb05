// Implements smtp-server's callbacks on top of the access checks, sessions and the queue. A message
// is acknowledged only after the queue has stored it.

import type { TLSSocket } from 'node:tls';
import type {
  SMTPServerAddress,
  SMTPServerAuthentication,
  SMTPServerOptions,
  SMTPServerSession,
} from 'smtp-server';
import { reasonOf } from '../../base/errors.js';
import type { CallPolicy } from '../../client/connection/call-policy.js';
import { InvalidValue } from '../../config/problem.js';
import type { Logger } from '../../observe/logger.js';
import type { Clock } from '../../platform/clock.js';
import type { RecipientAliases } from '../address/aliases.js';
import { canonicalIp } from '../address/ip-address.js';
import { localDomainsOf, qualified } from '../address/table-lookup.js';
import type { HistoryRecorder } from '../history/recorder.js';
import { passwordDigest } from '../lists/login-record.js';
import type { LoginProof } from '../lists/merged-logins.js';
import type { SharedLists } from '../lists/shared-lists.js';
import { dsnRequestOf } from '../message/dsn.js';
import type { QueueCapacity } from '../queue/capacity.js';
import { acceptedEvents, filterEvents } from '../queue/entry-events.js';
import { isSubmission, type Purpose } from '../settings/ports.js';
import type { MailConfig } from '../settings/settings.js';
import { enhancedCode, SmtpReply } from '../smtp-reply.js';
import {
  type LoggedClient,
  type LoggedRefusal,
  logAccepted,
  logDropped,
  logFailedLogin,
  logHeld,
  logInboundTls,
  logRefused,
  tlsDetailsOf,
} from '../telemetry/mail-log.js';
import type { SmtpMetrics } from '../telemetry/metrics.js';
import type { ClientAdmission, ClientIdentity, GivenRecipient } from './admission.js';
import { AliasedEnvelopes } from './aliased-envelope.js';
import { isBalancerSession } from './balanced-sockets.js';
import type { ClientNames } from './client-names.js';
import { type EarlyCheck, EarlyChecks } from './early-checks.js';
import type { HiddenProxies } from './hidden-proxies.js';
import { type IntakeOptions, QUEUE_UNAVAILABLE, receiveMessage } from './intake.js';
import { pipelinedRecipients } from './pipelined-recipients.js';
import { hideUnusableAuth, isText, protocolOptions } from './protocol.js';
import { ProxiedSessions } from './proxied-sessions.js';
import type { SessionRegistry } from './sessions.js';
import { probeTokenIn, type TestProbe } from './test-probe.js';

export interface CallbacksOptions {
  readonly config: MailConfig;
  readonly tls: { readonly cert: string; readonly key: string } | null;
  readonly calls: CallPolicy;
  readonly admission: ClientAdmission;
  readonly sessions: SessionRegistry;
  readonly names: ClientNames;
  readonly capacity: QueueCapacity;
  readonly history: HistoryRecorder;
  readonly aliases: RecipientAliases;
  readonly lists: SharedLists;
  readonly hiddenProxies: HiddenProxies;
  readonly testProbe: TestProbe;
  readonly intake: IntakeOptions;
  readonly metrics: SmtpMetrics;
  readonly clock: Clock;
  readonly log: Logger;
}

/** Options for smtp-server, with every callback except onSecure. */
export type ServerOptions = SMTPServerOptions &
  Required<
    Pick<
      SMTPServerOptions,
      'onConnect' | 'onAuth' | 'onMailFrom' | 'onRcptTo' | 'onData' | 'onClose'
    >
  >;

type Done = (error?: Error | null) => void;

/** The command, or CONNECT, that a rejection refers to. */
interface SmtpCommand {
  readonly session: SMTPServerSession;
  readonly verb: string;
  readonly address?: string;
}

const AUTH_FAILURES_MAX = 3;
/** Pipelined recipients of one session whose checks run at once. */
const EARLY_CHECKS_MAX = 100;
const TOO_MANY_LOGINS = new SmtpReply(421, '4.7.0 Too many failed logins');
const STOPPING_REPLY = new SmtpReply(421, '4.3.2 This server is stopping');

export class SmtpCallbacks {
  #options: CallbacksOptions;
  readonly #authFailures = new Map<string, number>();
  readonly proxied = new ProxiedSessions();
  readonly #refusalLogged = new WeakSet<SMTPServerSession>();
  readonly #closedSessions = new WeakSet<SMTPServerSession>();
  /** Each session's sender before it was qualified, because rewrite rules tell the two apart. */
  readonly #givenSenders = new WeakMap<SMTPServerSession, string>();
  readonly #aliased = new AliasedEnvelopes();
  readonly #earlyChecks = new EarlyChecks();
  readonly #loginProofs = new WeakMap<SMTPServerSession, LoginProof>();
  /** True in a program with its own server, which may also have its own logins. */
  hasCustomServer = false;
  /** Messages accepted since start-up. */
  accepted = 0;
  /** Refuses new connections and transactions. */
  draining = false;

  constructor(options: CallbacksOptions) {
    this.#options = options;
  }

  /** Applies a reloaded configuration, also to open sessions. */
  use(options: CallbacksOptions): void {
    this.#options = options;
  }

  /** The smtp-server options for a port with this purpose. */
  optionsFor(purpose: Purpose): ServerOptions {
    const { config, tls } = this.#options;
    return {
      ...protocolOptions(config, tls, purpose),
      resolver: {
        reverse: (address, done) => {
          const { names } = this.#options;
          void names.nameOf(address).then((name) => done(null, name === '' ? [] : [name]));
        },
      },
      onConnect: (session, done) => void this.#onConnect(session, done),
      onAuth: (auth, session, done) => void this.#onAuth(auth, session, done),
      onMailFrom: (address, session, done) => {
        const isUser = isSubmission(purpose) || this.proxied.isSubmission(session.id);
        const needsLogin = isUser || this.#options.config.authRequired;
        void this.#onMail(address, session, needsLogin, done);
      },
      onRcptTo: (address, session, done) => void this.#onRcpt(address, session, done),
      onData: (stream, session, done) => void this.#onData(stream, session, done),
      onClose: (session) => {
        this.#closedSessions.add(session);
        this.#earlyChecks.release(session);
        this.#authFailures.delete(session.id);
        this.proxied.delete(session.id);
        this.#options.admission.disconnect(session.id);
        this.#options.sessions.close(session.id);
      },
    };
  }

  /** True if this address may relay without a login. */
  mayRelay(client: string): boolean {
    return this.#options.admission.isOwn({ client, user: '' });
  }

  /** Called for every rejection sent. Logs those that smtp-server generated itself. */
  noteRefusal(step: SmtpCommand, code: number, text: string): void {
    if (!this.#refusalLogged.delete(step.session)) this.#logRefusal(step, code, text);
  }

  /** Called after each TLS handshake with a client. */
  noteTls(socket: TLSSocket, session: SMTPServerSession): void {
    // The proxy logs the handshake of a proxied client.
    if (this.proxied.has(session.id)) return;
    logInboundTls(this.#options.log, clientOf(session), tlsDetailsOf(socket));
  }

  async #onConnect(session: SMTPServerSession, done: Done): Promise<void> {
    const { config, metrics, sessions, clock, admission } = this.#options;
    const step = { session, verb: 'CONNECT' };
    if (this.proxied.isCheck(session.id)) {
      done();
      return;
    }
    if (this.draining) {
      metrics.connections.inc();
      this.#refuse(done, step, STOPPING_REPLY);
      return;
    }
    const isCounted = this.proxied.isCounted(session.id) || isBalancerSession(session.id);
    const refusal = await admission.connect(session.id, session.remoteAddress, isCounted);
    // onClose has already run, so nothing would ever remove this session from the registry.
    if (this.#closedSessions.has(session)) {
      done(refusal);
      return;
    }
    metrics.connections.inc();
    if (refusal !== null) {
      this.#refuse(done, step, refusal);
      return;
    }
    this.proxied.restore(session, (name) => admission.resolveUser(name));
    if (userOf(session) !== '') {
      const at = this.proxied.loginTime(session.id) ?? clock.now();
      this.#loginProofs.set(session, { by: 'proxy', at, mayBeCustom: this.hasCustomServer });
    }
    hideUnusableAuth(
      config,
      session,
      () => this.hasCustomServer || !this.#options.lists.logins.isEmpty,
      this.hasCustomServer || this.#options.tls !== null,
    );
    sessions.open(session.id, {
      node: config.nodeId,
      clientIp: canonicalIp(session.remoteAddress),
      startedAt: clock.now(),
      helo: '',
      user: userOf(session),
      tls: session.secure,
      state: 'connected',
      mailFrom: '',
      recipients: 0,
      accepted: 0,
      rejected: 0,
    });
    done();
  }

  async #onAuth(
    { method, username = '', password }: SMTPServerAuthentication,
    session: SMTPServerSession,
    done: (error?: Error | null, response?: { user: string }) => void,
  ): Promise<void> {
    const { sessions, admission, log } = this.#options;
    await this.#options.lists.ensureLoaded();
    const user = admission.resolveUser(username);
    const refusal = await admission.login(session.remoteAddress, user, password ?? '');
    if (refusal === null) {
      this.#loginProofs.set(session, {
        by: 'password',
        user,
        digest: passwordDigest(password ?? ''),
      });
      sessions.update(session.id, { user, tls: session.secure });
      done(null, { user });
      return;
    }
    logFailedLogin(log, { ...clientOf(session), method, user, reason: refusal.message });
    const failures = (this.#authFailures.get(session.id) ?? 0) + 1;
    this.#authFailures.set(session.id, failures);
    const isLast = failures >= AUTH_FAILURES_MAX;
    this.#sendRefusal(done, session, isLast ? TOO_MANY_LOGINS : refusal);
  }

  async #onMail(
    address: SMTPServerAddress,
    session: SMTPServerSession,
    needsLogin: boolean,
    done: Done,
  ): Promise<void> {
    const { sessions, admission, hiddenProxies } = this.#options;
    this.#earlyChecks.release(session);
    const token = probeTokenIn(address.address);
    if (token !== null) {
      const reply = await this.#options.testProbe.answer(token, session);
      // A test is not logged as a rejection, so that fail2ban does not count it.
      this.#refusalLogged.add(session);
      done(reply);
      return;
    }
    const refusal = await this.#checkSender(address, session, needsLogin);
    if (refusal !== null) {
      this.#refuse(done, { session, verb: 'MAIL', address: address.address }, refusal);
      return;
    }
    if (userOf(session) === '' && admission.isOwn(identityOf(session))) {
      hiddenProxies.note(session.remoteAddress, session.hostNameAppearsAs || '');
    }
    sessions.update(session.id, {
      helo: session.hostNameAppearsAs,
      tls: session.secure,
      state: 'mail',
      mailFrom: address.address,
      recipients: 0,
    });
    done();
  }

  async #checkSender(
    address: SMTPServerAddress,
    session: SMTPServerSession,
    needsLogin: boolean,
  ): Promise<SmtpReply | null> {
    const { calls, admission } = this.#options;
    if (this.draining) return STOPPING_REPLY;
    if (!isText(address)) return new SmtpReply(501, '5.1.7 The address is not UTF-8');
    // smtp-server does not enforce a login while AUTH is hidden, as it is before STARTTLS.
    if (needsLogin && userOf(session) === '') {
      return new SmtpReply(530, '5.7.0 Log in first, after STARTTLS');
    }
    const isRepeated = this.proxied.isRepeated(session.id);
    // If the store is down, refuse the message before the client sends its data.
    if (!(await calls.isAvailable())) return QUEUE_UNAVAILABLE;
    this.#givenSenders.set(session, address.address);
    if (address.address !== '') address.address = this.#qualifyAddress(address.address);
    if (isRepeated) return null;
    if (admission.isOwn(identityOf(session))) await this.#options.lists.ensureLoaded();
    const refusal =
      this.#refuseRevoked(session) ??
      this.#options.lists.logins.refuseSender(userOf(session), address.address) ??
      this.#options.capacity.refuse(address.address);
    if (refusal !== null) return refusal;
    const verdict = admission.sender(identityOf(session), address.address, session);
    this.#checkPipelined(session, address.address, [], verdict);
    return verdict;
  }

  /** Starts the store calls for `current` and for the RCPT commands that directly follow. */
  #checkPipelined(
    session: SMTPServerSession,
    from: string,
    current: readonly string[],
    senderRefusal: Promise<SmtpReply | null>,
  ): void {
    const { config, admission, capacity } = this.#options;
    if (!gainsFromEarlyChecks(config) || this.#closedSessions.has(session)) return;
    // In a full queue, each refusal changes what the next recipient is charged.
    if (capacity.use.refusal !== '' || this.proxied.has(session.id)) return;
    const room = Math.min(EARLY_CHECKS_MAX, config.maxRecipients - session.envelope.rcptTo.length);
    const recipients: GivenRecipient[] = [];
    let targetCount = 0;
    const add = (given: string): boolean => {
      if (recipients.length >= room || !isText({ address: given })) return false;
      const recipient = this.#resolveRecipient(given, session);
      if (recipient instanceof InvalidValue) return false;
      targetCount += recipient.targets?.length ?? 1;
      if (this.#aliased.refusal(session.envelope, targetCount) !== null) return false;
      recipients.push(recipient);
      return true;
    };
    if (!current.every(add)) return;
    for (const given of pipelinedRecipients(session)) if (!add(given)) break;
    if (recipients.length === current.length) return;
    const checks = admission.checkEarly(identityOf(session), from, recipients, senderRefusal);
    this.#earlyChecks.set(session, checks);
  }

  #resolveRecipient(given: string, session: SMTPServerSession): GivenRecipient | InvalidValue {
    const { admission, aliases } = this.#options;
    const targets = admission.isOwn(identityOf(session)) ? aliases.targetsOf(given) : null;
    if (targets instanceof InvalidValue) return targets;
    // RFC 5321 section 4.5.1: everybody may write to the postmaster of this node.
    const to = given.toLowerCase() === 'postmaster' ? given : this.#qualifyAddress(given);
    return { given, to, targets };
  }

  #refuseRevoked(session: SMTPServerSession): SmtpReply | null {
    return this.#options.lists.logins.refuseSession(
      userOf(session),
      this.#loginProofs.get(session),
    );
  }

  async #onRcpt(address: SMTPServerAddress, session: SMTPServerSession, done: Done): Promise<void> {
    const { sessions } = this.#options;
    const count = session.envelope.rcptTo.length;
    if (!this.#earlyChecks.has(session))
      this.#checkPipelined(session, senderOf(session), [address.address], Promise.resolve(null));
    const early = this.#earlyChecks.take(session, address.address);
    const refusal = await this.#checkRecipient(address, session, count, early);
    early?.release();
    if (refusal !== null) {
      this.#refuse(done, { session, verb: 'RCPT', address: address.address }, refusal);
      return;
    }
    const state = sessions.get(session.id);
    if (state !== null) state.recipients = count + 1;
    done();
  }

  async #checkRecipient(
    address: SMTPServerAddress,
    session: SMTPServerSession,
    count: number,
    early: EarlyCheck | undefined,
  ): Promise<SmtpReply | null> {
    const { config, calls, admission, capacity, log } = this.#options;
    if (count >= config.maxRecipients) {
      const text = `4.5.3 Too many recipients, at most ${config.maxRecipients} in one message`;
      return new SmtpReply(452, text);
    }
    if (!isText(address)) return new SmtpReply(501, '5.1.3 The address is not UTF-8');
    const full = this.#qualifyAddress(address.address);
    const recipient = this.#resolveRecipient(address.address, session);
    if (recipient instanceof InvalidValue) {
      log.error('Alias expansion failed', { to: full, reason: recipient.what });
      return new SmtpReply(451, '4.3.5 The alias cannot be expanded');
    }
    const { targets } = recipient;
    const tooMany = this.#aliased.refusal(session.envelope, targets?.length ?? 1);
    if (tooMany !== null) return tooMany;
    const isRepeated = this.proxied.isRepeated(session.id);
    const refusal = isRepeated
      ? null
      : await admission.recipient(
          identityOf(session),
          senderOf(session),
          recipient,
          session,
          () => capacity.refuseRecipient(senderOf(session), targets?.[0] ?? full),
          early,
        );
    if (refusal !== null) return refusal;
    // The store went down after MAIL. Once a recipient is accepted, the client sends its data.
    if (count === 0 && !(await calls.isAvailable())) {
      admission.refundTransaction(session);
      return QUEUE_UNAVAILABLE;
    }
    address.address = full;
    if (targets !== null) this.#aliased.add(session.envelope, address, targets);
    return null;
  }

  /** Appends the default domain, which scripts and devices often omit. */
  #qualifyAddress(address: string): string {
    return qualified(address, localDomainsOf(this.#options.config).defaultDomain);
  }

  async #onData(
    stream: Parameters<typeof receiveMessage>[1],
    session: SMTPServerSession,
    done: (error?: Error | null, message?: string) => void,
  ): Promise<void> {
    const { metrics, sessions, intake, log, admission, history } = this.#options;
    this.#earlyChecks.release(session);
    metrics.received.inc();
    sessions.update(session.id, { state: 'data' });
    const state = sessions.get(session.id);
    try {
      const origin = this.#messageOrigin(session);
      const { id, facts, isDropped, isHeld } = await receiveMessage(
        intake,
        stream,
        origin,
        async (sizeBytes) =>
          this.#refuseRevoked(session) ??
          // After a failover, the previous node may already have charged this message.
          (this.proxied.isMoved(session)
            ? null
            : admission.data(identityOf(session), origin.envelope.from, sizeBytes, session)),
      );
      metrics.accepted.inc();
      this.accepted += 1;
      this.#options.capacity.noteAccepted(facts.sizeBytes);
      if (state !== null) state.accepted += 1;
      if (isDropped) {
        logDropped(log, id, facts);
        await history.write([
          ...acceptedEvents(id, facts),
          ...filterEvents('discarded', id, facts),
        ]);
      } else {
        logAccepted(log, id, facts, origin.clientName);
      }
      if (isHeld) logHeld(log, id, facts);
      done(null, `2.0.0 Ok: queued as ${id}`);
    } catch (error) {
      if (state !== null) state.rejected += 1;
      if (error === QUEUE_UNAVAILABLE) admission.refundTransaction(session);
      if (error instanceof SmtpReply) this.#refuse(done, { session, verb: 'DATA' }, error);
      // The client has disconnected and will not get this reply.
      else this.#sendRefusal(done, session, new SmtpReply(451, `4.3.0 ${reasonOf(error)}`));
    }
    sessions.update(session.id, { state: 'connected', mailFrom: '', recipients: 0 });
  }

  #messageOrigin(session: SMTPServerSession): Parameters<typeof receiveMessage>[2] {
    const envelope = this.#aliased.expand(session.envelope);
    const { config, admission, lists } = this.#options;
    const once = this.proxied.messageOf(session);
    const user = userOf(session);
    const given = this.#givenSenders.get(session) ?? '';
    return {
      envelope: {
        from: senderOf(session),
        to: envelope.rcptTo.map((one) => one.address),
        eightBit: envelope.bodyType === '8bitmime',
        smtpUtf8: envelope.smtpUtf8 === true,
        dsn: dsnRequestOf(envelope),
        ...this.#aliased.originals(session.envelope, envelope),
      },
      node: config.nodeId,
      clientIp: canonicalIp(session.remoteAddress),
      clientName: clientOf(session).name,
      helo: session.hostNameAppearsAs,
      user,
      // A program's own onMailFrom may have replaced the sender since.
      givenSender: this.#qualifyAddress(given) === senderOf(session) ? given : senderOf(session),
      protocol: session.transmissionType,
      isOwn: admission.isOwn(identityOf(session)),
      refuseAuthors: (from) => lists.logins.refuseAuthors(user, from),
      ...(once === undefined ? {} : { once }),
    };
  }

  #refuse(done: Done, step: SmtpCommand, reply: SmtpReply): void {
    this.#logRefusal(step, reply.responseCode, reply.message);
    this.#sendRefusal(done, step.session, reply);
  }

  /** Sends a rejection, and marks it so that noteRefusal() does not log it again. */
  #sendRefusal(done: Done, session: SMTPServerSession, reply: SmtpReply): void {
    this.#options.metrics.rejected.inc({ code: String(reply.responseCode) });
    this.#refusalLogged.add(session);
    done(reply);
  }

  #logRefusal({ session, verb, address = '' }: SmtpCommand, code: number, text: string): void {
    const to = session.envelope.rcptTo.map((one) => one.address);
    const refusal = {
      ...clientOf(session),
      verb,
      code,
      text,
      from: verb === 'MAIL' ? address : senderOf(session),
      to: verb === 'RCPT' ? [address].filter(Boolean) : to,
      protocol: session.transmissionType,
      helo: session.hostNameAppearsAs || '',
      user: userOf(session),
    };
    logRefused(this.#options.log, refusal);
    if (this.#options.admission.isOwn(identityOf(session))) this.#recordRefusal(refusal);
  }

  #recordRefusal({ verb, code, text, from, to, client, user }: LoggedRefusal): void {
    // Failed logins concern no message, and health checks keep reaching a node in maintenance.
    if (verb === 'AUTH' || (verb === 'CONNECT' && this.draining)) return;
    const { history, config } = this.#options;
    const events = (to.length === 0 ? [''] : to).map((recipient) => ({
      type: 'refused' as const,
      queueId: '',
      from,
      to: recipient,
      node: config.nodeId,
      client,
      user,
      status: enhancedCode(code, text),
      reply: `${code} ${text}`,
    }));
    history.append(events);
  }
}

/** A leaky bucket would refuse simultaneous charges that it only delays when they take turns. */
function gainsFromEarlyChecks({ limits, suppressionsEnabled, greylistMs }: MailConfig): boolean {
  const counting = limits.filter(({ of }) => of === 'recipients');
  if (counting.some(({ algorithm }) => algorithm === 'leaky-bucket')) return false;
  return counting.length > 0 || suppressionsEnabled || greylistMs > 0;
}

function clientOf({ remoteAddress, clientHostname }: SMTPServerSession): LoggedClient {
  // Without reverse DNS, smtp-server reports the address in brackets.
  const name = /^\[|^$/.test(clientHostname) ? '' : clientHostname;
  return { client: canonicalIp(remoteAddress), name };
}

function identityOf(session: SMTPServerSession): ClientIdentity {
  return { client: session.remoteAddress, user: userOf(session) };
}

function senderOf({ envelope }: SMTPServerSession): string {
  return envelope.mailFrom === false ? '' : envelope.mailFrom.address;
}

/** Empty without login. */
function userOf(session: SMTPServerSession): string {
  return typeof session.user === 'string' ? session.user : '';
}
