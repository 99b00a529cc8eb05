// Counts the processes that use a limiter, so that each knows its share during an outage. Every
// call of lua/take-units.lua returns the count, so an idle process sends nothing and has no timer.

import type { Clock } from '../../platform/time/clock.js';

const REGISTER_EVERY_MS = 5_000;

export class NodeCount {
  count = 1;
  readonly key: string;
  readonly #owner: string;
  readonly #clock: Clock;
  /** In monotonic ms. */
  #registerAt = Number.NEGATIVE_INFINITY;

  constructor(prefix: string, owner: string, clock: Clock) {
    this.key = `${prefix}_nodes`;
    this.#owner = owner;
    this.#clock = clock;
  }

  /** The name that the next call registers; empty if this process has registered lately. */
  nextRegistration(): string {
    const now = this.#clock.monotonic();
    if (now < this.#registerAt) return '';
    this.#registerAt = now + REGISTER_EVERY_MS;
    return this.#owner;
  }
}
