// Tells a client that reads its replies slowly from one that reads nothing.

import type { Connection } from '../../../../platform/network/net.js';

export const STALL_TIMEOUT_MS = 60_000;
/** Asking the kernel is expensive, so it happens only this often, and only without other signs. */
const PROBE_INTERVAL_MS = 10_000;

/** Times are in ms since 1970. */
export class ReadProgress {
  readonly #connection: Connection;
  /** The output that waited in this process, and in the kernel, when each was last seen. */
  #unsentBytes: number;
  #kernelBytes: number | null = null;
  #progressAt: number;
  #probeStartedAt = Number.NEGATIVE_INFINITY;
  /** When the last probe started that has found no progress. */
  #unchangedAt = Number.NEGATIVE_INFINITY;

  constructor(connection: Connection, now: number) {
    this.#connection = connection;
    this.#unsentBytes = this.#currentUnsentBytes;
    this.#progressAt = now;
  }

  get #currentUnsentBytes(): number {
    return this.#connection.unsentBytes ?? this.#connection.pendingBytes;
  }

  /** Call once a second. True if the client has taken no output for STALL_TIMEOUT_MS. */
  hasStalled(now: number): boolean {
    const unsent = this.#currentUnsentBytes;
    if (unsent !== this.#unsentBytes) {
      this.#unsentBytes = unsent;
      this.#progressAt = now;
    } else if (now - this.#probeStartedAt >= PROBE_INTERVAL_MS) {
      void this.#probe(now);
    }
    return this.#unchangedAt - this.#progressAt >= STALL_TIMEOUT_MS;
  }

  async #probe(now: number): Promise<void> {
    this.#probeStartedAt = now;
    const bytes = (await this.#connection.unacknowledgedBytes?.()) ?? null;
    if (bytes === this.#kernelBytes) this.#unchangedAt = now;
    else this.#progressAt = Math.max(this.#progressAt, now);
    this.#kernelBytes = bytes;
  }
}
