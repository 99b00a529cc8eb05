// The replies that one connection is still owed, in the order of its commands.
//
// Each command has a slot, which stays until its reply is sent. A slot holds the reply, or a read
// that runs when its turn comes, or nothing yet: then whoever has its number fills it. The queue
// does not know what a slot waits for: a command may need no write, one, or several in a row.
//
// A read may run when everything ahead of it has run and the node may show its state to it: because
// the connection accepts local reads, because the group says so, because the group has answered a
// read request (ReadTicket) made after the read arrived, or because a write that was sent in the
// same pass is applied next (the state then has everything acknowledged before the pass began).
// Passes are the runs of the connection's decoder, numbered; one number (#readablePass) says up to
// which of them reads may run.
//
// Short reads in the first slots also run early, while their ticket waits (replica/reads.ts). The
// ticket keeps the replies. They are sent only if the group confirms them and no slot was answered
// meanwhile, so that no reply shows an older state than the one before it.

import { RingBuffer } from '../../../base/ring-buffer.js';
import type { Group, PendingRead } from '../../replica/group.js';
import type { ErrorReply, Reply } from '../../resp/reply.js';
import { NOTHING } from '../command.js';
import type { Backpressure } from './backpressure.js';
import type { CommandEntry } from './command-table.js';
import { HOLD } from './hold.js';

/** Slots, and bytes of memory they hold, before decoding stops; it goes on at half. */
const SLOTS_MAX = 10_000;
const BYTES_MAX = 64 * 1024 * 1024;
/** Of memory for a slot with a small read, besides its bytes. */
const SLOT_BYTES = 200;
/**
 * A client may never take its replies, and nothing stops those of writes that are in the log. So
 * there are fewer slots at first, twice as many each time that half of them were answered, and no
 * more than have replies of BYTES_MAX.
 */
const SLOTS_FIRST = 1000;
/** All reads that are ahead of a write run at once when it is applied: so much of them. */
const AHEAD_MICROS_MAX = 8000;
/** No read runs early behind a longer reply: the time of that counts only when it is sent. */
const EARLY_BYTES_MAX = 4096;

/** The connection, as its queue sees it. */
export interface QueueOwner {
  /** Bytes of all replies so far. */
  readonly sentBytes: number;
  /** A read may run before it is known whether its reply is sent. */
  readonly mayReadEarly: boolean;
  /** `follows`: right after another read. */
  read(read: QueuedRead, follows?: boolean): Reply;
  send(reply: Reply): void;
  /** Asks for a call of `wakeUp` when commands may run. */
  wake(): void;
}

/** A read that waits for its turn, or for a state that it may see. */
export class QueuedRead {
  readonly entry: CommandEntry;
  readonly args: readonly string[];
  readonly db: number;
  /** The pass in which it arrived. */
  readonly pass: number;
  /** Any state will do. */
  readonly local: boolean;
  /** Bytes of memory it holds. */
  readonly held: number;
  /** What to run instead of the command (WATCH, EXEC); else null. */
  readonly task: (() => Reply) | null;
  /** It has run early, and was counted then. */
  hasRun = false;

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

/** What a slot holds until somebody fills it. */
const UNKNOWN = Symbol('unknown');
type Slot = Reply | QueuedRead | typeof UNKNOWN | typeof NOTHING;

/** Of the slots from number `first` on. */
interface EarlyReplies {
  readonly first: number;
  readonly replies: readonly Reply[];
}

/** A request to the group: from when on may reads up to `pass` run? */
class ReadTicket implements PendingRead {
  readonly #queue: ReplyQueue;
  readonly #pass: number;
  #early: EarlyReplies | null = null;

  constructor(queue: ReplyQueue, pass: number) {
    this.#queue = queue;
    this.#pass = pass;
  }

  runEarly(): void {
    this.#early = this.#queue.runEarly(this.#pass);
  }

  onReadable(earlyCounts: boolean): void {
    this.#queue.readable(this.#pass, earlyCounts ? this.#early : null);
  }

  onFailed(error: ErrorReply): void {
    this.#queue.unreadable(this.#pass, error);
  }
}

export class ReplyQueue {
  readonly #owner: QueueOwner;
  readonly #backpressure: Backpressure;
  readonly #group: Group;
  readonly #slots = new RingBuffer<Slot>();
  /** Number of the first slot; they are numbered in order and never reused. */
  #first = 0;
  #bytes = 0;
  /** Of the last write: its neighbours in the same chunk hold no more memory. */
  #lastChunk: Buffer | null = null;
  #slotsMax = SLOTS_FIRST;
  /** The first slot, and the bytes sent, when that last changed. */
  #measuredSlot = 0;
  #measuredBytes = 0;

  #pass = 0;
  /** Reads of passes up to here may run. */
  #readablePass = 0;
  /** The latest pass that a ticket was requested for. */
  #ticketPass = 0;
  #needsTicket = false;
  /** In this pass: a read was queued ahead of any write; a slot was reserved. */
  #passReads = false;
  #passWrites = false;

  constructor(owner: QueueOwner, backpressure: Backpressure, group: Group) {
    this.#owner = owner;
    this.#backpressure = backpressure;
    this.#group = group;
  }

  get length(): number {
    return this.#slots.length;
  }

  /** Of memory that the slots hold. */
  get bytes(): number {
    return this.#bytes + this.#slots.length * SLOT_BYTES;
  }

  get pass(): number {
    return this.#pass;
  }

  /** Whether reads of this pass may run. The group is asked until it has said so once. */
  get isPassReadable(): boolean {
    if (this.#pass > this.#readablePass && this.#group.canReadNow) this.#readablePass = this.#pass;
    return this.#pass <= this.#readablePass;
  }

  /** The decoder begins to run. */
  beginPass(): void {
    this.#pass++;
    this.#passReads = false;
    this.#passWrites = false;
  }

  endPass(): void {
    if (!this.#passReads || this.#backpressure.closed) return;
    if (this.#group.canReadNow) this.advance();
    else this.#requestTicket();
  }

  // Slots.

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
    if (!this.#passWrites && !local) this.#passReads = true;
    this.#push(new QueuedRead(entry, args, db, this.#pass, local, held, task), held);
    if (entry.fast) return;
    const aheadMicros = this.#backpressure.expectedMicros(entry) * this.#slots.length;
    if (aheadMicros > AHEAD_MICROS_MAX) this.#backpressure.hold(HOLD.ORDER);
  }

  /** Makes a slot for the command being dispatched and returns its number, for `fill`. */
  reserve(held: number): number {
    this.#passWrites = true;
    this.#push(UNKNOWN, held);
    return this.#first + this.#slots.length - 1;
  }

  /** Reads that come next wait until the function that is returned is called. */
  holdReads(): () => void {
    this.#push(UNKNOWN, 0);
    const slot = this.#first + this.#slots.length - 1;
    let isHeld = true;
    return () => {
      if (isHeld && !this.#backpressure.closed) this.fill(slot, NOTHING, 0);
      isHeld = false;
    };
  }

  /** `held`: as it was reserved. */
  fill(slot: number, reply: Reply | typeof NOTHING, held: number): void {
    const size = sizeOf(reply);
    this.#bytes += size - held;
    if (slot === this.#first) this.#sendFirst(reply, size);
    else this.#slots.replace(slot - this.#first, reply);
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
    this.#bytes = 0;
    this.#lastChunk = null;
  }

  #push(slot: Slot, held: number): void {
    this.#slots.push(slot);
    this.#bytes += held;
    if (this.#slots.length >= this.#slotsMax) this.#limitSlots();
    if (this.#bytes >= BYTES_MAX) this.#backpressure.hold(HOLD.OWED);
  }

  #limitSlots(): void {
    const answered = this.#first - this.#measuredSlot;
    if (answered >= this.#slotsMax / 2) {
      const meanBytes = (this.#owner.sentBytes - this.#measuredBytes) / answered;
      const most = Math.min(SLOTS_MAX, Math.ceil(BYTES_MAX / Math.max(1, meanBytes)));
      this.#slotsMax = Math.min(2 * this.#slotsMax, most);
      this.#measuredSlot = this.#first;
      this.#measuredBytes = this.#owner.sentBytes;
    }
    if (this.#slots.length >= this.#slotsMax) this.#backpressure.hold(HOLD.OWED);
  }

  #sendFirst(reply: Reply | typeof NOTHING, held: number): void {
    this.#slots.shift();
    this.#first++;
    this.#bytes -= held;
    if (reply !== NOTHING) this.#owner.send(reply);
  }

  /** Sends replies from the first slot on, running reads, as far as possible. */
  advance(): void {
    const slots = this.#slots;
    let follows = false;
    for (let slot = slots.peek(); slot !== undefined && slot !== UNKNOWN; slot = slots.peek()) {
      if (!(slot instanceof QueuedRead)) this.#sendFirst(slot, sizeOf(slot));
      else if (this.#mayRun(slot)) this.#sendFirst(this.#owner.read(slot, follows), slot.held);
      else break;
      follows = slot instanceof QueuedRead && slot.task === null && slot.entry.fast;
    }
    if (slots.length === 0) {
      this.#lastChunk = null;
      this.#slotsMax = SLOTS_FIRST;
      this.#backpressure.onSettled();
    } else if (slots.length <= this.#slotsMax / 2 && this.#bytes <= BYTES_MAX / 2) {
      this.#backpressure.release(HOLD.OWED);
    }
  }

  // When reads may run.

  #mayRun(read: QueuedRead): boolean {
    if (this.#backpressure.isHeld(HOLD.OUTPUT)) return false;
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
    if (this.#ticketPass === this.#pass) return;
    this.#ticketPass = this.#pass;
    this.#group.read(new ReadTicket(this, this.#pass));
  }

  /**
   * A write that was sent in `pass` is applied next, or was: reads ahead of its slot run on the
   * state before it.
   */
  runAhead(slot: number, pass: number): void {
    if (pass > this.#readablePass) this.#readablePass = pass;
    while (this.#first < slot) {
      const first = this.#slots.peek();
      if (first === undefined || first === UNKNOWN) return;
      if (first instanceof QueuedRead) this.#sendFirst(this.#owner.read(first), first.held);
      else this.#sendFirst(first, sizeOf(first));
    }
  }

  runEarly(pass: number): EarlyReplies {
    const replies: Reply[] = [];
    for (let read = this.#slots.peek(); read instanceof QueuedRead; ) {
      const isShort = read.entry.fast && read.task === null;
      if (!isShort || read.hasRun || read.pass > pass || !this.#owner.mayReadEarly) break;
      const reply = this.#owner.read(read, replies.length > 0);
      replies.push(reply);
      read.hasRun = true;
      const mayBeLong = typeof reply === 'object' && reply !== null;
      if (mayBeLong || sizeOf(reply) > EARLY_BYTES_MAX) break;
      read = this.#slots.at(replies.length);
    }
    return { first: this.#first, replies };
  }

  readable(pass: number, early: EarlyReplies | null): void {
    if (this.#backpressure.closed) return;
    if (pass > this.#readablePass) this.#readablePass = pass;
    if (early?.first === this.#first && this.#group.quarantine === null) {
      for (const reply of early.replies) {
        const read = this.#slots.peek();
        if (!(read instanceof QueuedRead) || !this.#mayRun(read)) break;
        this.#sendFirst(reply, read.held);
      }
    }
    this.advance();
  }

  /** Answers the reads that a ticket was for with its error. */
  unreadable(pass: number, error: ErrorReply): void {
    if (this.#backpressure.closed) return;
    if (this.#ticketPass === pass) this.#ticketPass = 0;
    const slots = this.#slots;
    for (let slot = slots.peek(); slot !== undefined && slot !== UNKNOWN; slot = slots.peek()) {
      if (!(slot instanceof QueuedRead)) this.#sendFirst(slot, sizeOf(slot));
      else if (slot.pass <= pass) this.#sendFirst(error, slot.held);
      else break;
    }
    this.advance();
  }
}

/** Bytes of memory that a reply holds while it waits. */
function sizeOf(reply: Reply | typeof NOTHING): number {
  return typeof reply === 'string' ? reply.length : 0;
}
