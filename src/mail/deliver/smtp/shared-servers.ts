// A shared hoster gives each domain its own MX name, but limits the connections to its address.
// The scheduler counts connections by name, so a node's deliveries make room for each other here.
//
// A connection is closed, never passed on to another name: its TLS session was negotiated and
// verified for the name that opened it.

import type { Clock } from '../../../platform/time/clock.js';
import { pause } from '../../../platform/time/deadline.js';
import { concerns } from '../../reply-causes.js';
import type { MxHost } from '../dns/mx-lookup.js';
import type { Destination } from '../routing/routing.js';
import type { Channel } from './channel.js';
import { SessionDeferredError } from './connector.js';

/** After "too many connections", how long a delivery waits for another name's to become idle. */
const TURN_WAIT_MS = 5_000;
const TURN_POLL_MS = 50;

interface ServerUse {
  /** Identifies the source addresses, and the server's address and port. */
  readonly path: string;
  readonly name: string;
  isIdle: boolean;
}

export class SharedServers {
  readonly #clock: Clock;
  readonly #uses = new Map<Channel, ServerUse>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Calls `open` after closing an idle connection that another name has to the same server. */
  async connect<T>(channel: Channel, to: Destination, at: MxHost, open: () => Promise<T>) {
    const path = JSON.stringify([to.sourceAddresses, at.address, at.port]);
    const use = { path, name: at.name.toLowerCase(), isIdle: false };
    const deadline = this.#clock.monotonic() + TURN_WAIT_MS;
    for (;;) {
      this.#uses.set(channel, use);
      const [idle] = this.#rivalsOf(use).find(([, { isIdle }]) => isIdle) ?? [];
      await idle?.connection?.smtp.disconnect();
      try {
        return await open();
      } catch (error) {
        this.#uses.delete(channel);
        const isFull =
          error instanceof SessionDeferredError && concerns('connections', error.message);
        if (!isFull || !(await this.#waitForTurn(use, deadline))) throw error;
      }
    }
  }

  /** Only an idle channel's connection may be closed for another name. */
  setIdle(channel: Channel, isIdle: boolean): void {
    const use = this.#uses.get(channel);
    if (use !== undefined) use.isIdle = isIdle;
  }

  /** The connections of other names to the same server. Forgets those that have closed. */
  #rivalsOf({ path, name }: ServerUse): [Channel, ServerUse][] {
    for (const [channel, { isIdle }] of this.#uses) {
      if (isIdle && !channel.isOpen) this.#uses.delete(channel);
    }
    return [...this.#uses].filter(([, other]) => other.path === path && other.name !== name);
  }

  /** True once a connection of another name is idle. False if there is none, or time is up. */
  async #waitForTurn(use: ServerUse, deadline: number): Promise<boolean> {
    while (this.#clock.monotonic() < deadline) {
      const rivals = this.#rivalsOf(use);
      if (rivals.length === 0) break;
      if (rivals.some(([, { isIdle }]) => isIdle)) return true;
      await pause(this.#clock, TURN_POLL_MS);
    }
    return false;
  }
}
