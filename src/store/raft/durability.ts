// Tracks which part of term, vote and log was submitted to the disk and which part is durable.
// Writes complete in order. Truncation lowers the last index of pending writes, so that a late
// completion never marks entries as durable that have replaced the written ones.

import { assert } from '../../base/assert.js';
import { RingBuffer } from '../../base/collections/ring-buffer.js';
import type { HardState } from './types.js';

interface PendingDiskWrite {
  readonly token: number;
  readonly term: number;
  readonly vote: string;
  lastIndex: number;
}

export class Durability {
  readonly #writes = new RingBuffer<PendingDiskWrite>();
  #lastToken = 0;
  #submittedTerm: number;
  #submittedVote: string;
  #submittedIndex: number;
  #durableTerm: number;
  #durableVote: string;
  #durableIndex: number;
  /** A snapshot is being installed. Until it is, no write makes an index durable. */
  #installingSnapshot = false;

  constructor(boot: HardState, lastIndex: number) {
    this.#submittedTerm = boot.term;
    this.#submittedVote = boot.vote;
    this.#submittedIndex = lastIndex;
    this.#durableTerm = boot.term;
    this.#durableVote = boot.vote;
    this.#durableIndex = lastIndex;
  }

  /** Last durable index of the current log. */
  get index(): number {
    return this.#durableIndex;
  }

  /** Last submitted index of the current log. */
  get submittedIndex(): number {
    return this.#submittedIndex;
  }

  isSubmitted(term: number, vote: string): boolean {
    return this.#submittedTerm === term && this.#submittedVote === vote;
  }

  isDurable(term: number, vote: string): boolean {
    return this.#durableTerm === term && this.#durableVote === vote;
  }

  /** Records the start of a disk write of term, vote and log, and returns the write's token. */
  submit(term: number, vote: string, lastIndex: number): number {
    assert(
      lastIndex >= this.#submittedIndex,
      `submitted ${lastIndex} after ${this.#submittedIndex}`,
    );
    this.#submittedTerm = term;
    this.#submittedVote = vote;
    this.#submittedIndex = lastIndex;
    const token = ++this.#lastToken;
    this.#writes.push({ token, term, vote, lastIndex: this.#installingSnapshot ? 0 : lastIndex });
    return token;
  }

  /** The write with this token and all earlier ones are durable. Old tokens are ignored. */
  complete(token: number): void {
    assert(token <= this.#lastToken, `unknown token ${token}`);
    let write = this.#writes.peek();
    while (write !== undefined && write.token <= token) {
      this.#writes.shift();
      this.#durableTerm = write.term;
      this.#durableVote = write.vote;
      if (write.lastIndex > this.#durableIndex) this.#durableIndex = write.lastIndex;
      write = this.#writes.peek();
    }
  }

  /** `index` and all later entries were removed from the log. */
  truncateFrom(index: number): void {
    const last = index - 1;
    if (this.#submittedIndex > last) this.#submittedIndex = last;
    if (this.#durableIndex > last) this.#durableIndex = last;
    for (let i = 0; i < this.#writes.length; i++) {
      const write = this.#writes.at(i)!;
      if (write.lastIndex > last) write.lastIndex = last;
    }
  }

  /** A snapshot replaces the log; snapshotInstalled() makes it durable. */
  resetTo(snapshotIndex: number): void {
    this.truncateFrom(1);
    this.#submittedIndex = snapshotIndex;
    this.#installingSnapshot = true;
  }

  snapshotInstalled(snapshotIndex: number): void {
    this.#installingSnapshot = false;
    this.#durableIndex = snapshotIndex;
  }
}
