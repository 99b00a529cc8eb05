// The results of recent forwarded changes (forwarded-change.ts). They are replicated, so a retry
// finds its result even after a failover.

export interface ChangeOutcome {
  /** The client's reply: an error text, a count, a library name, or null for OK. */
  readonly reply: string | number | null;
  readonly isError: boolean;
  /** The version of the shared state that includes the change. */
  readonly version: number;
}

export interface ChangeReceipt {
  readonly id: string;
  /** Replicated time in ms. The change is refused from then on, so the receipt can be dropped. */
  readonly expiresAt: number;
  /** A digest of the commands and the state that they left; empty if repeats must run again. */
  readonly fingerprint: string;
  readonly outcome: ChangeOutcome;
}

/** Bounded because a snapshot stores all receipts in a single JSON value. */
const RECEIPTS_MAX = 50_000;

export class ChangeReceipts {
  readonly #byId = new Map<string, ChangeReceipt>();
  readonly #byFingerprint = new Map<string, ChangeReceipt>();

  get isFull(): boolean {
    return this.#byId.size >= RECEIPTS_MAX;
  }

  withId(id: string): ChangeReceipt | undefined {
    return this.#byId.get(id);
  }

  withFingerprint(fingerprint: string): ChangeReceipt | undefined {
    return this.#byFingerprint.get(fingerprint);
  }

  add(receipt: ChangeReceipt): void {
    this.#byId.set(receipt.id, receipt);
    if (receipt.fingerprint !== '') this.#byFingerprint.set(receipt.fingerprint, receipt);
  }

  dropExpired(now: number): void {
    for (const receipt of this.#byId.values()) {
      const { id, expiresAt, fingerprint } = receipt;
      if (expiresAt > now) return;
      this.#byId.delete(id);
      if (this.#byFingerprint.get(fingerprint) === receipt) this.#byFingerprint.delete(fingerprint);
    }
  }

  dump(): readonly ChangeReceipt[] {
    return [...this.#byId.values()];
  }

  load(receipts: readonly ChangeReceipt[] = []): void {
    this.#byId.clear();
    this.#byFingerprint.clear();
    for (const receipt of receipts) this.add(receipt);
  }
}
