// Delays new connections at start-up until edited users and passwords are in effect, because few
// clients retry after WRONGPASS.

import type { Connection } from '../../../platform/network/net.js';
import type { Clock } from '../../../platform/time/clock.js';

/** Without a quorum, an edit never takes effect. */
const HOLD_MS_MAX = 10_000;

export class ConnectionHold {
  readonly #clock: Clock;
  readonly #holders = new Set<object>();
  /** Admits each waiting connection. */
  readonly #waiting = new Map<Connection, () => void>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Holds connections until `holder` releases them, or for HOLD_MS_MAX. */
  begin(holder: object): void {
    this.#holders.add(holder);
    this.#clock.after(HOLD_MS_MAX, () => this.release(holder));
  }

  release(holder: object): void {
    this.#holders.delete(holder);
    if (this.#holders.size > 0) return;
    const waiting = [...this.#waiting.values()];
    this.#waiting.clear();
    for (const accept of waiting) accept();
  }

  admit(connection: Connection, accept: () => void): void {
    if (this.#holders.size === 0) {
      accept();
      return;
    }
    this.#waiting.set(connection, accept);
    const drop = (): void => {
      if (this.#waiting.delete(connection)) connection.destroy();
    };
    connection.onEnd?.(drop);
    connection.onClose(drop);
  }

  /** Drops the connections that still wait. */
  close(): void {
    const waiting = [...this.#waiting.keys()];
    this.#waiting.clear();
    this.#holders.clear();
    for (const connection of waiting) connection.destroy();
  }
}
