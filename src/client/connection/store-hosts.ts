// The hosts of a store, which take turns. DNS may name them, in SRV records: that is how headless
// services of Kubernetes and the catalogue of Consul tell which members there are now.

import { Resolver } from 'node:dns/promises';
import { reasonOf } from '../../base/errors.js';
import type { Logger } from '../../observe/logger.js';
import type { StoreAddress, StoreHost } from './store-url.js';

const LOOKUP = { timeout: 1_000, tries: 2 };

/**
 * Asks `dns`, or the servers of the system if it is empty. Rejects with the error of DNS. The
 * system may not know the names that `dns` tells, as those of Consul, so `dns` is asked for their
 * addresses.
 */
export async function hostsOf(service: string, dns: readonly string[]): Promise<StoreHost[]> {
  const resolver = new Resolver(LOOKUP);
  if (dns.length > 0) resolver.setServers([...dns]);
  const found = await resolver.resolveSrv(service);
  found.sort((a, b) => a.priority - b.priority || b.weight - a.weight);
  const hosts = found.map(({ name, port }) => ({ host: name, port }));
  if (dns.length === 0) return hosts;
  return (await Promise.all(hosts.map((host) => addressesOf(host, resolver)))).flat();
}

/** The host itself if the server does not know it: the system may. */
async function addressesOf({ host: name, port }: StoreHost, dns: Resolver): Promise<StoreHost[]> {
  const found = await Promise.allSettled([dns.resolve4(name), dns.resolve6(name)]);
  const addresses = found.flatMap((each) => (each.status === 'fulfilled' ? each.value : []));
  if (addresses.length === 0) return [{ host: name, port }];
  return addresses.map((host) => ({ host, port, name }));
}

export class StoreHosts {
  readonly #service: string | null;
  readonly #dns: readonly string[];
  readonly #log: Logger;
  #hosts: readonly StoreHost[];
  #turn = 0;

  constructor({ hosts, service }: StoreAddress, dns: readonly string[], log: Logger) {
    this.#hosts = hosts;
    this.#service = service ?? null;
    this.#log = log;
    this.#dns = dns;
  }

  get count(): number {
    return this.#hosts.length;
  }

  /** Null while DNS has not named any. */
  next(): StoreHost | null {
    const at = this.#hosts[this.#turn % Math.max(1, this.#hosts.length)];
    this.#turn += 1;
    return at ?? null;
  }

  /** Asks DNS. The hosts remain if it does not answer. */
  async refresh(): Promise<void> {
    if (this.#service === null) return;
    try {
      this.#hosts = await hostsOf(this.#service, this.#dns);
    } catch (error) {
      const facts = { service: this.#service, reason: reasonOf(error) };
      if (this.count === 0) this.#log.warn('SRV lookup of the store failed', facts);
      else this.#log.debug('SRV lookup of the store failed', facts);
    }
  }
}
