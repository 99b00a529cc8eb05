// Incremental parser for RESP and inline commands from an untrusted connection. It produces
// offsets: arguments become strings only on demand, and the raw bytes go to the log unchanged.
//
// Parsing takes linear time however the input is split. The bytes of a returned command never
// change. An incomplete command uses memory in proportion to the bytes received, not the declared
// length. The parser stops at the first error, and never throws on bad input.

import { latin1 } from '../../base/text/latin1.js';
import { splitQuoted } from '../base/quoted-words.js';
import { DEFAULT_LIMITS, type RequestLimits } from './limits.js';
import { encodeCommand } from './request.js';
import { WaitingInput } from './waiting-input.js';

/** Results of next(). */
export const NEED_MORE = 0;
export const COMMAND = 1;
export const PROTOCOL_ERROR = 2;
export type DecodeStatus = typeof NEED_MORE | typeof COMMAND | typeof PROTOCOL_ERROR;

const EMPTY = Buffer.alloc(0);
const STAR = 42;
const DOLLAR = 36;
const CR = 13;
const LF = 10;
const ZERO = 48;

/** Bytes of an incomplete command that are copied at a time while its length is unknown. */
const COPY_STEP_BYTES = 1024;
/** Bytes reserved for what follows an argument that is not the last. */
const SLACK_BYTES = 1024;
/** The buffer for an incomplete command grows to at most this multiple of the bytes received. */
const GROWTH_MAX = 4;
/** A larger array of offsets is not kept between commands. */
const RETAINED_OFFSETS_MAX = 2048;
/** A length with more digits is refused. */
const DIGITS_MAX = 10;

/** Sentinel results of #parseLength(). REFUSED also sets `fault`. */
const UNFINISHED = -1;
const REFUSED = -2;
const NEGATIVE = -3;

export class RequestDecoder {
  /** After COMMAND: the command is `chunk[start, end)`, normalised to an array of bulk strings. */
  chunk: Buffer = EMPTY;
  start = 0;
  end = 0;
  /** Number of arguments including the name, at least 1. */
  count = 0;
  /** After PROTOCOL_ERROR: the error for the client, to be sent before closing. */
  fault = '';
  /** While false, the limits for connections that have not authenticated apply. */
  authenticated = true;

  readonly #limits: RequestLimits;
  /** Start and end of each argument, relative to the start of the command. */
  #argOffsets: Int32Array = new Int32Array(16);

  /** Bytes received; those before #inputOffset are decoded. */
  #input: Buffer = EMPTY;
  #inputOffset = 0;
  #queuedInput: WaitingInput | null = null;
  /** Reassembly buffer for an incomplete command; #partialBytes bytes are in use. */
  #partial: Buffer | null = null;
  #partialBytes = 0;

  // How far the incomplete command has been parsed. Positions are relative to its start.
  #parsedBytes = 0;
  /** Announced number of arguments; 0 before the header has been read. */
  #expectedArgs = 0;
  #parsedArgs = 0;
  /** Length of the current argument; -1 until its header is parsed. */
  #pendingBulkLength = -1;
  #lineScanOffset = 0;
  /** End of the last length line parsed. */
  #lineEnd = 0;

  constructor(limits: RequestLimits = DEFAULT_LIMITS) {
    this.#limits = limits;
  }

  /** Bytes received and not yet decoded. */
  get buffered(): number {
    return this.#input.length - this.#inputOffset + this.#partialBytes + this.waiting;
  }

  /** Bytes queued behind the chunk that is being decoded. */
  get waiting(): number {
    return this.#queuedInput === null ? 0 : this.#queuedInput.bytes;
  }

  /** Memory used by the incomplete command and the queued input, in bytes. */
  get reserved(): number {
    return (this.#partial === null ? 0 : this.#partial.length) + this.waiting;
  }

  /** Adds the next bytes of the connection. The buffer must not change afterwards. */
  feed(chunk: Buffer): void {
    if (this.#isDrained) {
      this.#input = chunk;
      this.#inputOffset = 0;
    } else {
      this.#queueInput(chunk);
    }
  }

  /**
   * Copies a borrowed chunk if it would be queued anyway, or lies within an incomplete argument.
   * Returns false if the chunk must go through feed().
   */
  absorb(lent: Buffer): boolean {
    if (!this.#isDrained) {
      this.#queueInput(lent);
      return true;
    }
    const filled = this.#partialBytes + lent.length;
    const isInside =
      this.#partial !== null && this.#pendingBulkLength >= 0 && filled < this.#bytesNeeded();
    if (!isInside) return false;
    this.#reserve(filled);
    lent.copy(this.#partial!, this.#partialBytes);
    this.#partialBytes = filled;
    return true;
  }

  /** Decodes the next command. Its fields and arguments are valid until the next call. */
  next(): DecodeStatus {
    for (;;) {
      const found = this.#decodeInput();
      if (found !== NEED_MORE || this.#queuedInput === null) return found;
      this.#input = this.#queuedInput.take();
      this.#inputOffset = 0;
      if (this.#queuedInput.bytes === 0) this.#queuedInput = null;
    }
  }

  #decodeInput(): DecodeStatus {
    if (this.fault !== '') return PROTOCOL_ERROR;
    if (this.#partial !== null) {
      const found = this.#resumePartial();
      if (found !== COMMAND || this.count > 0) return found;
    }
    const input = this.#input;
    const limit = input.length;
    while (this.#inputOffset < limit) {
      const begin = this.#inputOffset;
      const found = this.#parse(input, begin, limit);
      if (found === COMMAND) {
        this.#inputOffset = begin + this.#parsedBytes;
        this.#finishCommand(input, begin);
        if (this.count > 0) return COMMAND;
      } else {
        if (found === NEED_MORE) this.#savePartial(begin);
        this.#releaseBuffers();
        return found;
      }
    }
    this.#releaseBuffers();
    return NEED_MORE;
  }

  /** Removes and returns the undecoded input. If `found`, it includes the last decoded command. */
  takeRest(found: boolean): Buffer {
    const parts = [
      found ? this.chunk.subarray(this.start, this.end) : EMPTY,
      this.#partial?.subarray(0, this.#partialBytes) ?? EMPTY,
      this.#input.subarray(this.#inputOffset),
    ];
    while (this.#queuedInput !== null && this.#queuedInput.bytes > 0)
      parts.push(this.#queuedInput.take());
    this.#partial = null;
    this.#partialBytes = 0;
    this.#queuedInput = null;
    this.#inputOffset = this.#input.length;
    return Buffer.concat(parts);
  }

  /** Call after COMMAND. True if a later buffered command has this lower-case name. */
  isFollowedBy(name: string): boolean {
    const rest = this.takeRest(false);
    this.feed(rest);
    const ahead = new RequestDecoder(this.#limits);
    ahead.authenticated = this.authenticated;
    ahead.feed(rest);
    while (ahead.next() === COMMAND) if (ahead.argument(0).toLowerCase() === name) return true;
    return false;
  }

  /** Argument `i` as latin1. */
  argument(i: number): string {
    const offsets = this.#argOffsets;
    return latin1(this.chunk, this.start + offsets[2 * i]!, this.start + offsets[2 * i + 1]!);
  }

  /** All arguments as latin1. */
  arguments(): string[] {
    const count = this.count;
    const list: string[] = new Array(count);
    for (let i = 0; i < count; i++) list[i] = this.argument(i);
    return list;
  }

  /** Where argument `i` begins and ends in `chunk`. */
  argumentStart(i: number): number {
    return this.start + this.#argOffsets[2 * i]!;
  }

  argumentEnd(i: number): number {
    return this.start + this.#argOffsets[2 * i + 1]!;
  }

  get #isDrained(): boolean {
    return this.#inputOffset >= this.#input.length && this.#queuedInput === null;
  }

  #queueInput(bytes: Buffer): void {
    if (this.fault !== '') return;
    this.#queuedInput ??= new WaitingInput();
    this.#queuedInput.add(bytes);
  }

  /** Sets the fields for the command just parsed. `count` 0: there is nothing to execute. */
  #finishCommand(bytes: Buffer, begin: number): void {
    if (bytes[begin] === STAR) {
      this.chunk = bytes;
      this.start = begin;
      this.end = begin + this.#parsedBytes;
      this.count = this.#parsedArgs;
    }
    this.#parsedBytes = 0;
    this.#expectedArgs = 0;
    this.#parsedArgs = 0;
    this.#pendingBulkLength = -1;
    this.#lineScanOffset = 0;
  }

  /** Frees memory between commands, so that an idle connection holds none. */
  #releaseBuffers(): void {
    this.chunk = EMPTY;
    if (this.#inputOffset >= this.#input.length) {
      this.#input = EMPTY;
      this.#inputOffset = 0;
    }
    if (this.#argOffsets.length > RETAINED_OFFSETS_MAX && this.#parsedArgs === 0)
      this.#argOffsets = new Int32Array(16);
  }

  /** Copies the incomplete command at the end of the input to a buffer of its own. */
  #savePartial(begin: number): void {
    const held = this.#input.length - begin;
    this.#partial = EMPTY;
    this.#partialBytes = 0;
    this.#reserve(held);
    this.#input.copy(this.#partial, 0, begin);
    this.#partialBytes = held;
    this.#inputOffset = this.#input.length;
  }

  /** Continues the incomplete command; copies no more bytes than it may need. */
  #resumePartial(): DecodeStatus {
    for (;;) {
      const available = this.#input.length - this.#inputOffset;
      if (available === 0) {
        this.#releaseBuffers();
        return NEED_MORE;
      }
      const take = Math.min(available, Math.max(1, this.#bytesNeeded() - this.#partialBytes));
      this.#reserve(this.#partialBytes + take);
      const assembly = this.#partial!;
      this.#input.copy(assembly, this.#partialBytes, this.#inputOffset, this.#inputOffset + take);
      this.#inputOffset += take;
      this.#partialBytes += take;
      const found = this.#parse(assembly, 0, this.#partialBytes);
      if (found === PROTOCOL_ERROR) return PROTOCOL_ERROR;
      if (found === COMMAND) {
        this.#inputOffset -= this.#partialBytes - this.#parsedBytes;
        this.#partial = null;
        this.#partialBytes = 0;
        this.#finishCommand(assembly, 0);
        return COMMAND;
      }
    }
  }

  /** Bytes of the incomplete command to collect before parsing resumes. */
  #bytesNeeded(): number {
    if (this.#pendingBulkLength >= 0) return this.#parsedBytes + this.#pendingBulkLength + 2;
    return this.#partialBytes + COPY_STEP_BYTES;
  }

  /** Grows the buffer to hold `size` bytes: by at least 50%, except for the last argument. */
  #reserve(size: number): void {
    const old = this.#partial!;
    if (size <= old.length) return;
    let capacity = Math.max(size, old.length + (old.length >> 1));
    if (this.#pendingBulkLength >= 0) {
      const isLast = this.#parsedArgs === this.#expectedArgs - 1;
      const announced = Math.min(
        this.#bytesNeeded() + (isLast ? 0 : SLACK_BYTES),
        size * GROWTH_MAX,
      );
      capacity = Math.max(isLast ? size : capacity, announced);
    }
    this.#partial = Buffer.allocUnsafeSlow(capacity);
    old.copy(this.#partial, 0, 0, this.#partialBytes);
  }

  #parse(bytes: Buffer, begin: number, limit: number): DecodeStatus {
    if (bytes[begin] !== STAR) return this.#parseInline(bytes, begin, limit);
    if (this.#expectedArgs === 0) {
      const found = this.#parseCount(bytes, begin, limit);
      if (found !== COMMAND || this.#expectedArgs === 0) return found;
    }
    return this.#parseArguments(bytes, begin, limit);
  }

  /** `*n`. COMMAND with #expectedArgs 0 when there is nothing to execute (`*0`, `*-1`). */
  #parseCount(bytes: Buffer, begin: number, limit: number): DecodeStatus {
    const count = this.#parseLength(bytes, begin, begin, limit, 'multibulk length', 'mbulk');
    if (count === UNFINISHED) return NEED_MORE;
    if (count === REFUSED) return PROTOCOL_ERROR;
    if (count > this.#limits.argumentsMax) return this.#fail('invalid multibulk length');
    if (!this.authenticated && count > this.#limits.unauthenticatedArgumentsMax) {
      return this.#fail('unauthenticated multibulk length');
    }
    this.#parsedBytes = this.#lineEnd - begin;
    this.#expectedArgs = count === NEGATIVE ? 0 : count;
    return COMMAND;
  }

  #parseArguments(bytes: Buffer, begin: number, limit: number): DecodeStatus {
    const expected = this.#expectedArgs;
    let at = begin + this.#parsedBytes;
    let done = this.#parsedArgs;
    for (; done < expected; done++) {
      let length = this.#pendingBulkLength;
      if (length < 0) {
        length = this.#parseBulkLength(bytes, begin, at, limit);
        if (length < 0) {
          this.#parsedBytes = at - begin;
          this.#parsedArgs = done;
          return length === UNFINISHED ? NEED_MORE : PROTOCOL_ERROR;
        }
        at = this.#lineEnd;
      }
      const end = at + length;
      if (end + 2 > limit) {
        this.#parsedBytes = at - begin;
        this.#parsedArgs = done;
        this.#pendingBulkLength = length;
        return end + 2 - begin > this.#limits.commandMax ? this.#failAsTooLong() : NEED_MORE;
      }
      if (bytes[end] !== CR || bytes[end + 1] !== LF) return this.#fail('bulk without line end');
      this.#pendingBulkLength = -1;
      if (2 * done >= this.#argOffsets.length) this.#growOffsets();
      this.#argOffsets[2 * done] = at - begin;
      this.#argOffsets[2 * done + 1] = end - begin;
      at = end + 2;
    }
    this.#parsedBytes = at - begin;
    this.#parsedArgs = done;
    return COMMAND;
  }

  /** Parses `$n`. Returns n, UNFINISHED or REFUSED. */
  #parseBulkLength(bytes: Buffer, begin: number, at: number, limit: number): number {
    if (at >= limit) return UNFINISHED;
    const mark = bytes[at]!;
    if (mark !== DOLLAR) {
      this.#fail(`expected '$', got '${printable(mark)}'`);
      return REFUSED;
    }
    // Nearly every length has one or two digits.
    if (at + 4 < limit) {
      const first = bytes[at + 1]! - ZERO;
      if (bytes[at + 2] === CR && first >= 0 && first <= 9 && bytes[at + 3] === LF) {
        this.#lineEnd = at + 4;
        return first;
      }
      const second = bytes[at + 2]! - ZERO;
      if (
        bytes[at + 3] === CR &&
        bytes[at + 4] === LF &&
        first > 0 &&
        first <= 9 &&
        second >= 0 &&
        second <= 9
      ) {
        this.#lineEnd = at + 5;
        return first * 10 + second;
      }
    }
    const length = this.#parseLength(bytes, begin, at, limit, 'bulk length', 'bulk');
    if (length === UNFINISHED || length === REFUSED) return length;
    if (!this.authenticated && length > this.#limits.unauthenticatedBulkMax) {
      this.#fail('unauthenticated bulk length');
      return REFUSED;
    }
    const { bulkMax } = this.#limits;
    if (length === NEGATIVE || length > bulkMax) {
      const limit = length > bulkMax ? `: proto-max-bulk-len is ${bulkMax} bytes` : '';
      this.#fail(`invalid bulk length${limit}`);
      return REFUSED;
    }
    return length;
  }

  /** Parses the length line at `at` (a canonical decimal and CRLF), and sets #lineEnd. */
  #parseLength(
    bytes: Buffer,
    begin: number,
    at: number,
    limit: number,
    what: string,
    counted: string,
  ): number {
    let p = at + 1;
    const negative = p < limit && bytes[p] === 45;
    if (negative) p++;
    const digits = p;
    let value = 0;
    while (p < limit && p - digits <= DIGITS_MAX) {
      const digit = bytes[p]! - ZERO;
      if (digit < 0 || digit > 9) break;
      value = value * 10 + digit;
      p++;
    }
    const size = p - digits;
    if (size <= DIGITS_MAX && p >= limit) return UNFINISHED;
    const canonical = size > 0 && (bytes[digits] !== ZERO || (size === 1 && !negative));
    if (!canonical || size > DIGITS_MAX || bytes[p] !== CR) {
      return this.#refuseLine(bytes, begin, at, limit, what, counted);
    }
    if (p + 1 >= limit) return UNFINISHED;
    if (bytes[p + 1] !== LF) {
      this.#fail(`invalid ${what}`);
      return REFUSED;
    }
    this.#lineEnd = p + 2;
    return negative ? NEGATIVE : value;
  }

  /** Like Redis, rejects an invalid length line only once it ends or gets too long. */
  #refuseLine(
    bytes: Buffer,
    begin: number,
    at: number,
    limit: number,
    what: string,
    counted: string,
  ): number {
    let p = Math.max(at, begin + this.#lineScanOffset);
    while (p < limit && bytes[p] !== CR) p++;
    this.#lineScanOffset = p - begin;
    if (p < limit) this.#fail(`invalid ${what}`);
    else if (p - at > this.#limits.lineMax) this.#fail(`too big ${counted} count string`);
    else return UNFINISHED;
    return REFUSED;
  }

  #parseInline(bytes: Buffer, begin: number, limit: number): DecodeStatus {
    let p = begin + this.#lineScanOffset;
    while (p < limit && bytes[p] !== LF) p++;
    this.#lineScanOffset = p - begin;
    if (p - begin > this.#limits.lineMax) return this.#fail('too big inline request');
    if (p >= limit) return NEED_MORE;
    this.#parsedBytes = p + 1 - begin;
    const end = p > begin && bytes[p - 1] === CR ? p - 1 : p;
    const words = splitQuoted(bytes.latin1Slice(begin, end));
    if (words === null) return this.#fail('unbalanced quotes in request');
    this.#encodeInline(words);
    return COMMAND;
  }

  /** Encodes an inline command as an array of bulk strings. */
  #encodeInline(words: readonly string[]): void {
    this.count = words.length;
    if (words.length === 0) return;
    this.chunk = encodeCommand(words);
    this.start = 0;
    this.end = this.chunk.length;
    let at = 3 + String(words.length).length;
    for (let i = 0; i < words.length; i++) {
      if (2 * i >= this.#argOffsets.length) this.#growOffsets();
      const size = words[i]!.length;
      at += 3 + String(size).length;
      this.#argOffsets[2 * i] = at;
      this.#argOffsets[2 * i + 1] = at + size;
      at += size + 2;
    }
  }

  #growOffsets(): void {
    const grown = new Int32Array(this.#argOffsets.length * 2);
    grown.set(this.#argOffsets);
    this.#argOffsets = grown;
  }

  #failAsTooLong(): typeof PROTOCOL_ERROR {
    const settings = 'client-query-buffer-limit and maxmemory-clients';
    return this.#fail(`too big request: ${settings} allow ${this.#limits.commandMax} bytes`);
  }

  #fail(reason: string): typeof PROTOCOL_ERROR {
    this.fault = `ERR Protocol error: ${reason}`;
    this.#partial = null;
    this.#partialBytes = 0;
    this.#input = EMPTY;
    this.#inputOffset = 0;
    this.#queuedInput = null;
    return PROTOCOL_ERROR;
  }
}

function printable(byte: number): string {
  return byte === CR || byte === LF ? ' ' : String.fromCharCode(byte);
}
