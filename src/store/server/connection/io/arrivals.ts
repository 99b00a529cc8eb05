// Schedules new input. The first input in an event-loop turn runs immediately. Short input from
// further connections waits until all sockets are read, then runs in arrival order. This keeps the
// command code in the CPU caches, from which interleaved system calls would evict it.

/** Input above this many bytes runs immediately: it is a batch by itself, and must not pile up. */
const DEFERRED_BYTES_MAX = 4096;

/** A connection that has new input. */
export interface Arrival {
  runInput(): void;
}

export class Arrivals {
  readonly #beforeRun: () => void;
  readonly #scheduleEndOfTurn: () => void;
  #deferred: Arrival[] = [];
  #isFirstInTurn = true;

  /** `beforeRun` is called before input runs. `scheduleEndOfTurn` requests a call of `endTurn`. */
  constructor(beforeRun: () => void, scheduleEndOfTurn: () => void) {
    this.#beforeRun = beforeRun;
    this.#scheduleEndOfTurn = scheduleEndOfTurn;
  }

  /** `bytes` is the size of the connection's unprocessed input. */
  add(arrival: Arrival, bytes: number): void {
    const waits = !this.#isFirstInTurn && bytes <= DEFERRED_BYTES_MAX;
    this.#isFirstInTurn = false;
    this.#deferred.push(arrival);
    if (waits) this.#scheduleEndOfTurn();
    else this.run();
  }

  /** Runs the deferred input. */
  run(): void {
    if (this.#deferred.length === 0) return;
    const waiting = this.#deferred;
    this.#deferred = [];
    this.#beforeRun();
    for (const arrival of waiting) arrival.runInput();
  }

  endTurn(): void {
    this.run();
    this.#isFirstInTurn = true;
  }
}
