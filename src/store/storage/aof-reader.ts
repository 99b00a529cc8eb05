// Reads append-only files written by Redis or Valkey: RESP commands, # annotation lines and MULTI
// ... EXEC. Used only to import them; segment.ts reads our own segments. If the last file ends
// inside a command or transaction, that part is dropped (as Redis does with aof-load-truncated
// yes). Any other format error is E_AOF with its offset.

import { OperationalError } from '../../base/errors.js';
import { type DiskFile, readBytes } from '../../platform/files/disk.js';

const CHUNK_BYTES = 1024 * 1024;
const ARGUMENTS_MAX = 1024 * 1024;
const BULK_BYTES_MAX = 512 * 1024 * 1024;
const CR = 13;
const LF = 10;

/** Receives a command and the database it applies to, but never SELECT, MULTI or EXEC. */
export type CommandSink = (args: readonly string[], db: number) => void;

/** Parses commands from chunks. The bytes of an incomplete command are kept for the next chunk. */
export class AofReader {
  readonly #path: string;
  readonly #sink: CommandSink;
  #unparsed: Buffer = Buffer.alloc(0);
  /** Offset in the file of the first byte of #unparsed. */
  #fileOffset: number;
  /** Bytes to buffer before parsing again, so that a large command is not reparsed per chunk. */
  #bytesNeeded = 0;
  #db = 0;
  /** Commands since MULTI; null outside a transaction. */
  #transaction: { args: string[]; db: number }[] | null = null;
  #transactionStart = 0;
  commands = 0;

  constructor(path: string, offset: number, sink: CommandSink) {
    this.#path = path;
    this.#fileOffset = offset;
    this.#sink = sink;
  }

  /** All commands before this offset were passed on. */
  get validUpTo(): number {
    return this.#transaction === null ? this.#fileOffset : this.#transactionStart;
  }

  push(chunk: Buffer): void {
    this.#unparsed = this.#unparsed.length === 0 ? chunk : Buffer.concat([this.#unparsed, chunk]);
    if (this.#unparsed.length < this.#bytesNeeded) return;
    this.#bytesNeeded = 0;
    let at = 0;
    for (;;) {
      const next = this.#parse(at);
      if (next < 0) break;
      at = next;
    }
    if (at === 0) this.#bytesNeeded = this.#unparsed.length * 2;
    this.#fileOffset += at;
    this.#unparsed = this.#unparsed.subarray(at);
  }

  /** Parses what is still buffered after the last chunk. */
  finish(): void {
    this.#bytesNeeded = 0;
    this.push(Buffer.alloc(0));
  }

  /** Parses a command or annotation. Returns the offset after it, or -1 if it is incomplete. */
  #parse(at: number): number {
    const rest = this.#unparsed;
    if (at >= rest.length) return -1;
    if (rest[at] === 35) {
      const end = rest.indexOf(LF, at);
      return end < 0 ? -1 : end + 1;
    }
    const args: string[] = [];
    let line = this.#readLengthLine(at, 42, ARGUMENTS_MAX);
    if (line === null) return -1;
    let position = line.next;
    const count = line.value;
    if (count < 1) throw this.#damageError(at, 'a command has no arguments');
    for (let i = 0; i < count; i++) {
      line = this.#readLengthLine(position, 36, BULK_BYTES_MAX);
      if (line === null) return -1;
      const end = line.next + line.value;
      if (end + 2 > rest.length) return -1;
      if (rest[end] !== CR || rest[end + 1] !== LF) {
        throw this.#damageError(position, 'an argument is longer or shorter than its length');
      }
      args.push(rest.latin1Slice(line.next, end));
      position = end + 2;
    }
    this.#handleCommand(args, at);
    return position;
  }

  /** Reads a line of a type byte and a number; null when it is incomplete. */
  #readLengthLine(at: number, mark: number, max: number): { value: number; next: number } | null {
    const rest = this.#unparsed;
    if (at >= rest.length) return null;
    if (rest[at] !== mark) {
      throw this.#damageError(at, `expected ${String.fromCharCode(mark)} and a number`);
    }
    const end = rest.indexOf(LF, at);
    if (end < 0) {
      if (rest.length - at > 32) throw this.#damageError(at, 'a length line is too long');
      return null;
    }
    const text = rest.latin1Slice(at + 1, end - 1);
    const value = /^[0-9]{1,12}$/.test(text) ? Number(text) : -1;
    if (rest[end - 1] !== CR || value < 0 || value > max) {
      throw this.#damageError(at, 'a length is out of range');
    }
    return { value, next: end + 1 };
  }

  #handleCommand(args: string[], at: number): void {
    const name = args[0]!.toLowerCase();
    if (name === 'select' && args.length === 2) {
      this.#db = Number(args[1]);
    } else if (name === 'multi') {
      if (this.#transaction !== null) throw this.#damageError(at, 'MULTI inside MULTI');
      this.#transaction = [];
      this.#transactionStart = this.#fileOffset + at;
    } else if (name === 'exec') {
      const queued = this.#transaction;
      if (queued === null) throw this.#damageError(at, 'EXEC without MULTI');
      this.#transaction = null;
      for (const command of queued) this.#emit(command.args, command.db);
    } else if (this.#transaction !== null) {
      this.#transaction.push({ args, db: this.#db });
    } else {
      this.#emit(args, this.#db);
    }
  }

  #emit(args: string[], db: number): void {
    this.commands++;
    this.#sink(args, db);
  }

  #damageError(at: number, what: string): OperationalError {
    return new OperationalError(
      'E_AOF',
      `${this.#path} is damaged at offset ${this.#fileOffset + at}: ${what}. ` +
        'redis-check-aof reports details.',
    );
  }
}

/**
 * Replays a file from `offset`. Rejects with E_AOF or DiskError. Returns the length of an
 * incomplete command or transaction at the end, which was not applied.
 */
export async function replayAof(
  file: DiskFile,
  path: string,
  offset: number,
  isLast: boolean,
  sink: CommandSink,
): Promise<{ commands: number; cutBytes: number }> {
  const reader = new AofReader(path, offset, sink);
  for (let at = offset; at < file.size;) {
    const chunk = await readBytes(file, at, Math.min(CHUNK_BYTES, file.size - at));
    if (chunk.length === 0) break;
    reader.push(chunk);
    at += chunk.length;
  }
  reader.finish();
  const cutBytes = file.size - reader.validUpTo;
  if (cutBytes > 0 && !isLast) {
    throw new OperationalError('E_AOF', `${path} ends inside a command, but is not the last file.`);
  }
  return { commands: reader.commands, cutBytes };
}
