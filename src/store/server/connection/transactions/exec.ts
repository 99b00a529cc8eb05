// MULTI, EXEC, DISCARD and WATCH. EXEC goes through the log when one of the queued commands may
// write, and reads on this node otherwise.

import { execAbort } from '../../../commands/errors.js';
import { ErrorReply, NULL_ARRAY, OK, type Reply } from '../../../resp/reply.js';
import type { CommandEntry } from '../dispatch/command-table.js';
import { Proposal } from '../dispatch/proposal.js';
import { reportPushes } from '../dispatch/pushes.js';
import { redirectionOf } from '../dispatch/slot-routing.js';
import { HOLD } from '../io/backpressure.js';
import type { Session } from '../session.js';
import { Transaction } from './transaction.js';
import { WatchedProposal } from './watched-proposal.js';

const NESTED_MULTI = new ErrorReply('ERR MULTI calls can not be nested');
const EXEC_WITHOUT_MULTI = new ErrorReply('ERR EXEC without MULTI');
const DISCARD_WITHOUT_MULTI = new ErrorReply('ERR DISCARD without MULTI');
const WATCH_IN_MULTI = new ErrorReply('ERR WATCH inside MULTI is not allowed');
const WATCH_ACROSS_DATABASES = new ErrorReply(
  'ERR WATCH on keys of more than one database is not supported',
);
const ABORTED = new ErrorReply('EXECABORT Transaction discarded because of previous errors.');

/** Runs a read task now if possible, and otherwise queues it in reply order. */
function runOrQueueRead(
  session: Session,
  entry: CommandEntry,
  held: number,
  task: () => Reply,
): void {
  const { db, observer, readMode, server } = session;
  const run = observer === null ? task : server.executor.observed(observer, task);
  if (session.canReadNow) session.send(run());
  else session.replies.addRead(entry, [], db, readMode.isLocal, held, run);
}

function recordAndReply(session: Session, entry: CommandEntry, reply: Reply): void {
  session.server.executor.record(session, entry, 0, reply instanceof ErrorReply, null);
  session.replies.add(reply);
}

export function dispatchMulti(session: Session, entry: CommandEntry): void {
  const { server, decoder: request } = session;
  if (session.multi.transaction !== null) {
    recordAndReply(session, entry, NESTED_MULTI);
    return;
  }
  const { chunk, start, end } = request;
  const { commandMax } = server.requestLimits;
  session.multi.begin(new Transaction(session.db, chunk, start, end, commandMax));
  recordAndReply(session, entry, OK);
}

export function dispatchDiscard(session: Session, entry: CommandEntry): void {
  const reply = session.multi.transaction === null ? DISCARD_WITHOUT_MULTI : OK;
  if (reply === OK) session.multi.discard();
  recordAndReply(session, entry, reply);
}

export function dispatchWatch(session: Session, entry: CommandEntry): void {
  const { server, decoder: request } = session;
  if (session.multi.transaction !== null) {
    recordAndReply(session, entry, WATCH_IN_MULTI);
    return;
  }
  const { db } = session;
  const args = request.arguments();
  runOrQueueRead(session, entry, request.end - request.start, () => {
    const failed = session.multi.watch !== null && session.multi.watch.db !== db;
    server.executor.record(session, entry, 0, failed, args, db);
    const elsewhere = server.group.machine.slots.guard.refusal(entry.row, args, false);
    if (elsewhere !== null) return elsewhere;
    if (failed) return WATCH_ACROSS_DATABASES;
    session.multi.watchKeys(db, args.slice(1), server.executor.now);
    return OK;
  });
  if (session.replies.length > 0) session.backpressure.hold(HOLD.ORDER);
}

export function dispatchExec(session: Session, entry: CommandEntry): void {
  const { server } = session;
  const { transaction, watch } = session.multi;
  if (transaction === null) {
    recordAndReply(session, entry, EXEC_WITHOUT_MULTI);
  } else if (transaction.failed) {
    session.multi.discard();
    recordAndReply(session, entry, ABORTED);
  } else if (watch !== null && server.watches.isTouched(watch, server.executor.now)) {
    session.multi.discard();
    recordAndReply(session, entry, NULL_ARRAY);
  } else {
    const { monitor } = server;
    if (monitor.isActive) transaction.forEachShown((args) => monitor.showCommand(session, args));
    if (transaction.mayWrite) execThroughLog(session, entry, transaction);
    else execLocally(session, entry, transaction);
    if (transaction.selects && session.replies.length > 0) session.backpressure.hold(HOLD.ORDER);
  }
}

/** Ends a transaction whose EXEC was refused. */
export function abortExec(session: Session, error: ErrorReply): void {
  session.multi.discard();
  session.replies.add(execAbort(error));
}

function execThroughLog(session: Session, entry: CommandEntry, transaction: Transaction): void {
  const { server, decoder: request } = session;
  const refusal = server.group.refusal() ?? (transaction.writes ? server.tooFewReplicas : null);
  if (refusal !== null) {
    server.executor.reject(entry);
    abortExec(session, refusal);
    return;
  }
  const bytes = transaction.bytes(session.multi.watch, request.chunk, request.start, request.end);
  const { chunk, start, end, db, endDb } = bytes;
  // From here on the machine guards the keys: nothing up to the applied index has touched them.
  const watchIndex = session.multi.watch === null ? 0 : Math.max(1, server.group.appliedIndex);
  session.multi.endQueuing();
  const Write = watchIndex === 0 ? Proposal : WatchedProposal;
  const write = new Write(session, entry, chunk, start, end, db, endDb, watchIndex, transaction);
  if (transaction.runsScript) server.features?.pubsub.beforeScript();
  server.group.write(write);
  reportPushes(write, request);
  // Later commands must not overtake a retry, or change the watch.
  if (watchIndex > 0) session.backpressure.hold(HOLD.ORDER);
}

function execLocally(session: Session, entry: CommandEntry, transaction: Transaction): void {
  const { server } = session;
  const { executor, watches } = server;
  session.multi.endQueuing();
  const isWatched = session.multi.watch !== null;
  runOrQueueRead(session, entry, transaction.heldBytes, () => {
    const { watch } = session.multi;
    const touched = watch !== null && watches.isTouched(watch, executor.now);
    session.multi.unwatch();
    executor.record(session, entry, 0, false, null);
    if (touched) return NULL_ARRAY;
    const redirection = redirectionOf(transaction, server.group.machine.slots);
    return (
      redirection ?? server.group.machine.readTogether(() => transaction.runHere(session, executor))
    );
  });
  // Hold later commands: the watch stays on the connection until this EXEC has run.
  if (isWatched && session.replies.length > 0) session.backpressure.hold(HOLD.ORDER);
}
