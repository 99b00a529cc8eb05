// Slows down whoever guesses passwords or tokens: so many failures at once, then one at a time. It
// counts by the address of the client and by user, on this node.

import { splitHostPort } from '../../base/host-port.js';
import type { Clock } from '../../platform/clock.js';

interface Limit {
  readonly burst: number;
  readonly msEach: number;
}

const BY_ADDRESS: Limit = { burst: 10, msEach: 6000 };
const BY_USER: Limit = { burst: 50, msEach: 2000 };
/** Entries kept; the oldest go first. */
const ENTRIES_MAX = 10_000;

export class Throttle {
  readonly #clock: Clock;
  /** When the failures of each will be forgotten, monotonic ms. */
  readonly #failures = new Map<string, number>();
  /** Who has logged in from where: guesses of others do not keep them out. */
  readonly #welcome = new Set<string>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** ms until this client may try again; 0 for now. */
  wait(remote: string, user: string): number {
    const host = hostOf(remote);
    const own = this.#wait(`from ${host}`, BY_ADDRESS);
    return this.#welcome.has(`${host} ${user}`) ? own : Math.max(own, this.#wait(user, BY_USER));
  }

  failed(remote: string, user: string): void {
    this.#add(`from ${hostOf(remote)}`, BY_ADDRESS);
    this.#add(user, BY_USER);
  }

  succeeded(remote: string, user: string): void {
    const entry = `${hostOf(remote)} ${user}`;
    this.#welcome.delete(entry);
    this.#welcome.add(entry);
    dropOldest(this.#welcome);
  }

  #wait(key: string, { burst, msEach }: Limit): number {
    const until = this.#failures.get(key) ?? 0;
    return Math.max(0, until - this.#clock.monotonic() - (burst - 1) * msEach);
  }

  #add(key: string, { msEach }: Limit): void {
    const until = Math.max(this.#failures.get(key) ?? 0, this.#clock.monotonic());
    this.#failures.delete(key);
    this.#failures.set(key, until + msEach);
    dropOldest(this.#failures);
  }
}

function dropOldest(entries: Map<string, unknown> | Set<string>): void {
  if (entries.size <= ENTRIES_MAX) return;
  const [oldest] = entries.keys();
  entries.delete(oldest!);
}

/** The address without the port; of IPv6 the network, since a host has many addresses there. */
function hostOf(remote: string): string {
  const host = splitHostPort(remote).host.replace(/^::ffff:(?=\d+\.)/, '');
  if (!host.includes(':')) return host;
  const [front = '', back = ''] = host.split('::');
  const missing = 8 - front.split(':').length - back.split(':').length;
  const groups = [...front.split(':'), ...Array.from({ length: missing }, () => '0')];
  return groups.slice(0, 4).join(':');
}
