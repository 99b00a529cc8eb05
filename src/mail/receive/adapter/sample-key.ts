// smtp-server falls back to a sample key, which is published. A node with logins must never use it.

import type { SMTPServer, SMTPServerOptions } from 'smtp-server';
import { loginsThatNeedTls } from '../../settings/config.js';
import type { MailConfig } from '../../settings/settings.js';

/** With `secure`, smtp-server copies its key into the options. */
const SAMPLE_KEY_START = 'MIIEpAIBAAKCAQEA6Z5Qqhw+oWfhtEiMHE32Ht94mwTBpAfjt3vPpX8M7DMCTwHs';

const GIVE_CERTIFICATE = 'give it key and cert, or set smtp.tls.cert and smtp.tls.key';

function isSampleKey(key: SMTPServerOptions['key']): boolean {
  return typeof key === 'string' && key.includes(SAMPLE_KEY_START);
}

function sniNames({ sniOptions }: SMTPServerOptions): string[] {
  return sniOptions instanceof Map ? [...sniOptions.keys()] : Object.keys(sniOptions ?? {});
}

export function hasCertificate(options: SMTPServerOptions): boolean {
  const { key, pfx, SNICallback } = options;
  return Boolean((key && !isSampleKey(key)) || pfx || SNICallback) || sniNames(options).length > 0;
}

/** Says why a server without a certificate cannot work safely. Null if it has one, or needs none. */
export function missingCertificate(config: MailConfig, options: SMTPServerOptions): string | null {
  if (hasCertificate(options) || options.secured) return null;
  if (options.secure)
    return `The SMTP server has secure: true, but no certificate; ${GIVE_CERTIFICATE}`;
  if (loginsThatNeedTls(config) === null) return null;
  return (
    `Logins need TLS, but the SMTP server has no certificate; ${GIVE_CERTIFICATE}, ` +
    'or smtp.auth.allow_without_tls: true'
  );
}

/** Without `key`, a client that names no known host then gets the first named certificate, or none. */
export function removeSampleKey(server: SMTPServer): void {
  if (!Object.hasOwn(server.options, 'key') || isSampleKey(server.options.key)) {
    server.updateSecureContext({ key: undefined, cert: undefined });
  }
  const { options } = server;
  if (options.key || options.pfx || sniNames(options).includes('*')) return;
  const [, firstNamed] = server.secureContext.values();
  if (firstNamed !== undefined) server.secureContext.set('*', firstNamed);
}
