// Sends a message to the servers of a destination. The next server is tried if a server is
// unreachable, defers recipients, or fails before it gets any data.
//
// Servers limit the messages per connection and report that with all kinds of codes. A refusal at
// MAIL, RCPT or DATA on a reused connection therefore counts only if a fresh connection repeats it.

import { isIP } from 'node:net';
import { formatEndpoint } from '../../../config/endpoint.js';
import { asciiDomain, isAscii } from '../../address/domains.js';
import { isThrottling } from '../../reply-causes.js';
import { tlsDetailsOf } from '../../telemetry/mail-log.js';
import { formatMxHost, type MxHost } from '../dns/mx-lookup.js';
import { type Feedback, isLoginFailure, NO_FEEDBACK, type Signal } from '../replies/feedback.js';
import { hasVerdict, kindOfReply, UNANSWERED } from '../replies/refusal.js';
import { SendError, STOPPING_REASON } from '../replies/send-error.js';
import { connectionKey, type Destination } from '../routing/routing.js';
import { RecipientResults, type SentTo } from './answers.js';
import type { Channel, OpenConnection } from './channel.js';
import {
  type ConnectorParts,
  DeliveryConnector,
  type NextHopSettings,
  SessionDeferredError,
} from './connector.js';
import { requirePositive } from './replies.js';
import {
  errorTextOf,
  kindOfError,
  MailTransaction,
  type OutgoingMessage,
  oneLine,
  type SendResult,
  UnreadableBodyError,
} from './sending.js';
import { SharedServers } from './shared-servers.js';
import type { SmtpClient } from './smtp-client.js';

/** Maximum servers offered the message in one attempt, not counting unreachable servers. */
const SERVERS_TRIED_MAX = 2;
/**
 * A connection to a backup MX is reused for this many times as long as it took to get past the
 * preferred hosts. A host that restarts soon has its mail back, and timeouts cost little.
 */
const BACKUP_REUSE_FACTOR = 10;
const BACKUP_REUSE_MS_MIN = 5_000;
const BACKUP_REUSE_MS_MAX = 300_000;
const SLOT_LOST = '4.4.5 this node has lost its connection slot';
/** If the servers fail in different ways, the earliest signal in this list is reported. */
const SIGNAL_PRIORITY: readonly Signal[] = [
  'token',
  'login',
  'failed',
  'none',
  'refused',
  'unreachable',
];

interface Attempt {
  readonly message: OutgoingMessage;
  readonly channel: Channel;
  readonly answers: RecipientResults;
}

export class NextHops {
  readonly #deps: ConnectorParts;
  readonly #connector: DeliveryConnector;
  readonly #shared: SharedServers;
  readonly #busyClients = new Set<SmtpClient>();
  #closed = false;

  constructor(settings: NextHopSettings, parts: ConnectorParts) {
    this.#deps = parts;
    this.#connector = new DeliveryConnector(settings, parts);
    this.#shared = new SharedServers(parts.platform.clock);
  }

  get servers(): ConnectorParts['servers'] {
    return this.#deps.servers;
  }

  /**
   * Reuses the channel's connection if it fits, and leaves the last connection and the feedback in
   * the channel. Rejects with SendError if one failure applies to all recipients.
   */
  async send(to: Destination, message: OutgoingMessage, channel: Channel): Promise<SentTo> {
    this.#shared.setIdle(channel, false);
    try {
      return await this.#send(to, { message, channel, answers: new RecipientResults(message.to) });
    } finally {
      this.#shared.setIdle(channel, true);
    }
  }

  async #send(to: Destination, attempt: Attempt): Promise<SentTo> {
    const { message, channel, answers } = attempt;
    const asked: MxHost[] = [];
    channel.feedback = NO_FEEDBACK;
    channel.isInDoubt = false;
    channel.reuseFailure = '';
    const open = (at: MxHost) => this.#openSession(to, at, attempt);
    // IPv4 comes first, so a deferred message might otherwise never reach an IPv6 address.
    const prefersOtherIpVersion = (message.attempt ?? 1) % 2 === 0;
    const kept = await this.#reusableConnection(to, attempt);
    if (this.#closed) throw new SendError(UNANSWERED, STOPPING_REASON);
    if (kept !== null && (await this.#transact(kept, attempt))) asked.push(kept.at);
    if (answers.open.length === 0) return answers.result();
    try {
      const left = [...(await this.#deps.servers.find(to))];
      while (answers.open.length > 0 && asked.length < SERVERS_TRIED_MAX) {
        if (takeNextHost([...left], asked) === null) break;
        await channel.disconnect();
        if (channel.isAborted) throw new SendError(UNANSWERED, SLOT_LOST);
        const opened = await this.#connectToAny(to, left, asked, open, prefersOtherIpVersion);
        channel.connection = opened;
        if (channel.isAborted) throw new SendError(UNANSWERED, SLOT_LOST);
        asked.push(opened.at);
        await this.#transact(opened, attempt);
      }
    } catch (error) {
      if (!(error instanceof SendError) && answers.isEmpty) throw error;
      const failure =
        error instanceof SendError ? error : new SendError(UNANSWERED, errorTextOf(error));
      if (asked.length === 0) {
        answers.fail(failure, false);
        if (!this.#closed) channel.feedback = { signal: failure.signal, reason: failure.message };
      }
    }
    return answers.result();
  }

  /**
   * The reply to RCPT, for recipient verification. Rejects with SendError if no server replies
   * about the address. Each probe has its own connection, since servers slow down clients that name
   * many recipients and send nothing.
   */
  async ask(to: Destination, recipient: string, sender = ''): Promise<string> {
    const servers = [...(await this.#deps.servers.find(to))];
    const open = (host: MxHost) => this.#connector.connect(to, host, false);
    const { smtp, at } = await this.#connectToAny(to, servers, [], open);
    const server = formatMxHost(at);
    const address = asciiDomain(recipient);
    this.#busyClients.add(smtp);
    try {
      if (/[\r\n<>]/.test(address)) throw new SendError(kindOfReply(553), '5.1.3 no address');
      requirePositive(
        await smtp.ask(`MAIL FROM:<${sender}>${isAscii(address) ? '' : ' SMTPUTF8'}`),
      );
      const reply = await smtp.ask(`RCPT TO:<${address}>`, 'rcptMs');
      void smtp.disconnect();
      return oneLine(reply.text);
    } catch (error) {
      smtp.close();
      if (error instanceof SendError) throw error;
      throw new SendError(UNANSWERED, `${server}: ${errorTextOf(error)}`, server);
    } finally {
      this.#busyClients.delete(smtp);
    }
  }

  /** True if a server opens a session. Sends no login and no mail, and never rejects. */
  async canConnect(to: Destination): Promise<boolean> {
    try {
      const servers = [...(await this.#deps.servers.find(to))];
      const open = (at: MxHost) => this.#connector.connect({ ...to, login: null }, at, true);
      const { smtp } = await this.#connectToAny(to, servers, [], open);
      await smtp.disconnect();
      return true;
    } catch {
      return false;
    }
  }

  /** True if the domain requires TLS by DANE or MTA-STS, or if DNS cannot rule that out. */
  async demandsTls(to: Destination): Promise<boolean> {
    if (!to.usesDomainPolicy) return false;
    const { servers, published } = this.#deps;
    try {
      const demands = (await servers.find(to)).map((at) => published.demandOf(to.domain, at));
      return (await Promise.all(demands)).some(({ isRequired }) => isRequired);
    } catch {
      return true;
    }
  }

  /** Aborts all transmissions except those that only wait for the reply to a complete message. */
  close(): void {
    this.#closed = true;
    this.#connector.close();
    for (const connection of this.#busyClients) if (!connection.isUnanswered) connection.close();
  }

  /** Aborts all transmissions. */
  end(): void {
    this.close();
    for (const connection of this.#busyClients) connection.close();
  }

  async #reusableConnection(to: Destination, attempt: Attempt): Promise<OpenConnection | null> {
    const { message, channel } = attempt;
    const { servers, platform } = this.#deps;
    const open = channel.isOpenFor(connectionKey(to)) ? channel.connection : null;
    if (open === null || (open.isDowngraded && !isRetry(message))) return null;
    if (platform.clock.monotonic() >= open.reusableUntil) return null;
    const at = await servers.confirm(to, open.at);
    if (at === null) return null;
    open.at = at;
    return open;
  }

  async #openSession(to: Destination, at: MxHost, { message, channel, answers }: Attempt) {
    try {
      const open = () => this.#connector.connect(to, at, isRetry(message));
      return await this.#shared.connect(channel, to, at, open);
    } catch (error) {
      if (error instanceof SessionDeferredError) answers.noteDeferral(error);
      throw error;
    }
  }

  /** Runs one transaction. False if some recipients must be retried on a fresh connection. */
  async #transact(open: OpenConnection, { message, channel, answers }: Attempt): Promise<boolean> {
    const { smtp } = open;
    const server = formatMxHost(open.at);
    const isReused = open.transactions > 0;
    const sending = new MailTransaction(smtp, { ...message, to: answers.open });
    const tls = tlsDetailsOf(smtp.tlsSocket);
    message.onTransaction?.(answers.open, {
      server,
      recipients: answers.open.length,
      startedAt: this.#deps.platform.clock.now(),
      isBackup: open.at.isBackup === true,
      tls: tls ? `${tls.protocol} ${tls.cipher}` : '',
    });
    open.transactions += 1;
    this.#busyClients.add(smtp);
    try {
      if (open.needsReset) requirePositive(await smtp.ask('RSET'));
      const result = await sending.run();
      channel.feedback = feedbackOf(result);
      channel.isInDoubt =
        sending.dataStarted && result.refused.some(({ is }) => is === 'unanswered');
      const unconfirmed = isReused ? sending.refusedBeforeData : [];
      answers.add({ ...result, server }, unconfirmed);
      if (channel.isInDoubt) answers.stop();
      if (unconfirmed.length > 0) channel.reuseFailure = channel.feedback.reason;
      return unconfirmed.length === 0;
    } catch (error) {
      const kind = kindOfError(error);
      if (isReused && !sending.dataStarted) channel.reuseFailure = errorTextOf(error);
      const isUnanswered = kind.is === 'unanswered';
      const reason = isUnanswered ? `${server}: ${errorTextOf(error)}` : errorTextOf(error);
      const failure = new SendError(kind, reason, server, 'none', sending.stage);
      if (isReused && !sending.dataStarted && !this.#closed) {
        if (kind.is === 'deferred') answers.noteDeferral(failure);
        return false;
      }
      channel.isInDoubt = isUnanswered && sending.dataStarted && !channel.isAborted;
      const reply = { ...kind, reason, stage: sending.stage };
      const signal = isUnanswered ? 'failed' : isThrottling(reply) ? 'throttled' : 'answered';
      const isOurFault = this.#closed || channel.isAborted || error instanceof UnreadableBodyError;
      channel.feedback = isOurFault ? NO_FEEDBACK : { signal, reason, stage: sending.stage };
      answers.fail(failure, channel.isInDoubt);
      return true;
    } finally {
      open.needsReset = !sending.dataStarted;
      this.#busyClients.delete(smtp);
    }
  }

  /**
   * Connects to a server of `left`, and removes the servers that it has tried. A failure of all
   * servers says nothing about the message, so it has no verdict.
   */
  async #connectToAny(
    to: Destination,
    left: MxHost[],
    asked: readonly MxHost[],
    open: (at: MxHost) => ReturnType<DeliveryConnector['connect']>,
    prefersOtherIpVersion = false,
  ): Promise<OpenConnection> {
    const { clock } = this.#deps.platform;
    const startedAt = clock.monotonic();
    const failures: SendError[] = [];
    const next = (): MxHost | null => takeNextHost(left, asked, prefersOtherIpVersion);
    for (let at = next(); at !== null; at = next()) {
      if (this.#closed) throw new SendError(UNANSWERED, STOPPING_REASON);
      try {
        const skippingMs = clock.monotonic() - startedAt;
        const session = await open(at);
        const reusableUntil = clock.monotonic() + reuseMsOf(at, asked, skippingMs);
        const key = connectionKey(to);
        return { ...session, at, key, reusableUntil, transactions: 0, needsReset: false };
      } catch (error) {
        if (!(error instanceof SendError)) throw error;
        // A loop back to this node. Less preferred servers would also relay the message back.
        if (hasVerdict(error.kind) && failures.length === 0) throw error;
        if (hasVerdict(error.kind)) break;
        failures.push(error);
        // The host's other addresses would refuse the same credentials.
        if (isLoginFailure(error.signal)) break;
      }
    }
    const text = failures.map(({ message }) => message).join('; ');
    const signal = SIGNAL_PRIORITY.find((each) => failures.some((error) => error.signal === each));
    throw new SendError(UNANSWERED, text, failures.at(-1)?.server, signal);
  }
}

function isRetry({ attempt = 1 }: OutgoingMessage): boolean {
  return attempt > 1;
}

function reuseMsOf({ isBackup }: MxHost, asked: readonly MxHost[], skippingMs: number): number {
  if (!isBackup) return Infinity;
  // The other host is up, and has only deferred this message.
  if (asked.length > 0) return 0;
  const ms = BACKUP_REUSE_FACTOR * skippingMs;
  return Math.min(Math.max(ms, BACKUP_REUSE_MS_MIN), BACKUP_REUSE_MS_MAX);
}

function feedbackOf({ accepted, refused }: SendResult): Feedback {
  const throttling = accepted.length === 0 ? refused.find(isThrottling) : undefined;
  if (throttling === undefined) return { signal: 'answered', reason: '' };
  return { signal: 'throttled', reason: throttling.reason, stage: throttling.stage };
}

/** Removes and returns the next server to try, preferring a host that has not been tried. */
function takeNextHost(
  left: MxHost[],
  asked: readonly MxHost[],
  prefersOtherIpVersion = false,
): MxHost | null {
  const isNew = (one: MxHost): boolean => asked.every(({ name }) => name !== one.name);
  const place = ({ address, port }: MxHost): string => formatEndpoint({ host: address, port });
  const rest = left.filter((one) => asked.every((other) => place(other) !== place(one)));
  const isOtherVersion = (one: MxHost): boolean =>
    prefersOtherIpVersion && asked.some(({ address }) => isIP(address) !== isIP(one.address));
  const next = rest.find(isOtherVersion) ?? rest.find(isNew) ?? rest[0] ?? null;
  left.splice(0, left.length, ...rest.filter((one) => one !== next));
  return next;
}
