// Clients by address or network, and sender domains, as smtp.allow and smtp.deny list them.

import { type Kind, kind } from '../../config/kinds.js';
import { InvalidValue, quoted } from '../../config/problem.js';
import { parseDomainEntry } from './domains.js';
import { isInNetworks, type Network, parseNetwork } from './networks.js';

/** A network, or a lower-case ASCII domain that also matches its subdomains. */
export type AccessListEntry = Network | string;

const DOMAIN = /^(?=.*[a-z])[a-z0-9-]+(?:\.[a-z0-9-]+)*$/i;

/** RFC 1035 section 2.3.4. */
const DOMAIN_LENGTH_MAX = 255;

export const accessEntryKind: Kind<AccessListEntry> = kind(
  'network|domain',
  'addresses, networks such as 10.0.0.0/8, or domains such as example.org',
  (text) => {
    const network = parseNetwork(text);
    if (!(network instanceof InvalidValue)) return network;
    const domain = text.startsWith('.') ? null : parseDomainEntry(text);
    if (domain !== null && DOMAIN.test(domain)) return domain;
    return text.includes('/') ? network : new InvalidValue(`${quoted(text)} is not valid`);
  },
);

/** A warning if smtp.allow contains domains, which any client can put into MAIL FROM. */
export function allowlistWarnings(allow: readonly AccessListEntry[]): string[] {
  const domains = allow.filter((entry) => typeof entry === 'string');
  if (domains.length === 0) return [];
  const which =
    domains.length === 1 ? domains[0] : `${domains[0]} (and ${domains.length - 1} more)`;
  return [
    `smtp.allow: any client can bypass the limits by claiming the sender domain ${which}; ` +
      'to skip only greylisting, use smtp.greylist_exempt.clients',
  ];
}

export class AccessList {
  readonly #networks: readonly Network[];
  readonly #domains: ReadonlySet<string>;

  constructor(entries: readonly AccessListEntry[]) {
    this.#networks = entries.filter((entry) => typeof entry !== 'string');
    this.#domains = new Set(entries.filter((entry) => typeof entry === 'string'));
  }

  hasClient(ip: string): boolean {
    return isInNetworks(this.#networks, ip);
  }

  hasDomain(domain: string): boolean {
    if (this.#domains.size === 0 || domain.length > DOMAIN_LENGTH_MAX) return false;
    const labels = domain.toLowerCase().split('.');
    return labels.some((_, at) => this.#domains.has(labels.slice(at).join('.')));
  }
}
