// Backpressure on one client connection. Decoding pauses while too many replies are pending, the
// client is not reading its output, a command has to wait, or the time slice is used up.
// intake.ts decides whether the socket is still read meanwhile, and output.ts closes a connection
// that exceeds its output limit.

import { assert } from '../../../../base/assert.js';
import type { RequestDecoder } from '../../../resp/decoder.js';
import type { ErrorReply } from '../../../resp/reply.js';
import type { GateName } from '../../gates.js';
import type { CommandEntry } from '../dispatch/command-table.js';
import {
  HALF_CLOSED,
  pipelineCost,
  type SlicedConnection,
  type TimeSlices,
} from './time-slices.js';

/** The reasons why a connection pauses decoding, as bit flags. */
export const HOLD = {
  /** The next command must wait for all earlier replies. */
  ORDER: 1,
  /** Too many replies are pending. */
  PENDING_REPLIES: 2,
  /** The client is not reading its replies. */
  OUTPUT: 4,
  /** The next command waits at a gate (gates.ts). */
  GATE: 8,
  /** The next command waits for the next slice of time (time-slices.ts). */
  SLICE: 16,
  /** The connection has ended. */
  CLOSED: 32,
  /** A reply may not be sent yet (unsent-pops.ts, blocking/held-pushers.ts). */
  WITHHELD: 64,
  /** The next command deletes elements that blocked clients get first (deletion-hold.ts). */
  WAITERS: 128,
} as const;
type Hold = (typeof HOLD)[keyof typeof HOLD];

/** Receiving a command of more bytes than this counts against the time slice. */
export const LONG_INPUT_BYTES = 256 * 1024;
/** The size of one socket read. */
const READ_BYTES = 64 * 1024;

/** What backpressure needs from its connection. */
export interface BackpressureOwner {
  readonly decoder: RequestDecoder;
  readonly replies: {
    readonly length: number;
    readonly pass: number;
    unreadable(pass: number, error: ErrorReply): void;
  };
  readonly activity: { readonly meanMicros: number };
  readonly inputEnded: boolean;
  writes(entry: CommandEntry): boolean;
  /** Schedules `wakeUp`. */
  wake(): void;
  /** Runs the commands that no longer have to wait. */
  wakeUp(): void;
}

export class Backpressure implements SlicedConnection {
  /** If true, reads are refused instead of waiting for the next time slice. */
  readsRefused = false;
  /** The command just decoded has not been dispatched yet. */
  postponed = false;
  /** The gate at which the postponed command waits. */
  gate: GateName | null = null;
  /** The HOLD bits that are set. Commands run only while there are none. */
  #holdBits = 0;
  readonly #owner: BackpressureOwner;
  readonly #slices: TimeSlices;

  constructor(owner: BackpressureOwner, slices: TimeSlices) {
    this.#owner = owner;
    this.#slices = slices;
  }

  get inputEnded(): boolean {
    return this.#owner.inputEnded;
  }

  get runs(): boolean {
    return this.#holdBits === 0;
  }

  get closed(): boolean {
    return this.isHeld(HOLD.CLOSED);
  }

  isHeld(why: Hold): boolean {
    return (this.#holdBits & why) !== 0;
  }

  hold(why: Hold): void {
    this.#holdBits |= why;
  }

  release(why: Hold): void {
    if ((this.#holdBits & why) === 0) return;
    this.#holdBits &= ~why;
    this.#owner.wake();
  }

  /** The command being dispatched is dispatched again once `why` is released. */
  postpone(why: Hold): void {
    assert(!this.postponed, 'the decoder holds one postponed command');
    this.postponed = true;
    this.#holdBits |= why;
  }

  /** True if a postponed command is due, which the caller must dispatch. */
  takePostponed(): boolean {
    if (!this.postponed) return false;
    this.postponed = false;
    return true;
  }

  waitAt(gate: GateName): void {
    this.gate = gate;
    this.postpone(HOLD.GATE);
  }

  leaveGate(gate: GateName): void {
    if (this.gate !== gate) return;
    this.gate = null;
    this.release(HOLD.GATE);
  }

  /** The command that waits at a gate will never run. */
  abandon(): void {
    assert(this.gate !== null, 'only a waiting command is abandoned');
    this.gate = 'abandoned';
  }

  /** Called when no reply is pending any more. */
  onSettled(): void {
    if (this.#holdBits === 0) {
      if (this.inputEnded) this.#owner.wake();
      return;
    }
    this.release(HOLD.ORDER);
    this.release(HOLD.PENDING_REPLIES);
  }

  // Time slices.

  /** True if a read may run in this time slice. Otherwise the connection resumes in the next. */
  mayRunNow(entry: CommandEntry): boolean {
    if (this.#slices.admits(this.#owner.activity, entry.fast)) return true;
    this.waitForSlice(entry);
    return false;
  }

  expectedMicros({ stats }: CommandEntry): number {
    const usual = stats === null ? 0 : stats.micros / Math.max(1, stats.calls);
    return this.#owner.activity.meanMicros + usual;
  }

  waitForSlice(entry: CommandEntry): void {
    const { decoder, replies } = this.#owner;
    const { buffered, start, end } = decoder;
    const commands = Math.max(1, replies.length) + buffered / Math.max(1, end - start);
    const micros = pipelineCost(this.expectedMicros(entry), commands);
    this.queueForSlice(micros, this.#owner.writes(entry));
  }

  queueForSlice(micros: number, writes: boolean): void {
    if (this.isHeld(HOLD.SLICE)) return;
    this.hold(HOLD.SLICE);
    this.#slices.wait(this, micros, writes);
  }

  resume(): void {
    assert(this.isHeld(HOLD.SLICE), 'a connection is resumed once per wait');
    this.#holdBits &= ~HOLD.SLICE;
    this.#owner.wakeUp();
    // One socket read happens before the connection can be paused again.
    if (this.#owner.decoder.reserved > LONG_INPUT_BYTES) this.#slices.chargeBytes(READ_BYTES);
  }

  refuseReads(): void {
    this.readsRefused = true;
    this.#owner.replies.unreadable(this.#owner.replies.pass, HALF_CLOSED);
    this.resume();
  }
}
