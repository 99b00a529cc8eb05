// Decides whether a turn waits for the end of the event-loop iteration. Waiting lets concurrent
// requests share an entry or a read index. If requests arrive one at a time there is nothing to
// share, and the wait costs a system call and a callback at each step of a request.

/** Requests count as serial after this many in a row have found no other request pending. */
const SERIAL_REQUESTS_MIN = 16;

export class TurnPace {
  #serialRequests = SERIAL_REQUESTS_MIN;

  get isSerial(): boolean {
    return this.#serialRequests >= SERIAL_REQUESTS_MIN;
  }

  /** `overlaps`: another request is pending. */
  noteRequest(overlaps: boolean): void {
    if (overlaps) this.#serialRequests = 0;
    else if (!this.isSerial) this.#serialRequests++;
  }
}
