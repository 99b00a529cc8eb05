// When new input runs. What arrives first in a turn of the event loop runs at once. Short input of
// further connections waits until all are read, and then runs in the order of arrival. The code of
// the commands so stays in the processor's caches; a system call between two of them displaces it.

/** Longer input has enough commands of its own, and must not pile up, bytes. */
const SHORT = 4096;

/** A connection that has new input. */
export interface Arrival {
  runInput(): void;
}

export class Arrivals {
  readonly #beforeRun: () => void;
  readonly #askForEnd: () => void;
  #waiting: Arrival[] = [];
  #isFirst = true;

  /** `beforeRun` is called when input is about to run. `askForEnd` asks for a call of `endTurn`. */
  constructor(beforeRun: () => void, askForEnd: () => void) {
    this.#beforeRun = beforeRun;
    this.#askForEnd = askForEnd;
  }

  /** `bytes`: all input of the connection that has not run. */
  add(arrival: Arrival, bytes: number): void {
    const waits = !this.#isFirst && bytes <= SHORT;
    this.#isFirst = false;
    this.#waiting.push(arrival);
    if (waits) this.#askForEnd();
    else this.run();
  }

  /** Runs what waits. */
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
