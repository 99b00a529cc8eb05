// Detects a load balancer in smtp.mynetworks that does not use the PROXY protocol. All its clients
// have its address and may relay, which makes an open relay. The sign is a trusted address that
// greets with the HELO names of several different machines.

import { canonicalIp } from '../../base/addresses/ip-address.js';
import { BoundedMap } from '../../base/collections/bounded-map.js';
import type { Logger } from '../../observe/logger.js';
import type { Clock } from '../../platform/time/clock.js';
import { OPEN_RELAY, OPEN_RELAY_ADVICE } from '../access/relay-policy.js';
import { registeredDomain } from '../address/registered-domain.js';

const SUSPECT_HELO_COUNT = 3;
const WINDOW_MS = 86_400_000;
const CLIENTS_MAX = 1_000;
const PROBLEMS_MAX = 5;
/** HELO names and addresses that denote this machine. */
const LOCAL_NAME = /^(?:localhost\b|\[?(?:127\.|(?:ipv6:)?::1\b))/;

export class HiddenProxies {
  readonly #ownNames: ReadonlySet<string>;
  readonly #clock: Clock;
  readonly #log: Logger;
  /** For each client address, its latest HELO names and when each was used. */
  readonly #heloNamesByClient = new BoundedMap<BoundedMap<number>>(CLIENTS_MAX);

  constructor(ownNames: readonly string[], clock: Clock, log: Logger) {
    this.#ownNames = new Set(ownNames.map((name) => name.toLowerCase()));
    this.#clock = clock;
    this.#log = log;
  }

  /** Records the greeting of a client that may relay without a login. */
  note(address: string, helo: string): void {
    const host = helo.toLowerCase();
    if (LOCAL_NAME.test(host) || this.#ownNames.has(host)) return;
    const client = canonicalIp(address);
    // A remote address may be an office's NAT gateway, so count distinct domains, not hosts.
    const name = LOCAL_NAME.test(client) ? host : registeredDomain(host);
    if (name === null) return;
    const names = this.#heloNamesByClient.get(client) ?? new BoundedMap(SUSPECT_HELO_COUNT);
    const wasSuspect = this.#isSuspect(names);
    names.set(name, this.#clock.monotonic());
    this.#heloNamesByClient.set(client, names);
    if (wasSuspect || !this.#isSuspect(names)) return;
    this.#log.warn('Needs attention', {
      what: warningFor(client, names),
      advice: OPEN_RELAY_ADVICE,
    });
  }

  /** Open relay warnings for the suspect clients that `mayRelay` under the current settings. */
  problems(mayRelay: (client: string) => boolean): string[] {
    return [...this.#heloNamesByClient]
      .filter(([client, names]) => this.#isSuspect(names) && mayRelay(client))
      .slice(0, PROBLEMS_MAX)
      .map(([client, names]) => warningFor(client, names));
  }

  #isSuspect(names: ReadonlyMap<string, number>): boolean {
    const [oldest = 0] = names.values();
    return names.size >= SUSPECT_HELO_COUNT && this.#clock.monotonic() - oldest < WINDOW_MS;
  }
}

function warningFor(client: string, names: ReadonlyMap<string, number>): string {
  const list = [...names.keys()].join(', ').replace(/[^ -~]/g, '?');
  return `${OPEN_RELAY}: ${client} is in smtp.mynetworks and looks like a load balancer (HELO ${list})`;
}
