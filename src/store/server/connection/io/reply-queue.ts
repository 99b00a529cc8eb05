// The pending replies of one connection, in command order.
//
// Each command has a slot until its reply is sent. A slot holds a reply, a queued read, or a
// placeholder that is filled later by slot number.
//
// Each run of the decoder is a numbered pass, and reads up to #readablePass may run. A read runs
// once everything ahead of it has run and one of these holds:
// - The connection accepts local reads.
// - The Raft group can serve linearizable reads immediately.
// - A ReadTicket requested after the read arrived has been confirmed.
// - A write from the same pass is about to be applied, which acts as a read barrier.
//
// Short reads at the front also run speculatively while their ticket is pending
// (replica/reads/reads.ts). Those replies are used only if the group confirms them and no slot was
// answered meanwhile, so a client never sees the state go backwards.

import { assert } from '../../../../base/assert.js';
import { RingBuffer } from '../../../../base/collections/ring-buffer.js';
import type { GroupRequests, PendingRead } from '../../../replica/group.js';
import type { ErrorReply, Reply } from '../../../resp/reply.js';
import { NO_REPLY } from '../../command.js';
import type { CommandEntry } from '../dispatch/command-table.js';
import { type Backpressure, HOLD } from './backpressure.js';

/** Decoding pauses at this limit or the next, and resumes at half of it. */
const SLOTS_MAX = 10_000;
/**
 * One replication window. More pending writes would not commit sooner, and the writes of all other
 * clients would wait behind them.
 */
const HELD_BYTES_MAX = 16 * 1024 * 1024;
const EXPECTED_REPLY_BYTES_MAX = 64 * 1024 * 1024;
/** Estimated memory overhead per slot. */
const SLOT_BYTES = 200;
/**
 * The initial slot limit. Logged writes produce replies even if the client never reads them. The
 * limit therefore starts low and doubles as slots are answered, while the expected replies fit in
 * EXPECTED_REPLY_BYTES_MAX.
 */
const INITIAL_SLOT_LIMIT = 1000;
/** Bounds the estimated time of queued reads, which all run at once before a following write. */
const QUEUED_READ_MICROS_MAX = 8000;
/** Bounds the predicted replies of those reads, which are buffered even if the client never reads. */
const QUEUED_READ_BYTES_MAX = 1024 * 1024;
/** Speculation stops after a longer reply, whose cost is charged only when it is sent. */
const EARLY_BYTES_MAX = 4096;

/** What ReplyQueue needs from its connection. */
export interface QueueOwner {
  /** Bytes of all replies so far. */
  readonly sentBytes: number;
  /** True if reads may run speculatively. */
  readonly mayReadEarly: boolean;
  /** `follows` is true if another read ran immediately before. */
  read(read: QueuedRead, follows?: boolean): Reply;
  /** The approximate size of the read's reply; 0 if it is unknown. */
  predictBytes(read: QueuedRead): number;
  send(reply: Reply): void;
  /** Asks for a call of `wakeUp` when commands may run. */
  wake(): void;
}

/** A read that waits for earlier commands or for a read index. */
export class QueuedRead {
  readonly entry: CommandEntry;
  readonly args: readonly string[];
  readonly db: number;
  /** The run of the decoder in which the read arrived. */
  readonly pass: number;
  /** True for a local read, which needs no read index. */
  readonly local: boolean;
  /** Bytes of memory it holds. */
  readonly held: number;
  /** What to run instead of the command (WATCH, EXEC); else null. */
  readonly task: (() => Reply) | null;
  /** True if the read has run speculatively, and is already counted in the statistics. */
  hasRun = false;
  /** The predicted size of the reply; 0 until a write follows. */
  replyBytes = 0;

  constructor(
    entry: CommandEntry,
    args: readonly string[],
    db: number,
    pass: number,
    local: boolean,
    held: number,
    task: (() => Reply) | null,
  ) {
    this.entry = entry;
    this.args = args;
    this.db = db;
    this.pass = pass;
    this.local = local;
    this.held = held;
    this.task = task;
  }
}

/** Placeholder in a reserved slot. */
const PENDING = Symbol('unknown');
/** Placeholder that only delays the reads behind it. */
const READ_HOLD = Symbol('read hold');
type Slot = Reply | QueuedRead | typeof PENDING | typeof READ_HOLD | typeof NO_REPLY;

/** Speculative replies for consecutive slots, starting at `first`. */
interface EarlyReplies {
  readonly first: number;
  readonly replies: readonly Reply[];
}

/** A read index request that covers all reads up to `pass`. */
class ReadTicket implements PendingRead {
  readonly #queue: ReplyQueue;
  readonly #decodePass: number;
  #earlyReplies: EarlyReplies | null = null;

  constructor(queue: ReplyQueue, pass: number) {
    this.#queue = queue;
    this.#decodePass = pass;
  }

  runEarly(): void {
    this.#earlyReplies = this.#queue.runEarly(this.#decodePass);
  }

  onReadable(earlyCounts: boolean): void {
    this.#queue.readable(this.#decodePass, earlyCounts ? this.#earlyReplies : null);
  }

  onFailed(error: ErrorReply): void {
    this.#queue.unreadable(this.#decodePass, error);
  }
}

export class ReplyQueue {
  readonly #owner: QueueOwner;
  readonly #backpressure: Readonly<Backpressure>;
  readonly #group: GroupRequests;
  readonly #slots = new RingBuffer<Slot>();
  /** Number of the first slot; they are numbered in order and never reused. */
  #firstSlot = 0;
  #heldBytes = 0;
  /** The input chunk of the last write. Writes that share a chunk are charged for it once. */
  #lastChunk: Buffer | null = null;
  #slotsMax = INITIAL_SLOT_LIMIT;
  /** The first slot and the bytes sent when #slotsMax was last adjusted. */
  #slotAtAdjustment = 0;
  #bytesAtAdjustment = 0;
  /** The sum of the queued reads' `replyBytes`, and the first slot that it does not cover yet. */
  #predictedBytes = 0;
  #unpredictedSlot = 0;

  #decodePass = 0;
  /** Reads from decoder runs up to this number have passed their read barrier. */
  #readablePass = 0;
  /** The latest decoder run for which a read index was requested. */
  #ticketPass = 0;
  #needsTicket = false;
  /** Whether this pass has queued a read before any write, and whether it has reserved a slot. */
  #passHasReads = false;
  #passHasWrites = false;

  constructor(owner: QueueOwner, backpressure: Readonly<Backpressure>, group: GroupRequests) {
    this.#owner = owner;
    this.#backpressure = backpressure;
    this.#group = group;
  }

  get length(): number {
    return this.#slots.length;
  }

  /** The replies of all earlier slots have been sent. */
  get firstSlot(): number {
    return this.#firstSlot;
  }

  /** Memory retained by the queue. */
  get bytes(): number {
    return this.#heldBytes + this.#slots.length * SLOT_BYTES;
  }

  get pass(): number {
    return this.#decodePass;
  }

  /** True if reads of this pass may run. A positive answer is cached for the pass. */
  get isPassReadable(): boolean {
    if (this.#decodePass > this.#readablePass && this.#group.canReadNow)
      this.#readablePass = this.#decodePass;
    return this.#decodePass <= this.#readablePass;
  }

  /** Call before each run of the decoder. */
  beginPass(): void {
    this.#decodePass++;
    this.#passHasReads = false;
    this.#passHasWrites = false;
  }

  endPass(): void {
    if (!this.#passHasReads || this.#backpressure.closed) return;
    if (this.#group.canReadNow) this.advance();
    else this.#requestTicket();
  }

  /** Adds the reply of the command being dispatched. */
  add(reply: Reply): void {
    if (this.#slots.length === 0) this.#owner.send(reply);
    else this.#push(reply, sizeOf(reply));
  }

  /** Queues a read in its place; the parameters are the fields of QueuedRead. */
  addRead(
    entry: CommandEntry,
    args: readonly string[],
    db: number,
    local: boolean,
    held: number,
    task: (() => Reply) | null,
  ): void {
    if (!this.#passHasWrites && !local) this.#passHasReads = true;
    this.#push(new QueuedRead(entry, args, db, this.#decodePass, local, held, task), held);
    if (entry.fast) return;
    const aheadMicros = this.#backpressure.expectedMicros(entry) * this.#slots.length;
    if (aheadMicros > QUEUED_READ_MICROS_MAX) this.#backpressure.hold(HOLD.ORDER);
  }

  /** True if a write must not enter the log yet, because it would force too many replies out. */
  hasLargeReads(): boolean {
    const first = Math.max(0, this.#unpredictedSlot - this.#firstSlot);
    for (let at = first; at < this.#slots.length; at++) {
      const slot = this.#slots.at(at);
      if (!(slot instanceof QueuedRead)) continue;
      slot.replyBytes = this.#owner.predictBytes(slot);
      this.#predictedBytes += slot.replyBytes;
    }
    this.#unpredictedSlot = this.#firstSlot + this.#slots.length;
    return this.#predictedBytes > QUEUED_READ_BYTES_MAX;
  }

  /** Makes a slot for the command being dispatched and returns its number, for `fill`. */
  reserve(held: number): number {
    this.#passHasWrites = true;
    this.#push(PENDING, held);
    return this.#firstSlot + this.#slots.length - 1;
  }

  /** Delays later reads until the returned function is called, or a later write is applied. */
  holdReads(): () => void {
    this.#push(READ_HOLD, 0);
    const slot = this.#firstSlot + this.#slots.length - 1;
    let isHeld = true;
    return () => {
      if (isHeld && slot >= this.#firstSlot && !this.#backpressure.closed)
        this.fill(slot, NO_REPLY, 0);
      isHeld = false;
    };
  }

  /** `held` must be the value that was passed to reserve(). */
  fill(slot: number, reply: Reply | typeof NO_REPLY, held: number): void {
    const found = this.#slots.at(slot - this.#firstSlot);
    const isReserved = found === PENDING || found === READ_HOLD;
    // Building the reply may have closed the connection, which clears the queue.
    assert(isReserved || this.#backpressure.closed, 'a reserved slot is filled once');
    const size = sizeOf(reply);
    this.#heldBytes += size - held;
    if (slot === this.#firstSlot) this.#sendFirst(reply, size);
    else this.#slots.replace(slot - this.#firstSlot, reply);
    this.advance();
  }

  /** Bytes of memory that a write within `chunk` holds. */
  heldBy(chunk: Buffer): number {
    if (chunk === this.#lastChunk) return 0;
    this.#lastChunk = chunk;
    return chunk.length;
  }

  clear(): void {
    this.#slots.clear();
    this.#heldBytes = 0;
    this.#predictedBytes = 0;
    this.#lastChunk = null;
  }

  #push(slot: Slot, held: number): void {
    this.#slots.push(slot);
    this.#heldBytes += held;
    if (this.#slots.length >= this.#slotsMax) this.#adjustSlotLimit();
    if (this.#heldBytes >= HELD_BYTES_MAX) this.#backpressure.hold(HOLD.PENDING_REPLIES);
  }

  #adjustSlotLimit(): void {
    const answered = this.#firstSlot - this.#slotAtAdjustment;
    if (answered >= this.#slotsMax / 2) {
      const meanBytes = (this.#owner.sentBytes - this.#bytesAtAdjustment) / answered;
      const most = Math.min(
        SLOTS_MAX,
        Math.ceil(EXPECTED_REPLY_BYTES_MAX / Math.max(1, meanBytes)),
      );
      this.#slotsMax = Math.min(2 * this.#slotsMax, most);
      this.#slotAtAdjustment = this.#firstSlot;
      this.#bytesAtAdjustment = this.#owner.sentBytes;
    }
    if (this.#slots.length >= this.#slotsMax) this.#backpressure.hold(HOLD.PENDING_REPLIES);
  }

  #sendFirst(reply: Reply | typeof NO_REPLY, held: number): void {
    const slot = this.#slots.shift();
    if (slot instanceof QueuedRead) this.#predictedBytes -= slot.replyBytes;
    this.#firstSlot++;
    this.#heldBytes -= held;
    if (reply !== NO_REPLY) this.#owner.send(reply);
  }

  /** Sends replies from the first slot on, running reads, as far as possible. */
  advance(): void {
    const slots = this.#slots;
    let follows = false;
    for (let slot = slots.peek(); slot !== undefined && slot !== PENDING; slot = slots.peek()) {
      if (slot === READ_HOLD) break;
      if (!(slot instanceof QueuedRead)) this.#sendFirst(slot, sizeOf(slot));
      else if (this.#mayRun(slot)) this.#sendFirst(this.#owner.read(slot, follows), slot.held);
      else break;
      follows = slot instanceof QueuedRead && slot.task === null && slot.entry.fast;
    }
    if (slots.length === 0) {
      assert(this.#heldBytes === 0 || this.#backpressure.closed, 'an empty queue holds no bytes');
      this.#lastChunk = null;
      this.#slotsMax = INITIAL_SLOT_LIMIT;
      this.#backpressure.onSettled();
    } else if (slots.length <= this.#slotsMax / 2 && this.#heldBytes <= HELD_BYTES_MAX / 2) {
      this.#backpressure.release(HOLD.PENDING_REPLIES);
    }
  }

  #mayRun(read: QueuedRead): boolean {
    if (this.#backpressure.isHeld(HOLD.OUTPUT)) return false;
    if (this.#backpressure.isHeld(HOLD.WITHHELD)) return false;
    if (read.local || read.pass <= this.#readablePass || this.#group.canReadNow) {
      return this.#backpressure.mayRunNow(read.entry);
    }
    if (this.#ticketPass < read.pass && !this.#needsTicket) {
      this.#needsTicket = true;
      this.#owner.wake();
    }
    return false;
  }

  /** Called at a point where commands may run. */
  wakeUp(): void {
    if (this.#needsTicket) {
      this.#needsTicket = false;
      this.#requestTicket();
    }
    this.advance();
  }

  #requestTicket(): void {
    if (this.#ticketPass === this.#decodePass) return;
    this.#ticketPass = this.#decodePass;
    this.#group.read(new ReadTicket(this, this.#decodePass));
  }

  /** Runs the reads ahead of a write's slot, just before the write is applied. */
  runAhead(slot: number, pass: number): void {
    if (pass > this.#readablePass) this.#readablePass = pass;
    while (this.#firstSlot < slot) {
      const first = this.#slots.peek();
      if (first === undefined || first === PENDING) return;
      if (first instanceof QueuedRead) this.#sendFirst(this.#owner.read(first), first.held);
      else if (first === READ_HOLD) this.#sendFirst(NO_REPLY, 0);
      else this.#sendFirst(first, sizeOf(first));
    }
  }

  runEarly(pass: number): EarlyReplies {
    const replies: Reply[] = [];
    for (let read = this.#slots.peek(); read instanceof QueuedRead;) {
      const isShort = read.entry.fast && read.task === null;
      if (!isShort || read.hasRun || read.pass > pass || !this.#owner.mayReadEarly) break;
      const reply = this.#owner.read(read, replies.length > 0);
      replies.push(reply);
      read.hasRun = true;
      const mayBeLong = typeof reply === 'object' && reply !== null;
      if (mayBeLong || sizeOf(reply) > EARLY_BYTES_MAX) break;
      read = this.#slots.at(replies.length);
    }
    return { first: this.#firstSlot, replies };
  }

  readable(pass: number, early: EarlyReplies | null): void {
    if (this.#backpressure.closed) return;
    if (pass > this.#readablePass) this.#readablePass = pass;
    if (early?.first === this.#firstSlot && this.#group.quarantine === null) {
      for (const reply of early.replies) {
        const read = this.#slots.peek();
        if (!(read instanceof QueuedRead) || !this.#mayRun(read)) break;
        this.#sendFirst(reply, read.held);
      }
    }
    this.advance();
  }

  /** Fails the reads whose read index request has failed. */
  unreadable(pass: number, error: ErrorReply): void {
    if (this.#backpressure.closed) return;
    if (this.#ticketPass === pass) this.#ticketPass = 0;
    const slots = this.#slots;
    for (let slot = slots.peek(); slot !== undefined && slot !== PENDING; slot = slots.peek()) {
      if (slot === READ_HOLD) break;
      if (!(slot instanceof QueuedRead)) this.#sendFirst(slot, sizeOf(slot));
      else if (slot.pass <= pass) this.#sendFirst(error, slot.held);
      else break;
    }
    this.advance();
  }
}

/** Bytes of memory that a reply holds while it waits. */
function sizeOf(reply: Reply | typeof NO_REPLY): number {
  return typeof reply === 'string' ? reply.length : 0;
}
