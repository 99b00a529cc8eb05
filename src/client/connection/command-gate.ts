// Keeps the order of commands while a store changes its connection: new commands are held until
// those in flight have finished.

import type { Clock } from '../../platform/time/clock.js';

export class CommandGate {
  readonly #clock: Clock;
  /** Oldest first. */
  readonly #inFlight = new Set<{ readonly sentAt: number }>();
  /** Null while the gate is open. */
  #waiters: (() => void)[] | null = null;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** How long the oldest command has been in flight. Null if there is none. */
  get longestWaitMs(): number | null {
    const [oldest] = this.#inFlight;
    return oldest === undefined ? null : this.#clock.monotonic() - oldest.sentAt;
  }

  async run<T>(send: () => Promise<T>): Promise<T> {
    const held = this.#waiters;
    if (held !== null) return new Promise((resolve) => held.push(() => resolve(this.run(send))));
    const command = { sentAt: this.#clock.monotonic() };
    this.#inFlight.add(command);
    try {
      return await send();
    } finally {
      this.#inFlight.delete(command);
      this.#releaseWaitersIfIdle();
    }
  }

  /** Calls `change` once no command is running, and holds new commands until then. */
  whenIdle<T>(change: () => T): Promise<T> {
    return new Promise((resolve) => {
      this.#waiters = [() => resolve(change()), ...(this.#waiters ?? [])];
      this.#releaseWaitersIfIdle();
    });
  }

  #releaseWaitersIfIdle(): void {
    const held = this.#waiters;
    if (held === null || this.#inFlight.size > 0) return;
    this.#waiters = null;
    for (const resume of held) resume();
  }
}
