// Spreads long per-client tasks, such as removing a million subscriptions, over many event-loop
// turns so that other clients are served in between. Short tasks complete synchronously.

import type { Clock } from '../../platform/time/clock.js';
import type { Reply } from '../resp/reply.js';
import type { Client } from './client.js';
import { DEFERRED, type ServerResult } from './command.js';
import { perServer } from './per-server.js';

/** About one millisecond of work. */
const ITERATIONS_PER_TURN = 1000;

/** Advances a task for one event-loop turn. Returns true when it is done. */
type IncrementalTask = () => boolean;

export class LongWork {
  readonly #clock: Clock;
  /** Unfinished tasks, served round-robin. */
  readonly #tasks: IncrementalTask[] = [];

  static readonly of = perServer(({ clock }) => new LongWork(clock));

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Starts an iterator now and finishes it in later turns. `onDone` gets its return value. */
  do<T>(steps: Iterator<unknown, T>, onDone: (result: T) => void): void {
    const work: IncrementalTask = () => {
      for (let i = 0; i < ITERATIONS_PER_TURN; i++) {
        const step = steps.next();
        if (step.done !== true) continue;
        onDone(step.value);
        return true;
      }
      return false;
    };
    if (!work()) this.#enqueue(work);
  }

  /** Runs a command written as an iterator. Returns its reply, or DEFERRED if it is unfinished. */
  answer(client: Client, steps: Iterator<unknown, Reply>): ServerResult {
    let result: ServerResult = DEFERRED;
    let isLate = false;
    this.do(steps, (reply) => {
      if (isLate) client.resolve(reply);
      else result = reply;
    });
    isLate = true;
    return result;
  }

  #enqueue(work: IncrementalTask): void {
    this.#tasks.push(work);
    if (this.#tasks.length === 1) this.#clock.endOfTurn(() => this.#runNextTask());
  }

  #runNextTask(): void {
    const work = this.#tasks[0]!;
    const isDone = work();
    this.#tasks.shift();
    if (!isDone) this.#tasks.push(work);
    if (this.#tasks.length > 0) this.#clock.endOfTurn(() => this.#runNextTask());
  }
}
