// Forward-confirmed reverse DNS. A PTR record can claim any name, so the name must also resolve to
// the client's address.

import { isLoopback } from '../../base/addresses/host-port.js';
import { canonicalIp } from '../../base/addresses/ip-address.js';
import type { Clock } from '../../platform/time/clock.js';
import { AnswerCache } from '../platform/answer-cache.js';
import type { Dns, DnsResolver } from '../platform/dns.js';

/** smtp-server waits only 1.5 s, but a later answer is cached for the next connection. */
const TIMEOUT_MS = 3_000;
const CACHE_TTL_MS = 300_000;
const CACHE_ENTRIES_MAX = 10_000;
const PTR_NAMES_MAX = 5;

export class ClientNames {
  readonly #resolver: DnsResolver;
  readonly #nameCache: AnswerCache<string>;

  /** `servers` are given as `address` or `address:port`; empty for the system's resolvers. */
  constructor(servers: readonly string[], { dns, clock }: { dns: Dns; clock: Clock }) {
    this.#nameCache = new AnswerCache(clock, CACHE_TTL_MS, CACHE_ENTRIES_MAX);
    this.#resolver = dns.resolver({ servers, timeoutMs: TIMEOUT_MS, tries: 1 });
  }

  /** Empty if the client has no confirmed name or the lookup fails. */
  async nameOf(client: string): Promise<string> {
    const address = canonicalIp(client);
    if (isLoopback(address)) return 'localhost';
    return this.#nameCache.to(address, () => this.#lookUp(address).catch(() => ''));
  }

  async #lookUp(address: string): Promise<string> {
    const names = await this.#resolver.reverse(address);
    const isIPv6 = address.includes(':');
    for (const name of names.slice(0, PTR_NAMES_MAX)) {
      const has = isIPv6 ? this.#resolver.resolve6(name) : this.#resolver.resolve4(name);
      const addresses = await has.catch(() => []);
      if (addresses.some((one) => canonicalIp(one) === address)) return name;
    }
    return '';
  }
}
