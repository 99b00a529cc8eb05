// Decides whether the leader holds back a commit notification. If a client sends each write as soon
// as the previous one is answered, the next entry can carry the commit index instead. That saves a
// third of all messages. Followers then apply the last write of a burst up to 2 ms later.

import type { Clock, Timer } from '../../../platform/clock.js';

/** How long after a commit the next entry is expected. */
const GAP_MS_MAX = 1;
/** An entry that comes in time earns one credit, and a late entry costs LATE_COST. */
const CREDIT_MIN = 32;
const CREDIT_MAX = 96;
const LATE_COST = 16;

export class NoticePace {
  readonly #clock: Pick<Clock, 'after'>;
  readonly #schedule: () => void;
  #credit = 0;
  /** When the last entry was found committed, in monotonic ms; null until then. */
  #committedAt: number | null = null;
  #isExpedited = false;
  #isHolding = false;
  /** Never cancelled by an entry, so that several entries share it. */
  #timer: Timer | null = null;

  /** `schedule` requests a turn. */
  constructor(clock: Pick<Clock, 'after'>, schedule: () => void) {
    this.#clock = clock;
    this.#schedule = schedule;
  }

  /** True if notifications are being held. A turn will then follow. */
  get isHolding(): boolean {
    return this.#isHolding;
  }

  /** Call for each new entry. */
  made(now: number): void {
    const isLate = this.#committedAt !== null && now - this.#committedAt >= GAP_MS_MAX;
    this.#credit = Math.max(0, Math.min(CREDIT_MAX, this.#credit + (isLate ? -LATE_COST : 1)));
    this.#committedAt = null;
    this.#isExpedited = false;
    this.#isHolding = false;
  }

  /** A follower waits for the commit index. The caller must flush the links. */
  expedite(): void {
    this.#isExpedited = true;
    this.#isHolding = false;
  }

  /** Call in each turn in which the whole log is committed. If true, another turn will follow. */
  holds(now: number): boolean {
    this.#committedAt ??= now;
    this.#isHolding =
      this.#credit >= CREDIT_MIN && !this.#isExpedited && now - this.#committedAt < GAP_MS_MAX;
    if (this.#isHolding) this.#timer ??= this.#clock.after(GAP_MS_MAX, this.#onTimer);
    return this.#isHolding;
  }

  stop(): void {
    this.#timer?.cancel();
  }

  readonly #onTimer = (): void => {
    this.#timer = null;
    if (this.#isHolding) this.#schedule();
    this.#isHolding = false;
  };
}
