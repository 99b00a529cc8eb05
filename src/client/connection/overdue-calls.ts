// Notices that a call has waited unusually long. It counts the pending calls of each interval, so
// that a call needs no timer of its own.

import type { Clock, Timer } from '../../platform/clock.js';

const INTERVAL_MS = 250;
/** A call is overdue after this many intervals have begun, about when an election ends. */
const OVERDUE_INTERVALS = 3;

export class OverdueCalls {
  readonly #clock: Clock;
  readonly #onOverdue: () => void;
  /** The number of pending calls by the interval in which they began, oldest first. */
  readonly #pending = new Map<number, number>();
  #interval = 0;
  #timer: Timer | null = null;

  /** `onOverdue` is called once per interval while a call is overdue. */
  constructor(clock: Clock, onOverdue: () => void) {
    this.#clock = clock;
    this.#onOverdue = onOverdue;
  }

  get hasOverdue(): boolean {
    const [oldest = this.#interval] = this.#pending.keys();
    return this.#interval - oldest >= OVERDUE_INTERVALS;
  }

  /** Returns the value to pass to `end`. */
  begin(): number {
    this.#pending.set(this.#interval, (this.#pending.get(this.#interval) ?? 0) + 1);
    this.#timer ??= this.#clock.after(INTERVAL_MS, () => this.#tick());
    return this.#interval;
  }

  end(interval: number): void {
    const left = (this.#pending.get(interval) ?? 1) - 1;
    if (left === 0) this.#pending.delete(interval);
    else this.#pending.set(interval, left);
  }

  close(): void {
    this.#timer?.cancel();
  }

  #tick(): void {
    this.#interval++;
    const isIdle = this.#pending.size === 0;
    this.#timer = isIdle ? null : this.#clock.after(INTERVAL_MS, () => this.#tick());
    if (this.hasOverdue) this.#onOverdue();
  }
}
