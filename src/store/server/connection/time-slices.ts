// Shares the time of the event loop between connections. Commands run in slices of a few ms. When a
// slice is used up, connections whose commands take little go on for as long again, and all others
// wait for the next slice. Before that one begins, the event loop has served timers, members and
// new input. It goes first to those whose waiting commands take the least time, so that a client
// with small commands waits for one or two long ones of others, however many there are.

import type { Clock } from '../../../platform/clock.js';
import { ErrorReply } from '../../resp/reply.js';
import type { Client } from '../client.js';

/** For a client that may be gone, while others need the time. */
export const LEFT = new ErrorReply(
  'ERR not executed: the client ended its output while the command waited for others',
);

const SLICE_MICROS = 8000;
/** A command that takes longer is not small. A new connection counts as if its commands did. */
export const SMALL_MICROS = 1000;
/** A mean above this is that of long commands. One slow moment of the machine does not reach it. */
export const LONG_MICROS = 3000;
/**
 * After a long command no other one runs for this share of its time, and at most REST_MS_MAX: a
 * small write needs several turns of the event loop, here and at the leader.
 */
const REST_SHARE = 0.25;
const REST_MS_MAX = 20;
/** Weight of a command in the mean of its connection. */
const WEIGHT = 1 / 8;
/** Of a long command or reply: receiving or sending them takes a microsecond. */
const BYTES_PER_MICRO = 300;
/** Long writes in the log are executed before all later ones. Above this no more are added. */
const WRITES_MICROS = 30_000;
/** One slice in so many goes first to who has waited longest, so that nobody waits for ever. */
const IN_ORDER_EVERY = 4;
/** Node accepts one connection in a turn. While more come, a slice waits so many turns at most. */
const ACCEPTING_TURNS = 32;

export interface Sharer {
  readonly closed: boolean;
  /** It sends no more, so it may have left. */
  readonly inputEnded: boolean;
  /** Its commands may run until the slice is over. */
  resume(): void;
  /** Its reads are not executed: others need the time. */
  refuseReads(): void;
}

interface Waiting {
  readonly session: Sharer;
  readonly micros: number;
  /** For a long write. */
  readonly writes: boolean;
  /** Its place in the order of arrival. */
  readonly place: number;
}

export class TimeSlices {
  /** The slice is used up. */
  over = false;
  readonly #clock: Clock;
  readonly #beforeSlice: () => void;
  /** Microseconds of this slice, or after its end of the time for small commands. */
  #used = 0;
  /** The time for small commands is used up too. */
  #smallOver = false;
  /** Microseconds that the long writes in progress are expected to take. */
  #writing = 0;
  #waiting: Waiting[] = [];
  #nextPlace = 0;
  #slices = 0;
  /** Connections that waited are going on. */
  #resuming = false;
  /** The next slice will begin. */
  #scheduled = false;
  #hasAccepted = false;

  /** `beforeSlice` is called when connections that waited are about to go on. */
  constructor(clock: Clock, beforeSlice: () => void) {
    this.#clock = clock;
    this.#beforeSlice = beforeSlice;
  }

  /** Counts a command that ran for `micros`. */
  charge(client: Client, micros: number): void {
    client.meanMicros += (micros - client.meanMicros) * WEIGHT;
    this.#used += micros;
    if (this.#used > SLICE_MICROS) this.#end(micros);
  }

  /** Counts long replies, which may take far more time than their commands. */
  chargeOutput(client: Client, bytes: number): void {
    client.meanMicros += (bytes / BYTES_PER_MICRO - client.meanMicros) * WEIGHT;
    this.chargeBytes(bytes);
  }

  /** Counts bytes of a long command that have arrived. */
  chargeBytes(bytes: number): void {
    this.#used += bytes / BYTES_PER_MICRO;
    if (this.#used > SLICE_MICROS) this.#end(0);
  }

  /** Whether a command of `client` may run now. */
  admits(client: Pick<Client, 'meanMicros'>, isFast: boolean): boolean {
    if (!this.over) return true;
    return isFast && !this.#smallOver && client.meanMicros <= SMALL_MICROS;
  }

  /** Whether a write of `client` may go into the log now. */
  admitsWrite({ meanMicros }: Pick<Client, 'meanMicros'>): boolean {
    if (meanMicros <= LONG_MICROS) return true;
    // Those that wait come first, or others could take the room again and again.
    return this.#hasRoom && (this.#resuming || this.#waiting.length === 0);
  }

  get #hasRoom(): boolean {
    return this.#writing < WRITES_MICROS;
  }

  /** A write of `client` goes into the log. Returns what to give to `endWrite`. */
  beginWrite({ meanMicros }: Pick<Client, 'meanMicros'>): number {
    if (meanMicros <= LONG_MICROS) return 0;
    const expected = Math.round(meanMicros);
    this.#writing += expected;
    return expected;
  }

  endWrite(expected: number): void {
    if (expected === 0) return;
    this.#writing -= expected;
    if (this.#waiting.length > 0) this.#schedule(0);
  }

  /**
   * `session` goes on in the next slice that has time for it. Those with less `micros` are first.
   */
  wait(session: Sharer, micros: number, writes: boolean): void {
    this.#waiting.push({ session, micros, writes, place: this.#nextPlace++ });
  }

  /** A connection was accepted. Others may wait behind it. */
  noteConnection(): void {
    this.#hasAccepted = true;
  }

  /** The event loop goes on to new input: a slice that is not used up begins again. */
  endTurn(): void {
    if (!this.over) this.#used = 0;
  }

  /** `micros`: of the last command. */
  #end(micros: number): void {
    if (this.over) {
      this.#smallOver = true;
      return;
    }
    this.over = true;
    this.#used = 0;
    this.#schedule(Math.min(REST_MS_MAX, Math.floor((micros * REST_SHARE) / 1000)));
  }

  #schedule(restMs: number): void {
    if (this.#scheduled) return;
    this.#scheduled = true;
    // The first of these ends this turn; by the second one the event loop has read new input.
    this.#clock.endOfTurn(() =>
      this.#clock.endOfTurn(() => {
        if (restMs === 0) this.#beginAfterAccepting();
        else this.#clock.after(restMs, () => this.#beginAfterAccepting());
      }),
    );
  }

  #beginAfterAccepting(turns = ACCEPTING_TURNS): void {
    const waits = this.#hasAccepted && turns > 0;
    this.#hasAccepted = false;
    if (waits) this.#clock.endOfTurn(() => this.#beginAfterAccepting(turns - 1));
    else this.#begin();
  }

  #begin(): void {
    this.#beforeSlice();
    this.#scheduled = false;
    this.over = false;
    this.#smallOver = false;
    this.#used = 0;
    const order = ++this.#slices % IN_ORDER_EVERY === 0 ? byPlace : byTime;
    const waiting = this.#waiting.filter(({ session }) => !session.closed).sort(order);
    this.#waiting = [];
    this.#resuming = true;
    for (const each of waiting) {
      if (!this.over && (this.#hasRoom || !each.writes)) each.session.resume();
      else if (each.session.inputEnded) each.session.refuseReads();
      else this.#waiting.push(each);
    }
    this.#resuming = false;
  }
}

/** Of so many commands that wait. Many small ones go before a long one, and one before many. */
export function microsOfAll(each: number, commands: number): number {
  return each + Math.min(LONG_MICROS, each * (commands - 1));
}

/** Short work first. */
function byTime(a: Waiting, b: Waiting): number {
  return byPresence(a, b) || a.micros - b.micros;
}

function byPlace(a: Waiting, b: Waiting): number {
  return byPresence(a, b) || a.place - b.place;
}

/** Clients that may have left are last. */
function byPresence(a: Waiting, b: Waiting): number {
  return Number(a.session.inputEnded) - Number(b.session.inputEnded);
}
