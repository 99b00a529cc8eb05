// Shares elements fairly between nodes with blocked clients. Otherwise the leader would win nearly
// every pop, because its attempts reach the log first. A node that sees competing attempts in the
// log adds a random delay to its own. A busy follower may never get to try, so every node also
// delays occasionally.

import type { Rng } from '../../base/rng.js';

/** Long enough for a follower to see an element and propose a pop. */
const DELAY_MS_MAX = 4;
/** Number of attempts to delay after seeing a competing attempt. */
const CONTENDED_ATTEMPTS = 32;
/** Without contention, one in this many attempts is delayed. */
const UNCONTENDED_DELAY_EVERY = 1024;

export class FairnessDelay {
  readonly #rng: Rng;
  #delaysLeft = 0;
  #attempts = 0;

  constructor(rng: Rng) {
    this.#rng = rng;
  }

  /** Records a competing attempt from another node. */
  noteContention(): void {
    this.#delaysLeft = CONTENDED_ATTEMPTS;
  }

  /** How long to wait before the next attempt, ms. */
  delay(): number {
    this.#attempts += 1;
    if (this.#delaysLeft > 0) this.#delaysLeft -= 1;
    else if (this.#attempts % UNCONTENDED_DELAY_EVERY > 0) return 0;
    return this.#rng.below(DELAY_MS_MAX);
  }
}
