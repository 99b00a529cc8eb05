// Warnings about a valid configuration, shown by -check-config and logged at start and reload.

import { disabledUserWarnings } from '../access/user-setting.js';
import { allowlistWarnings } from '../address/access-list.js';
import { Routing } from '../deliver/routing/routing.js';
import type { MailConfig } from './settings.js';

export function configWarnings(config: MailConfig): string[] {
  const warnings = [
    ...allowlistWarnings(config.allow),
    ...disabledUserWarnings(config.authUsers),
    ...new Routing(config).tlsWarnings(),
  ];
  if (config.nextHopTlsFallback && config.nextHopCert !== null) {
    warnings.push('next_hop.tls_fallback: has no effect while next_hop.tls_cert is set');
  }
  return warnings;
}
