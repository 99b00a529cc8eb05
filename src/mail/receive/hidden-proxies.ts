// Detects a load balancer in smtp.mynetworks that does not use the PROXY protocol. All its clients
// have its address and may relay, which makes an open relay. The sign is a trusted address that
// greets with the HELO names of several different machines.

import type { Logger } from '../../observe/logger.js';
import type { Clock } from '../../platform/clock.js';
import { OPEN_RELAY, OPEN_RELAY_ADVICE } from '../access/relay-policy.js';
import { canonicalIp } from '../address/ip-address.js';
import { registeredDomain } from '../address/registered-domain.js';

const NAMES_SUSPECT = 3;
const CACHE_MS = 86_400_000;
const CLIENTS_MAX = 1_000;
const PROBLEMS_MAX = 5;
/** What programs on this machine call themselves. */
const LOCAL_NAME = /^(?:localhost\b|\[?(?:127\.|(?:ipv6:)?::1\b))/;

export class HiddenProxies {
  readonly #ownNames: ReadonlySet<string>;
  readonly #clock: Clock;
  readonly #log: Logger;
  /** For each client address, its latest HELO names and when each was used. */
  readonly #names = new Map<string, Map<string, number>>();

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
    // Another address may be the NAT gateway of an office, so only different domains count there.
    const name = LOCAL_NAME.test(client) ? host : registeredDomain(host);
    if (name === null) return;
    const names = this.#names.get(client) ?? new Map<string, number>();
    const wasSuspect = this.#isSuspect(names);
    setNewest(names, name, this.#clock.monotonic(), NAMES_SUSPECT);
    setNewest(this.#names, client, names, CLIENTS_MAX);
    if (wasSuspect || !this.#isSuspect(names)) return;
    this.#log.warn('Needs attention', { what: describe(client, names), advice: OPEN_RELAY_ADVICE });
  }

  /** `mayRelay` applies the current settings, so a reload that closes the relay clears it. */
  problems(mayRelay: (client: string) => boolean): string[] {
    return [...this.#names]
      .filter(([client, names]) => this.#isSuspect(names) && mayRelay(client))
      .slice(0, PROBLEMS_MAX)
      .map(([client, names]) => describe(client, names));
  }

  #isSuspect(names: ReadonlyMap<string, number>): boolean {
    const [oldest = 0] = names.values();
    return names.size >= NAMES_SUSPECT && this.#clock.monotonic() - oldest < CACHE_MS;
  }
}

function describe(client: string, names: ReadonlyMap<string, number>): string {
  const list = [...names.keys()].join(', ').replace(/[^ -~]/g, '?');
  return `${OPEN_RELAY}: ${client} is in smtp.mynetworks and looks like a load balancer (HELO ${list})`;
}

/** Evicts the oldest entry if the map grows beyond `max`. */
function setNewest<T>(map: Map<string, T>, key: string, value: T, max: number): void {
  map.delete(key);
  map.set(key, value);
  const [oldest = key] = map.keys();
  if (map.size > max) map.delete(oldest);
}
