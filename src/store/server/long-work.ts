// Work for single clients that may have a million steps, such as the end of all their
// subscriptions. A turn of the event loop does a limited number of steps, whoever they are for, and
// other clients are served in between. Work with few steps is done at once.

import type { Clock } from '../../platform/clock.js';
import type { Reply } from '../resp/reply.js';
import type { Client } from './client.js';
import { LATER, type ServerResult } from './command.js';
import type { Server } from './server.js';

/** They take about a millisecond. */
const STEPS_EACH_TURN = 1000;

interface Work {
  /** Does the steps of one turn. Returns whether they were the last ones. */
  goOn(): boolean;
}

const byServer = new WeakMap<Server, LongWork>();

export class LongWork {
  readonly #clock: Clock;
  /** They take turns. */
  readonly #waiting: Work[] = [];

  static of(server: Server): LongWork {
    let found = byServer.get(server);
    if (found === undefined) byServer.set(server, (found = new LongWork(server.clock)));
    return found;
  }

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** The first steps are done now. `onDone` gets what the last one returns. */
  do<T>(steps: Iterator<unknown, T>, onDone: (result: T) => void): void {
    const work: Work = {
      goOn() {
        for (let i = 0; i < STEPS_EACH_TURN; i++) {
          const step = steps.next();
          if (step.done !== true) continue;
          onDone(step.value);
          return true;
        }
        return false;
      },
    };
    if (!work.goOn()) this.#wait(work);
  }

  /** The result of a command of `client`, whose reply the last step returns. */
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
    const isDone = work.goOn();
    this.#waiting.shift();
    if (!isDone) this.#waiting.push(work);
    if (this.#waiting.length > 0) this.#clock.endOfTurn(() => this.#turn());
  }
}
