// Decides when this node asks for a read index, and whether it sleeps until the answer. A request
// takes as much time as ten reads, so while many clients read, it waits for those that are about
// to. With few clients it leaves at once, and the node sleeps.

/** With fewer clients in a request, on average, nothing here applies. */
const WORTH_SHARING = 4;
/** Requests in the averages. */
const RECENT = 16;
/** A request waits for at most so many turns that bring clients, and so many that bring none. */
const GROWING_TURNS = 4;
const QUIET_TURNS = 6;
/** Nor does it wait longer for the next client, ms. */
const QUIET_MS = 0.05;
/**
 * Waking up takes a quarter of the way to a member nearby and back. So the node goes on making
 * turns while the answer is due: for about half of the time that its clients take, ms.
 */
const AWAKE_MS_EACH = 0.006;
const AWAKE_MS_MAX = 0.3;

export class ReadPace {
  /** The next turn is to follow at once, also without new input. */
  needsTurn = false;
  /** Moving averages. The second is the share of answers that came while they were due. */
  #clientsPerRequest = 0;
  #inTime = 0;
  /** Of the request under way; 0 without one. */
  #clients = 0;
  /** Monotonic ms. */
  #dueUntil = 0;
  /** Those that waited at the last answer, and those that got it: these mostly read again. */
  #expected = 0;
  /** Clients that waited in the last turn, and since when no more have come, in monotonic ms. */
  #gathered = 0;
  #grownAt = 0;
  #growingTurns = 0;
  #quietTurns = 0;

  /**
   * Called once in a turn: whether a request leaves now, for so many `waiting` clients.
   * `isAsking`: the last one is still under way.
   */
  asksNow(waiting: number, isAsking: boolean, now: number): boolean {
    if (isAsking) {
      this.needsTurn &&= now < this.#dueUntil;
      return false;
    }
    if (this.#clients > 0) this.#answered(waiting, now);
    this.needsTurn = waiting > 0 && this.#awaitsMore(waiting, now);
    if (waiting === 0 || this.needsTurn) return false;
    this.#asked(waiting, now);
    return true;
  }

  #awaitsMore(waiting: number, now: number): boolean {
    if (this.#clientsPerRequest < WORTH_SHARING || waiting >= this.#expected) return false;
    if (waiting === this.#gathered) {
      return now - this.#grownAt < QUIET_MS && this.#quietTurns++ < QUIET_TURNS;
    }
    this.#gathered = waiting;
    this.#grownAt = now;
    return this.#growingTurns++ < GROWING_TURNS;
  }

  #asked(clients: number, now: number): void {
    this.#clients = clients;
    this.#clientsPerRequest += (clients - this.#clientsPerRequest) / RECENT;
    this.#dueUntil = now + Math.min(AWAKE_MS_MAX, clients * AWAKE_MS_EACH);
    this.needsTurn = this.#clientsPerRequest >= WORTH_SHARING && this.#inTime > 0.5;
    this.#gathered = 0;
    this.#growingTurns = 0;
    this.#quietTurns = 0;
  }

  #answered(waiting: number, now: number): void {
    this.#inTime += (Number(now < this.#dueUntil) - this.#inTime) / RECENT;
    this.#expected = waiting + this.#clients;
    this.#clients = 0;
  }
}
