// What a node offers in SMTP, and to whom. STARTTLS needs a configured certificate, since the
// library's default key is public, and AUTH needs users or lists.secret.

import type { SMTPServer, SMTPServerOptions, SMTPServerSession } from 'smtp-server';
import { isSubmission, type Purpose } from '../../settings/ports.js';
import type { MailConfig } from '../../settings/settings.js';
import type { ReceptionOptions } from '../reception-state.js';

const COMMANDS_BEFORE_AUTH_MAX = 50;

export function protocolOptions(
  config: MailConfig,
  tls: { readonly cert: string; readonly key: string } | null,
  purpose: Purpose,
): SMTPServerOptions {
  const disabledCommands: string[] = [];
  if (tls === null) disabledCommands.push('STARTTLS');
  if (config.authUsers.length + config.listSecrets.length === 0) disabledCommands.push('AUTH');
  return {
    name: config.hostname,
    banner: config.banner,
    size: config.maxMessageBytes,
    maxClients: config.maxClients,
    socketTimeout: config.idleTimeoutMs,
    closeTimeout: config.drainTimeoutMs,
    hideENHANCEDSTATUSCODES: false,
    hideDSN: false,
    // REQUIRETLS cannot be honoured, since a next hop may lack TLS.
    hideREQUIRETLS: true,
    disabledCommands,
    authMethods: ['PLAIN', 'LOGIN'],
    authOptional: !config.authRequired && !isSubmission(purpose),
    authRequiredMessage: '5.7.0 Log in first',
    allowInsecureAuth: config.authInsecure,
    maxAllowedUnauthenticatedCommands: COMMANDS_BEFORE_AUTH_MAX,
    logger: false,
    useProxy: [...config.proxyFrom],
    secure: purpose === 'submissions',
    ...(tls === null ? {} : { cert: tls.cert, key: tls.key, minVersion: 'TLSv1.2' as const }),
  };
}

/** True if the commands that a session is offered depend on its state and on its server. */
export function hidesAuth({ authUsers, listSecrets, authInsecure }: MailConfig): boolean {
  return listSecrets.length > 0 || (authUsers.length > 0 && !authInsecure);
}

/**
 * Hides AUTH until STARTTLS, because some clients would send their password in plaintext, and while
 * there are no logins, because some clients log in whenever it is offered.
 */
export function hideUnusableAuth(
  { config, tls }: Pick<ReceptionOptions, 'config' | 'tls'>,
  server: SMTPServer,
  session: SMTPServerSession,
  hasLogins: () => boolean,
): void {
  // A session's list replaces the server's list.
  let others = server.options.disabledCommands ?? [];
  if (tls === null) {
    // A program may have given its server a certificate without changing the list that
    // protocolOptions() made, or the reverse.
    others = others.filter((command) => command !== 'STARTTLS');
    if (hasCertificate(server)) removeSampleKey(server);
    else others.push('STARTTLS');
  }
  const disabled = (): string[] =>
    (session.secure || config.authInsecure) && hasLogins() ? others : [...others, 'AUTH'];
  Object.defineProperty(session, 'disabledCommands', { get: disabled, configurable: true });
}

function sniNames({ sniOptions }: SMTPServerOptions): string[] {
  return sniOptions instanceof Map ? [...sniOptions.keys()] : Object.keys(sniOptions ?? {});
}

export function hasCertificate({ options }: SMTPServer): boolean {
  return Boolean(options.key || options.pfx || options.SNICallback) || sniNames(options).length > 0;
}

/** Without `key`, smtp-server uses its sample key for clients that no other certificate fits. */
function removeSampleKey(server: SMTPServer): void {
  if (!Object.hasOwn(server.options, 'key')) {
    server.updateSecureContext({ key: undefined, cert: undefined });
  }
  const { options } = server;
  if (options.key || options.pfx || sniNames(options).includes('*')) return;
  const [, firstNamed] = server.secureContext.values();
  if (firstNamed !== undefined) server.secureContext.set('*', firstNamed);
}
