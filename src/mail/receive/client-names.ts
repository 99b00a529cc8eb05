// The names of clients. Anybody can give an address any name in DNS, so a name counts only if it
// has the address, too.

import { Resolver } from 'node:dns/promises';
import { isIPv6 } from 'node:net';
import { isLoopback } from '../../base/host-port.js';
import { AnswerCache } from '../../platform/answer-cache.js';
import type { Clock } from '../../platform/clock.js';
import { canonicalIp } from '../address/ip-address.js';

/** A client is greeted after 1.5 s at the latest, and found here when it comes again. */
const TIMEOUT_MS = 3_000;
const KNOWN_MS = 300_000;
const KNOWN_MAX = 10_000;
/** Of the names that an address has. */
const NAMES_MAX = 5;

export class ClientNames {
  readonly #resolver = new Resolver({ timeout: TIMEOUT_MS, tries: 1 });
  readonly #known: AnswerCache<string>;

  /** `dns`: servers, as `address` or `address:port`; those of the system if there are none. */
  constructor(dns: readonly string[], clock: Clock) {
    this.#known = new AnswerCache(clock, KNOWN_MS, KNOWN_MAX);
    if (dns.length > 0) this.#resolver.setServers(dns);
  }

  /** Empty if there is none, or if DNS does not say it now. */
  async nameOf(client: string): Promise<string> {
    const address = canonicalIp(client);
    if (isLoopback(address)) return 'localhost';
    return this.#known.to(address, () => this.#lookUp(address).catch(() => ''));
  }

  async #lookUp(address: string): Promise<string> {
    const names = await this.#resolver.reverse(address);
    for (const name of names.slice(0, NAMES_MAX)) {
      const has = isIPv6(address) ? this.#resolver.resolve6(name) : this.#resolver.resolve4(name);
      const addresses = await has.catch(() => []);
      if (addresses.some((one) => canonicalIp(one) === address)) return name;
    }
    return '';
  }
}
