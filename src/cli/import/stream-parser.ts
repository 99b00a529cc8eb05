// Parses a replication stream. Unlike a file reader, it returns each command as soon as its last
// byte arrives, and it tracks the position from which an interrupted import can resume.

import { STRING_BYTES_MAX } from '../../base/text/latin1.js';
import { CliError } from '../frame/errors.js';

export type KeyCommand = readonly [db: number, args: readonly string[]];

/** The source has executed a command that the target cannot follow, so the copy must be redone. */
export class UnfollowableError extends CliError {}

const LF = 10;
const HEADER_BYTES_MAX = 32;

/** Gets each command, or each transaction as a whole, and returns the commands to keep. */
export type CommandFilter = (unit: readonly KeyCommand[]) => readonly KeyCommand[];

export class StreamParser {
  /** The replication offset after the last complete command or transaction. */
  offset: number;
  /** The database that is selected at `offset`. */
  db: number;
  /** The offset of the first byte in `#chunks`, and the database selected there. */
  #parsedOffset: number;
  #selectedDb: number;
  #chunks: Buffer[] = [];
  #bufferedBytes = 0;
  /** Bytes of the next argument with its CRLF; 0 if a header line comes next. */
  #bulkBytes = 0;
  #missingArguments = 0;
  #args: string[] = [];
  #transaction: KeyCommand[] | null = null;
  readonly #filter: CommandFilter;

  constructor(offset: number, db: number, filter: CommandFilter = (unit) => unit) {
    this.#filter = filter;
    this.offset = offset;
    this.#parsedOffset = offset;
    this.db = db;
    this.#selectedDb = db;
  }

  /** Returns the commands that this chunk completes, without SELECT, MULTI and EXEC. */
  push(chunk: Buffer): KeyCommand[] {
    const commands: KeyCommand[] = [];
    this.#chunks.push(chunk);
    this.#bufferedBytes += chunk.length;
    if (this.#bufferedBytes < this.#bulkBytes) return commands;
    const bytes = Buffer.concat(this.#chunks);
    let at = 0;
    for (;;) {
      const next = this.#bulkBytes > 0 ? this.#readBulk(bytes, at) : this.#readHeader(bytes, at);
      if (next === at) break;
      this.#parsedOffset += next - at;
      at = next;
      if (this.#missingArguments === 0) this.#endCommand(commands);
    }
    this.#chunks = [bytes.subarray(at)];
    this.#bufferedBytes = bytes.length - at;
    return commands;
  }

  #readHeader(bytes: Buffer, at: number): number {
    const end = bytes.indexOf(LF, at);
    if ((end < 0 ? bytes.length : end) - at > HEADER_BYTES_MAX) throw this.#protocolError();
    if (end < 0) return at;
    const line = bytes.latin1Slice(at, end).trimEnd();
    const number = Number(line.slice(1));
    if (this.#missingArguments > 0) {
      if (!/^\$\d+$/.test(line)) throw this.#protocolError();
      if (number > STRING_BYTES_MAX)
        throw new CliError('the source sent a string of 512 MB or more');
      this.#bulkBytes = number + 2;
    } else if (line !== '') {
      if (!/^\*\d+$/.test(line)) throw this.#protocolError();
      this.#missingArguments = number;
    }
    return end + 1;
  }

  #readBulk(bytes: Buffer, at: number): number {
    const end = at + this.#bulkBytes;
    if (end > bytes.length) return at;
    if (bytes[end - 1] !== LF) throw this.#protocolError();
    this.#args.push(bytes.latin1Slice(at, end - 2));
    this.#bulkBytes = 0;
    this.#missingArguments--;
    return end;
  }

  /** A keepalive newline is a command without arguments. */
  #endCommand(commands: KeyCommand[]): void {
    const args = this.#args;
    this.#args = [];
    const name = args[0]?.toLowerCase();
    if (name === 'select') {
      this.#selectedDb = Number(args[1]);
    } else if (name === 'multi') {
      this.#transaction ??= [];
    } else if (name === 'exec') {
      for (const command of this.#filter(this.#transaction ?? [])) commands.push(command);
      this.#transaction = null;
    } else if (name !== undefined) {
      const command: KeyCommand = [this.#selectedDb, args];
      if (this.#transaction === null) commands.push(...this.#filter([command]));
      else this.#transaction.push(command);
    }
    if (this.#transaction !== null) return;
    this.offset = this.#parsedOffset;
    this.db = this.#selectedDb;
  }

  #protocolError(): CliError {
    return new CliError(`the replication stream is invalid at offset ${this.#parsedOffset}`);
  }
}
