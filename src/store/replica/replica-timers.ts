// The replica's timers. Awake, the replica ticks the Raft core and polls for timeouts at fixed
// intervals. Timer wake-ups would be most of an idle node's CPU time, so a quiet replica sleeps:
// one alarm is set for the core's next deadline, and the ticks that have passed are delivered
// before each input. A sleeping replica still serves clients.
//
// Ticks must not pile up during an event-loop stall, or a long script would cause an election. A
// sleep therefore never counts for more ticks than were planned, and a late alarm ends the sleep.
//
// Code must not rely on the next turn coming soon. It either calls `schedule()`, or adds a
// condition to quiet-check.ts.

import type { Clock, Timer } from '../../platform/time/clock.js';

export interface ReplicaTimersDeps {
  readonly clock: Pick<Clock, 'now' | 'monotonic' | 'after' | 'every'>;
  readonly tickMs: number;
  readonly core: { readonly idleTicks: number };
  /** Tells the liveness thread that no tick is due for this long. */
  readonly announceSleep: (ms: number) => void;
  /** True if nothing needs frequent polls or turns. */
  readonly isQuiet: (now: number) => boolean;
  readonly tick: (ticks: number) => void;
  /** Sends the messages that the ticks of an alarm have produced, then calls `endTurn`. */
  readonly flush: () => void;
  /** Must cause a turn. `elapsedMs`: the time since the last poll, excluding stalls and sleep. */
  readonly poll: (elapsedMs: number) => void;
}

const POLL_MS = 50;
/** Asleep, polls have this range of intervals, so that they can share a heartbeat's wake-up. */
const SLEEP_POLL_MS_MIN = 450;
const SLEEP_POLL_MS_MAX = 600;
/** A timer that is later than this indicates an event-loop stall. */
const STALL_THRESHOLD_MS = 50;
/** A larger step of the wall clock causes a poll, which compares the members' clocks. */
const CLOCK_STEP_MS = 50;
/** Elections and new links have follow-up work, so the replica stays awake this long. */
const STAY_AWAKE_MS = 1000;
/** Under more load than this, fixed intervals are cheaper than moving the alarm. */
const TURNS_PER_MS_MAX = 1;

export class ReplicaTimers {
  readonly #deps: ReplicaTimersDeps;
  #state: 'stopped' | 'awake' | 'asleep' = 'stopped';
  #ticker: Timer | null = null;
  #poller: Timer | null = null;
  #alarm: Timer | null = null;
  /** The alarm is set for this many ticks after `#tickedAt`. */
  #alarmTicks = 0;
  /** The sleep ends at the next tick, so that waking does not delay an election timer. */
  #isWaking = false;
  /** These times are in monotonic ms. */
  #tickedAt = 0;
  #polledAt = 0;
  #awakeUntil = 0;
  /** The wall clock minus the monotonic clock, at the last poll. */
  #wallOffsetMs = 0;
  #turnsSincePoll = 0;

  constructor(deps: ReplicaTimersDeps) {
    this.#deps = deps;
  }

  get stopped(): boolean {
    return this.#state === 'stopped';
  }

  get asleep(): boolean {
    return this.#state === 'asleep';
  }

  start(): void {
    this.#startIntervals();
    this.stayAwake();
  }

  stop(): void {
    this.#enterState('stopped');
  }

  /** Call when the role, the membership or a link has changed. Takes effect at `endTurn`. */
  stayAwake(): void {
    this.#awakeUntil = this.#deps.clock.monotonic() + STAY_AWAKE_MS;
  }

  /** Delivers the ticks that have passed. Call before the core gets input; a turn must follow. */
  catchUp(): void {
    if (this.asleep) this.#deliverElapsedTicks(0);
  }

  /** Moves the alarm to the core's next deadline, or ends the sleep. */
  endTurn(): void {
    this.#turnsSincePoll++;
    if (!this.asleep) return;
    const now = this.#deps.clock.monotonic();
    this.#isWaking ||= !this.#maySleep(now, SLEEP_POLL_MS_MIN);
    this.#setAlarm(now);
  }

  #maySleep(now: number, pollMs: number): boolean {
    const isBusy = this.#turnsSincePoll > TURNS_PER_MS_MAX * pollMs;
    return !isBusy && now >= this.#awakeUntil && this.#deps.isQuiet(now);
  }

  #enterState(state: 'stopped' | 'awake' | 'asleep'): void {
    this.#state = state;
    this.#isWaking = false;
    for (const timer of [this.#ticker, this.#poller, this.#alarm]) timer?.cancel();
    this.#ticker = null;
    this.#alarmTicks = 0;
  }

  #poll(now: number, elapsedMs: number): void {
    this.#polledAt = now;
    this.#wallOffsetMs = this.#deps.clock.now() - now;
    this.#turnsSincePoll = 0;
    this.#deps.poll(elapsedMs);
  }

  // While awake: ticks and polls at fixed intervals.

  #startIntervals(): void {
    const { clock, tickMs, announceSleep } = this.#deps;
    this.#enterState('awake');
    // The liveness thread must see a few regular ticks before it judges their rate.
    announceSleep(3 * tickMs);
    this.#polledAt = clock.monotonic();
    this.#startTicker();
    this.#poller = clock.every(POLL_MS, () => this.#pollAwake());
  }

  #startTicker(): void {
    const { clock, tickMs, tick } = this.#deps;
    this.#ticker ??= clock.every(tickMs, () => tick(1));
  }

  #pollAwake(): void {
    const { clock, core, tickMs, tick } = this.#deps;
    // A leader without peers has no deadlines, so it batches its ticks even while it is busy.
    if (core.idleTicks === Number.POSITIVE_INFINITY && tickMs < POLL_MS) {
      this.#ticker?.cancel();
      this.#ticker = null;
      tick(Math.round(POLL_MS / tickMs));
    } else {
      this.#startTicker();
    }
    const now = clock.monotonic();
    const elapsedMs = now - this.#polledAt;
    const isOnTime = elapsedMs <= POLL_MS + STALL_THRESHOLD_MS;
    if (isOnTime && tickMs <= POLL_MS && this.#maySleep(now, POLL_MS)) {
      this.#enterState('asleep');
      this.#tickedAt = now;
    }
    this.#poll(now, Math.min(elapsedMs, POLL_MS + STALL_THRESHOLD_MS));
  }

  // While asleep: a single alarm for the next deadline.

  #setAlarm(now: number): void {
    const { clock, core, tickMs, announceSleep } = this.#deps;
    const untilPoll = Math.round((this.#polledAt + SLEEP_POLL_MS_MAX - this.#tickedAt) / tickMs);
    const ticks = this.#isWaking ? 1 : Math.max(1, Math.min(core.idleTicks, untilPoll));
    if (ticks === this.#alarmTicks) return;
    this.#alarmTicks = ticks;
    const ms = Math.max(0, Math.ceil(this.#tickedAt + ticks * tickMs - now));
    this.#alarm?.cancel();
    this.#alarm = clock.after(ms, this.#onAlarm);
    announceSleep(ms);
  }

  readonly #onAlarm = (): void => {
    // Timers can fire slightly early.
    this.#deliverElapsedTicks(this.#alarmTicks);
    this.#deps.flush();
  };

  #deliverElapsedTicks(ticksMin: number): void {
    const { clock, tickMs, tick } = this.#deps;
    const now = clock.monotonic();
    const passed = Math.max(ticksMin, Math.floor((now - this.#tickedAt) / tickMs));
    if (passed === 0) return;
    const ticks = Math.min(passed, this.#alarmTicks);
    this.#tickedAt += passed * tickMs;
    this.#alarmTicks -= ticks;
    if (ticks > 0) tick(ticks);
    const hasStepped = Math.abs(clock.now() - now - this.#wallOffsetMs) > CLOCK_STEP_MS;
    if (hasStepped || now - this.#polledAt >= SLEEP_POLL_MS_MIN) this.#poll(now, POLL_MS);
    const isLate = (passed - ticks) * tickMs > STALL_THRESHOLD_MS;
    if (this.asleep && (isLate || this.#isWaking)) this.#startIntervals();
  }
}
