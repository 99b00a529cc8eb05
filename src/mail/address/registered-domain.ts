// The organization behind a host name, according to the Public Suffix List.

import { getDomain } from 'tldts';

/**
 * `example.co.uk` for `mx1.example.co.uk`. Null for a public suffix, a single label or an address.
 * Suffixes under which hosting providers name their customers count as public.
 */
export function registeredDomain(name: string): string | null {
  return getDomain(name, { allowPrivateDomains: true });
}
