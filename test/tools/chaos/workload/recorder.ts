// Records the history of the current epoch, the counts of outcomes and unexpected errors, and the
// longest time without an acknowledged write.

import type { Operation, Outcome } from '../check/history.js';
import { readsOnly } from '../model/redis-model.js';

export interface Counts {
  acknowledged: number;
  definite: number;
  unknown: number;
  /** EXEC failed because a watched key had changed. */
  aborted: number;
}

/** An interval without an acknowledged write at any node, ms. */
export interface Gap {
  readonly from: number;
  readonly length: number;
}

export class Recorder {
  readonly counts: Counts = { acknowledged: 0, definite: 0, unknown: 0, aborted: 0 };
  readonly unexpected: string[] = [];
  operations: Operation[] = [];
  transactions: Operation[] = [];
  longestGap: Gap = { from: 0, length: 0 };
  /** Number of acknowledged writes. */
  writes = 0;
  #recentGap: Gap = { from: 0, length: 0 };
  #lastWrite = 0;
  #sequence = 0;

  /** A number that no other value of the run contains. */
  unique(): number {
    return ++this.#sequence;
  }

  /** Restarts the gap timer when the load begins, so that idle time between epochs is excluded. */
  restartGap(): void {
    this.#lastWrite = performance.now();
  }

  note(operation: Operation, isTransaction: boolean): void {
    (isTransaction ? this.transactions : this.operations).push(operation);
    this.count(operation.outcome);
    if (operation.outcome === 'ok' && !readsOnly(operation)) this.#wrote(operation.return);
  }

  count(outcome: Outcome): void {
    if (outcome === 'ok') this.counts.acknowledged++;
    else this.counts[outcome]++;
  }

  /** The longest gap since the last call, including the current one. */
  takeGap(): Gap {
    const current = { from: this.#lastWrite, length: performance.now() - this.#lastWrite };
    const longest = current.length > this.#recentGap.length ? current : this.#recentGap;
    this.#recentGap = { from: 0, length: 0 };
    return longest;
  }

  /** Returns the history and clears it. */
  drain(): { operations: Operation[]; transactions: Operation[] } {
    const { operations, transactions } = this;
    this.operations = [];
    this.transactions = [];
    return { operations, transactions };
  }

  #wrote(at: number): void {
    this.writes++;
    const length = at - this.#lastWrite;
    if (length > this.longestGap.length) this.longestGap = { from: this.#lastWrite, length };
    if (length > this.#recentGap.length) this.#recentGap = { from: this.#lastWrite, length };
    this.#lastWrite = Math.max(this.#lastWrite, at);
  }
}
