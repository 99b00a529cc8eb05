// Shares event-loop time fairly between connections. Commands run in slices of a few ms. When a
// slice is used up, clients with cheap commands get a second budget of the same size, and the rest
// wait. Timers, peers and new input are served between slices. The next slice runs the shortest
// jobs first, so a cheap command waits for only one or two slow commands, however many are queued.

import { assert } from '../../../../base/assert.js';
import type { Clock } from '../../../../platform/time/clock.js';
import { ErrorReply } from '../../../resp/reply.js';
import type { Activity } from '../../client-state.js';

/** Sheds the reads of a half-closed connection under load. */
export const HALF_CLOSED = new ErrorReply(
  'ERR not executed: the client half-closed the connection while the command was queued',
);

const SLICE_MICROS = 8000;
/** Upper bound for a cheap command. It is also a new connection's initial average. */
export const CHEAP_COMMAND_MICROS = 1000;
/** A client with a higher average counts as slow. One latency spike does not reach it. */
export const SLOW_CLIENT_MICROS = 3000;
/**
 * After a slow command, the next slice is delayed by this share of its run time, up to REST_MS_MAX.
 * A cheap write needs several event-loop turns to complete, here and on the leader.
 */
const REST_SHARE = 0.25;
const REST_MS_MAX = 20;
/** Estimated throughput for receiving or sending large values. */
const BYTES_PER_MICRO = 300;
/** Limits the estimated time of slow writes in the log, because they delay all later writes. */
const SLOW_WRITE_MICROS_MAX = 30_000;
/** Every nth slice runs in arrival order, which prevents starvation. */
const FIFO_SLICE_INTERVAL = 4;
/** Node accepts one connection per turn. A slice waits up to this many turns for the backlog. */
const ACCEPT_TURNS_MAX = 32;

export interface SlicedConnection {
  readonly closed: boolean;
  /** True if the client has half-closed, and so may be gone. */
  readonly inputEnded: boolean;
  /** Lets the connection run commands until the slice ends. */
  resume(): void;
  /** Fails the connection's reads to shed load. */
  refuseReads(): void;
}

interface WaitingConnection {
  readonly session: SlicedConnection;
  readonly micros: number;
  /** True if the waiting command is a write. */
  readonly writes: boolean;
  /** Position in arrival order. */
  readonly place: number;
}

export class TimeSlices {
  /** The slice is used up. */
  over = false;
  readonly #clock: Clock;
  readonly #beforeSlice: () => void;
  /** Microseconds used in this slice or, once it is over, in the budget for cheap commands. */
  #usedMicros = 0;
  #cheapBudgetSpent = false;
  /** Microseconds that the long writes in progress are expected to take. */
  #slowWriteMicros = 0;
  #waiting: WaitingConnection[] = [];
  #nextArrivalOrder = 0;
  #sliceCount = 0;
  /** True while waiting connections are being resumed. */
  #resuming = false;
  #isSliceScheduled = false;
  #sawNewConnection = false;

  /** `beforeSlice` is called before waiting connections are resumed. */
  constructor(clock: Clock, beforeSlice: () => void) {
    this.#clock = clock;
    this.#beforeSlice = beforeSlice;
  }

  /** Counts a command that ran for `micros`. */
  charge(activity: Activity, micros: number): void {
    activity.noteCost(micros);
    this.#usedMicros += micros;
    if (this.#usedMicros > SLICE_MICROS) this.#endSlice(micros);
  }

  /** Counts long replies, which may take far more time than their commands. */
  chargeOutput(activity: Activity, bytes: number): void {
    activity.noteCost(bytes / BYTES_PER_MICRO);
    this.chargeBytes(bytes);
  }

  /** Counts bytes of a long command that have arrived. */
  chargeBytes(bytes: number): void {
    this.#usedMicros += bytes / BYTES_PER_MICRO;
    if (this.#usedMicros > SLICE_MICROS) this.#endSlice(0);
  }

  /** Whether a command of this client may run now. */
  admits({ meanMicros }: Pick<Activity, 'meanMicros'>, isFast: boolean): boolean {
    if (!this.over) return true;
    return isFast && !this.#cheapBudgetSpent && meanMicros <= CHEAP_COMMAND_MICROS;
  }

  /** Whether a write of this client may go into the log now. */
  admitsWrite({ meanMicros }: Pick<Activity, 'meanMicros'>): boolean {
    if (meanMicros <= SLOW_CLIENT_MICROS) return true;
    // Waiting writes go first, or new writes could starve them.
    return this.#canAdmitSlowWrite && (this.#resuming || this.#waiting.length === 0);
  }

  get #canAdmitSlowWrite(): boolean {
    return this.#slowWriteMicros < SLOW_WRITE_MICROS_MAX;
  }

  /** Reserves time for a slow client's write. Pass the result to `endWrite`. */
  beginWrite({ meanMicros }: Pick<Activity, 'meanMicros'>): number {
    if (meanMicros <= SLOW_CLIENT_MICROS) return 0;
    const expected = Math.round(meanMicros);
    this.#slowWriteMicros += expected;
    return expected;
  }

  endWrite(expected: number): void {
    if (expected === 0) return;
    this.#slowWriteMicros -= expected;
    assert(this.#slowWriteMicros >= 0, 'a write returns its reserved time once');
    if (this.#waiting.length > 0) this.#schedule(0);
  }

  /** Queues `session` for a later slice. A lower `micros` runs first. */
  wait(session: SlicedConnection, micros: number, writes: boolean): void {
    this.#waiting.push({ session, micros, writes, place: this.#nextArrivalOrder++ });
  }

  /** Call on each accept, since more connections may be in the backlog. */
  noteConnection(): void {
    this.#sawNewConnection = true;
  }

  /** Resets the budget at the end of a turn, unless it is exhausted. */
  endTurn(): void {
    if (!this.over) this.#usedMicros = 0;
  }

  /** `micros` is the run time of the last command. */
  #endSlice(micros: number): void {
    if (this.over) {
      this.#cheapBudgetSpent = true;
      return;
    }
    this.over = true;
    this.#usedMicros = 0;
    this.#schedule(Math.min(REST_MS_MAX, Math.floor((micros * REST_SHARE) / 1000)));
  }

  #schedule(restMs: number): void {
    if (this.#isSliceScheduled) return;
    this.#isSliceScheduled = true;
    // Wait two turns, so that the event loop reads new input in between.
    this.#clock.endOfTurn(() =>
      this.#clock.endOfTurn(() => {
        if (restMs === 0) this.#beginAfterAccepting();
        else this.#clock.after(restMs, () => this.#beginAfterAccepting());
      }),
    );
  }

  #beginAfterAccepting(turns = ACCEPT_TURNS_MAX): void {
    const waits = this.#sawNewConnection && turns > 0;
    this.#sawNewConnection = false;
    if (waits) this.#clock.endOfTurn(() => this.#beginAfterAccepting(turns - 1));
    else this.#beginSlice();
  }

  #beginSlice(): void {
    this.#beforeSlice();
    this.#isSliceScheduled = false;
    this.over = false;
    this.#cheapBudgetSpent = false;
    this.#usedMicros = 0;
    const order = ++this.#sliceCount % FIFO_SLICE_INTERVAL === 0 ? byArrival : shortestFirst;
    const waiting = this.#waiting.filter(({ session }) => !session.closed).sort(order);
    this.#waiting = [];
    this.#resuming = true;
    for (const each of waiting) {
      if (!this.over && (this.#canAdmitSlowWrite || !each.writes)) each.session.resume();
      else if (each.session.inputEnded) each.session.refuseReads();
      else this.#waiting.push(each);
    }
    this.#resuming = false;
  }
}

/** Scheduling cost of a pipeline. It is capped, so many cheap commands precede a very slow one. */
export function pipelineCost(each: number, commands: number): number {
  return each + Math.min(SLOW_CLIENT_MICROS, each * (commands - 1));
}

function shortestFirst(a: WaitingConnection, b: WaitingConnection): number {
  return halfClosedLast(a, b) || a.micros - b.micros;
}

function byArrival(a: WaitingConnection, b: WaitingConnection): number {
  return halfClosedLast(a, b) || a.place - b.place;
}

function halfClosedLast(a: WaitingConnection, b: WaitingConnection): number {
  return Number(a.session.inputEnded) - Number(b.session.inputEnded);
}
