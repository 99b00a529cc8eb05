// Keeps commands in order while a store changes its connection: new commands wait until those on
// the old connection have finished.

export class CommandGate {
  #commandsInFlight = 0;
  /** Null while the gate is open. */
  #waiters: (() => void)[] | null = null;

  async run<T>(send: () => Promise<T>): Promise<T> {
    const held = this.#waiters;
    if (held !== null) return new Promise((resolve) => held.push(() => resolve(this.run(send))));
    this.#commandsInFlight += 1;
    try {
      return await send();
    } finally {
      this.#commandsInFlight -= 1;
      if (this.#commandsInFlight === 0) this.#releaseWaiters();
    }
  }

  /** Calls `change` once no command is running, and holds new commands until then. */
  whenIdle<T>(change: () => T): Promise<T> {
    return new Promise((resolve) => {
      this.#waiters = [() => resolve(change()), ...(this.#waiters ?? [])];
      if (this.#commandsInFlight === 0) this.#releaseWaiters();
    });
  }

  #releaseWaiters(): void {
    const held = this.#waiters;
    if (held === null) return;
    this.#waiters = null;
    for (const resume of held) resume();
  }
}
