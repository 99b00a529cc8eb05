// The pending writes of `shared.set` in asynchronous mode. Each key has one write in flight, so a
// retry cannot overwrite a newer value, and at most one unsent write, which a newer value replaces.

type SendWrite = () => Promise<unknown>;

interface PendingSet {
  /** Null once the write is in flight. */
  unsent: SendWrite | null;
  /** Resolves when the write has succeeded or failed. */
  readonly settled: Promise<void>;
}

/** Backpressure: while more keys than this have pending writes, callers wait for their write. */
const PENDING_KEYS_MAX = 1_000;

export class BackgroundWrites {
  readonly #onFailure: (key: string, error: unknown) => void;
  readonly #newestWriteByKey = new Map<string, PendingSet>();

  constructor(onFailure: (key: string, error: unknown) => void) {
    this.#onFailure = onFailure;
  }

  async add(key: string, send: SendWrite): Promise<void> {
    const previous = this.#newestWriteByKey.get(key);
    if (previous?.unsent) previous.unsent = send;
    else this.#enqueue(key, send);
    if (this.#newestWriteByKey.size > PENDING_KEYS_MAX) await this.pending(key);
  }

  /** Resolves when the key's writes so far have settled. Undefined if there are none. */
  pending(key: string): Promise<void> | undefined {
    return this.#newestWriteByKey.get(key)?.settled;
  }

  async flush(): Promise<void> {
    await Promise.all([...this.#newestWriteByKey.values()].map(({ settled }) => settled));
  }

  #enqueue(key: string, send: SendWrite): void {
    const sent = Promise.resolve(this.pending(key)).then(() => {
      const newest = write.unsent!;
      write.unsent = null;
      return newest();
    });
    // A separate branch, so that a listener that throws does not fail the key's later writes.
    sent.catch((error: unknown) => this.#onFailure(key, error));
    const forget = (): void => {
      if (this.#newestWriteByKey.get(key) === write) this.#newestWriteByKey.delete(key);
    };
    const write: PendingSet = { unsent: send, settled: sent.then(forget, forget) };
    this.#newestWriteByKey.set(key, write);
  }
}
