// Orders the logins that wait for a password hash. The next turn goes to the login whose name,
// client and site have the fewest recent guesses, and a full queue refuses the login with the most.
// Password guessers therefore wait for each other, and not in front of users.

import type { Clock } from '../../platform/time/clock.js';
import { clientGroupsOf } from '../address/client-groups.js';

/** Kept low, because hashing shares the thread pool with DNS lookups and file reads. */
const CONCURRENCY = 2;
const WAITING_MAX = 100;
/** A guess counts for one to two generations. A generation ends after this time or size. */
const GENERATION_MS = 900_000;
const GENERATION_SIZE = 20_000;

export interface HashTurn {
  /** True if another login has a turn too. */
  readonly isContended: boolean;
  /** Call once. A login with the right password was no guess. */
  end(isCorrect: boolean): void;
}

interface WaitingLogin {
  readonly name: string;
  /** The client and its site. */
  readonly origins: readonly string[];
  readonly resolve: (turn: HashTurn | null) => void;
}

export class HashQueue {
  readonly #guesses: RecentCounts;
  /** Oldest first. */
  readonly #waiting: WaitingLogin[] = [];
  #running = 0;

  constructor(clock: Clock) {
    this.#guesses = new RecentCounts(clock);
  }

  /** Resolves with null if too many logins are waiting. `nameId` identifies the login's name. */
  turn(nameId: string, address: string): Promise<HashTurn | null> {
    const { promise, resolve } = Promise.withResolvers<HashTurn | null>();
    const { client, site } = clientGroupsOf(address);
    const origins = [client, site];
    for (const key of origins) this.#guesses.add(key, 1);
    this.#waiting.push({ name: nameId, origins, resolve });
    if (this.#running < CONCURRENCY) this.#startNext();
    if (this.#waiting.length > WAITING_MAX) {
      const guesses = this.#guessesOfWaiting();
      this.#take(guesses.lastIndexOf(Math.max(...guesses))).resolve(null);
    }
    return promise;
  }

  #startNext(): void {
    if (this.#waiting.length === 0) return;
    const guesses = this.#guessesOfWaiting();
    const { name, origins, resolve } = this.#take(guesses.indexOf(Math.min(...guesses)));
    // A name counts only its turns, so that a user under heavy attack still gets an equal share.
    this.#guesses.add(name, 1);
    this.#running += 1;
    resolve({
      isContended: this.#running > 1,
      end: (isCorrect) => {
        if (isCorrect) for (const key of [name, ...origins]) this.#guesses.add(key, -1);
        this.#running -= 1;
        this.#startNext();
      },
    });
  }

  #guessesOfWaiting(): number[] {
    return this.#waiting.map(({ name, origins }) =>
      origins.reduce((sum, key) => sum + this.#guesses.of(key), this.#guesses.of(name)),
    );
  }

  #take(index: number): WaitingLogin {
    return this.#waiting.splice(index, 1)[0]!;
  }
}

class RecentCounts {
  readonly #clock: Clock;
  #current = new Map<string, number>();
  #previous = new Map<string, number>();
  #beganAt: number;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#beganAt = clock.monotonic();
  }

  of(key: string): number {
    return Math.max(0, (this.#current.get(key) ?? 0) + (this.#previous.get(key) ?? 0));
  }

  add(key: string, amount: number): void {
    const now = this.#clock.monotonic();
    const age = now - this.#beganAt;
    if (age >= GENERATION_MS || this.#current.size >= GENERATION_SIZE) {
      this.#previous = age < 2 * GENERATION_MS ? this.#current : new Map();
      this.#current = new Map();
      this.#beganAt = now;
    }
    const count = (this.#current.get(key) ?? 0) + amount;
    if (count === 0) this.#current.delete(key);
    else this.#current.set(key, count);
  }
}
