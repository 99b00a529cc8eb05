// Warns before a mail node's certificate expires.

import { X509Certificate } from 'node:crypto';

const DAY_MS = 86_400_000;
const WARNING_DAYS = 14;

/** A warning if the PEM certificate expires within two weeks; otherwise empty. */
export function certificateProblem(cert: string | undefined, now: number): string {
  if (cert === undefined) return '';
  const days = Math.floor((Date.parse(new X509Certificate(cert).validTo) - now) / DAY_MS);
  if (days < 0) return 'its certificate has expired';
  return days < WARNING_DAYS ? `its certificate expires in ${days} days` : '';
}
