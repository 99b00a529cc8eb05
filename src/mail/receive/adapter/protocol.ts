// What a node's servers offer in SMTP. STARTTLS needs a configured certificate, since the library's
// default key is public, and AUTH needs users or lists.secret. command-rules.ts narrows it further.

import type { SMTPServerOptions } from 'smtp-server';
import { isSubmission, type Purpose } from '../../settings/ports.js';
import type { MailConfig } from '../../settings/settings.js';

const COMMANDS_BEFORE_AUTH_MAX = 50;

export function protocolOptions(
  config: MailConfig,
  tls: { readonly cert: string; readonly key: string } | null,
  purpose: Purpose,
): SMTPServerOptions {
  const disabledCommands: string[] = [];
  if (tls === null) disabledCommands.push('STARTTLS');
  if (!hasLogins(config)) disabledCommands.push('AUTH');
  return {
    name: config.hostname,
    banner: config.banner,
    size: config.maxMessageBytes,
    maxClients: config.maxClients,
    socketTimeout: config.idleTimeoutMs,
    closeTimeout: config.drainTimeoutMs,
    hideENHANCEDSTATUSCODES: false,
    hideDSN: false,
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

export function hasLogins({ authUsers, listSecrets }: MailConfig): boolean {
  return authUsers.length + listSecrets.length > 0;
}
