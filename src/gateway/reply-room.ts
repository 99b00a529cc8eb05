// Bounds the memory of the large replies that a node builds and sends at once. A handler reserves
// room before it reads the data, and the request keeps that room until its reply has been sent.

import {
  type BodyBudget,
  type Reservation,
  SMALL_BODY_BYTES,
} from '../platform/http/body-budget.js';
import { HttpError, type HttpRequest } from '../platform/http/http.js';
import type { Clock } from '../platform/time/clock.js';

const WAIT_MS_MAX = 5000;
/** A finished reply has fewer copies than one that is being built, so it needs less room. */
const UNSENT_SHARE = 1 / 2;

/** The share of one request in the node's budget for replies. */
export class ReplyRoom {
  readonly #budget: BodyBudget;
  readonly #request: HttpRequest;
  readonly #clock: Clock;
  #reservation: Reservation | null = null;

  constructor(budget: BodyBudget, request: HttpRequest, clock: Clock) {
    this.#budget = budget;
    this.#request = request;
    this.#clock = clock;
  }

  /** Waits for room for a reply of up to `bytes`. Rejects with an HttpError if that takes long. */
  async reserve(bytes: number): Promise<void> {
    this.release();
    if (bytes <= SMALL_BODY_BYTES) return;
    const { promise, resolve, reject } = Promise.withResolvers<void>();
    this.#reservation = this.#budget.reserve({ bytes, onGranted: resolve });
    const timer = this.#clock.after(WAIT_MS_MAX, () => {
      const message = 'this node is sending too many large replies; try again later';
      reject(new HttpError(503, message, { 'retry-after': '1' }));
    });
    await promise.finally(() => timer.cancel());
  }

  release(): void {
    this.#reservation?.release();
    this.#reservation = null;
  }

  /** Call when the handler has ended, with the length of its reply. */
  keepUntilSent(length: number): void {
    if (this.#reservation === null) return;
    this.#reservation.arrived(UNSENT_SHARE * length);
    this.#request.onEnd(() => this.release());
  }
}
