// Detects black-holed connections. TCP alone is too slow: after an outage, its next retransmission
// can take as long as the outage lasted, and it needs about 15 minutes to give up on a dead host.
// The sender therefore pings periodically, and the receiver answers any data with a pong. A
// connection is replaced after several intervals without a pong. A slow connection still gets pongs
// and is kept.

import type { Clock, Timer } from '../../platform/time/clock.js';
import { FrameKind, frameHead } from './frame.js';

const PING_INTERVAL_MS = 500;
/**
 * Unanswered pings before the connection is declared dead. Counting pings instead of time means
 * that a pause of this process costs only one miss.
 */
const MISSES_MAX = 6;
/**
 * The miss limit while liveness messages report the member as busy. Those use a separate
 * connection, so this connection may still be dead.
 */
const BUSY_MISSES_MAX = 40;
/** Minimum interval between pongs; short enough that every ping is answered. */
const PONG_MS_MIN = PING_INTERVAL_MS * 0.7;

export const PING: Buffer = frameHead(FrameKind.ping, 0, 0);
export const PONG: Buffer = frameHead(FrameKind.pong, 0, 0);

/** The sending side. Starts with the first pong, which follows the handshake. */
export class Pinger {
  readonly #clock: Clock;
  readonly #sendPing: () => void;
  readonly #onDead: () => void;
  #timer: Timer | null = null;
  #sentSinceTick = false;
  #misses = 0;
  #missesWhileBusy = 0;

  /** `ping` sends PING; `dead` is called once when the connection is dead. */
  constructor(clock: Clock, ping: () => void, dead: () => void) {
    this.#clock = clock;
    this.#sendPing = ping;
    this.#onDead = dead;
  }

  /** Records outgoing data. The peer answers any data with a pong, so the next ping is skipped. */
  noteSent(): void {
    this.#sentSinceTick = true;
  }

  pong(): void {
    this.#misses = 0;
    this.#missesWhileBusy = 0;
    this.#timer ??= this.#clock.every(PING_INTERVAL_MS, () => this.#tick(), 'shared');
  }

  /** Excuses the missed pongs of a busy member. If it is running a script, resets their count. */
  noteLiveness(inScript = false): void {
    if (inScript) this.#misses = 0;
    this.#missesWhileBusy = this.#misses;
  }

  stop(): void {
    this.#timer?.cancel();
    this.#timer = null;
    this.#misses = 0;
    this.#missesWhileBusy = 0;
  }

  #tick(): void {
    if (this.#misses - this.#missesWhileBusy < MISSES_MAX && this.#misses < BUSY_MISSES_MAX) {
      this.#misses++;
      if (!this.#sentSinceTick) this.#sendPing();
      this.#sentSinceTick = false;
      return;
    }
    this.stop();
    this.#onDead();
  }
}

/** The receiving side: limits the rate of pongs. The first one is sent with the handshake. */
export class PongLimiter {
  readonly #clock: Clock;
  #lastPongAt: number;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#lastPongAt = clock.monotonic();
  }

  /** Data has arrived. True if a pong should be sent. */
  received(): boolean {
    const now = this.#clock.monotonic();
    if (now - this.#lastPongAt < PONG_MS_MIN) return false;
    this.#lastPongAt = now;
    return true;
  }
}
