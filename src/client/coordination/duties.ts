// Work that a member does only while it leads.

/** `signal` is aborted when the member leads no more. */
export type LeaderWork = (term: number, signal: AbortSignal) => unknown;

interface Duty {
  readonly work: LeaderWork;
  /** The term for which it was begun, and does not have to be begun again. */
  term: number | null;
  running: AbortController | null;
}

export class Duties {
  readonly #duties = new Set<Duty>();
  readonly #onError: (error: unknown) => void;
  #term: number | null = null;

  constructor(onError: (error: unknown) => void) {
    this.#onError = onError;
  }

  /** Returns what ends it. */
  add(work: LeaderWork): () => void {
    const duty: Duty = { work, term: null, running: null };
    this.#duties.add(duty);
    this.#follow(duty);
    return () => {
      this.#duties.delete(duty);
      duty.running?.abort(new Error('the task was cancelled'));
    };
  }

  /** To be called after each heartbeat. Null: the member does not lead. */
  follow(term: number | null): void {
    this.#term = term;
    for (const duty of this.#duties) this.#follow(duty);
  }

  #follow(duty: Duty): void {
    const term = this.#term;
    if (duty.term !== term) {
      duty.running?.abort(new Error('the leadership term has ended'));
      duty.running = null;
      duty.term = null;
    }
    if (term === null || duty.term === term) return;
    duty.term = term;
    duty.running = new AbortController();
    void this.#run(duty, term, duty.running.signal);
  }

  async #run(duty: Duty, term: number, signal: AbortSignal): Promise<void> {
    try {
      await duty.work(term, signal);
    } catch (error) {
      if (signal.aborted) return;
      this.#onError(error);
      // It begins again at the next heartbeat.
      if (duty.term === term) duty.term = null;
    }
  }
}
