// Clients that were answered together send their next requests together, but these arrive over
// several turns. After a large batch, the next one therefore stays open while it grows.

const LARGE_BATCH = 4;
/** A batch closes when it has not grown for this long, and at the latest after `OPEN_MS_MAX`. */
const QUIET_MS = 0.03;
const OPEN_MS_MAX = 2;
/** The window of the moving average, in batches. */
const AVERAGE_WINDOW = 16;

export class Gathering {
  #meanRequests = 0;
  #size = 0;
  #openedAt = 0;
  #grewAt = 0;

  /** True to wait for another turn. `size` may have any unit, and `now` is in monotonic ms. */
  awaitsMore(size: number, now: number): boolean {
    if (this.#meanRequests < LARGE_BATCH || size === 0) return false;
    if (this.#size === 0) this.#openedAt = now;
    if (size > this.#size) this.#grewAt = now;
    this.#size = size;
    return now - this.#grewAt < QUIET_MS && now - this.#openedAt < OPEN_MS_MAX;
  }

  close(requests: number): void {
    this.#meanRequests += (requests - this.#meanRequests) / AVERAGE_WINDOW;
    this.#size = 0;
  }
}
