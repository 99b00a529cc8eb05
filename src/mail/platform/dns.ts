// DNS lookups. The mail simulator has its own implementation. Errors have the codes of node:dns.

import { lookup, Resolver } from 'node:dns/promises';

export interface AddressRecord {
  readonly address: string;
  /** In seconds. The operating system's resolver reports none. */
  readonly ttl?: number;
}

export interface DnsResolver {
  resolveWithTtl(name: string, family: 4 | 6): Promise<AddressRecord[]>;
  resolve4(name: string): Promise<string[]>;
  resolve6(name: string): Promise<string[]>;
  resolveMx(name: string): Promise<{ exchange: string; priority: number }[]>;
  resolveTxt(name: string): Promise<string[][]>;
  resolvePtr(name: string): Promise<string[]>;
  /** The records of any type, in the form that node:dns has for it. */
  resolve(name: string, type: string): Promise<unknown>;
  reverse(address: string): Promise<string[]>;
  /** Rejects all pending lookups. */
  cancel(): void;
}

export interface DnsResolverOptions {
  /** As `address` or `address:port`; empty for the system's resolvers. */
  readonly servers: readonly string[];
  /** The timeout of each try. */
  readonly timeoutMs: number;
  readonly tries: number;
}

export interface Dns {
  resolver(options: DnsResolverOptions): DnsResolver;
  /** Asks the operating system, which also reads /etc/hosts. `family` is 4, 6, or 0 for both. */
  lookup(name: string, family: number): Promise<readonly AddressRecord[]>;
}

export const systemDns: Dns = {
  resolver({ servers, timeoutMs, tries }) {
    const resolver = new Resolver({ timeout: timeoutMs, tries });
    if (servers.length > 0) resolver.setServers(servers);
    return Object.assign(resolver, {
      resolveWithTtl: (name: string, family: 4 | 6) =>
        resolver[`resolve${family}`](name, { ttl: true }),
    });
  },
  lookup: (name, family) => lookup(name, { all: true, family }),
};
