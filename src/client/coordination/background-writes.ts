// The pending writes of `shared.set` in asynchronous mode. Each key has one write in flight, so a
// retry cannot overwrite a newer value, and at most one unsent write, which a newer value replaces.

type Send = () => Promise<unknown>;

interface PendingSet {
  /** Null once the write is in flight. */
  unsent: Send | null;
  /** Resolves when the write has succeeded or failed. */
  readonly settled: Promise<void>;
}

/** Backpressure: while more keys than this have pending writes, callers wait for their write. */
const PENDING_KEYS_MAX = 1_000;

export class BackgroundWrites {
  readonly #onFailure: (key: string, error: unknown) => void;
  /** The newest pending write of each key. */
  readonly #newest = new Map<string, PendingSet>();

  constructor(onFailure: (key: string, error: unknown) => void) {
    this.#onFailure = onFailure;
  }

  async add(key: string, send: Send): Promise<void> {
    const previous = this.#newest.get(key);
    if (previous?.unsent) previous.unsent = send;
    else this.#enqueue(key, send);
    if (this.#newest.size > PENDING_KEYS_MAX) await this.pending(key);
  }

  /** Resolves when the key's writes so far have settled. Undefined if there are none. */
  pending(key: string): Promise<void> | undefined {
    return this.#newest.get(key)?.settled;
  }

  async flush(): Promise<void> {
    await Promise.all([...this.#newest.values()].map(({ settled }) => settled));
  }

  #enqueue(key: string, send: Send): void {
    const sent = Promise.resolve(this.pending(key)).then(() => {
      const newest = write.unsent!;
      write.unsent = null;
      return newest();
    });
    // A separate branch, so that a listener that throws does not fail the key's later writes.
    sent.catch((error: unknown) => this.#onFailure(key, error));
    const forget = (): void => {
      if (this.#newest.get(key) === write) this.#newest.delete(key);
    };
    const write: PendingSet = { unsent: send, settled: sent.then(forget, forget) };
    this.#newest.set(key, write);
  }
}
