// What a node offers in SMTP, and to whom. STARTTLS needs a configured certificate, since the
// library's default key is public, and AUTH needs configured users.

import type { SMTPServerAddress, SMTPServerOptions, SMTPServerSession } from 'smtp-server';
import type { MailConfig } from '../settings.js';
import { isForUsers, type Purpose } from './ports.js';

const COMMANDS_BEFORE_AUTH_MAX = 50;

export function protocolOptions(
  config: MailConfig,
  tls: { readonly cert: string; readonly key: string } | null,
  purpose: Purpose,
): SMTPServerOptions {
  const disabledCommands: string[] = [];
  if (tls === null) disabledCommands.push('STARTTLS');
  if (config.authUsers.length === 0) disabledCommands.push('AUTH');
  return {
    name: config.hostname,
    banner: config.banner,
    size: config.maxMessageBytes,
    maxClients: config.maxClients,
    socketTimeout: config.idleTimeoutMs,
    closeTimeout: config.drainTimeoutMs,
    hideENHANCEDSTATUSCODES: false,
    hideDSN: false,
    // Not every next hop has TLS.
    hideREQUIRETLS: true,
    disabledCommands,
    authMethods: ['PLAIN', 'LOGIN'],
    authOptional: !config.authRequired && !isForUsers(purpose),
    authRequiredMessage: '5.7.0 Log in first',
    allowInsecureAuth: config.authInsecure,
    maxAllowedUnauthenticatedCommands: COMMANDS_BEFORE_AUTH_MAX,
    logger: false,
    useProxy: [...config.proxyFrom],
    secure: purpose === 'submissions',
    ...(tls === null ? {} : { cert: tls.cert, key: tls.key, minVersion: 'TLSv1.2' as const }),
  };
}

/** Clients send their password at once if they are offered AUTH, also before STARTTLS. */
export function offerLogins(
  { authUsers, authInsecure }: MailConfig,
  session: SMTPServerSession,
): void {
  if (authUsers.length === 0 || authInsecure) return;
  const disabled = (): string[] => (session.secure ? [] : ['AUTH']);
  Object.defineProperty(session, 'disabledCommands', { get: disabled });
}

/** The library has replaced each byte that is not UTF-8, so this may be nobody's address. */
export function isText({ address }: SMTPServerAddress): boolean {
  return !address.includes('\ufffd');
}
