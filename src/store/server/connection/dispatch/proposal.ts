// A client's pending write: one command or a transaction. It reserves a slot in the reply queue,
// and fills the slot on completion.

import type { ReadObserver } from '../../../machine/machine.js';
import { Undecided } from '../../../machine/sharding/slot-guard.js';
import type { PendingWrite } from '../../../replica/group.js';
import { ErrorReply, type Reply } from '../../../resp/reply.js';
import { nextCommand } from '../../../resp/request.js';
import type { PushEnd } from '../../blocking/pending-pushes.js';
import { ACTIONS_PER_WRITE_MAX, commandAction } from '../../write-actions.js';
import type { Session } from '../session.js';
import type { Transaction } from '../transactions/transaction.js';
import type { CommandEntry } from './command-table.js';

/** Loading a library compiles it. */
const FUNCTION_LOAD_COST = 4;

/** Allocated for every write, so it avoids #private fields, which V8 initializes more slowly. */
export class Proposal implements PendingWrite {
  readonly chunk: Buffer;
  readonly start: number;
  readonly end: number;
  readonly db: number;
  readonly endDb: number;
  readonly watchIndex: number;
  readonly user: number;
  readonly session: Session;
  readonly entry: CommandEntry;
  /** Null for a single command. */
  readonly transaction: Transaction | null;
  readonly observer: ReadObserver | null;
  readonly pass: number;
  /** Bytes of memory retained until the write completes. */
  readonly held: number;
  readonly slot: number;
  /** The run time reserved for this write; 0 unless the client's commands are slow. */
  readonly expectedMicros: number;
  /** Monotonic ms at which this node began to execute it. */
  startedAt = 0;
  /** Called when the write is no longer pending (pushes.ts). */
  pushEnds: PushEnd[] | null = null;

  /** Reserves the session's next reply slot. */
  constructor(
    session: Session,
    entry: CommandEntry,
    chunk: Buffer,
    start: number,
    end: number,
    db: number,
    endDb: number,
    watchIndex: number,
    transaction: Transaction | null,
  ) {
    const { replies } = session;
    this.chunk = chunk;
    this.start = start;
    this.end = end;
    this.db = db;
    this.endDb = endDb;
    this.watchIndex = watchIndex;
    this.user = session.user.number;
    this.session = session;
    this.entry = entry;
    this.transaction = transaction;
    this.observer = session.observer;
    this.pass = replies.pass;
    this.held = replies.heldBy(chunk);
    this.slot = replies.reserve(this.held);
    this.expectedMicros = session.server.slices.beginWrite(session.activity);
  }

  get source(): Session {
    return this.session;
  }

  get isQuick(): boolean {
    return this.entry.isQuick;
  }

  get cost(): number {
    if (this.entry.changesFunctions) return FUNCTION_LOAD_COST;
    if (this.transaction?.runsScript) return this.transaction.length;
    return this.entry.runsScript ? 1 : 0;
  }

  beforeApply(): void {
    const session = this.session;
    if (this.entry.mayBeAudited) auditTimedOutScripts(session);
    if (session.closed) return;
    session.replies.runAhead(this.slot, this.pass);
    session.server.writer = session;
    session.writeState.beginApply(this.slot);
    session.server.group.machine.observeReads(this.observer);
    this.startedAt = session.server.clock.monotonic();
  }

  onApplied(reply: Reply): void {
    if (this.pushEnds !== null) for (const end of this.pushEnds) end(true);
    const session = this.session;
    const { clock, executor, group, slices } = session.server;
    session.server.writer = null;
    group.machine.observeReads(null);
    slices.endWrite(this.expectedMicros);
    const micros = this.startedAt === 0 ? 0 : (clock.monotonic() - this.startedAt) * 1000;
    const isProfiled = executor.profiler.isActive && this.transaction === null;
    const isLarge = this.transaction === null && executor.isLarge(this.end - this.start, reply);
    const args =
      isProfiled || isLarge || executor.isSlow(micros)
        ? nextCommand(this.chunk, this.start).args
        : null;
    const failed = reply instanceof ErrorReply;
    executor.record(session, this.entry, micros, failed, args, this.db);
    if (isLarge) executor.noteSizes(session, this.entry, args!, reply, this.db);
    if (isProfiled) executor.profiler.record(session, this.entry.row, args!, this.db, micros);
    if (this.entry.mayBeAudited) auditWrite(this, reply);
    if (session.closed) return;
    session.activity.noteWrite(group.machine.appliedIndex);
    const transaction = this.transaction;
    if (failed && reply instanceof Undecided) {
      session.server.undecided.answerLater(reply, (error) => this.#fill(error));
      return;
    }
    const whole =
      transaction === null ? reply : transaction.complete(reply, micros, session, executor);
    session.replies.fill(this.slot, session.writeState.endApply(whole), this.held);
  }

  #fill(error: ErrorReply): void {
    if (!this.session.closed) this.session.replies.fill(this.slot, error, this.held);
  }

  onFailed(error: ErrorReply): void {
    if (this.pushEnds !== null) for (const end of this.pushEnds) end(false);
    const session = this.session;
    session.server.slices.endWrite(this.expectedMicros);
    if (this.entry.mayBeAudited) {
      auditTimedOutScripts(session);
      auditWrite(this, error);
    }
    if (session.closed) return;
    session.server.executor.reject(this.entry);
    session.replies.fill(this.slot, error, this.held);
  }
}

/** Reports the actions of scripts that were applied after their timeout, so have no client. */
function auditTimedOutScripts({ server: { access, executor, onAction } }: Session): void {
  if (executor.scriptActions.length === 0) return;
  const unknown = { user: access.users.node, remote: '(timed-out client)' };
  for (const { words, reply } of executor.scriptActions.splice(0)) {
    onAction(unknown, words, reply);
  }
}

/** Reports the audited actions of a write, even if its client has disconnected. */
function auditWrite(
  { session, entry, transaction, chunk, start, db }: Proposal,
  reply: Reply,
): void {
  const { access, executor, onAction } = session.server;
  if (executor.scriptActions.length === 0 && !(transaction ?? entry.row).audited) return;
  const actions = executor.scriptActions.splice(0).concat(transaction?.actions(reply) ?? []);
  if (entry.row.audited) actions.push(commandAction(nextCommand(chunk, start).args, db, reply));
  // The HTTP API runs queue scripts as the node, and records the real caller itself.
  if (session.user === access.users.node) return;
  for (const action of actions.slice(0, ACTIONS_PER_WRITE_MAX)) {
    onAction(session, action.words, action.reply);
  }
}
