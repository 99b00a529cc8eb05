// Dispatches a decoded request: runs the checks of Redis 7.2 in the same order (including ACLs),
// then routes it. Every request gets exactly one reply, is queued by MULTI, or is postponed and
// dispatched again.

import { REPLY_PHRASES } from '../../../../base/protocol/error-replies.js';
import { arityMatches } from '../../../commands/catalogue.js';
import { withEarlierTimes } from '../../../commands/client-times.js';
import { NOT_IN_MULTI, OUT_OF_MEMORY, wrongArity } from '../../../commands/errors.js';
import { importRefusal } from '../../../commands/import.js';
import { noPermission } from '../../../commands/permissions.js';
import { wouldWrite } from '../../../commands/scripting/script-run.js';
import type { RequestDecoder } from '../../../resp/decoder.js';
import { ErrorReply, QUEUED, type Reply } from '../../../resp/reply.js';
import { encodeCommand } from '../../../resp/request.js';
import { recordDenial } from '../../acl/denials.js';
import type { GateName } from '../../gates.js';
import { forwardChange, forwardsChanges } from '../../sharding/forwarding.js';
import { HOLD } from '../io/backpressure.js';
import { HALF_CLOSED, SLOW_CLIENT_MICROS } from '../io/time-slices.js';
import { CLIENT_LEFT } from '../lifecycle/lifecycle.js';
import type { Session, SessionServer } from '../session.js';
import {
  abortExec,
  dispatchDiscard,
  dispatchExec,
  dispatchMulti,
  dispatchWatch,
} from '../transactions/exec.js';
import type { Transaction } from '../transactions/transaction.js';
import type { CommandEntry, CommandRoute } from './command-table.js';
import { postponesDeletion } from './deletion-hold.js';
import { refusalForDiskSpace } from './disk-shortage.js';
import { waitsForData } from './loading.js';
import { checkStaleness } from './local-reads.js';
import { tryAsRead } from './optimistic-reads.js';
import { Proposal } from './proposal.js';
import { reportPushes } from './pushes.js';
import { referralFor } from './referral.js';
import { checkSlotRouting, recordCrossSlotUse } from './slot-routing.js';

const NO_AUTH = new ErrorReply('NOAUTH Authentication required.');
/** The memory needed to index a blocked command under one of its keys. */
const WAITER_BYTES = 500;
const TRANSACTION_TOO_LARGE = new ErrorReply(
  'ERR transaction too large: see client-query-buffer-limit',
);

type Handler = (session: Session, entry: CommandEntry) => void;

const HANDLERS: Readonly<Record<CommandRoute, Handler>> = {
  read: dispatchRead,
  write: dispatchWrite,
  server: dispatchServer,
  select: dispatchServer,
  leave: dispatchServer,
  multi: dispatchMulti,
  exec: dispatchExec,
  discard: dispatchDiscard,
  watch: dispatchWatch,
};

/** These commands run at once inside MULTI; all others are queued. */
const NEVER_QUEUED: ReadonlySet<CommandRoute> = new Set([
  'exec',
  'discard',
  'multi',
  'watch',
  'leave',
]);

export function dispatch(session: Session): void {
  const { server, decoder: request } = session;
  const entry = server.table.find(request);
  if (entry === null && isHttp(request)) {
    refuseHttp(session);
    return;
  }
  if (server.readiness.loading && entry !== null && session.auth.admit()) {
    const outcome = waitsForData(session, entry);
    if (outcome === 'waits') session.backpressure.waitAt('loading');
    else if (outcome !== null) reject(session, entry, outcome);
    if (outcome !== null) return;
  }
  const refusal = refusalOf(session, entry);
  if (refusal !== null) {
    reject(session, entry, refusal);
    return;
  }
  if (server.group.machine.slots.map !== null) {
    const place = checkSlotRouting(session, entry!);
    if (place === 'waits') session.backpressure.waitAt('migration');
    else if (place !== null) rejectWrongShard(session, entry!, place);
    if (place !== null) return;
  } else if (entry!.mayCrossSlots) {
    recordCrossSlotUse(session, entry!);
  }
  const gate = server.gates.areOpen ? null : holdingGate(session, entry!);
  if (gate !== null) {
    session.backpressure.waitAt(gate);
    if (gate === 'drain') session.lifecycle.leave();
    else session.dropAbandonedInput();
    return;
  }
  const stale = session.readMode.isLocal ? checkStaleness(session, entry!) : null;
  if (stale === null) routeCommand(session, entry!);
  else if (stale === 'waits') session.backpressure.waitAt('staleness');
  else reject(session, entry, stale);
}

function routeCommand(session: Session, entry: CommandEntry): void {
  const { server, decoder: request } = session;
  const { route } = entry;
  if (session.multi.transaction !== null && !NEVER_QUEUED.has(route)) {
    queueInTransaction(session, entry, session.multi.transaction);
    return;
  }
  const waiting = entry.waits === null ? null : blockingArguments(session, entry);
  const forwards = entry.changesFunctions && forwardsChanges(server);
  const { replies } = session;
  if (replies.length > 0 && (waiting !== null || forwards || awaitsReplies(session, entry))) {
    session.backpressure.postpone(HOLD.ORDER);
    return;
  }
  const isLong = session.activity.meanMicros > SLOW_CLIENT_MICROS;
  if ((isLong || server.slices.over) && !admitToSlice(session, entry)) return;
  const { deletesKeys } = (route === 'exec' && session.multi.transaction) || entry.row;
  if (deletesKeys && postponesDeletion(session, entry)) return;
  session.beginCommand(entry);
  const { monitor } = server;
  // MONITOR shows a script before the commands that it calls.
  const isShown = monitor.isActive && entry.isShown;
  if (isShown && entry.runsScript) monitor.showCommand(session, request.arguments());
  if (waiting !== null) dispatchBlocking(session, entry, waiting);
  else if (forwards) dispatchForward(session, entry);
  else if (route === 'write') dispatchWrite(session, entry);
  else if (route === 'read') dispatchRead(session, entry);
  else HANDLERS[route](session, entry);
  if (isShown && !entry.runsScript) monitor.showCommand(session, request.arguments());
  // Do not queue more behind a slow read: all reads ahead of a write run at once when it applies.
  // Slow writes have a budget instead, so that a pipeline does not need a commit for each.
  if (isLong && route !== 'write' && replies.length > 0) session.backpressure.hold(HOLD.ORDER);
}

/**
 * True if the command may start in this time slice. Otherwise it is postponed, or refused if the
 * client has half-closed. Reads that need a read index wait in the reply queue instead.
 */
function admitToSlice(session: Session, entry: CommandEntry): boolean {
  const { slices } = session.server;
  const { route } = entry;
  const writes = session.writes(entry);
  const reads = route === 'read' || route === 'exec';
  // After a half-close only reads are refused, because later writes may depend on a SELECT.
  const runsHere = reads
    ? session.canReadNow
    : entry.server !== null && !session.backpressure.readsRefused;
  if (writes && slices.admitsWrite(session.activity)) return true;
  if (!writes && (!runsHere || slices.admits(session.activity, entry.fast))) return true;
  if (session.backpressure.readsRefused && !writes) {
    reject(session, entry, HALF_CLOSED);
  } else {
    session.backpressure.waitForSlice(entry);
    session.backpressure.postpone(HOLD.SLICE);
  }
  return false;
}

/** Whether a command waits for the replies of those before it. */
function awaitsReplies(session: Session, entry: CommandEntry): boolean {
  if (session.writes(entry) && session.replies.hasLargeReads()) return true;
  const { server, immediate, route } = entry;
  return server !== null && !immediate && (route === 'server' || route === 'leave');
}

/** The arguments if this is a blocking command; otherwise null. */
function blockingArguments(session: Session, entry: CommandEntry): string[] | null {
  const { server, decoder: request } = session;
  if (server.features === null) return null;
  const { keyspace, time } = server.group.machine;
  const args = request.arguments();
  try {
    return entry.waits!(args, keyspace.database(session.db), time) === null ? null : args;
  } catch (error) {
    if (error instanceof ErrorReply) return null;
    throw error;
  }
}

/** The error that keeps a request from being executed or queued, or null. */
function refusalOf(session: Session, entry: CommandEntry | null): ErrorReply | null {
  const { server, decoder: request } = session;
  if (entry === null) return unknownCommand(server, request);
  if (!arityMatches(entry, request.count)) return wrongArity(entry.name);
  if (!entry.noAuth && !session.auth.admit()) return NO_AUTH;
  if (session.multi.transaction !== null && entry.noMulti) return NOT_IN_MULTI;
  if (session.user.permissions !== null) {
    const denied = denialOf(session, entry);
    if (denied !== null) return denied;
  }
  const { group } = server;
  if (!session.lifecycle.isServing || session.redirected || group.removed) {
    const referral = session.lifecycle.isAbandoned ? CLIENT_LEFT : referralFor(session, entry);
    if (referral !== null) return referral;
  }
  const { machine, quarantine, entries } = group;
  // Without a leader this node may not know the level yet.
  if (entry.level > machine.level) return group.refusal() ?? levelTooLow(entry, machine.level);
  if (quarantine !== null && entry.usesData) return quarantine;
  if (entries.outOfMemory && deniedWithoutMemory(session, entry)) return OUT_OF_MEMORY;
  const isTransferring = machine.imports.status !== null || machine.exports.parts.length > 0;
  const readOnly = isTransferring ? refusalForReadOnlyKeys(session, entry) : null;
  if (readOnly !== null) return readOnly;
  const noSpace = refusalForDiskSpace(group, session.db, session.multi.transaction, entry, request);
  if (noSpace !== null) return noSpace;
  if (!entry.whileSubscribed && session.replyMode.protocol === 2 && session.subscribed) {
    return notWhileSubscribed(entry.name);
  }
  return null;
}

/** The error for a command that the user of the connection may not run, or null. */
function denialOf(session: Session, { row }: CommandEntry): ErrorReply | null {
  const { server, decoder: request } = session;
  const permissions = session.user.permissions!;
  const args = request.arguments();
  const denial = permissions.denial(row, args, session.db);
  if (denial === null) return importRefusal(permissions, row, args, server.commands);
  const context = session.multi.transaction === null ? 'toplevel' : 'multi';
  recordDenial(server, session, permissions, row, args, denial, context);
  return noPermission(permissions, row, denial);
}

/** Refuses a write that would be queued or wait. `apply` decides on the others, and on EXEC. */
function refusalForReadOnlyKeys(session: Session, entry: CommandEntry): ErrorReply | null {
  const { transaction } = session.multi;
  if (transaction === null && entry.waits === null) return null;
  const { imports, keyspace } = session.server.group.machine;
  const db = keyspace.database(transaction?.db ?? session.db);
  return imports.refusalOf(entry.row, session.decoder.arguments(), db);
}

function levelTooLow({ name, level }: CommandEntry, present: number): ErrorReply {
  return new ErrorReply(
    `ERR '${name}' ${REPLY_PHRASES.featureLevel} ${level}, and the cluster has ${present}: ` +
      'it can be used once all members are upgraded',
  );
}

function deniedWithoutMemory(session: Session, entry: CommandEntry): boolean {
  const { transaction } = session.multi;
  if (transaction === null) return entry.denyOom;
  if (entry.route === 'exec') return transaction.denyOom;
  // A script could be refused after earlier commands of its transaction have run.
  return entry.denyOom || entry.runsScript;
}

const ALLOWED_WHILE_SUBSCRIBED = '(P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET';

function notWhileSubscribed(name: string): ErrorReply {
  return new ErrorReply(
    `ERR Can't execute '${name}': only ${ALLOWED_WHILE_SUBSCRIBED} are allowed in this context`,
  );
}

const QUOTED_LENGTH_MAX = 128;

function unknownCommand(server: SessionServer, request: RequestDecoder): ErrorReply {
  const word = request.argument(0);
  if (server.commands.get(word) !== undefined && !word.includes('|')) {
    const sub = untilNul(request.argument(1)).slice(0, QUOTED_LENGTH_MAX);
    return new ErrorReply(`ERR unknown subcommand '${sub}'. Try ${word.toUpperCase()} HELP.`);
  }
  let args = '';
  for (let i = 1; i < request.count && args.length < QUOTED_LENGTH_MAX; i++) {
    args += `'${untilNul(request.argument(i)).slice(0, QUOTED_LENGTH_MAX - args.length)}' `;
  }
  const name = untilNul(word).slice(0, QUOTED_LENGTH_MAX);
  return new ErrorReply(`ERR unknown command '${name}', with args beginning with: ${args}`);
}

/** Redis prints arguments as C strings. */
function untilNul(text: string): string {
  const nul = text.indexOf('\0');
  return nul < 0 ? text : text.slice(0, nul);
}

/** Answers an error to a request that was not executed; a transaction being queued fails. */
function reject(session: Session, entry: CommandEntry | null, error: ErrorReply): void {
  if (entry !== null) session.server.executor.reject(entry);
  if (entry?.route === 'exec') {
    abortExec(session, error);
    return;
  }
  session.multi.failTransaction();
  session.replies.add(error);
}

/** Refuses a request for another shard. EXEC gets the bare MOVED, so that clients follow it. */
function rejectWrongShard(session: Session, entry: CommandEntry, error: ErrorReply): void {
  if (entry.route !== 'exec') {
    reject(session, entry, error);
    return;
  }
  session.server.executor.reject(entry);
  session.multi.discard();
  session.replies.add(error);
}

function holdingGate(session: Session, entry: CommandEntry): GateName | null {
  const { server, decoder: request } = session;
  const { gates, group } = server;
  const { scripting } = group.machine;
  const writes = (args: readonly string[]): boolean => scripting?.isReadOnly(args) !== true;
  const mayWrite =
    entry.route === 'exec'
      ? session.multi.transaction?.someMayWrite(writes) === true
      : entry.mayWrite && (!entry.runsScript || writes(request.arguments()));
  return gates.holding(entry, mayWrite, session);
}

function queueInTransaction(session: Session, entry: CommandEntry, transaction: Transaction): void {
  const { server, decoder: request } = session;
  session.activity.noteQueued(entry.name);
  const moved = withClusterTimes(server, entry, request);
  const { chunk, start, end } = moved ?? request;
  if (transaction.failed || transaction.queue(entry, chunk, start, end)) {
    session.replies.add(QUEUED);
  } else {
    reject(session, entry, TRANSACTION_TOO_LARGE);
  }
}

// One handler per route.

function dispatchRead(session: Session, entry: CommandEntry): void {
  const { server, decoder: request } = session;
  const args = request.arguments();
  const task = session.observer === null ? null : observedRead(session, entry, args);
  const { db } = session;
  const { isLocal } = session.readMode;
  if (session.canReadNow) {
    session.send(task === null ? server.executor.read(session, entry, args, db, true) : task());
  } else {
    session.replies.addRead(entry, args, db, isLocal, request.end - request.start, task);
  }
}

/** Kept separate so that the hot path allocates no closure. */
function observedRead(session: Session, entry: CommandEntry, args: readonly string[]): () => Reply {
  const { db, observer } = session;
  const { executor } = session.server;
  return executor.observed(observer!, () => executor.read(session, entry, args, db));
}

function dispatchWrite(session: Session, entry: CommandEntry): void {
  const { server, decoder: request } = session;
  const refusal = writeRefusal(server, entry);
  if (refusal !== null) {
    if (entry.runsScript && refusal === server.tooFewReplicas) {
      runWithoutWrites(session, entry);
      return;
    }
    server.executor.reject(entry);
    session.replies.add(refusal);
    return;
  }
  const { db } = session;
  const { chunk, start, end } = withClusterTimes(server, entry, request) ?? request;
  const proposal = new Proposal(session, entry, chunk, start, end, db, db, 0, null);
  if (entry.mayOnlyRead && tryAsRead(proposal, request)) return;
  if (entry.runsScript) server.features?.pubsub.beforeScript();
  server.group.write(proposal);
  reportPushes(proposal, request);
}

function dispatchForward(session: Session, entry: CommandEntry): void {
  const { server, decoder: request } = session;
  const refusal = writeRefusal(server, entry);
  if (refusal !== null) {
    reject(session, entry, refusal);
    return;
  }
  const args = request.arguments();
  server.executor.record(session, entry, 0, false, null);
  session.answerLater(entry, args, request.end - request.start);
  forwardChange(server, session, [args], (reply) => session.resolve(reply));
}

/** The error for a write; null if it may enter the log. */
function writeRefusal(
  { group, tooFewReplicas }: SessionServer,
  { writes }: CommandEntry,
): ErrorReply | null {
  const refusal = group.refusal();
  if (refusal !== null || tooFewReplicas === null) return refusal;
  return writes ? tooFewReplicas : null;
}

/** A script that may write runs as a read while writes are refused. */
function runWithoutWrites(session: Session, { name }: CommandEntry): void {
  const { server, decoder: request, db } = session;
  const { isLocal } = session.readMode;
  const entry = server.table.named(`${name}_ro`);
  const args = request.arguments();
  const run = (): Reply => {
    const reply = server.executor.read(session, entry, args, db);
    return wouldWrite(reply) ? server.tooFewReplicas! : reply;
  };
  if (session.canReadNow) session.send(run());
  else session.replies.addRead(entry, args, db, isLocal, request.end - request.start, run);
}

/** The request with its Unix times converted to cluster time; null if nothing changes. */
function withClusterTimes(
  { group }: SessionServer,
  { times }: CommandEntry,
  request: RequestDecoder,
): Pick<RequestDecoder, 'chunk' | 'start' | 'end'> | null {
  const { clocksAhead } = group.machine;
  if (times === null || clocksAhead === 0) return null;
  const args = withEarlierTimes(request.arguments(), times, clocksAhead);
  if (args === null) return null;
  const chunk = encodeCommand(args);
  return { chunk, start: 0, end: chunk.length };
}

function dispatchBlocking(session: Session, entry: CommandEntry, args: readonly string[]): void {
  const { server, decoder: request } = session;
  // The client has probably disconnected, so a popped element would be lost.
  if (session.inputEnded) {
    session.close('soon');
    return;
  }
  if (entry.route === 'write' && writeRefusal(server, entry) !== null) {
    dispatchWrite(session, entry);
    return;
  }
  server.executor.record(session, entry, 0, false, null);
  const { profiler } = server.executor;
  if (profiler.isActive) profiler.record(session, entry.row, args, session.db, 0);
  session.answerLater(entry, args, request.end - request.start + args.length * WAITER_BYTES);
  server.features!.blocked.block(session, entry.data!, args);
}

function dispatchServer(session: Session, entry: CommandEntry): void {
  session.runServerCommand(entry);
}

/** Guards against cross-protocol attacks: a web page can make a browser send HTTP to this port. */
function isHttp(request: RequestDecoder): boolean {
  return /^(?:post|host:)$/i.test(request.argument(0));
}

function refuseHttp(session: Session): void {
  session.server.warn(`closing ${session.remote}: it sent an HTTP request to the Redis port`);
  session.close('now');
}
