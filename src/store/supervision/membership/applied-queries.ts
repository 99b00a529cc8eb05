// Lets a member find out, in one round trip, that another member has applied an entry. The other
// member holds its answer until it has, or until a time limit. WAIT counts these answers.

import type { Clock } from '../../../platform/time/clock.js';

/** The report topic, which the index follows. The report is the member's applied index. */
export const APPLIED_REPORT = 'applied ';
export const APPLIED_HOLD_MS = 1000;

interface HeldQuery {
  readonly index: number;
  answer(): void;
}

export class AppliedQueries {
  readonly #replica: { readonly appliedIndex: number };
  readonly #clock: Clock;
  readonly #held = new Set<HeldQuery>();

  constructor(replica: { readonly appliedIndex: number }, clock: Clock) {
    this.#replica = replica;
    this.#clock = clock;
  }

  async report(topic: string): Promise<string> {
    const index = Number(topic.slice(APPLIED_REPORT.length));
    if (index > this.#replica.appliedIndex) await this.#hold(index);
    return String(this.#replica.appliedIndex);
  }

  /** Call after applying entries. */
  applied(): void {
    if (this.#held.size === 0) return;
    for (const query of this.#held) if (query.index <= this.#replica.appliedIndex) query.answer();
  }

  #hold(index: number): Promise<void> {
    return new Promise((resolve) => {
      const answer = (): void => {
        limit.cancel();
        this.#held.delete(query);
        resolve();
      };
      const query = { index, answer };
      const limit = this.#clock.after(APPLIED_HOLD_MS, answer);
      this.#held.add(query);
    });
  }
}
