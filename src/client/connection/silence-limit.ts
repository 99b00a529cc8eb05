// How long a store node may be silent before its connection is replaced. A fixed limit would cut
// off every attempt while the store is slower than that limit, and no call would ever be answered.
// So the limit follows the slowest recent call, like the retransmission timeout of TCP.

import type { Clock } from '../../platform/time/clock.js';

/** The limit is this multiple of the slowest recent call. */
const MARGIN = 2;

export class SilenceLimit {
  readonly #minMs: number;
  readonly #maxMs: number;
  readonly #clock: Pick<Clock, 'monotonic'>;
  #ms: number;
  /** When the limit will fall, in monotonic ms, and to what value. */
  #decrease: { readonly at: number; toMs: number } | null = null;

  constructor(minMs: number, maxMs: number, clock: Pick<Clock, 'monotonic'>) {
    this.#minMs = minMs;
    this.#maxMs = Math.max(minMs, maxMs);
    this.#clock = clock;
    this.#ms = minMs;
  }

  get ms(): number {
    return this.#ms;
  }

  /** Call when a call has failed after `ms`. An attempt that was cut off doubles the limit. */
  noteFailure(ms: number): void {
    this.#setLimit(Math.max(this.#ms, this.#limitFor(ms)));
  }

  /** Call when a call was answered after `ms`. */
  noteReply(ms: number): void {
    const limitMs = this.#limitFor(ms);
    if (limitMs >= this.#ms) {
      this.#setLimit(limitMs);
      return;
    }
    const now = this.#clock.monotonic();
    // Quick reads prove nothing until a slow write would have been answered too.
    this.#decrease ??= { at: now + this.#ms / MARGIN + this.#minMs, toMs: limitMs };
    this.#decrease.toMs = Math.max(this.#decrease.toMs, limitMs);
    if (now >= this.#decrease.at) this.#setLimit(this.#decrease.toMs);
  }

  #setLimit(ms: number): void {
    this.#ms = ms;
    this.#decrease = null;
  }

  #limitFor(callMs: number): number {
    return Math.min(this.#maxMs, Math.max(this.#minMs, Math.ceil(MARGIN * callMs)));
  }
}
