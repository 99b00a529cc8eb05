// Rate-limits failed logins on this node, per client address and per user.

import { splitHostPort } from '../../base/addresses/host-port.js';
import { BoundedMap } from '../../base/collections/bounded-map.js';
import type { Clock } from '../../platform/time/clock.js';

interface Limit {
  readonly burst: number;
  readonly refillMs: number;
}

const ADDRESS_LIMIT: Limit = { burst: 10, refillMs: 6000 };
const USER_LIMIT: Limit = { burst: 50, refillMs: 2000 };
/** Beyond this many entries, the oldest is evicted. */
const ENTRIES_MAX = 10_000;

export class Throttle {
  readonly #clock: Clock;
  /** When each address's or user's failures expire, in monotonic ms. */
  readonly #failureExpiries = new BoundedMap<number>(ENTRIES_MAX);
  /** Address-user pairs that have logged in. An attacker's guesses cannot lock them out. */
  readonly #knownLogins = new BoundedMap<true>(ENTRIES_MAX);

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Milliseconds until this client may try again; 0 if it is not throttled. */
  wait(remote: string, user: string): number {
    const host = clientNetworkOf(remote);
    const own = this.#remainingWaitMs(`from ${host}`, ADDRESS_LIMIT);
    return this.#knownLogins.has(`${host} ${user}`)
      ? own
      : Math.max(own, this.#remainingWaitMs(user, USER_LIMIT));
  }

  failed(remote: string, user: string): void {
    this.#recordFailure(`from ${clientNetworkOf(remote)}`, ADDRESS_LIMIT);
    this.#recordFailure(user, USER_LIMIT);
  }

  succeeded(remote: string, user: string): void {
    this.#knownLogins.set(`${clientNetworkOf(remote)} ${user}`, true);
  }

  #remainingWaitMs(key: string, { burst, refillMs }: Limit): number {
    const until = this.#failureExpiries.get(key) ?? 0;
    return Math.max(0, until - this.#clock.monotonic() - (burst - 1) * refillMs);
  }

  #recordFailure(key: string, { refillMs }: Limit): void {
    const until = Math.max(this.#failureExpiries.get(key) ?? 0, this.#clock.monotonic());
    this.#failureExpiries.set(key, until + refillMs);
  }
}

/** The IPv4 address, or the /64 prefix for IPv6, where one host has many addresses. */
function clientNetworkOf(remote: string): string {
  const host = splitHostPort(remote).host.replace(/^::ffff:(?=\d+\.)/, '');
  if (!host.includes(':')) return host;
  const [front = '', back = ''] = host.split('::');
  const missing = 8 - front.split(':').length - back.split(':').length;
  const groups = [...front.split(':'), ...Array.from({ length: missing }, () => '0')];
  return groups.slice(0, 4).join(':');
}
