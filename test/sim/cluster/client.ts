// One simulated client. It speaks RESP2 to one node at a time, pipelines commands, reconnects when
// its connection ends, and records when each operation was sent and answered, and with what reply.
// It never sends an operation twice.

import type { Connection } from '../../../src/platform/network/net.js';
import type { Rng } from '../../../src/store/base/rng.js';
import { encodeCommand } from '../../../src/store/resp/request.js';
import {
  deleteUsersCommand,
  setUserCommand,
  withHash,
} from '../../../src/store/server/acl/user-writes.js';
import { SimConnection } from './connection.js';
import type { Actor, Events, SimEvent } from './events.js';
import type { SimNet } from './net.js';
import { PASSWORDS, USER_PASSWORD } from './node-config.js';
import type { Command, OperationPlan } from './operations.js';
import { ReplyReader } from './reply-reader.js';

/**
 * An operation that was sent, with its reply if there was one. `reply` holds the bytes as received.
 */
export interface Operation {
  readonly plan: OperationPlan;
  readonly client: number;
  readonly user: string;
  /** Number of the connection, unique over all clients. */
  readonly connection: number;
  /** The commands as they appear in the log; see identityOf. */
  identity: string;
  /** Microseconds. */
  readonly invokedAt: number;
  /** Infinity until there is a reply. */
  returnedAt: number;
  /** Null while the reply is pending, or if it was lost. */
  reply: string | null;
  /** For a transaction under WATCH: the reply of GET before it. */
  watched: string | null;
}

interface PendingOperation {
  readonly operation: Operation;
  /** Replies still expected for the commands sent. */
  repliesLeft: number;
  phase: number;
  /** The first error among the replies before the last one. */
  refusal: string | null;
}

export interface ClientOptions {
  readonly thinkMs: number;
  readonly burstMax: number;
  readonly watchMs: number;
  /** The client disconnects after waiting this long for a reply. */
  readonly replyTimeoutMs: number;
  readonly port: number;
}

export const DEFAULT_USER = 'default';

let connections = 0;

export function resetConnectionNumbers(): void {
  connections = 0;
}

export class SimClient implements Actor {
  readonly number: number;
  alive = true;
  readonly paused = false;
  readonly backlog: SimEvent[] = [];
  readonly #events: Events;
  readonly #net: SimNet;
  readonly #rng: Rng;
  readonly #options: ClientOptions;
  readonly #targets: readonly string[];
  readonly #user: string;
  /** AUTH with each password that the user may have. */
  readonly #authCommands: readonly Command[];
  readonly #nextPlan: () => OperationPlan;
  readonly #history: Operation[];
  #connection: Connection | null = null;
  #connectionNumber = 0;
  /** A burst scheduled for the previous connection may fire before this one is open. */
  #isOpen = false;
  /** Replies to the AUTH attempts. */
  #authReplies: string[] = [];
  #reader = new ReplyReader();
  readonly #waiting: PendingOperation[] = [];
  #stopped = false;

  constructor(parts: {
    number: number;
    user: string;
    events: Events;
    net: SimNet;
    rng: Rng;
    options: ClientOptions;
    /** Addresses of nodes; the first is preferred. */
    targets: readonly string[];
    nextPlan: () => OperationPlan;
    history: Operation[];
  }) {
    this.number = parts.number;
    this.#user = parts.user;
    const passwords = parts.user === DEFAULT_USER ? PASSWORDS : [USER_PASSWORD];
    this.#authCommands = passwords.map((password) => ['AUTH', parts.user, password]);
    this.#events = parts.events;
    this.#net = parts.net;
    this.#rng = parts.rng;
    this.#options = parts.options;
    this.#targets = parts.targets;
    this.#nextPlan = parts.nextPlan;
    this.#history = parts.history;
  }

  start(): void {
    this.#later(this.#options.thinkMs, () => this.#connect());
  }

  /** Sends nothing more. Replies to earlier commands may still arrive. */
  stop(): void {
    this.#stopped = true;
  }

  get idle(): boolean {
    return this.#waiting.length === 0;
  }

  /** The running process that still has to reply; null when there is none. */
  get awaitedProcess(): Actor | null {
    const connection = this.#connection;
    const server = connection instanceof SimConnection ? connection.other : null;
    if (this.idle || server === null || server.closed) return null;
    return server.actor.alive ? server.actor : null;
  }

  describe(): string {
    const waiting = this.#waiting.map(({ operation, repliesLeft, phase }) => {
      const text = operation.plan.commands.join(' ').slice(0, 100);
      return `${text} since ${operation.invokedAt / 1000} (${repliesLeft} owed, phase ${phase})`;
    });
    return `client ${this.number} at ${this.#connection?.remote}: ${waiting.join('; ')}`;
  }

  close(): void {
    this.#connection?.destroy();
  }

  #later(ms: number, run: () => void): void {
    this.#events.schedule(1000 * ms * this.#rng.float(), this, run);
  }

  #connect(): void {
    if (this.#stopped) return;
    const at = this.#rng.below(4) > 0 ? 0 : this.#rng.below(this.#targets.length);
    const to = { host: this.#targets[at]!, port: this.#options.port };
    const connection = this.#net.of(`10.1.0.${this.number}`, this).connect(to, () => {
      this.#isOpen = true;
      connection.write(encodeAll(this.#authCommands));
      this.#burst();
    });
    this.#authReplies = [];
    this.#isOpen = false;
    this.#connection = connection;
    this.#connectionNumber = ++connections;
    this.#reader = new ReplyReader();
    connection.onData((chunk) => this.#received(connection, chunk));
    connection.onClose(() => this.#onDisconnect(connection));
  }

  #onDisconnect(connection: Connection): void {
    if (this.#connection !== connection) return;
    this.#connection = null;
    for (const { operation } of this.#waiting.splice(0)) operation.reply = null;
    this.#later(200 + this.#options.thinkMs, () => this.#connect());
  }

  #burst(): void {
    const connection = this.#connection;
    if (connection === null || !this.#isOpen || this.#stopped || !this.idle) return;
    const count = 1 + this.#rng.below(this.#options.burstMax);
    const bytes: Buffer[] = [];
    for (let i = 0; i < count; i++) {
      const plan = this.#nextPlan();
      bytes.push(this.#beginOperation(plan));
      // The commands after WATCH depend on the reply to GET.
      if (plan.kind === 'watch') break;
    }
    this.#watchTimeout(connection);
    // A node tries a script as a read only if the rest of the pipeline arrives after it.
    if (bytes[0]!.includes('EVAL')) connection.write(bytes.shift()!);
    connection.write(Buffer.concat(bytes));
  }

  #beginOperation(plan: OperationPlan): Buffer {
    const operation: Operation = {
      plan,
      client: this.number,
      user: this.#user,
      connection: this.#connectionNumber,
      identity: plan.kind === 'watch' ? '' : identityOf(plan.commands),
      invokedAt: this.#events.now,
      returnedAt: Number.POSITIVE_INFINITY,
      reply: null,
      watched: null,
    };
    this.#history.push(operation);
    this.#waiting.push({ operation, repliesLeft: plan.commands.length, phase: 0, refusal: null });
    return encodeAll(plan.commands);
  }

  /** Closes a connection whose oldest operation is not answered in time. */
  #watchTimeout(connection: Connection): void {
    const oldest = this.#waiting[0]?.operation;
    this.#events.schedule(this.#options.replyTimeoutMs * 1000, this, () => {
      if (this.#connection === connection && this.#waiting[0]?.operation === oldest) {
        if (oldest !== undefined) connection.destroy();
      }
    });
  }

  #received(connection: Connection, chunk: Buffer): void {
    for (const reply of this.#reader.push(chunk)) {
      if (this.#authReplies.length < this.#authCommands.length) {
        this.#authReplies.push(reply);
        if (this.#hasAuthFailed) connection.destroy();
        continue;
      }
      if (this.#hasAuthFailed) return;
      const waiting = this.#waiting[0];
      if (waiting === undefined) throw new Error(`a reply without a request: ${reply}`);
      waiting.repliesLeft--;
      if (waiting.repliesLeft > 0) {
        if (reply.startsWith('-')) waiting.refusal ??= reply;
        continue;
      }
      if (waiting.operation.plan.kind === 'watch' && waiting.phase === 0) {
        this.#continueWatch(connection, waiting, reply);
      } else {
        this.#finish(waiting, reply);
      }
    }
  }

  /**
   * True if every AUTH attempt failed: the password changed between attempts, the node's stored
   * copy is damaged, or the user does not exist. The client reconnects, and the commands it sent
   * are not executed.
   */
  get #hasAuthFailed(): boolean {
    return (
      this.#authReplies.length === this.#authCommands.length &&
      !this.#authReplies.includes('+OK\r\n')
    );
  }

  #continueWatch(connection: Connection, waiting: PendingOperation, reply: string): void {
    const { operation } = waiting;
    const refusal = waiting.refusal ?? (reply.startsWith('-') ? reply : null);
    if (refusal !== null) {
      this.#finish(waiting, refusal);
      // Otherwise the next transaction would run under what is left of this WATCH.
      connection.destroy();
      return;
    }
    const value = reply === '$-1\r\n' ? '' : reply.slice(reply.indexOf('\n') + 1, -2);
    const commands = operation.plan.next(value);
    operation.watched = reply;
    operation.identity = identityOf(commands);
    waiting.phase = 1;
    waiting.repliesLeft = commands.length;
    const sendTransaction = (): void => {
      if (this.#connection === connection) connection.write(encodeAll(commands));
    };
    if (this.#options.watchMs === 0) sendTransaction();
    else this.#later(this.#options.watchMs, sendTransaction);
  }

  #finish(waiting: PendingOperation, reply: string): void {
    waiting.operation.reply = reply;
    waiting.operation.returnedAt = this.#events.now;
    this.#waiting.shift();
    if (this.#waiting.length === 0) this.#later(this.#options.thinkMs, () => this.#burst());
  }
}

/** The commands of a write as they appear in the log, without MULTI and EXEC. */
export function identityOf(commands: readonly Command[]): string {
  return commands
    .filter(([name]) => name !== 'MULTI' && name !== 'EXEC')
    .map((command) => asLogged(command).join(' '))
    .join('\n');
}

function asLogged(command: Command): Command {
  const [name, subcommand, user, ...rules] = command;
  if (name !== 'ACL') return command;
  if (subcommand === 'DELUSER') return deleteUsersCommand([user!, ...rules]);
  return subcommand === 'SETUSER' ? setUserCommand(user!, rules.map(withHash)) : command;
}

function encodeAll(commands: readonly Command[]): Buffer {
  return Buffer.concat(commands.map((command) => encodeCommand([...command])));
}
