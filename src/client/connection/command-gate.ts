// Follows the commands in flight on a connection. It reports when one has waited unusually long.
// While the store changes its connection, it holds new commands until the old ones have finished.

import type { Clock } from '../../platform/clock.js';
import { TIMES } from '../calls/times.js';

export class CommandGate {
  readonly #clock: Clock;
  readonly #onOverdue: () => void;
  /** Oldest first, so that one timer serves all commands. */
  readonly #inFlight = new Set<{ readonly sentAt: number }>();
  #isWatching = false;
  /** Null while the gate is open. */
  #waiters: (() => void)[] | null = null;

  /** `onOverdue` is called at intervals while a command is overdue. */
  constructor(clock: Clock, onOverdue: () => void) {
    this.#clock = clock;
    this.#onOverdue = onOverdue;
  }

  get hasOverdue(): boolean {
    const [oldest] = this.#inFlight;
    return oldest !== undefined && this.#clock.monotonic() - oldest.sentAt >= TIMES.silentNode;
  }

  async run<T>(send: () => Promise<T>): Promise<T> {
    const held = this.#waiters;
    if (held !== null) return new Promise((resolve) => held.push(() => resolve(this.run(send))));
    const command = { sentAt: this.#clock.monotonic() };
    this.#inFlight.add(command);
    if (!this.#isWatching) this.#watch();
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

  #watch(): void {
    this.#isWatching = this.#inFlight.size > 0;
    if (this.#isWatching) this.#clock.after(TIMES.search, () => this.#watch());
    if (this.hasOverdue) this.#onOverdue();
  }

  #releaseWaitersIfIdle(): void {
    const held = this.#waiters;
    if (held === null || this.#inFlight.size > 0) return;
    this.#waiters = null;
    for (const resume of held) resume();
  }
}
