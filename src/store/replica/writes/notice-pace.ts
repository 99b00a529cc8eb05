// Decides whether the leader holds back a commit notification. If a client sends each write as soon
// as the previous one is answered, the next entry can carry the commit index instead. That saves a
// third of all messages. Followers then apply the last write of a burst up to 2 ms later.

import type { Clock, Timer } from '../../../platform/clock.js';

/** How long after a commit the next entry is expected. */
const GAP_MS_MAX = 1;
/** Each entry that comes in time earns one credit. */
const CREDIT_MIN = 32;
const CREDIT_MAX = 96;
/**
 * The cost of a late entry. It doubles while holding fails every time, because the client may then
 * be waiting to see each write on a follower.
 */
const LATE_COST_MIN = 3;
const LATE_COST_MAX = 1024;

export class NoticePace {
  readonly #clock: Pick<Clock, 'after'>;
  readonly #schedule: () => void;
  #credit = 0;
  #lateCost = LATE_COST_MIN;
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
    const hadCredit = this.#credit >= CREDIT_MIN;
    if (this.#committedAt === null || now - this.#committedAt < GAP_MS_MAX) {
      this.#credit = Math.min(CREDIT_MAX, this.#credit + 1);
      if (hadCredit) this.#lateCost = LATE_COST_MIN;
    } else if (hadCredit) {
      this.#credit -= this.#lateCost;
      this.#lateCost = Math.min(LATE_COST_MAX, 2 * this.#lateCost);
    } else if (this.#credit > 0) {
      this.#credit -= LATE_COST_MIN;
    }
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
