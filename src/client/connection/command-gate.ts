// Keeps commands in order while a store changes its connection: new commands wait until those on
// the old connection have finished.

export class CommandGate {
  #running = 0;
  /** Null while the gate is open. */
  #held: (() => void)[] | null = null;

  async run<T>(send: () => Promise<T>): Promise<T> {
    const held = this.#held;
    if (held !== null) return new Promise((resolve) => held.push(() => resolve(this.run(send))));
    this.#running += 1;
    try {
      return await send();
    } finally {
      this.#running -= 1;
      if (this.#running === 0) this.#open();
    }
  }

  /** Calls `change` once no command is running, and holds new commands until then. */
  whenIdle<T>(change: () => T): Promise<T> {
    return new Promise((resolve) => {
      this.#held = [() => resolve(change()), ...(this.#held ?? [])];
      if (this.#running === 0) this.#open();
    });
  }

  #open(): void {
    const held = this.#held;
    if (held === null) return;
    this.#held = null;
    for (const resume of held) resume();
  }
}
