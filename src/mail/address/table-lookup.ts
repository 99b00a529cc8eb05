// Looks an address up in a sender or alias table, in the order that Postfix uses.

import { domainOf } from './domains.js';
import { tagPrefixes } from './tags.js';

export interface LocalDomains {
  /** In lower case. */
  readonly hostname: string;
  /** Completes an address without a domain. */
  readonly defaultDomain: string;
}

export function localDomainsOf(config: {
  readonly hostname: string;
  readonly relayDomains: readonly string[];
}): LocalDomains {
  const { hostname, relayDomains } = config;
  return {
    hostname: hostname.toLowerCase(),
    defaultDomain: relayDomains.find((one) => !one.startsWith('.')) ?? hostname,
  };
}

export function localPartOf(address: string): string {
  return address.replace(/@[^@]*$/, '');
}

export function qualified(address: string, domain: string): string {
  return address.includes('@') ? address : `${address}@${domain}`;
}

/** Equal for two spellings of one qualified address. */
export function mailboxKey(address: string): string {
  return `${localPartOf(address).toLowerCase()}@${domainOf(address)}`;
}

/**
 * The keys are `user@domain`, `user` and `@domain`, in lower case. `user` matches only the users
 * of this machine, so that an entry such as `info` cannot capture a mailbox in a relay domain.
 */
export function lookUpAddress<T>(
  table: ReadonlyMap<string, T>,
  address: string,
  { hostname, defaultDomain }: LocalDomains,
): T | undefined {
  if (table.size === 0) return undefined;
  const domain = domainOf(qualified(address, defaultDomain));
  const names = tagPrefixes(localPartOf(address).toLowerCase());
  const isLocal = !address.includes('@') || domain === hostname || domain === 'localhost';
  const keys = [
    ...names.map((name) => `${name}@${domain}`),
    ...(isLocal ? names : []),
    `@${domain}`,
  ];
  return keys.map((key) => table.get(key)).find((value) => value !== undefined);
}
