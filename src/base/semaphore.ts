// Limits how many asynchronous tasks run at once. Other tasks wait in FIFO order.

export class Semaphore {
  readonly #limit: number;
  readonly #waiters: (() => void)[] = [];
  #runningTasks = 0;

  constructor(limit: number) {
    this.#limit = limit;
  }

  get waiting(): number {
    return this.#waiters.length;
  }

  async take<T>(work: () => Promise<T>): Promise<T> {
    if (this.#runningTasks < this.#limit) this.#runningTasks += 1;
    else await new Promise<void>((resolve) => this.#waiters.push(resolve));
    try {
      return await work();
    } finally {
      // Hand the permit directly to the next waiting task.
      const next = this.#waiters.shift();
      if (next === undefined) this.#runningTasks -= 1;
      else next();
    }
  }
}
