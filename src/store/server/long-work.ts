// Spreads long per-client tasks, such as removing a million subscriptions, over many event-loop
// turns so that other clients are served in between. Short tasks complete synchronously.

import type { Clock } from '../../platform/clock.js';
import type { Reply } from '../resp/reply.js';
import type { Client } from './client.js';
import { LATER, type ServerResult } from './command.js';
import type { Server } from './server.js';

/** About one millisecond of work. */
const STEPS_EACH_TURN = 1000;

interface Work {
  /** Runs one turn's steps. Returns true when the task is done. */
  runSteps(): boolean;
}

const byServer = new WeakMap<Server, LongWork>();

export class LongWork {
  readonly #clock: Clock;
  /** Unfinished tasks, served round-robin. */
  readonly #waiting: Work[] = [];

  static of(server: Server): LongWork {
    let found = byServer.get(server);
    if (found === undefined) byServer.set(server, (found = new LongWork(server.clock)));
    return found;
  }

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Runs the first steps synchronously. `onDone` receives the iterator's return value. */
  do<T>(steps: Iterator<unknown, T>, onDone: (result: T) => void): void {
    const work: Work = {
      runSteps() {
        for (let i = 0; i < STEPS_EACH_TURN; i++) {
          const step = steps.next();
          if (step.done !== true) continue;
          onDone(step.value);
          return true;
        }
        return false;
      },
    };
    if (!work.runSteps()) this.#wait(work);
  }

  /** Runs a command's steps. Returns its reply, or LATER if it needs more turns. */
  answer(client: Client, steps: Iterator<unknown, Reply>): ServerResult {
    let result: ServerResult = LATER;
    let isLate = false;
    this.do(steps, (reply) => {
      if (isLate) client.resolve(reply);
      else result = reply;
    });
    isLate = true;
    return result;
  }

  #wait(work: Work): void {
    this.#waiting.push(work);
    if (this.#waiting.length === 1) this.#clock.endOfTurn(() => this.#turn());
  }

  #turn(): void {
    const work = this.#waiting[0]!;
    const isDone = work.runSteps();
    this.#waiting.shift();
    if (!isDone) this.#waiting.push(work);
    if (this.#waiting.length > 0) this.#clock.endOfTurn(() => this.#turn());
  }
}
