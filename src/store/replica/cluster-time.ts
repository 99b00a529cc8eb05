// Cluster time: the time of the log, by which keys expire. It advances with the leader's monotonic
// clock and never goes back. When a quorum of the voters' clocks is ahead of it, or a quorum is
// behind it (voter-clocks.ts), it slews towards them at half to double speed. A clock that steps or
// is wrong therefore makes no key expire much too early or too late. Followers extrapolate what the
// leader tells them. Time steps forward only after a full restart, because it stood still while all
// members were down.
//
// Clients compute absolute times (PEXPIREAT) by their own clocks. While the time of the log is far
// from the clocks, `clocksAhead` says how far.

import type { Clock } from '../../platform/clock.js';

/** A clock that differs by less is followed at once, ms: it is read in whole ms. */
const CLOSE_MS = 5;
/** `clocksAhead` is 0 below this, ms. */
const FAR_MS = 100;

export class ClusterTime {
  readonly #clock: Pick<Clock, 'now' | 'monotonic'>;
  /** The time of the log at #at, ms since 1970 with fractions. */
  #time = 0;
  /** Monotonic ms. */
  #at: number;
  /** The time of the last entry; 0 if there is none. */
  #last = 0;
  #leads = false;
  /** Since its start this node has known what time it is in the log, and has carried it on. */
  isCurrent = false;
  /** Leader: how far the clocks that it follows are ahead of its own, ms; null if unknown. */
  #aheadOfOwn: number | null = null;
  /** Leader: cluster time may be this far past #aheadOfOwn before a quorum is behind it, ms. */
  #spread = 0;
  /** Others: what these clocks show when the monotonic clock shows 0; null if unknown. */
  #goalAtZero: number | null = null;

  constructor(clock: Pick<Clock, 'now' | 'monotonic'>) {
    this.#clock = clock;
    this.#at = clock.monotonic();
  }

  /** For a new entry: ms since 1970, never less than in an earlier entry; 0 before there is any. */
  forEntry(): number {
    if (!this.isCurrent && !this.hasBegun) return 0;
    return Math.max(this.#last, Math.floor(this.#carryOn()));
  }

  /** The time of the log as far as this node knows, ms since 1970. */
  now(): number {
    const time = this.forEntry();
    // A leader of an older version follows its own clock, and tells nobody.
    const isKnown = this.#leads || this.goal >= 0;
    return isKnown ? time : Math.max(time, this.#clock.now());
  }

  /** Ms until it is `moment`, if the clocks run evenly. */
  msUntil(moment: number): number {
    const left = Math.max(0, moment - this.#carryOn());
    const behind = this.#behind();
    return behind > 0 ? Math.max(left / 2, left - behind) : Math.min(2 * left, left - behind);
  }

  /** The log or the state has this time. */
  note(time: number): void {
    if (time <= this.#last) return;
    this.#last = time;
    if (time > this.#time) this.#time = Math.max(time, this.#carryOn());
  }

  /** An entry has had a time. */
  get hasBegun(): boolean {
    return this.#last > 0;
  }

  /**
   * This node leads. The clocks of a quorum are at least `ahead` ms ahead of its own (null if that
   * is unknown), and those of a quorum at most `ahead + spread` ms. Within that range time does not
   * slew.
   */
  lead(ahead: number | null, spread = 0): void {
    this.#carryOn();
    this.#spread = spread;
    this.#leads = true;
    this.#aheadOfOwn = ahead;
    this.#goalAtZero = null;
  }

  /** So much time has passed while the monotonic clock stood still, ms. */
  skip(ms: number): void {
    this.#time += ms;
  }

  /** The time may step forward to a clock that is so far ahead of the one here, ms; null: not. */
  begin(ahead: number | null): void {
    this.isCurrent = true;
    if (ahead !== null) this.#time = Math.max(this.#carryOn(), this.#clock.now() + ahead);
  }

  /** Another member leads, or none. */
  follow(): void {
    this.#leads = false;
  }

  /**
   * The leader said half of `tripMs` ago what time it is in the log, and by the clocks that it
   * follows (-1 if it does not know).
   */
  told(time: number, goal: number, tripMs: number): void {
    const late = tripMs / 2;
    const error = time + late - this.#carryOn();
    if (Math.abs(error) > late + 1) this.#time += error;
    const goalAtZero = (goal < 0 ? time : goal) + late - this.#at;
    const known = this.#goalAtZero;
    if (known === null || Math.abs(goalAtZero - known) > late + 1) this.#goalAtZero = goalAtZero;
    this.#aheadOfOwn = null;
    this.isCurrent = true;
  }

  /** What the clocks show that the log follows, ms since 1970; -1 if that is not known. */
  get goal(): number {
    return this.#goalNearest(this.#time);
  }

  #goalNearest(time: number): number {
    if (this.#aheadOfOwn !== null) {
      const earliest = this.#clock.now() + this.#aheadOfOwn;
      return Math.min(Math.max(time, earliest), earliest + this.#spread);
    }
    return this.#goalAtZero === null ? -1 : this.#goalAtZero + this.#at;
  }

  /**
   * Ms by which the clocks of clients are ahead of the time of the log; 0 if that is little, and
   * while the time may still step to them.
   */
  get clocksAhead(): number {
    if (!this.isCurrent) return 0;
    this.#carryOn();
    const behind = this.#behind();
    return Math.abs(behind) < FAR_MS ? 0 : Math.round(behind);
  }

  /** Ms from the time of the log to the clocks that it follows. */
  #behind(): number {
    const { goal } = this;
    return goal < 0 ? 0 : goal - this.#time;
  }

  #carryOn(): number {
    const at = this.#clock.monotonic();
    const passed = at - this.#at;
    this.#at = at;
    const goal = this.#goalNearest(this.#time + passed);
    const missing = goal < 0 ? passed : goal - this.#time;
    const isClose = Math.abs(missing - passed) < CLOSE_MS;
    const most = isClose ? Math.max(0, missing) : Math.min(missing, 2 * passed);
    this.#time += isClose ? most : Math.max(most, passed / 2);
    return this.#time;
  }
}
