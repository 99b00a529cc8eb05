// Cluster time: the time of the log, by which keys expire. It advances with the leader's monotonic
// clock and never goes back. When a quorum of the voters' clocks is ahead of it, or a quorum is
// behind it (voter-clocks.ts), it slews towards them at half to double speed. A clock that steps or
// is wrong therefore makes no key expire much too early or too late. Followers extrapolate what the
// leader tells them. Time steps forward only after a full restart, because it stood still while all
// members were down. The step excludes what was left to slew (saved-clock-lag.ts).
//
// Clients compute absolute times (PEXPIREAT) by their own clocks. While the time of the log is far
// from the clocks, `clocksAhead` says how far.

import type { Clock } from '../../platform/time/clock.js';
import { type ClockLag, NO_CLOCK_LAG } from '../base/clock-lag.js';

/** Smaller clock differences are corrected immediately, since clocks have 1 ms resolution. */
const SLEW_THRESHOLD_MS = 5;
/** `clocksAhead` reports smaller differences as 0. */
const REPORT_THRESHOLD_MS = 100;

export class ClusterTime {
  readonly #clock: Pick<Clock, 'now' | 'monotonic'>;
  /** How far cluster time was behind the clocks before this node started. */
  #storedLag: ClockLag;
  /** Cluster time at the monotonic time #updatedAt, as fractional Unix ms. */
  #time = 0;
  /** When #time was last advanced, in monotonic ms. */
  #updatedAt: number;
  #lastEntryTime = 0;
  #isLeader = false;
  /** True once this node has established the cluster time since it started. */
  isCurrent = false;
  /** Leader: offset of the quorum's clocks from the local clock, in ms; null if unknown. */
  #quorumOffset: number | null = null;
  /** Leader: width of the range after #quorumOffset in which cluster time does not slew. */
  #spreadMs = 0;
  /** Follower: offset of the quorum's clocks from the monotonic clock, in ms; null if unknown. */
  #goalOffset: number | null = null;

  constructor(clock: Pick<Clock, 'now' | 'monotonic'>, storedLag = NO_CLOCK_LAG) {
    this.#clock = clock;
    this.#storedLag = storedLag;
    this.#updatedAt = clock.monotonic();
  }

  /** The timestamp for a new entry, in Unix ms. It never decreases, and is 0 until initialized. */
  forEntry(): number {
    if (!this.isCurrent && !this.hasBegun) return 0;
    return Math.max(this.#lastEntryTime, Math.floor(this.#advance()));
  }

  /** This node's estimate of the cluster time, in Unix ms. */
  now(): number {
    const time = this.forEntry();
    // A follower knows the cluster time only once the leader has reported it.
    const isKnown = this.#isLeader || this.goal >= 0;
    return isKnown ? time : Math.max(time, this.#byLocalClock());
  }

  /** The cluster time that the local clock suggests after a start. */
  #byLocalClock(): number {
    return this.#clock.now() - this.#storedLag.ms;
  }

  /** Real milliseconds until cluster time reaches `moment`, allowing for slewing. */
  msUntil(moment: number): number {
    const left = Math.max(0, moment - this.#advance());
    const behind = this.#msBehindGoal();
    return behind > 0 ? Math.max(left / 2, left - behind) : Math.min(2 * left, left - behind);
  }

  /** Records a timestamp from an entry or a snapshot. */
  note(time: number): void {
    if (time <= this.#lastEntryTime) return;
    this.#lastEntryTime = time;
    if (time > this.#time) this.#time = Math.max(time, this.#advance());
  }

  /** Records the lag that another member has saved. The newest measurement counts. */
  noteLag(lag: ClockLag): void {
    if (!this.isCurrent && lag.measuredAt > this.#storedLag.measuredAt) this.#storedLag = lag;
  }

  /** True once any entry has carried a timestamp. */
  get hasBegun(): boolean {
    return this.#lastEntryTime > 0;
  }

  /**
   * This node leads. The clocks of a quorum are at least `ahead` ms ahead of its own (null if that
   * is unknown), and those of a quorum at most `ahead + spread` ms. Within that range time does not
   * slew.
   */
  lead(ahead: number | null, spread = 0): void {
    this.#advance();
    this.#spreadMs = spread;
    this.#isLeader = true;
    this.#quorumOffset = ahead;
    this.#goalOffset = null;
  }

  /** Advances cluster time after a system suspend, during which the monotonic clock stopped. */
  skip(ms: number): void {
    this.#time += ms;
  }

  /** Initializes cluster time, stepping it forward to the local clock plus `ahead` unless null. */
  begin(ahead: number | null): void {
    this.isCurrent = true;
    if (ahead !== null) this.#time = Math.max(this.#advance(), this.#byLocalClock() + ahead);
  }

  /** Call when this node is not the leader. */
  follow(): void {
    this.#isLeader = false;
  }

  /**
   * Synchronizes with the leader, which reported the cluster time and the quorum's wall time
   * (`goal`, -1 if unknown) half a round trip ago.
   */
  syncWithLeader(time: number, goal: number, tripMs: number): void {
    const late = tripMs / 2;
    const error = time + late - this.#advance();
    if (Math.abs(error) > late + 1) this.#time += error;
    const goalOffset = (goal < 0 ? time : goal) + late - this.#updatedAt;
    const known = this.#goalOffset;
    if (known === null || Math.abs(goalOffset - known) > late + 1) this.#goalOffset = goalOffset;
    this.#quorumOffset = null;
    this.isCurrent = true;
  }

  /** The quorum's wall time, towards which cluster time slews, in Unix ms; -1 if unknown. */
  get goal(): number {
    return this.#goalNearest(this.#time);
  }

  #goalNearest(time: number): number {
    if (this.#quorumOffset !== null) {
      const earliest = this.#clock.now() + this.#quorumOffset;
      return Math.min(Math.max(time, earliest), earliest + this.#spreadMs);
    }
    return this.#goalOffset === null ? -1 : this.#goalOffset + this.#updatedAt;
  }

  /**
   * How far wall clocks are ahead of cluster time, in ms. It is 0 if the difference is small or
   * cluster time is not initialized yet.
   */
  get clocksAhead(): number {
    if (!this.isCurrent) return 0;
    this.#advance();
    const behind = this.#msBehindGoal();
    return Math.abs(behind) < REPORT_THRESHOLD_MS ? 0 : Math.round(behind);
  }

  #msBehindGoal(): number {
    const { goal } = this;
    return goal < 0 ? 0 : goal - this.#time;
  }

  #advance(): number {
    const at = this.#clock.monotonic();
    const passed = at - this.#updatedAt;
    this.#updatedAt = at;
    const goal = this.#goalNearest(this.#time + passed);
    const missing = goal < 0 ? passed : goal - this.#time;
    const isClose = Math.abs(missing - passed) < SLEW_THRESHOLD_MS;
    const most = isClose ? Math.max(0, missing) : Math.min(missing, 2 * passed);
    this.#time += isClose ? most : Math.max(most, passed / 2);
    return this.#time;
  }
}
