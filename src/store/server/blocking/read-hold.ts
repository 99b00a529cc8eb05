// Delays a pushing client's reads until the resulting pops have finished. In Redis those pops are
// part of the push, so the pusher never sees the elements that they take.

import type { Client } from '../client.js';

export class ReadHold {
  readonly release: () => void;
  #pendingPops = 0;
  /** Limits how far the hold follows a chain of pops, because BLMOVEs can form a cycle. */
  #extensionsLeft = 8;

  constructor(client: Client) {
    this.release = client.holdReads();
  }

  tryExtend(): boolean {
    return this.#extensionsLeft-- > 0;
  }

  popStarted(): void {
    this.#pendingPops += 1;
  }

  popEnded(): void {
    this.#pendingPops -= 1;
    if (this.#pendingPops === 0) this.release();
  }
}
