// Opens a session with one server: TCP, greeting, TLS and login.

import { constants } from 'node:crypto';
import { connect, isIP } from 'node:net';
import {
  createSecureContext,
  DEFAULT_CIPHERS,
  rootCertificates,
  type SecureContext,
  type SecureContextOptions,
} from 'node:tls';
import type { SMTPConnectionOptions } from 'nodemailer/lib/smtp-connection';
import { reasonOf } from '../../../base/errors.js';
import { type MxHost, type MxLookup, nameOf } from '../dns/mx-lookup.js';
import { NO_DEMAND, type PublishedTls, type TlsDemand } from '../dns/published-tls.js';
import type { Signal } from '../feedback.js';
import { type SmarthostLogin, withoutSecret } from '../routing/logins.js';
import { isSocketPath } from '../routing/next-hop-name.js';
import { type OAuthTokens, xoauth2 } from '../routing/oauth.js';
import type { Destination } from '../routing/routing.js';
import { SendError, STOPPING } from '../send-error.js';
import type { PhaseLimits } from './phase-limits.js';
import { codeOf, oneLine, step, textOf } from './sending.js';
import { SmtpClient } from './smtp-client.js';

export interface NextHopSettings {
  /** Whether certificates are checked if TLS is required or implicit. */
  readonly verify: boolean;
  /** Additional trusted CAs, in PEM. */
  readonly ca: string | undefined;
  readonly limits: PhaseLimits;
  /** The name used in EHLO, unless the route sets one. */
  readonly name: string;
}

export interface ConnectorParts {
  readonly servers: Pick<MxLookup, 'find' | 'namesOf' | 'isOurName'>;
  readonly published: Pick<PublishedTls, 'demandOf'>;
  readonly tokens: OAuthTokens;
}

const PLAIN_HINT = ' (TLS failed; a rule in next_hop.tls_rules can allow plaintext)';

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
  readonly #parts: ConnectorParts;
  readonly #connecting = new Set<SmtpClient>();
  /** Keyed by whether obsolete TLS versions are allowed. */
  readonly #contexts = new Map<boolean, SecureContext>();
  #isClosed = false;

  constructor(settings: NextHopSettings, parts: ConnectorParts) {
    this.#settings = settings;
    this.#parts = parts;
  }

  /** Rejects with SendError. */
  async connect(to: Destination, at: MxHost): Promise<SmtpClient> {
    const server = nameOf(at);
    const demand = to.usesDomainPolicy
      ? await this.#parts.published.demandOf(to.domain, at)
      : NO_DEMAND;
    const secret = to.login === null ? '' : await this.#secretOf(to.login);
    if (this.#isClosed) throw new SendError(0, STOPPING);
    const smtp = new SmtpClient(this.#optionsOf(to, at, demand), this.#settings.limits);
    this.#connecting.add(smtp);
    // An idle connection may fail when there is no other handler. It closes itself.
    smtp.on('error', () => undefined);
    try {
      await step(smtp, (done) => smtp.connect(done));
      this.#checkGreeting(to, smtp, server);
      const problem = demand.problemOf(smtp.tlsSocket);
      if (problem !== null) throw new SendError(0, `${server}: ${problem}`, server, 'failed');
      if (to.login !== null) await this.#login(to.login, secret, smtp, server);
      return smtp;
    } catch (error) {
      smtp.close();
      await smtp.disconnect();
      if (error instanceof SendError) throw error;
      const isTls = smtp.failedInTls(error);
      // An attacker who can disturb TLS must not get the message in plain text, so it waits.
      const tlsHint = demand.hint || (isTls && to.tls === 'opportunistic' ? PLAIN_HINT : '');
      const isBind = (error as NodeJS.ErrnoException).syscall === 'bind';
      const hint = isBind
        ? ` (this machine cannot use the source address ${to.sourceAddress})`
        : tlsHint;
      // A missing source address is a fault of this node, and must not pause the other nodes.
      const signal = isBind ? 'none' : isTls ? 'failed' : signalOf(error);
      throw new SendError(0, `${server}: ${textOf(error)}${hint}`, isBind ? '' : server, signal);
    } finally {
      this.#connecting.delete(smtp);
    }
  }

  close(): void {
    this.#isClosed = true;
    for (const smtp of this.#connecting) smtp.close();
  }

  /** The password, or an access token. */
  async #secretOf({ user, password, oauth }: SmarthostLogin): Promise<string> {
    try {
      return oauth === undefined
        ? password
        : await this.#parts.tokens.get(oauth, this.#settings.ca);
    } catch (error) {
      const reason = oneLine(`4.7.0 no OAuth token for ${user}: ${reasonOf(error)}`);
      throw new SendError(0, reason, '', 'login');
    }
  }

  async #login(
    login: SmarthostLogin,
    secret: string,
    smtp: SmtpClient,
    server: string,
  ): Promise<void> {
    // An attacker on the path can strip opportunistic TLS.
    if (!smtp.secure && login.tls !== 'none') {
      const reason = `${server}: no TLS; refusing to send the password in plaintext`;
      throw new SendError(0, reason, server, 'failed');
    }
    const { user, oauth } = login;
    try {
      if (oauth !== undefined) await loginWithToken(smtp, user, secret);
      else await step<boolean>(smtp, (done) => smtp.login({ user, pass: secret }, done));
    } catch (error) {
      const { response } = error as { response?: string };
      const isRefused = response !== undefined && !BUSY_AT_LOGIN.test(response);
      if (isRefused && oauth !== undefined) this.#parts.tokens.discard(oauth, secret);
      const text = oneLine(withoutSecret(response ?? reasonOf(error), user, secret));
      throw new SendError(0, `${server}: ${text}`, server, isRefused ? 'login' : 'refused');
    }
  }

  /** Detects a mail loop by the EHLO name, since an MX address may be our own load balancer. */
  #checkGreeting({ host, domain }: Destination, smtp: SmtpClient, server: string): void {
    const [, name = ''] = /^250[ -](\S+)/.exec(String(smtp.lastServerResponse)) ?? [];
    if (host !== null || !this.#parts.servers.isOurName(name)) return;
    throw new SendError(554, `5.4.6 mail for ${domain} loops back to this server`, server);
  }

  #optionsOf(to: Destination, at: MxHost, demand: TlsDemand): SMTPConnectionOptions {
    const { verify, name: ownName } = this.#settings;
    const { tls, sourceAddress } = to;
    const isChecked = verify && tls !== 'opportunistic' && !demand.hasTlsa;
    const isOptional = tls === 'opportunistic' && !demand.isRequired && to.login === null;
    return {
      host: at.address,
      port: at.port,
      ...(isSocketPath(at.address) && { connection: connect(at.address) }),
      ...(isIP(at.name) === 0 && { servername: demand.serverName ?? at.name }),
      ...(sourceAddress !== undefined && { localAddress: sourceAddress }),
      name: to.helo ?? ownName,
      lmtp: to.host?.isLmtp === true,
      secure: tls === 'implicit',
      ignoreTLS: tls === 'none',
      requireTLS: tls === 'required' || demand.isRequired,
      tls: {
        // Opportunistic TLS only protects against passive attacks (RFC 7435), so an invalid
        // certificate is accepted: the alternative would be no encryption.
        rejectUnauthorized: isChecked || demand.isValid,
        secureContext: this.#contextOf(isOptional),
      },
    };
  }

  /** Cached, because parsing the root certificates costs far more than a handshake. */
  #contextOf(allowsLegacy: boolean): SecureContext {
    const { ca } = this.#settings;
    const context =
      this.#contexts.get(allowsLegacy) ??
      createSecureContext({
        ...(allowsLegacy && LEGACY_TLS),
        ...(ca !== undefined && { ca: [...rootCertificates, ca] }),
      });
    this.#contexts.set(allowsLegacy, context);
    return context;
  }
}

async function loginWithToken(smtp: SmtpClient, user: string, token: string): Promise<void> {
  const say = (line: string): Promise<string> => step(smtp, (done) => smtp.ask(line, done));
  let response = await say(`AUTH XOAUTH2 ${xoauth2(user, token)}`);
  // A challenge carries error details. The refusal itself follows an empty response.
  if (response.startsWith('334')) response = await say('');
  if (!response.startsWith('235')) throw Object.assign(new Error('login refused'), { response });
}

function signalOf(error: unknown): Signal {
  const { code, originalCode } = error as { code?: string; originalCode?: string };
  const isRefused = codeOf(error) !== 0 || code === 'ECONNECTION' || originalCode === 'ECONNRESET';
  return isRefused ? 'refused' : 'unreachable';
}
