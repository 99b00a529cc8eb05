// Shares elements between the nodes whose clients wait for them. Without it the leader would take
// nearly all: its attempts are the first in the log. So a node that knows of rivals waits a random
// time before it tries, as they do. It knows of them by their attempts, which are in the log also
// if they find nothing. A busy follower may learn of an element only when it has gone, and not even
// try. So a node waits now and then in any case.

import type { Rng } from '../../../base/rng.js';

/** More than a follower needs to learn of an element and to ask for it, ms. */
const DELAY_MAX = 4;
/** So many attempts are delayed after that of a rival, */
const SPAN = 32;
/** and otherwise one in so many. */
const RARELY = 1024;

export class FairTurns {
  readonly #rng: Rng;
  #rivalled = 0;
  #attempts = 0;

  constructor(rng: Rng) {
    this.#rng = rng;
  }

  /** A client of another node wants an element too. */
  met(): void {
    this.#rivalled = SPAN;
  }

  /** How long to wait before the next attempt, ms. */
  delay(): number {
    this.#attempts += 1;
    if (this.#rivalled > 0) this.#rivalled -= 1;
    else if (this.#attempts % RARELY > 0) return 0;
    return this.#rng.below(DELAY_MAX);
  }
}
