// The hosts of a store: listed in its URL, or looked up again after each failure. SRV records are
// how headless services in Kubernetes and the Consul catalog list the current members.

import { Resolver } from 'node:dns/promises';
import { singleFlight } from '../../base/async/single-flight.js';
import { reasonOf } from '../../base/errors.js';
import type { Logger } from '../../observe/logger.js';
import type { Clock } from '../../platform/time/clock.js';
import { TIMES } from '../calls/times.js';
import { describeStore, type StoreAddress, type StoreHost } from './store-url.js';

function createResolver(dns: readonly string[]): Resolver {
  const resolver = new Resolver({ timeout: TIMES.dns, tries: 2 });
  if (dns.length > 0) resolver.setServers([...dns]);
  return resolver;
}

/**
 * A lookup to repeat after each failure. Its calls share a resolver, because in some builds of Node
 * each resolver holds a file descriptor until a full garbage collection. It replaces the resolver
 * after a while, because only a new one reads a changed resolv.conf.
 */
export function createSrvLookup(
  service: string,
  dns: readonly string[],
  clock: Clock,
): () => Promise<StoreHost[]> {
  let current: { resolver: Resolver; expiresAt: number } | null = null;
  return async () => {
    const now = clock.monotonic();
    if (current === null || now >= current.expiresAt) {
      current = { resolver: createResolver(dns), expiresAt: now + TIMES.cache };
    }
    return resolveSrvHosts(service, dns, current.resolver);
  };
}

/**
 * Resolves SRV records through the `dns` servers, or the system resolvers if `dns` is empty. Custom
 * servers also resolve the targets, because the system may not know names such as Consul's.
 */
export async function resolveSrvHosts(
  service: string,
  dns: readonly string[],
  resolver = createResolver(dns),
): Promise<StoreHost[]> {
  const found = await resolver.resolveSrv(service);
  found.sort((a, b) => a.priority - b.priority || b.weight - a.weight);
  const hosts = found.map(({ name, port }) => ({ host: name, port }));
  if (dns.length === 0) return hosts;
  return (await Promise.all(hosts.map((host) => addressesOf(host, resolver)))).flat();
}

/** Falls back to the unresolved name, which the system resolver may know. */
async function addressesOf({ host: name, port }: StoreHost, dns: Resolver): Promise<StoreHost[]> {
  const found = await Promise.allSettled([dns.resolve4(name), dns.resolve6(name)]);
  const addresses = found.flatMap((each) => (each.status === 'fulfilled' ? each.value : []));
  if (addresses.length === 0) return [{ host: name, port }];
  return addresses.map((host) => ({ host, port, name }));
}

export class StoreHosts {
  /** Empty until the first lookup succeeds. */
  all: readonly StoreHost[];
  readonly #address: StoreAddress;
  readonly #lookup: (() => Promise<StoreHost[]>) | null;
  readonly #log: Logger;
  #lastFailure = '';

  /** `lookup` is null for a static list. */
  constructor(address: StoreAddress, lookup: (() => Promise<StoreHost[]>) | null, log: Logger) {
    this.all = address.hosts;
    this.#address = address;
    this.#lookup = lookup;
    this.#log = log;
  }

  /** True if there may be another host to fail over to. Multicast can always find new nodes. */
  get mayHaveOthers(): boolean {
    return this.all.length > 1 || this.#address.discoveryNames !== undefined;
  }

  indexOf({ host, port }: StoreHost): number {
    return this.all.findIndex((each) => each.host === host && each.port === port);
  }

  /** Keeps the previous hosts if the lookup fails. Concurrent calls share one lookup. */
  readonly refresh = singleFlight(() => this.#refresh());

  async #refresh(): Promise<void> {
    if (this.#lookup === null) return;
    try {
      this.all = await this.#lookup();
    } catch (error) {
      const reason = reasonOf(error);
      const level = this.all.length === 0 && reason !== this.#lastFailure ? 'warn' : 'debug';
      this.#lastFailure = reason;
      const { service } = this.#address;
      const store = describeStore(this.#address);
      if (service === undefined) this.#log[level]('No store node discovered', { store, reason });
      else this.#log[level]('SRV lookup of the store failed', { service, reason });
    }
  }
}
