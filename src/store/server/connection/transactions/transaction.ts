// The commands queued between MULTI and EXEC. EXEC sends them through the log if any may write, and
// otherwise runs them locally. Server commands (PING, CLIENT ...) always run locally, when the
// reply is assembled. A transaction fails if it exceeds the limits on commands or bytes.

import { assert } from '../../../../base/assert.js';
import { databaseIndex } from '../../../commands/arguments.js';
import { encodeTransaction, type WriteBytes } from '../../../machine/payload.js';
import { ErrorReply, OK, type Reply } from '../../../resp/reply.js';
import { nextCommand } from '../../../resp/request.js';
import type { Client } from '../../client.js';
import { DEFERRED, NO_REPLY } from '../../command.js';
import { commandAction, type WriteAction } from '../../write-actions.js';
import type { CommandEntry } from '../dispatch/command-table.js';
import type { Executor } from '../dispatch/executor.js';
import type { Watch } from './watches.js';

const COMMANDS_MAX = 1024 * 1024;

const WOULD_WAIT = new ErrorReply('ERR this command cannot wait inside a transaction');

interface QueuedCommand {
  readonly entry: CommandEntry;
  readonly chunk: Buffer;
  readonly start: number;
  readonly end: number;
  /** True if the command goes into the log entry; false if it runs locally. */
  readonly logged: boolean;
}

export class Transaction {
  /** A command was refused while queueing: EXEC will answer EXECABORT. */
  failed = false;
  /** True if any queued command must go through the log. */
  mayWrite = false;
  denyOom = false;
  /** True if any command is a write or a script that may write. */
  writes = false;
  /** True if any command needs disk space. */
  needsRoom = false;
  /** True if any command is DEL or UNLINK. */
  deletesKeys = false;
  runsScript = false;
  /** One of the data commands is audited. */
  audited = false;
  readonly #commands: QueuedCommand[] = [];
  /** Byte ranges of the logged commands. Adjacent commands share a range. */
  readonly #loggedRanges: { readonly chunk: Buffer; readonly start: number; end: number }[] = [];
  /** Retained memory in bytes, counting each input chunk in full. */
  #heldBytes = 0;
  #lastChunk: Buffer | null = null;
  /** Database selected at MULTI, and after the last SELECT queued. */
  readonly #dbAtMulti: number;
  #db: number;
  #hasSelect = false;
  /** The input chunk with MULTI. A transaction that is contiguous in it is not copied. */
  readonly #multiChunk: Buffer;
  readonly #multiStart: number;
  #contiguousEnd: number;
  /** True if the logged transaction begins with an injected SELECT, whose reply is dropped. */
  #hiddenSelect = false;
  readonly #bytesMax: number;

  constructor(db: number, chunk: Buffer, start: number, end: number, bytesMax: number) {
    this.#dbAtMulti = db;
    this.#db = db;
    this.#multiChunk = chunk;
    this.#multiStart = start;
    this.#contiguousEnd = end;
    this.#bytesMax = bytesMax;
  }

  get length(): number {
    return this.#commands.length;
  }

  get heldBytes(): number {
    return this.#heldBytes;
  }

  /** The database of the next queued command. */
  get db(): number {
    return this.#db;
  }

  get selects(): boolean {
    return this.#hasSelect;
  }

  /** False when the transaction has grown too large. */
  queue(entry: CommandEntry, chunk: Buffer, start: number, end: number): boolean {
    if (chunk !== this.#lastChunk) this.#heldBytes += chunk.length;
    this.#lastChunk = chunk;
    const isFull = this.#commands.length >= COMMANDS_MAX || this.#heldBytes > this.#bytesMax;
    if (isFull) return this.#failAsTooLarge();
    let logged = entry.data !== null;
    if (entry.route === 'select') {
      const db = databaseIndex(nextCommand(chunk, start).args[1]!);
      logged = typeof db === 'number';
      if (typeof db === 'number') {
        this.#db = db;
        this.#hasSelect = true;
      }
    }
    if (entry.route === 'write') this.mayWrite = true;
    if (logged && entry.row.audited) this.audited = true;
    if (entry.denyOom) this.denyOom = true;
    if (entry.writes) this.writes = true;
    if (entry.needsRoom) this.needsRoom = true;
    if (entry.row.deletesKeys) this.deletesKeys = true;
    if (entry.runsScript) this.runsScript = true;
    const follows = chunk === this.#multiChunk && start === this.#contiguousEnd;
    this.#contiguousEnd = follows && logged ? end : -1;
    this.#commands.push({ entry, chunk, start, end, logged });
    if (logged) this.#addLoggedRange(chunk, start, end);
    return true;
  }

  #addLoggedRange(chunk: Buffer, start: number, end: number): void {
    const last = this.#loggedRanges.at(-1);
    if (last !== undefined && last.chunk === chunk && last.end === start) last.end = end;
    else this.#loggedRanges.push({ chunk, start, end });
  }

  /** Encodes WATCH, MULTI, the commands and EXEC for the log. `chunk[start, end)` is the EXEC. */
  bytes(
    watch: Watch | null,
    chunk: Buffer,
    start: number,
    end: number,
  ): Omit<WriteBytes, 'watchIndex' | 'user'> {
    assert(!this.failed, 'a transaction that lacks a command never enters the log');
    if (watch === null && chunk === this.#multiChunk && start === this.#contiguousEnd) {
      return { chunk, start: this.#multiStart, end, db: this.#dbAtMulti, endDb: this.#db };
    }
    const db = watch?.db ?? this.#dbAtMulti;
    this.#hiddenSelect = db !== this.#dbAtMulti;
    const bytes = encodeTransaction(
      watch?.keys ?? null,
      this.#hiddenSelect ? this.#dbAtMulti : null,
      this.#loggedRanges.map((part) => part.chunk.subarray(part.start, part.end)),
    );
    return { chunk: bytes, start: 0, end: bytes.length, db, endDb: this.#db };
  }

  /** True if any command may write. The `writes` callback decides for scripts. */
  someMayWrite(writes: (args: readonly string[]) => boolean): boolean {
    return this.#commands.some(
      ({ entry, chunk, start }) =>
        entry.mayWrite && (!entry.runsScript || writes(nextCommand(chunk, start).args)),
    );
  }

  /** Calls `visit` with each command, and where its request begins. */
  visitAll(visit: (entry: CommandEntry, chunk: Buffer, start: number) => void): void {
    for (const { entry, chunk, start } of this.#commands) visit(entry, chunk, start);
  }

  /** Calls `visit` with the arguments of each command that MONITOR shows, in order. */
  forEachShown(visit: (args: readonly string[]) => void): void {
    for (const { entry, chunk, start } of this.#commands) {
      if (entry.isShown) visit(nextCommand(chunk, start).args);
    }
  }

  /**
   * Builds the EXEC reply from the state machine's reply and the local commands. The run time
   * `micros` is split evenly, because commands are not timed individually.
   */
  complete(reply: Reply, micros: number, client: Client, executor: Executor): Reply {
    if (!Array.isArray(reply)) return reply;
    if (this.#hasSelect) client.select(this.#db);
    const share = micros / Math.max(1, this.#commands.length);
    if (executor.profiler.isActive) this.#profile(client, executor, share);
    let next = this.#hiddenSelect ? 1 : 0;
    const replies = this.#commands.map((command): Reply => {
      if (!command.logged) return countError(runServerCommand(command, client, executor), executor);
      const own = reply[next++] as Reply;
      executor.record(client, command.entry, share, own instanceof ErrorReply, null);
      if (executor.isLarge(command.end - command.start, own)) {
        const { args } = nextCommand(command.chunk, command.start);
        executor.noteSizes(client, command.entry, args, own);
      }
      return countError(own, executor);
    });
    assert(next === reply.length, 'the state machine answers each logged command');
    return replies;
  }

  #profile(client: Client, { profiler }: Executor, microsEach: number): void {
    let db = this.#dbAtMulti;
    for (const { entry, chunk, start, logged } of this.#commands) {
      if (!logged) continue;
      const { args } = nextCommand(chunk, start);
      if (entry.route === 'select') db = Number(args[1]);
      profiler.record(client, entry.row, args, db, microsEach);
    }
  }

  /** The audited data commands with their results. `reply` is the machine's reply to EXEC. */
  actions(reply: Reply): WriteAction[] {
    const actions: WriteAction[] = [];
    const hasRun = Array.isArray(reply);
    // WATCH aborted the transaction.
    if (!hasRun && !(reply instanceof ErrorReply)) return actions;
    let next = this.#hiddenSelect ? 1 : 0;
    let db = this.#dbAtMulti;
    for (const { entry, chunk, start } of this.#commands.filter(({ logged }) => logged)) {
      const result = hasRun ? (reply[next++] as Reply) : reply;
      if (entry.route === 'select') db = Number(nextCommand(chunk, start).args[1]);
      if (entry.row.audited)
        actions.push(commandAction(nextCommand(chunk, start).args, db, result));
    }
    return actions;
  }

  /** Runs a transaction that only reads, on the present state of this node. */
  runHere(client: Client, executor: Executor): Reply {
    let db = this.#dbAtMulti;
    const replies = this.#commands.map((command): Reply => {
      const { entry } = command;
      if (entry.route === 'select' && command.logged) {
        db = databaseIndex(nextCommand(command.chunk, command.start).args[1]!) as number;
        return OK;
      }
      if (entry.data === null) {
        return countError(runServerCommand(command, client, executor), executor);
      }
      const { args } = nextCommand(command.chunk, command.start);
      const denial = executor.denialInExec(client, entry, args);
      return countError(denial ?? executor.read(client, entry, args, db), executor);
    });
    client.select(db);
    return replies;
  }

  #failAsTooLarge(): boolean {
    this.failed = true;
    this.#commands.length = 0;
    this.#loggedRanges.length = 0;
    this.#heldBytes = 0;
    this.#lastChunk = null;
    return false;
  }
}

/** INFO errorstats counts the errors inside the reply of EXEC too. */
function countError(reply: Reply, executor: Executor): Reply {
  if (reply instanceof ErrorReply) executor.stats.countError(reply);
  return reply;
}

function runServerCommand(command: QueuedCommand, client: Client, executor: Executor): Reply {
  const { args } = nextCommand(command.chunk, command.start);
  const denial = executor.denialInExec(client, command.entry, args);
  if (denial !== null) return denial;
  const result = client.multi.runInExec(() =>
    executor.runServerCommand(client, command.entry, args),
  );
  if (result === DEFERRED) return WOULD_WAIT;
  return result === NO_REPLY ? null : result;
}
