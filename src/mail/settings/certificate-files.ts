// The certificate files that the mail programs watch.

import type { CertificateFiles } from '../../platform/network/credential-files.js';
import type { MailConfig } from './settings.js';

type TlsSetting = `${'store' | 'nextHop'}${'Cert' | 'Key' | 'Ca'}` | 'tlsCert' | 'tlsKey';

/** The proxy and the policy server have only some of the settings. */
export function mailCertificates(
  config: Partial<Pick<MailConfig, TlsSetting>>,
): CertificateFiles[] {
  const path = (name: TlsSetting): string | null => config[name] ?? null;
  return [
    { cert: path('tlsCert'), key: path('tlsKey'), ca: null },
    { cert: path('storeCert'), key: path('storeKey'), ca: path('storeCa') },
    { cert: path('nextHopCert'), key: path('nextHopKey'), ca: path('nextHopCa') },
  ];
}
