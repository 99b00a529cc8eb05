// Tracks the outcome of each message. Sender and recipient share a unique local part, which
// identifies both the message and its bounce.

interface Arrival {
  /** The queue id of the first copy. */
  readonly queueId: string;
  copies: number;
}

export interface Verdict {
  /** Answered with 250, and neither delivered nor bounced. */
  readonly lost: readonly string[];
  /** Accepted as two messages. */
  readonly queuedTwice: readonly string[];
  /** The same message, delivered again. */
  readonly deliveredTwice: number;
}

export class Ledger {
  readonly #accepted = new Set<string>();
  readonly #arrived = new Map<string, Arrival>();
  readonly #queuedTwice = new Set<string>();
  bounced = 0;

  get accepted(): number {
    return this.#accepted.size;
  }

  accept(name: string): void {
    this.#accepted.add(name);
  }

  arrive(name: string, queueId: string, isBounce: boolean): void {
    const known = this.#arrived.get(name);
    if (known === undefined) {
      this.#arrived.set(name, { queueId, copies: 1 });
      if (isBounce) this.bounced += 1;
      return;
    }
    known.copies += 1;
    if (known.queueId !== queueId) this.#queuedTwice.add(name);
  }

  get missing(): number {
    let missing = 0;
    for (const name of this.#accepted) if (!this.#arrived.has(name)) missing += 1;
    return missing;
  }

  verdict(): Verdict {
    const lost = [...this.#accepted].filter((name) => !this.#arrived.has(name));
    const copies = [...this.#arrived.values()].reduce((sum, one) => sum + one.copies - 1, 0);
    const queuedTwice = [...this.#queuedTwice];
    return { lost, queuedTwice, deliveredTwice: copies - queuedTwice.length };
  }
}
