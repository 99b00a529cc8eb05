// Backpressure on one client connection. Decoding pauses while too many replies are pending, the
// client is not reading its output, a command has to wait, or the time slice is used up (hold.ts).
// intake.ts decides whether the socket is still read meanwhile, and output.ts closes a connection
// that exceeds its output limit.

import type { RequestDecoder } from '../../resp/decoder.js';
import { ClientState } from './client-state.js';
import type { CommandEntry } from './command-table.js';
import { HOLD, type Hold } from './hold.js';
import type { ReplyQueue } from './reply-queue.js';
import { LEFT, microsOfAll, type Sharer, SMALL_MICROS, type TimeSlices } from './time-slices.js';

/** Receiving a command of more bytes than this counts against the time slice. */
export const LONG_INPUT = 256 * 1024;
/** The size of one socket read. */
const READ_BYTES = 64 * 1024;

export abstract class ThrottledClient extends ClientState implements Sharer {
  meanMicros = SMALL_MICROS;
  /** If true, reads are refused instead of waiting for the next time slice. */
  readsRefused = false;
  /** The HOLD bits that are set. Commands run only while there are none. */
  protected holds = 0;
  /** The command just decoded has not been dispatched yet. */
  protected postponed = false;

  abstract readonly server: { readonly slices: TimeSlices };
  abstract readonly decoder: RequestDecoder;
  abstract readonly replies: ReplyQueue;
  abstract readonly inputEnded: boolean;
  /** Schedules `wakeUp`. */
  abstract wake(): void;
  /** Runs the commands that no longer have to wait. */
  abstract wakeUp(): void;

  get runs(): boolean {
    return this.holds === 0;
  }

  get closed(): boolean {
    return this.isHeld(HOLD.CLOSED);
  }

  isHeld(why: Hold): boolean {
    return (this.holds & why) !== 0;
  }

  hold(why: Hold): void {
    this.holds |= why;
  }

  release(why: Hold): void {
    if ((this.holds & why) === 0) return;
    this.holds &= ~why;
    this.wake();
  }

  /** The command being dispatched is dispatched again once `why` is released. */
  postpone(why: Hold): void {
    this.postponed = true;
    this.holds |= why;
  }

  onSettled(): void {
    if (this.holds === 0) {
      if (this.inputEnded) this.wake();
      return;
    }
    this.release(HOLD.ORDER);
    this.release(HOLD.OWED);
  }

  // Time slices.

  mayRunNow(entry: CommandEntry): boolean {
    if (this.server.slices.admits(this, entry.fast)) return true;
    this.waitForSlice(entry);
    return false;
  }

  expectedMicros({ stats }: CommandEntry): number {
    const usual = stats === null ? 0 : stats.micros / Math.max(1, stats.calls);
    return this.meanMicros + usual;
  }

  waitForSlice(entry: CommandEntry): void {
    const { buffered, start, end } = this.decoder;
    const commands = Math.max(1, this.replies.length) + buffered / Math.max(1, end - start);
    this.queueForSlice(microsOfAll(this.expectedMicros(entry), commands), this.writes(entry));
  }

  protected queueForSlice(micros: number, writes: boolean): void {
    if (this.isHeld(HOLD.SLICE)) return;
    this.hold(HOLD.SLICE);
    this.server.slices.wait(this, micros, writes);
  }

  resume(): void {
    this.holds &= ~HOLD.SLICE;
    this.wakeUp();
    // One socket read happens before the connection can be paused again.
    if (this.decoder.reserved > LONG_INPUT) this.server.slices.chargeBytes(READ_BYTES);
  }

  refuseReads(): void {
    this.readsRefused = true;
    this.replies.unreadable(this.replies.pass, LEFT);
    this.resume();
  }
}
