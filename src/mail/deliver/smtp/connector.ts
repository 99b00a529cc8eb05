// Opens a session with one server: TCP, greeting, TLS and login.

import { constants } from 'node:crypto';
import { isIP } from 'node:net';
import {
  type ConnectionOptions,
  createSecureContext,
  DEFAULT_CIPHERS,
  rootCertificates,
  type SecureContext,
  type SecureContextOptions,
} from 'node:tls';
import { reasonOf } from '../../../base/errors.js';
import type { Logger } from '../../../observe/logger.js';
import type { SocketTarget } from '../../platform/dial.js';
import type { MailPlatform } from '../../platform/mail-platform.js';
import { logOutboundTls } from '../../telemetry/mail-log.js';
import { formatMxHost, type MxHost, type MxLookup } from '../dns/mx-lookup.js';
import {
  NO_TLS_REQUIREMENT,
  type PublishedTls,
  type TlsRequirement,
} from '../dns/published-tls.js';
import type { Signal } from '../replies/feedback.js';
import { hasVerdict, kindOfReply, UNANSWERED } from '../replies/refusal.js';
import { SendError, STOPPING_REASON } from '../replies/send-error.js';
import { type SmarthostLogin, withoutSecret } from '../routing/logins.js';
import { isSocketPath } from '../routing/next-hop-name.js';
import type { OAuthTokens } from '../routing/oauth.js';
import type { Destination } from '../routing/routing.js';
import type { PhaseTimeouts } from './phase-limits.js';
import { isPositive, requirePositive, UnexpectedReplyError } from './replies.js';
import { loginWithPassword, loginWithToken } from './sasl.js';
import { errorTextOf, kindOfError, oneLine } from './sending.js';
import { HangUpError, SmtpClient } from './smtp-client.js';

export interface NextHopSettings {
  /** Whether certificates are checked if TLS is required or implicit. */
  readonly verify: boolean;
  /** Additional trusted CAs, in PEM. */
  readonly ca: string | undefined;
  /** Presented to servers that ask for a certificate. In PEM. */
  readonly clientCertificate: { readonly cert: string; readonly key: string } | null;
  /** Whether a retry may go without TLS after opportunistic TLS has failed. */
  readonly tlsFallback: boolean;
  readonly limits: PhaseTimeouts;
  /** The name used in EHLO, unless the route sets one. */
  readonly name: string;
}

export interface ConnectorParts {
  readonly servers: Pick<MxLookup, 'find' | 'confirm' | 'namesOf' | 'isOurName'>;
  readonly published: Pick<PublishedTls, 'demandOf'>;
  readonly tokens: Pick<OAuthTokens, 'get' | 'discard'>;
  readonly platform: Pick<MailPlatform, 'clock' | 'dial'>;
  readonly log: Logger;
}

/** The server has answered the connection or EHLO with a 4xx reply. */
export class SessionDeferredError extends SendError {}

/** STARTTLS was refused, or the handshake or the first encrypted command failed. */
class TlsFailedError extends Error {
  override readonly name = 'TlsFailedError';
}

/**
 * Offers the post-quantum group without its key share, as Postfix does. With that share, the hello
 * exceeds one packet, and some firewalls drop it. OpenSSL before 3.5 lacks this syntax.
 */
const KEY_GROUPS = /^3\.[0-4]\./.test(process.versions.openssl)
  ? 'auto'
  : '?X25519MLKEM768:DEFAULT';

/** Where plaintext is acceptable, an obsolete TLS version is still better (RFC 7435). */
const LEGACY_TLS: SecureContextOptions = {
  minVersion: 'TLSv1',
  ciphers: `${DEFAULT_CIPHERS}:@SECLEVEL=0`,
  secureOptions: constants.SSL_OP_LEGACY_SERVER_CONNECT,
};

/** Replies to AUTH that refuse the connection rather than the credentials. */
const BUSY_AT_LOGIN = /^(?:421|432[ -]4\.3\.2)\b/;

export class DeliveryConnector {
  readonly #settings: NextHopSettings;
  readonly #deps: ConnectorParts;
  readonly #connectingClients = new Set<SmtpClient>();
  /** Keyed by whether obsolete TLS versions are allowed. */
  readonly #tlsContexts = new Map<boolean, SecureContext>();
  #isClosed = false;

  constructor(settings: NextHopSettings, parts: ConnectorParts) {
    this.#settings = settings;
    this.#deps = parts;
  }

  /** Rejects with SendError. `isRetry`: the message has had an earlier delivery attempt. */
  async connect(
    to: Destination,
    at: MxHost,
    isRetry: boolean,
  ): Promise<{ smtp: SmtpClient; isDowngraded: boolean }> {
    const demand = to.usesDomainPolicy
      ? await this.#deps.published.demandOf(to.domain, at)
      : NO_TLS_REQUIREMENT;
    const { tlsFallback, clientCertificate } = this.#settings;
    try {
      return { smtp: await this.#openSession(to, at, demand), isDowngraded: false };
    } catch (error) {
      if (!(error instanceof TlsFailedError)) throw error;
      const server = formatMxHost(at);
      const deferral = (hint: string, signal: Signal): SendError =>
        new SendError(UNANSWERED, `${server}: ${error.message}${hint}`, server, signal);
      if (!isTlsOptional(to, demand) || clientCertificate !== null) {
        throw deferral(demand.hint || ' (TLS failed, and this delivery requires it)', 'failed');
      }
      // By default, an attacker who can disturb TLS must not get the message in plaintext.
      if (!tlsFallback) {
        throw deferral(' (TLS failed; next_hop.tls_fallback can allow plaintext)', 'failed');
      }
      // Every first attempt fails this way. Pausing the domain would hold up the retries.
      if (!isRetry) {
        throw deferral(
          ' (TLS failed; next_hop.tls_fallback applies from the next attempt)',
          'none',
        );
      }
      const smtp = await this.#openSession({ ...to, tls: 'none' }, at, demand);
      this.#deps.log.warn('TLS failed; delivering in plaintext (next_hop.tls_fallback)', {
        domain: to.domain,
        server,
        reason: error.message,
      });
      return { smtp, isDowngraded: true };
    }
  }

  close(): void {
    this.#isClosed = true;
    for (const smtp of this.#connectingClients) smtp.close();
  }

  /** Rejects with SendError or TlsFailedError. */
  async #openSession(to: Destination, at: MxHost, demand: TlsRequirement): Promise<SmtpClient> {
    const server = formatMxHost(at);
    const secret = to.login === null ? '' : await this.#secretOf(to.login);
    if (this.#isClosed) throw new SendError(UNANSWERED, STOPPING_REASON);
    const { clock, dial } = this.#deps.platform;
    const isLmtp = to.host?.isLmtp === true;
    const smtp = new SmtpClient(dial(targetOf(to, at)), isLmtp, this.#settings.limits, clock);
    this.#connectingClients.add(smtp);
    try {
      await this.#negotiate(smtp, to, at, demand);
      this.#rejectMailLoop(to, smtp, server);
      const problem = demand.problemOf(smtp.tlsSocket);
      if (problem !== null)
        throw new SendError(UNANSWERED, `${server}: ${problem}`, server, 'failed');
      logOutboundTls(this.#deps.log, server, smtp.tlsSocket, demand.hasTlsa);
      if (to.login !== null) await this.#login(to.login, secret, smtp, server);
      return smtp;
    } catch (error) {
      smtp.close();
      await smtp.disconnect();
      if (error instanceof SendError || error instanceof TlsFailedError) throw error;
      const reason = `${server}: ${errorTextOf(error)}`;
      if ((error as NodeJS.ErrnoException).syscall === 'bind') {
        const hint = `this machine cannot use the source address ${sourceOf(to, at)}`;
        throw new SendError(UNANSWERED, `${reason} (${hint})`, '', 'unreachable');
      }
      const Failure = kindOfError(error).is === 'deferred' ? SessionDeferredError : SendError;
      throw new Failure(UNANSWERED, reason + demand.hint, server, failureSignal(error));
    } finally {
      this.#connectingClients.delete(smtp);
    }
  }

  /** Connects, reads the greeting, sends EHLO and starts TLS. */
  async #negotiate(
    smtp: SmtpClient,
    to: Destination,
    at: MxHost,
    demand: TlsRequirement,
  ): Promise<void> {
    const name = to.helo ?? this.#settings.name;
    await smtp.connected();
    if (to.tls === 'implicit') await smtp.startTls(this.#tlsOptionsOf(to, at, demand));
    requirePositive(await smtp.read('greetingMs'));
    await sendHello(smtp, name);
    if (to.tls === 'implicit' || to.tls === 'none') return;
    if (to.tls === 'opportunistic' && !demand.isRequired && !smtp.offers('STARTTLS')) return;
    try {
      requirePositive(await smtp.ask('STARTTLS'));
      await smtp.startTls(this.#tlsOptionsOf(to, at, demand));
      // With TLS 1.3, the client learns of a rejected handshake only when it next reads.
      await sendHello(smtp, name);
    } catch (error) {
      const hasWorkingTls = smtp.tlsSocket !== null && error instanceof UnexpectedReplyError;
      throw hasWorkingTls ? error : new TlsFailedError(errorTextOf(error));
    }
  }

  /** The password, or an access token. */
  async #secretOf({ user, password, oauth }: SmarthostLogin): Promise<string> {
    try {
      return oauth === undefined ? password : await this.#deps.tokens.get(oauth, this.#settings.ca);
    } catch (error) {
      const reason = oneLine(`4.7.0 no OAuth token for ${user}: ${reasonOf(error)}`);
      throw new SendError(UNANSWERED, reason, '', 'token');
    }
  }

  async #login(
    login: SmarthostLogin,
    secret: string,
    smtp: SmtpClient,
    server: string,
  ): Promise<void> {
    // An attacker on the path can strip opportunistic TLS.
    if (smtp.tlsSocket === null && login.tls !== 'none') {
      const reason = `${server}: no TLS; refusing to send the password in plaintext`;
      throw new SendError(UNANSWERED, reason, server, 'failed');
    }
    const { user, oauth } = login;
    try {
      if (oauth !== undefined) await loginWithToken(smtp, user, secret);
      else await loginWithPassword(smtp, user, secret);
    } catch (error) {
      const isRefused = error instanceof UnexpectedReplyError && !BUSY_AT_LOGIN.test(error.message);
      if (isRefused && oauth !== undefined) this.#deps.tokens.discard(oauth, secret);
      const text = oneLine(withoutSecret(reasonOf(error), user, secret));
      throw new SendError(
        UNANSWERED,
        `${server}: ${text}`,
        server,
        isRefused ? 'login' : 'refused',
      );
    }
  }

  /** Detects a mail loop by the EHLO name, since an MX address may be our own load balancer. */
  #rejectMailLoop({ host, domain }: Destination, smtp: SmtpClient, server: string): void {
    if (host !== null || !this.#deps.servers.isOurName(smtp.serverName)) return;
    throw new SendError(
      kindOfReply(554),
      `5.4.6 mail for ${domain} loops back to this server`,
      server,
    );
  }

  #tlsOptionsOf(to: Destination, at: MxHost, demand: TlsRequirement): ConnectionOptions {
    const isChecked = this.#settings.verify && to.tls !== 'opportunistic' && !demand.hasTlsa;
    return {
      host: at.address,
      ...(isIP(at.name) === 0 && { servername: demand.serverName ?? at.name }),
      // Opportunistic TLS only protects against passive attacks (RFC 7435), so an invalid
      // certificate is accepted: the alternative would be no encryption.
      rejectUnauthorized: isChecked || demand.isValid,
      secureContext: this.#tlsContextFor(isTlsOptional(to, demand)),
    };
  }

  /** Cached, because parsing the root certificates costs far more than a handshake. */
  #tlsContextFor(allowsLegacy: boolean): SecureContext {
    const { ca, clientCertificate } = this.#settings;
    const context =
      this.#tlsContexts.get(allowsLegacy) ??
      createSecureContext({
        ...clientCertificate,
        ecdhCurve: KEY_GROUPS,
        ...(allowsLegacy && LEGACY_TLS),
        ...(ca !== undefined && { ca: [...rootCertificates, ca] }),
      });
    this.#tlsContexts.set(allowsLegacy, context);
    return context;
  }
}

function sourceOf({ sourceAddresses = [] }: Destination, { address }: MxHost): string | undefined {
  return sourceAddresses.find((source) => isIP(source) === isIP(address)) ?? sourceAddresses[0];
}

function targetOf(to: Destination, at: MxHost): SocketTarget {
  const { address, port } = at;
  const sourceAddress = sourceOf(to, at);
  if (isSocketPath(address)) return { path: address };
  return {
    host: address,
    port,
    ...(sourceAddress !== undefined && { localAddress: sourceAddress }),
  };
}

function isTlsOptional({ tls, login }: Destination, demand: TlsRequirement): boolean {
  return tls === 'opportunistic' && !demand.isRequired && login === null;
}

/** Sends EHLO or LHLO. A server that rejects EHLO permanently gets HELO (RFC 5321, 3.2). */
async function sendHello(smtp: SmtpClient, name: string): Promise<void> {
  const reply = await smtp.hello(smtp.isLmtp ? 'LHLO' : 'EHLO', name);
  if (isPositive(reply)) return;
  if (smtp.isLmtp || reply.code < 500) throw new UnexpectedReplyError(reply);
  // If the server has hung up, its reply to EHLO says why.
  requirePositive(await smtp.hello('HELO', name).catch(() => reply));
}

function failureSignal(error: unknown): Signal {
  const isReset = (error as NodeJS.ErrnoException).code === 'ECONNRESET';
  const hasReplied = hasVerdict(kindOfError(error));
  return hasReplied || error instanceof HangUpError || isReset ? 'refused' : 'unreachable';
}
