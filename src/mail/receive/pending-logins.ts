// The logins of one client that are being checked. A login counts as failed until it is
// verified, so parallel guesses cannot exceed the limit of failed logins. Logins run in parallel
// while that limit has room, and otherwise wait, so that valid ones never reach it.

import { concurrencyLimit } from '../../base/async/concurrency-limit.js';
import type { Receipt } from '../limits/limits.js';
import { SmtpReply } from '../smtp-reply.js';

export const WRONG_PASSWORD = new SmtpReply(535, '5.7.8 User name or password is wrong');
/** Reads the same, but does not count: a client with the correct password is not guessing. */
export const DISABLED_LOGIN = new SmtpReply(535, WRONG_PASSWORD.message);

/** The running checks of one name and password, which share a charge. */
interface Guess {
  readonly receipt: Receipt;
  checks: number;
  isRight: boolean;
  isWrong: boolean;
}

export class PendingLogins {
  /** The number of calls that use this object. */
  callers = 0;
  /** A client gets one password hash at a time. Its other logins then find the result cached. */
  readonly hashing = concurrencyLimit(1);
  readonly #charging = concurrencyLimit(1);
  readonly #guesses = new Map<string, Guess>();
  /** How many more guesses may be charged while others are running. */
  #spare = 0;
  #onGuessEnded: (() => void) | null = null;

  /** `id` identifies the name and password. Resolves with the user or the refusal. */
  async attempt(
    id: string,
    charge: () => Promise<Receipt>,
    check: () => Promise<string | SmtpReply>,
  ): Promise<string | SmtpReply> {
    const guess = this.#join(id) ?? (await this.#charging(() => this.#begin(id, charge)));
    if (guess instanceof SmtpReply) return guess;
    try {
      const result = await check();
      if (!(result instanceof SmtpReply) || result === DISABLED_LOGIN) guess.isRight = true;
      // A temporary refusal says nothing about the password.
      else if (result.responseCode >= 500) guess.isWrong = true;
      return result;
    } finally {
      guess.checks -= 1;
      if (guess.checks === 0) this.#end(id, guess);
    }
  }

  #join(id: string): Guess | undefined {
    const guess = this.#guesses.get(id);
    if (guess !== undefined) guess.checks += 1;
    return guess;
  }

  async #begin(id: string, charge: () => Promise<Receipt>): Promise<Guess | SmtpReply> {
    const running = this.#join(id);
    if (running !== undefined) return running;
    while (this.#guesses.size > 0 && this.#spare <= 0) {
      await new Promise<void>((resolve) => {
        this.#onGuessEnded = resolve;
      });
    }
    const receipt = await charge();
    if (receipt.refusal !== null) return receipt.refusal;
    this.#spare = receipt.spare();
    const guess = { receipt, checks: 1, isRight: false, isWrong: false };
    this.#guesses.set(id, guess);
    return guess;
  }

  #end(id: string, { receipt, isRight, isWrong }: Guess): void {
    this.#guesses.delete(id);
    // If a repeated guess could not be verified, its earlier failure must stay counted.
    if (!isWrong && (isRight || !receipt.isRepeat)) {
      receipt.giveBack();
      this.#spare += 1;
    }
    this.#onGuessEnded?.();
  }
}
