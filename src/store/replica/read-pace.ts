// Decides when to request a read index, and whether to busy-poll for the answer. A request costs as
// much as ten reads, so under load it is delayed briefly to batch more clients. Under light load it
// is sent immediately and the node sleeps.

/** Batching and busy-polling start at this average number of clients per request. */
const BATCHING_THRESHOLD = 4;
/** Window of the moving averages, in requests. */
const AVERAGE_WINDOW = 16;
/** Maximum number of turns to wait, with and without new clients arriving. */
const GROWING_TURNS_MAX = 4;
const QUIET_TURNS_MAX = 6;
const CLIENT_WAIT_MS = 0.05;
/**
 * Waking from sleep costs a quarter of a local round trip, so the node busy-polls for the answer.
 * The budget per client is about half the time needed to serve that client.
 */
const SPIN_MS_PER_CLIENT = 0.006;
const SPIN_MS_MAX = 0.3;

export class ReadPace {
  /** True if the next turn should run immediately, even without new input. */
  needsTurn = false;
  /** Moving averages. #spinHitRate is the share of answers that arrive while busy-polling. */
  #clientsPerRequest = 0;
  #spinHitRate = 0;
  #clientsInFlight = 0;
  /** End of the polling budget, in monotonic ms. */
  #spinUntil = 0;
  /** Expected batch size: the waiting clients plus those just answered, who usually read again. */
  #expectedClients = 0;
  /** The batch size in the previous turn, and when it last grew, in monotonic ms. */
  #lastBatchSize = 0;
  #batchGrewAt = 0;
  #growingTurns = 0;
  #quietTurns = 0;

  /**
   * Call once per turn. Returns true to send a request for the `waiting` clients now. `isAsking`
   * means that the previous request is still in flight.
   */
  shouldRequest(waiting: number, isAsking: boolean, now: number): boolean {
    if (isAsking) {
      this.needsTurn &&= now < this.#spinUntil;
      return false;
    }
    if (this.#clientsInFlight > 0) this.#recordAnswer(waiting, now);
    this.needsTurn = waiting > 0 && this.#awaitsMore(waiting, now);
    if (waiting === 0 || this.needsTurn) return false;
    this.#recordRequest(waiting, now);
    return true;
  }

  #awaitsMore(waiting: number, now: number): boolean {
    if (this.#clientsPerRequest < BATCHING_THRESHOLD || waiting >= this.#expectedClients)
      return false;
    if (waiting === this.#lastBatchSize) {
      return now - this.#batchGrewAt < CLIENT_WAIT_MS && this.#quietTurns++ < QUIET_TURNS_MAX;
    }
    this.#lastBatchSize = waiting;
    this.#batchGrewAt = now;
    return this.#growingTurns++ < GROWING_TURNS_MAX;
  }

  #recordRequest(clients: number, now: number): void {
    this.#clientsInFlight = clients;
    this.#clientsPerRequest += (clients - this.#clientsPerRequest) / AVERAGE_WINDOW;
    this.#spinUntil = now + Math.min(SPIN_MS_MAX, clients * SPIN_MS_PER_CLIENT);
    this.needsTurn = this.#clientsPerRequest >= BATCHING_THRESHOLD && this.#spinHitRate > 0.5;
    this.#lastBatchSize = 0;
    this.#growingTurns = 0;
    this.#quietTurns = 0;
  }

  #recordAnswer(waiting: number, now: number): void {
    this.#spinHitRate += (Number(now < this.#spinUntil) - this.#spinHitRate) / AVERAGE_WINDOW;
    this.#expectedClients = waiting + this.#clientsInFlight;
    this.#clientsInFlight = 0;
  }
}
