// Detects connections that lose everything sent on them. TCP alone is too slow: after a network
// failure it waits for its next retransmission, which may take as long as the failure lasted, and
// for a machine that is gone about 15 minutes. So the sending side sends a ping at each interval,
// and the receiving side answers any data with a pong. Without any pong for several intervals the
// connection is replaced. A slow connection still gets pongs and is kept.

import type { Clock, Timer } from '../../platform/clock.js';
import { FrameKind, frameHead } from './frame.js';

const PING_MS = 500;
/**
 * Pings without a pong before the connection is dead. They are counted, not timed: after a pause of
 * this process only one ping has gone by.
 */
const MISSES_MAX = 6;
/**
 * The same while liveness messages say that the member is busy. They come on another connection, so
 * this one may be dead all the same.
 */
const BUSY_MISSES_MAX = 40;
/** Least time between pongs; short enough that each ping gets one. */
const PONG_MS_MIN = PING_MS / 2;

export const PING: Buffer = frameHead(FrameKind.ping, 0, 0);
export const PONG: Buffer = frameHead(FrameKind.pong, 0, 0);

/** The sending side. Starts with the first pong, which follows the handshake. */
export class Pinger {
  readonly #clock: Clock;
  readonly #ping: () => void;
  readonly #dead: () => void;
  #timer: Timer | null = null;
  #misses = 0;
  /** Of #misses: those that liveness messages have excused. */
  #excused = 0;

  /** `ping` sends PING; `dead` is called once when the connection is dead. */
  constructor(clock: Clock, ping: () => void, dead: () => void) {
    this.#clock = clock;
    this.#ping = ping;
    this.#dead = dead;
  }

  pong(): void {
    this.#misses = 0;
    this.#excused = 0;
    this.#timer ??= this.#clock.every(PING_MS, () => this.#tick());
  }

  /** The member is alive but too busy to answer. A script fully explains its silence. */
  noteLiveness(inScript = false): void {
    if (inScript) this.#misses = 0;
    this.#excused = this.#misses;
  }

  stop(): void {
    this.#timer?.cancel();
    this.#timer = null;
    this.#misses = 0;
    this.#excused = 0;
  }

  #tick(): void {
    if (this.#misses - this.#excused < MISSES_MAX && this.#misses < BUSY_MISSES_MAX) {
      this.#misses++;
      this.#ping();
      return;
    }
    this.stop();
    this.#dead();
  }
}

/** The receiving side: limits the rate of pongs. The first one is sent with the handshake. */
export class PongLimiter {
  readonly #clock: Clock;
  #last: number;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#last = clock.monotonic();
  }

  /** Data has arrived. True if a pong should be sent. */
  received(): boolean {
    const now = this.#clock.monotonic();
    if (now - this.#last < PONG_MS_MIN) return false;
    this.#last = now;
    return true;
  }
}
