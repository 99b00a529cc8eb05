// Tracks the load balancers that poll RAFT.PRIMARY. A load balancer cuts the connections of a node
// whose port is closed, and with them the replies in flight. A stopping node therefore answers
// REPLICA, which diverts new connections, and keeps its port open until it has sent all replies.

import { BoundedMap } from '../../../base/collections/bounded-map.js';
import type { Clock } from '../../../platform/time/clock.js';
import { waitUntil } from '../../platform/wait-until.js';
import { hostOf } from '../topology/client-port.js';

/**
 * Shutdown does not wait for slower checks, which take longer to mark a node down too. The limit
 * includes the second that a check can take during a failover.
 */
const CHECK_INTERVAL_MS_MAX = 2500;
/** Bounds the memory, because the check needs no password. */
const BALANCERS_MAX = 1000;

export class BalancerChecks {
  readonly #clock: Clock;
  /** Monotonic time of the last check by host, oldest first. */
  readonly #checkedAt = new BoundedMap<number>(BALANCERS_MAX);
  #isLeaving = false;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** True once this node wants no new connections. */
  get isLeaving(): boolean {
    return this.#isLeaving;
  }

  /** Records a check from the address `remote`. */
  note(remote: string): void {
    this.#checkedAt.set(hostOf(remote), this.#clock.monotonic());
  }

  /** True if a load balancer has learned that this node is leaving. */
  get hasDiverted(): boolean {
    return this.#isLeaving && this.#checkedAt.size > 0;
  }

  /** Waits for the next check of each active load balancer. */
  async leave(): Promise<void> {
    this.#isLeaving = true;
    const since = this.#clock.monotonic();
    const active = [...this.#checkedAt].filter(([, at]) => since - at <= CHECK_INTERVAL_MS_MAX);
    this.#checkedAt.clear();
    const allKnow = (): boolean => active.every(([host]) => this.#checkedAt.has(host));
    await waitUntil(this.#clock, CHECK_INTERVAL_MS_MAX, allKnow);
  }
}
