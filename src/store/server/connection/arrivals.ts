// Schedules new input. The first input in an event-loop turn runs immediately. Short input from
// further connections waits until all sockets are read, then runs in arrival order. This keeps the
// command code in the CPU caches, from which interleaved system calls would evict it.

/** Input above this many bytes runs immediately: it is a batch by itself, and must not pile up. */
const SHORT = 4096;

/** A connection that has new input. */
export interface Arrival {
  runInput(): void;
}

export class Arrivals {
  readonly #beforeRun: () => void;
  readonly #scheduleEndOfTurn: () => void;
  #waiting: Arrival[] = [];
  #isFirst = true;

  /** `beforeRun` is called when input is about to run. `scheduleEndOfTurn` asks for a call of `endTurn`. */
  constructor(beforeRun: () => void, scheduleEndOfTurn: () => void) {
    this.#beforeRun = beforeRun;
    this.#scheduleEndOfTurn = scheduleEndOfTurn;
  }

  /** `bytes` is the size of the connection's unprocessed input. */
  add(arrival: Arrival, bytes: number): void {
    const waits = !this.#isFirst && bytes <= SHORT;
    this.#isFirst = false;
    this.#waiting.push(arrival);
    if (waits) this.#scheduleEndOfTurn();
    else this.run();
  }

  /** Runs the deferred input. */
  run(): void {
    if (this.#waiting.length === 0) return;
    const waiting = this.#waiting;
    this.#waiting = [];
    this.#beforeRun();
    for (const arrival of waiting) arrival.runInput();
  }

  endTurn(): void {
    this.run();
    this.#isFirst = true;
  }
}
