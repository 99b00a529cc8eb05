// Backpressure on the socket: reading pauses while commands wait for other clients, the log or a
// time slice. Many clients send a whole pipeline before they read any reply, though. So while
// commands wait for the client to read, or behind a blocking command, input is buffered up to the
// connection's share of memory (client-memory.ts). A client is disconnected only if it reads
// nothing although only its reading can end the wait for memory.
//
// Input is also buffered during CLIENT PAUSE, because only reading reveals that a client has left.

import type { Connection } from '../../../../platform/network/net.js';
import { type Backpressure, HOLD } from './backpressure.js';
import { ReadProgress } from './read-progress.js';

/** During a handover, the node reads this far ahead to see whether a client has left. */
const HANDOVER_BYTES_MAX = 4 * 2 ** 20;

/** What Intake needs from its connection. */
export interface IntakeOwner {
  readonly backpressure: Pick<Backpressure, 'runs' | 'isHeld' | 'gate'>;
  /** True while a command's reply is deferred. */
  readonly answersLater: boolean;
  /** True while a handover drops the waiting commands if the connection ends. */
  readonly isHeld: boolean;
  readonly inputBytes: number;
  /** True if more input may be buffered. */
  readonly hasRoom: boolean;
  /** True if a pipeline, its own or another, cannot continue until this client reads. */
  readonly mustRead: boolean;
}

export class Intake {
  readonly #owner: IntakeOwner;
  readonly #connection: Connection;
  #paused = false;
  /** Null unless the client must read. */
  #progress: ReadProgress | null = null;

  constructor(owner: IntakeOwner, connection: Connection) {
    this.#owner = owner;
    this.#connection = connection;
  }

  get paused(): boolean {
    return this.#paused;
  }

  /** Pauses or resumes the socket. Call whenever input is held back or may be released. */
  updateFlow(): void {
    const reads = this.#owner.backpressure.runs || this.#mayBufferInput;
    if (reads !== this.#paused) return;
    this.#paused = !reads;
    if (reads) this.#connection.resume();
    else this.#connection.pause();
  }

  get #mayBufferInput(): boolean {
    const owner = this.#owner;
    if (owner.backpressure.isHeld(HOLD.SLICE)) return false;
    if (owner.isHeld && owner.backpressure.isHeld(HOLD.GATE)) {
      return owner.inputBytes < HANDOVER_BYTES_MAX && owner.hasRoom;
    }
    const waitsLong = owner.answersLater || owner.backpressure.gate === 'pause';
    return (owner.backpressure.isHeld(HOLD.OUTPUT) || waitsLong) && owner.hasRoom;
  }

  /** To be called once a second. Returns whether the client is stuck. `now`: ms since 1970. */
  check(now: number): boolean {
    if (this.#paused) this.updateFlow();
    if (!this.#owner.mustRead) {
      this.#progress = null;
      return false;
    }
    this.#progress ??= new ReadProgress(this.#connection, now);
    return this.#progress.hasStalled(now);
  }
}
