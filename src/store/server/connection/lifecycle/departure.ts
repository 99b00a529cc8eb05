// Decides whether a client gave up on its connection while this node was frozen or partitioned
// (replica/writes/absence.ts). The writes of such a client are not executed.
//
// After a partition, the client's kernel may retransmit a command and the end of the connection
// long after the node has returned. The first input of a connection from before the return
// therefore waits briefly, to see whether the end follows it.

import type { Clock } from '../../../../platform/clock.js';
import { ErrorReply } from '../../../resp/reply.js';

export const CLIENT_LEFT = new ErrorReply(
  'CLUSTERDOWN This connection was interrupted while the node was out of contact with the ' +
    'cluster; the command was not executed',
);

/** How long the first input waits for the end of the connection. */
const END_WAIT_MS = 50;
/** Larger input stops waiting, because nothing else limits it meanwhile. */
const WAITING_BYTES_MAX = 2 ** 20;
/** TCP's exponential backoff delays a retransmission by up to the outage's length, or this cap. */
const RETRANSMISSION_MS_MAX = 120_000;
/** An outage begins about this long before the node notices it. */
const DETECTION_MS = 2000;

export class Departure {
  #input: 'none' | 'waiting' | 'running' = 'none';
  readonly #clock: Clock;
  /** Later input is not a retransmission. In monotonic ms. */
  readonly #suspectUntil: number;
  readonly #runInput: () => void;

  /** `runInput` is called when delayed input may run. */
  constructor(clock: Clock, absentMs: number, runInput: () => void) {
    this.#clock = clock;
    this.#suspectUntil =
      clock.monotonic() + Math.min(absentMs + DETECTION_MS, RETRANSMISSION_MS_MAX);
    this.#runInput = runInput;
  }

  /** True while the end of the connection would show that the client has given up. */
  get awaitsEnd(): boolean {
    return this.#input === 'waiting';
  }

  /** Call when input arrives. True if it has to wait. */
  delaysInput(bufferedBytes: number): boolean {
    if (this.#input === 'none') {
      if (this.#clock.monotonic() < this.#suspectUntil) this.#waitForEnd();
      else this.#input = 'running';
    }
    return this.awaitsEnd && bufferedBytes <= WAITING_BYTES_MAX;
  }

  #waitForEnd(): void {
    this.#input = 'waiting';
    this.#clock.after(END_WAIT_MS, () =>
      this.#clock.endOfTurn(() => {
        this.#input = 'running';
        this.#runInput();
      }),
    );
  }
}
