// The grammar of an entry's payload: building it, checking one that another member built, and
// reading it.
//
//   payload      write* SELECT*     RESP arrays of bulk strings; begins and ends in database 0
//   write        SELECT* [WATCH key...] (command | transaction)
//   transaction  MULTI command* EXEC
//
// A SELECT outside of a transaction only moves to the database of what follows. One inside was sent
// by the client and has a reply. WATCH stands before a write whose run has a watchIndex, which is
// always a transaction. How many writes there are is in the runs (store/base/log-entry.ts).

import type { WriteRun } from '../base/log-entry.js';
import { DATABASE_COUNT } from '../keyspace/keyspace.js';
import { CommandReader, encodeCommand, nextCommand } from '../resp/request.js';

const ARGUMENTS_MAX = 1024 * 1024;
/** Below this average size, joining slices costs less than checksumming them one by one. */
const SLICE_BYTES_MIN = 2048;

const MULTI = encodeCommand(['MULTI']);
const EXEC = encodeCommand(['EXEC']);
const SELECT_COMMANDS: readonly Buffer[] = Array.from({ length: DATABASE_COUNT }, (_, db) =>
  encodeCommand(['SELECT', String(db)]),
);

/** One write of a client as it was sent: `chunk[start, end)`, which must not change any more. */
export interface WriteBytes {
  readonly chunk: Buffer;
  readonly start: number;
  readonly end: number;
  /** Database selected when the write was sent. */
  readonly db: number;
  /** Database selected after it: differs from db only for a transaction with SELECT inside. */
  readonly endDb: number;
  /** The applied index up to which the watched keys were unchanged; 0 without WATCH. */
  readonly watchIndex: number;
  /** Number of the user who sent it (WriteRun.user). */
  readonly user: number;
}

export interface BuiltPayload {
  readonly runs: readonly WriteRun[];
  readonly payload: Buffer;
}

/** A payload in pieces, which are joined only when they are copied into an entry or a socket. */
export interface GatheredPayload {
  readonly runs: readonly WriteRun[];
  readonly chunks: readonly Buffer[];
  /** The total length of the chunks. */
  readonly bytes: number;
}

/** Like gatherPayload, in one buffer. */
export function buildPayload(writes: readonly WriteBytes[], firstSeq: number): BuiltPayload {
  const { runs, chunks } = gatherPayload(writes, firstSeq);
  return { runs, payload: chunks.length === 1 ? chunks[0]! : Buffer.concat(chunks) };
}

/**
 * Makes one payload of the writes; they get the sequence numbers from `firstSeq` on. Neighbours in
 * the same chunk become one slice, and large writes are not copied.
 */
export function gatherPayload(writes: readonly WriteBytes[], firstSeq: number): GatheredPayload {
  const slices: Buffer[] = [];
  const runs: WriteRun[] = [];
  let db = 0;
  let chunk: Buffer | null = null;
  let start = 0;
  let end = 0;
  let run: { firstSeq: number; count: number; watchIndex: number; user: number } | null = null;
  for (let i = 0; i < writes.length; i++) {
    const write = writes[i]!;
    if (write.chunk === chunk && write.start === end && write.db === db) {
      end = write.end;
    } else {
      if (chunk !== null) slices.push(chunk.subarray(start, end));
      if (write.db !== db) slices.push(SELECT_COMMANDS[write.db]!);
      chunk = write.chunk;
      start = write.start;
      end = write.end;
    }
    db = write.endDb;
    const { watchIndex, user } = write;
    if (run !== null && watchIndex === 0 && run.watchIndex === 0 && run.user === user) {
      run.count++;
    } else {
      run = { firstSeq: firstSeq + i, count: 1, watchIndex, user };
      runs.push(run);
    }
  }
  if (chunk !== null) slices.push(chunk.subarray(start, end));
  if (db !== 0) slices.push(SELECT_COMMANDS[0]!);
  let bytes = 0;
  for (const slice of slices) bytes += slice.length;
  const joins = slices.length > 1 && bytes < slices.length * SLICE_BYTES_MIN;
  return { runs, chunks: joins ? [Buffer.concat(slices, bytes)] : slices, bytes };
}

/**
 * The bytes of a transaction. `watched`: the keys that must be untouched, or null. `select`: a
 * database to select first, which adds a reply, or null.
 */
export function encodeTransaction(
  watched: Iterable<string> | null,
  select: number | null,
  commands: readonly Buffer[],
): Buffer {
  return Buffer.concat([
    ...(watched === null ? [] : [encodeCommand(['WATCH', ...watched])]),
    MULTI,
    ...(select === null ? [] : [SELECT_COMMANDS[select]!]),
    ...commands,
    EXEC,
  ]);
}

/**
 * Reads payloads write by write. Their bytes were checked when they were built and again by the
 * CRC of the entry, so anything malformed is damage or a bug: nextCommand asserts.
 */
export class PayloadReader {
  #commands = new CommandReader(Buffer.alloc(0));
  /** The database of the command that was read last. */
  db = 0;
  /** The WATCH before the write that was read last: its name, then the keys. */
  watch: readonly string[] = [];

  reset(payload: Uint8Array): void {
    this.#commands = new CommandReader(payload);
    this.db = 0;
  }

  /** Returns the next command, or null for a transaction. `guarded`: a WATCH precedes it. */
  nextWrite(guarded: boolean): readonly string[] | null {
    let args = this.#commands.next();
    while (isSelect(args)) {
      this.db = Number(args[1]);
      args = this.#commands.next();
    }
    if (guarded) {
      this.watch = args;
      args = this.#commands.next();
    }
    return equalsIgnoreCase(args[0]!, 'multi') ? null : args;
  }

  /** Returns the transaction's next command, or null at EXEC. A SELECT also updates `db`. */
  nextInTransaction(): readonly string[] | null {
    const args = this.#commands.next();
    if (equalsIgnoreCase(args[0]!, 'exec')) return null;
    if (isSelect(args)) this.db = Number(args[1]);
    return args;
  }

  /** True if a remaining command of the transaction passes `test`. Keeps the cursor in place. */
  transactionHas(test: (args: readonly string[]) => boolean): boolean {
    const { db } = this;
    const at = this.#commands.at;
    let args = this.nextInTransaction();
    while (args !== null && !test(args)) args = this.nextInTransaction();
    this.#commands.at = at;
    this.db = db;
    return args !== null;
  }

  /** The command of `payload` that was read last; null if none was. */
  lastOf(payload: Uint8Array): readonly string[] | null {
    const { buffer, byteOffset } = this.#commands.payload;
    if (payload.buffer !== buffer || payload.byteOffset !== byteOffset) return null;
    let last: readonly string[] | null = null;
    for (let at = 0; at < this.#commands.at;) {
      const { args, end } = nextCommand(this.#commands.payload, at);
      last = args;
      at = end;
    }
    return last;
  }

  /** True when no write follows. */
  isAtEnd(): boolean {
    const commands = this.#commands;
    while (commands.at < commands.payload.length) if (!isSelect(commands.next())) return false;
    return true;
  }
}

const LOWER_CASE_BIT = 0x20;

export function isSelect(args: readonly string[]): boolean {
  return equalsIgnoreCase(args[0]!, 'select');
}

/** `lower` has only the letters a to z. On the hot path, where `toLowerCase` would allocate. */
function equalsIgnoreCase(word: string, lower: string): boolean {
  if (word.length !== lower.length) return false;
  for (let at = 0; at < lower.length; at++) {
    if ((word.charCodeAt(at) | LOWER_CASE_BIT) !== lower.charCodeAt(at)) return false;
  }
  return true;
}

/** Validates a payload from another member. Returns the problem, or null if it is valid. */
export function checkPayload(
  payload: Buffer,
  runs: readonly { count: number; watchIndex: number }[],
): string | null {
  return new PayloadValidator(payload).check(runs);
}

/** Checks the grammar without allocating a string per argument. Never throws. */
class PayloadValidator {
  readonly #bytes: Buffer;
  #offset = 0;
  /** The lower-case name of the last command; empty if too long to be a keyword. */
  #commandName = '';
  #selectArgument = '';
  #db = '0';

  constructor(payload: Buffer) {
    this.#bytes = payload;
  }

  check(runs: readonly { count: number; watchIndex: number }[]): string | null {
    for (const run of runs) {
      for (let i = 0; i < run.count; i++) {
        if (!this.#checkWrite(run.watchIndex > 0))
          return `payload damaged near byte ${this.#offset}`;
      }
    }
    while (this.#offset < this.#bytes.length) {
      if (!this.#skipCommand() || this.#commandName !== 'select')
        return 'payload has more writes than its runs';
    }
    return this.#db === '0' ? null : 'payload does not end in database 0';
  }

  #checkWrite(guarded: boolean): boolean {
    do {
      if (!this.#skipCommand()) return false;
    } while (this.#commandName === 'select');
    if (guarded) {
      const watches = this.#commandName === 'watch';
      if (!watches || !this.#skipCommand() || this.#commandName !== 'multi') return false;
    }
    return this.#commandName === 'multi' ? this.#checkTransaction() : this.#commandName !== 'exec';
  }

  /** Checks the commands after MULTI, up to EXEC. */
  #checkTransaction(): boolean {
    while (this.#skipCommand()) {
      if (this.#commandName === 'exec') return true;
      if (this.#commandName === 'multi' || this.#commandName === 'watch') return false;
    }
    return false;
  }

  /** Skips one command. False if there is none, or if it selects an invalid database. */
  #skipCommand(): boolean {
    const count = this.#readLength(42);
    if (count < 1 || count > ARGUMENTS_MAX) return false;
    for (let i = 0; i < count; i++) {
      const length = this.#readLength(36);
      const end = this.#offset + length;
      if (length < 0 || end + 2 > this.#bytes.length) return false;
      if (i === 0) this.#commandName = length <= 6 ? this.#textUpTo(end).toLowerCase() : '';
      if (i === 1 && this.#commandName === 'select') this.#selectArgument = this.#textUpTo(end);
      this.#offset = end + 2;
    }
    if (this.#commandName !== 'select') return true;
    this.#db = this.#selectArgument;
    return count === 2 && /^(?:\d|1[0-5])$/.test(this.#db);
  }
  #textUpTo(end: number): string {
    return this.#bytes.latin1Slice(this.#offset, Math.min(end, this.#offset + 16));
  }

  /** Reads `*n` or `$n`; -1 when it is not one. */
  #readLength(marker: number): number {
    const bytes = this.#bytes;
    if (bytes[this.#offset] !== marker) return -1;
    let value = 0;
    let at = this.#offset + 1;
    for (let digits = 0; digits < 10; digits++) {
      const byte = bytes[at];
      if (byte === 13 && digits > 0 && bytes[at + 1] === 10) {
        this.#offset = at + 2;
        return value;
      }
      if (byte === undefined || byte < 48 || byte > 57) return -1;
      value = value * 10 + byte - 48;
      at++;
    }
    return -1;
  }
}
