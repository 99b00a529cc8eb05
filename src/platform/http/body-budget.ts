// Bounds the memory of the large request bodies that a server handles at once. A request that does
// not fit waits, unread, until earlier ones have been answered. While a request waits, uploads that
// have stalled lose their room. No owner gets more than half of the budget. Large replies use a
// second budget (gateway/reply-room.ts).

import { getHeapStatistics } from 'node:v8';

/** Only larger bodies count toward the budget, so uploads never delay ordinary requests. */
export const SMALL_BODY_BYTES = 64 * 1024;
/** A body is copied several times while its request is handled. */
const SHARE_OF_HEAP = 1 / 16;
/** The share of its memory that a node gives to the heap. */
const HEAP_SHARE = 3 / 4;
const CHECK_INTERVAL_MS = 1000;
/** An upload has stalled after this many checks in a row without progress. */
const IDLE_CHECKS_MAX = 3;
/** Fewer bytes between two checks, such as pings, do not count as progress. */
const PROGRESS_BYTES_MIN = 1024;

export interface Upload {
  /** The size that the body may reach. */
  readonly bytes: number;
  /** Shows the progress of an upload. A reply has none, and never counts as stalled. */
  readonly socket?: { readonly bytesRead: number };
  /** The account that sends it. Without one, only the whole budget applies. */
  readonly owner?: string | undefined;
  onGranted(): void;
  /** Must fail the request, and so release its reservation. */
  onStalled?(): void;
}

export interface Reservation {
  /** Reports the size of the complete body, which frees the rest of the reservation. */
  arrived(bytes: number): void;
  /** Releases or cancels the reservation. */
  release(): void;
}

/** The budget of a process that may use `memoryBytes`, which can be less than its heap's limit. */
export function bodyBudgetBytes(memoryBytes = Number.POSITIVE_INFINITY): number {
  const heapBytes = Math.min(getHeapStatistics().heap_size_limit, memoryBytes * HEAP_SHARE);
  return heapBytes * SHARE_OF_HEAP;
}

export class BodyBudget {
  readonly #bytesMax: number;
  readonly #waiting = new Set<Upload>();
  readonly #granted = new Map<Upload, number>();
  /** The granted uploads that are still incomplete. */
  readonly #receiving = new Map<Upload, { bytesRead: number; idleChecks: number }>();
  #grantedBytes = 0;
  #checks: NodeJS.Timeout | undefined;

  constructor(bytesMax = bodyBudgetBytes()) {
    this.#bytesMax = bytesMax;
  }

  /** True if the waiting requests fill a second budget, each with the size of a small body. */
  get isBacklogFull(): boolean {
    return this.#waiting.size * SMALL_BODY_BYTES >= this.#bytesMax;
  }

  /** Grants reservations in order. One that exceeds the whole budget runs alone. */
  reserve(upload: Upload): Reservation {
    this.#waiting.add(upload);
    this.#grant();
    return {
      arrived: (bytes) => this.#shrink(upload, bytes > SMALL_BODY_BYTES ? bytes : 0),
      release: () => this.#shrink(upload, 0),
    };
  }

  #shrink(upload: Upload, bytes: number): void {
    const before = this.#granted.get(upload) ?? 0;
    const after = Math.min(before, bytes);
    this.#waiting.delete(upload);
    this.#receiving.delete(upload);
    if (after === 0) this.#granted.delete(upload);
    else this.#granted.set(upload, after);
    this.#grantedBytes -= before - after;
    this.#grant();
  }

  #grant(): void {
    for (const next of this.#waiting) {
      if (this.#exceedsShare(next)) continue;
      if (this.#grantedBytes > 0 && this.#grantedBytes + next.bytes > this.#bytesMax) break;
      this.#waiting.delete(next);
      this.#granted.set(next, next.bytes);
      if (next.socket)
        this.#receiving.set(next, { bytesRead: next.socket.bytesRead, idleChecks: 0 });
      this.#grantedBytes += next.bytes;
      next.onGranted();
    }
    if (this.#waiting.size > 0) {
      this.#checks ??= setInterval(() => this.#failStalled(), CHECK_INTERVAL_MS).unref();
      return;
    }
    clearInterval(this.#checks);
    this.#checks = undefined;
  }

  #exceedsShare({ owner, bytes }: Upload): boolean {
    if (owner === undefined) return false;
    let held = 0;
    for (const [other, granted] of this.#granted) if (other.owner === owner) held += granted;
    return held > 0 && held + bytes > this.#bytesMax / 2;
  }

  /** Counts checks instead of time, so that a pause of this process is not blamed on clients. */
  #failStalled(): void {
    for (const [upload, progress] of this.#receiving) {
      const { bytesRead } = upload.socket!;
      const hasProgressed = bytesRead - progress.bytesRead >= PROGRESS_BYTES_MIN;
      progress.bytesRead = bytesRead;
      progress.idleChecks = hasProgressed ? 0 : progress.idleChecks + 1;
      if (progress.idleChecks >= IDLE_CHECKS_MAX) upload.onStalled?.();
    }
  }
}
