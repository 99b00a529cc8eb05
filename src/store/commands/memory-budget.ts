// Enforces the memory limits of a log entry on each of its writes. Every decision depends only on
// the entry and on Keyspace.bytes, so all members refuse or stop the same command.

import { SPARE_MEMORY_LEVEL } from '../../base/feature-levels.js';
import type { MemoryLimits } from '../base/log-entry.js';
import type { Keyspace } from '../keyspace/keyspace.js';
import { KEY_BYTES } from '../keyspace/memory.js';
import { countBytes } from '../keyspace/work.js';
import { EncodedList, ErrorReply, ItemsReply, type Reply } from '../resp/reply.js';
import { OUT_OF_MEMORY, StopReply } from './errors.js';

/**
 * How far one script or transaction may grow the data past the limit, besides an allowance for its
 * arguments. Every job queue script must fit, or a full store could not be drained.
 */
export const RESERVE_BYTES = 32 * 2 ** 20;
/** Covers the key or collection element that one argument can create. */
const ARGUMENT_OVERHEAD_BYTES = 128;
/** A script may always pass this many bytes to one redis.call, or return them. */
const SCRIPT_COPY_BYTES_MIN = 64 * 2 ** 20;
/** Margin over the hard limit. It absorbs one script that used up its reserve, but not two. */
const OVERDRAFT_BYTES = 1.5 * RESERVE_BYTES;
/** A command may borrow this much unused capacity, plus a quarter of the hard limit. */
const SPARE_BASE_BYTES = 96 * 2 ** 20;
/** The heap that an item of a reply takes besides its characters. */
const REPLY_ITEM_BYTES = 24;
/** `onPressure` is called each time that commands have asked for this much more memory. */
const PRESSURE_STEP_BYTES = 16 * 2 ** 20;
const UNLIMITED = Number.POSITIVE_INFINITY;
const READ_TOO_LARGE = new StopReply(
  'OOM the request reads more values from disk than fit into memory; read fewer keys at a time',
);
const REPLY_DROPPED = new ErrorReply(
  'ERR the command was executed, but the replies of its transaction do not fit into memory',
);
const TOO_MANY_ELEMENTS = new StopReply(
  'OOM the request reads more elements than fit into memory; read fewer at a time',
);

/** The most that the replies of one request may take. */
export function replyBytesMax(hardLimit: number): number {
  return hardLimit + OVERDRAFT_BYTES;
}

/**
 * The capacity that the data does not use, which a command may borrow. A large node lends only a
 * part, because its heap is little more than one and a half times its capacity.
 */
export function spareBytes(hardLimit: number, dataBytes: number): number {
  return Math.max(0, Math.min(hardLimit - dataBytes, Math.floor(hardLimit / 4) + SPARE_BASE_BYTES));
}

export class MemoryBudget {
  /** True for reads outside `apply`, whose limits need no feature level. */
  isLocal = false;
  /** Null if there are no limits, as in entries below MEMORY_LIMITS_LEVEL. */
  limits: MemoryLimits | null = null;
  /**
   * Lets the node collect garbage before a command allocates `bytes`. It must not change the state.
   */
  onPressure: (bytes: number) => void = () => {};
  readonly #keyspace: Keyspace;
  #bytesAtStart = 0;
  #reserveBytes = RESERVE_BYTES;
  #externalBytesRead = 0;
  #elementBytesRead = 0;
  #callElementBytes = 0;
  /** The actual size of the transaction's replies, which only its origin knows. */
  #replyBytes = 0;
  /** The estimated memory of the running command, and the part of it that is its reply. */
  #commandBytes = 0;
  #commandReplyBytes = 0;
  /** The estimated replies of the transaction's earlier commands. */
  #keptBytes = 0;
  /** The estimated size on the wire of those replies, and of the running command's. */
  #keptWireBytes = 0;
  #commandWireBytes = 0;
  #bytesSincePressure = 0;

  constructor(keyspace: Keyspace) {
    this.#keyspace = keyspace;
  }

  /** Starts a command, script or transaction. Returns true if there is no room for another key. */
  beginWrite(): boolean {
    this.#forgetReplies();
    if (this.limits === null) return false;
    this.#bytesAtStart = this.#keyspace.bytes;
    this.#externalBytesRead = 0;
    this.#elementBytesRead = 0;
    this.#reserveBytes = RESERVE_BYTES;
    return this.#bytesAtStart + KEY_BYTES > this.limits.refuseAbove;
  }

  /** Starts a read-only command, script or transaction. */
  beginRead(): void {
    this.#forgetReplies();
    this.#externalBytesRead = 0;
    this.#elementBytesRead = 0;
  }

  #forgetReplies(): void {
    this.#replyBytes = 0;
    this.#keptBytes = 0;
    this.#commandReplyBytes = 0;
    this.#keptWireBytes = 0;
    this.#commandWireBytes = 0;
  }

  /** Releases the working memory of the previous command. */
  beginCommand(): void {
    this.#commandBytes = 0;
    this.#commandReplyBytes = 0;
    this.#commandWireBytes = 0;
  }

  /** Call after each command of a transaction, on every member. */
  keepReply(): void {
    this.#keptBytes += this.#commandReplyBytes;
    this.#commandReplyBytes = 0;
    this.#keptWireBytes += this.#commandWireBytes;
    this.#commandWireBytes = 0;
  }

  /** The limit of a request's replies, and the working memory that even a full store has. */
  get replyBytesMax(): number {
    return this.limits === null ? UNLIMITED : replyBytesMax(this.limits.hard);
  }

  workingBytesMax(level: number): number {
    if (this.limits === null) return UNLIMITED;
    const mayBorrow = level >= SPARE_MEMORY_LEVEL || this.isLocal;
    const { hard } = this.limits;
    return replyBytesMax(hard) + (mayBorrow ? spareBytes(hard, this.#keyspace.bytes) : 0);
  }

  /** See working-memory.ts. Throws if the bytes do not fit. */
  countWorking(bytes: number, level: number): void {
    const total = this.#keptBytes + this.#commandBytes + bytes;
    if (total > this.replyBytesMax && total > this.workingBytesMax(level)) this.#refuseCommand();
    this.#commandBytes += bytes;
    this.noteAllocation(bytes);
  }

  #refuseCommand(): never {
    // The command stops before it has counted its work, and a script could repeat it forever.
    countBytes(4 * this.#commandBytes);
    this.beginCommand();
    throw TOO_MANY_ELEMENTS;
  }

  /** For temporary memory that is never refused. */
  noteAllocation(bytes: number): void {
    this.#bytesSincePressure += bytes;
    if (this.#bytesSincePressure < PRESSURE_STEP_BYTES) return;
    this.#bytesSincePressure = 0;
    this.onPressure(bytes);
  }

  /**
   * `wireBytes` is the part of `bytes` that stays in the client's buffer. That part cannot borrow
   * spare capacity, because maxmemory-clients would disconnect the client.
   */
  countReply(bytes: number, wireBytes: number, level: number): void {
    const wireTotal = this.#keptWireBytes + this.#commandWireBytes + wireBytes;
    if (wireTotal > this.replyBytesMax) this.#refuseCommand();
    this.countWorking(bytes, level);
    this.#commandReplyBytes += bytes;
    this.#commandWireBytes += wireBytes;
  }

  /** The disk holds more than fits into memory, so one request may read only a part of it. */
  countExternalRead(bytes: number): void {
    this.#externalBytesRead += bytes;
    if (this.#externalBytesRead > this.scriptCopyBytesMax) throw READ_TOO_LARGE;
  }

  /**
   * A transaction holds all its replies, and each can be a new copy of the same value. Returns an
   * error in place of a reply that does not fit. No state depends on that, so it needs no feature
   * level. `fallback` serves for entries without limits.
   */
  holdReply(reply: Reply, fallback: MemoryLimits | null = null): Reply {
    const limits = this.limits ?? fallback;
    if (limits === null) return reply;
    const bytes = this.#replyBytes + textBytesOf(reply);
    if (bytes > replyBytesMax(limits.hard)) return REPLY_DROPPED;
    this.#replyBytes = bytes;
    return reply;
  }

  /** Starts a redis.call. Unlike a transaction, a script holds only one reply at a time. */
  beginCall(): void {
    this.#callElementBytes = 0;
  }

  /** Counts elements as version 0.6.0 does. Throws if they do not fit. */
  countLegacyRead(bytes: number, inScript: boolean): void {
    if (this.limits === null) return;
    const held = this.#elementBytesRead + (inScript ? this.#callElementBytes : 0);
    if (held + bytes > replyBytesMax(this.limits.hard)) throw TOO_MANY_ELEMENTS;
    if (inScript) this.#callElementBytes += bytes;
    else this.#elementBytesRead += bytes;
  }

  /** Extends the reserve, so that a write is never interrupted for storing what its client sent. */
  allowFor(args: readonly string[]): void {
    for (const arg of args) this.#reserveBytes += 2 * arg.length + ARGUMENT_OVERHEAD_BYTES;
  }

  /** Whether the current write has grown the data past the limit by more than its reserve. */
  get isSpent(): boolean {
    if (this.limits === null) return false;
    return this.#keyspace.bytes > this.#limitWithReserve(this.dataBytesMax);
  }

  /**
   * Whether the data and what is kept for undoing the current write exceed the hard limit by more
   * than a snapshot's old values may. Deleting data never gets there, since it only moves bytes.
   */
  get isUndoTooLarge(): boolean {
    const undoBytes = this.#keyspace.savepoint.bytes;
    if (undoBytes <= RESERVE_BYTES || this.limits === null) return false;
    const { hard } = this.limits;
    const bytesMax = this.#limitWithReserve(hard) + OVERDRAFT_BYTES + Math.floor(hard / 4);
    return this.#keyspace.bytes + undoBytes > bytesMax;
  }

  get dataBytesMax(): number {
    return this.limits === null ? UNLIMITED : Math.min(this.limits.refuseAbove, this.limits.hard);
  }

  /**
   * As in Redis, a script that deletes first may keep writing in a full store. Repeating it would
   * grow the data without bound, so far past the hard limit only job queue scripts may grow it.
   */
  get isForQueuesOnly(): boolean {
    if (this.limits === null) return false;
    const { refuseAbove, hard } = this.limits;
    return this.#bytesAtStart > Math.max(refuseAbove, hard + OVERDRAFT_BYTES);
  }

  /** How far commands that a full store allows, such as XREADGROUP, may still grow the data. */
  get reserveBytesLeft(): number {
    if (this.limits === null) return UNLIMITED;
    return this.limits.hard + RESERVE_BYTES - this.#keyspace.bytes;
  }

  /** True once the data exceeds the hard limit by more than OVERDRAFT_BYTES. */
  get isOverdrawn(): boolean {
    return this.limits !== null && this.#keyspace.bytes > this.limits.hard + OVERDRAFT_BYTES;
  }

  /** The most that a script may copy out of the interpreter for one call or for its reply. */
  get scriptCopyBytesMax(): number {
    if (this.limits === null) return UNLIMITED;
    return Math.max(SCRIPT_COPY_BYTES_MIN, Math.floor(this.limits.hard / 4));
  }

  /**
   * For commands that can allocate far more than their arguments, such as SETRANGE. Throws if the
   * allocation is larger than the reserve and does not fit under the hard limit.
   */
  checkAllocation(bytes: number): void {
    if (bytes <= RESERVE_BYTES || this.limits === null) return;
    if (this.#keyspace.bytes + bytes > this.#limitWithReserve(this.limits.hard))
      throw OUT_OF_MEMORY;
  }

  #limitWithReserve(limit: number): number {
    return Math.max(limit, this.#bytesAtStart) + this.#reserveBytes;
  }
}

/** The memory that the strings of a reply take. */
function textBytesOf(reply: Reply): number {
  if (typeof reply === 'string') return reply.length;
  if (reply instanceof EncodedList) return reply.wire.length;
  const items = reply instanceof ItemsReply ? reply.items : reply;
  let bytes = 0;
  if (Array.isArray(items)) for (const item of items) bytes += REPLY_ITEM_BYTES + textBytesOf(item);
  return bytes;
}
