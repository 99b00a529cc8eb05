// One client connection: it decodes input, dispatches commands, sends replies and closes. Its parts
// are the decoder, the reply queue, the output, backpressure, the transaction state, and the
// lifecycle, which decides when the connection is held or closed. Each part, and each class of
// ../client-state.ts, changes only its own state.
//
// Commands take effect in the order they were sent. Writes go to the Raft group immediately; reads
// wait in the reply queue if necessary. A server command that is not `immediate` waits until no
// reply is pending. Nothing throws on input, and callbacks after the close do nothing.

import { assert } from '../../../base/assert.js';
import type { Connection } from '../../../platform/network/net.js';
import type { Timer } from '../../../platform/time/clock.js';
import type { User } from '../../machine/acl/users.js';
import type { ReadObserver } from '../../machine/machine.js';
import { NEED_MORE, PROTOCOL_ERROR, RequestDecoder } from '../../resp/decoder.js';
import type { RequestLimits } from '../../resp/limits.js';
import { ErrorReply, type Reply, SeveralReplies } from '../../resp/reply.js';
import type { SharedPush } from '../../resp/shared-push.js';
import type { BlockedClients } from '../blocking/blocked-clients.js';
import type { Client, TrackingState, Unblock } from '../client.js';
import {
  Activity,
  ClientAuth,
  ClientMetadata,
  ClientSubscriptions,
  ReadMode,
  ReplyMode,
} from '../client-state.js';
import { DEFERRED, NO_REPLY } from '../command.js';
import type { Monitor } from '../commands/monitor.js';
import type { PubSub } from '../pubsub/pubsub.js';
import type { Server } from '../server.js';
import type { CommandEntry, CommandTable } from './dispatch/command-table.js';
import type { Executor } from './dispatch/executor.js';
import type { ScriptForecasts } from './dispatch/script-forecast.js';
import type { UndecidedSlots } from './dispatch/undecided-slots.js';
import { WriteState } from './dispatch/write-state.js';
import type { Arrivals } from './io/arrivals.js';
import { Backpressure, type BackpressureOwner, HOLD, LONG_INPUT_BYTES } from './io/backpressure.js';
import { Intake, type IntakeOwner } from './io/intake.js';
import { Output, type OutputOwner } from './io/output.js';
import { STALL_TIMEOUT_MS } from './io/read-progress.js';
import { type QueuedRead, type QueueOwner, ReplyQueue } from './io/reply-queue.js';
import { CHEAP_COMMAND_MICROS, type TimeSlices } from './io/time-slices.js';
import { Lifecycle } from './lifecycle/lifecycle.js';
import { MultiState } from './transactions/multi-state.js';
import type { WatchTable } from './transactions/watches.js';

/** How long a closing connection may take to accept its remaining output. */
const LINGER_MS = 5000;
/** A full TLS record has this size, and a full socket read a multiple of it. */
const FULL_READ_BYTES = 16 * 1024;

/** What connections share; resp-server.ts implements it. */
export interface SessionServer extends Server {
  readonly clients: Map<number, Session>;
  readonly table: CommandTable;
  readonly arrivals: Arrivals;
  readonly executor: Executor;
  readonly slices: TimeSlices;
  readonly watches: WatchTable;
  readonly undecided: UndecidedSlots;
  readonly forecasts: ScriptForecasts;
  readonly monitor: Monitor;
  /** Null in the server that holds the clients while the data is loading. */
  readonly features: { readonly pubsub: PubSub; readonly blocked: BlockedClients } | null;
  /** How often this node has returned to a cluster that had continued without it. */
  readonly returns: number;
  /** The session whose write is being applied; null if the write is not from a local client. */
  writer: Session | null;
  accept(connection: Connection): void;
  /** The current size limits for requests. */
  readonly requestLimits: RequestLimits;
  /** True if this session may buffer more input. */
  hasRoomFor(session: Session): boolean;
  /** True if a pipeline cannot continue until this session's client reads. */
  mustRead(session: Session): boolean;
  readonly isClientMemoryScarce: boolean;
  /** For the operator's log. */
  readonly warn: (message: string) => void;
  /** Executes, queues or postpones the command that the session's decoder has found. */
  dispatch(session: Session): void;
  /** Asks for a call of `wakeUp` when commands may run. */
  wake(session: Session): void;
  /** Asks for a call of `flush` at the end of the turn. */
  needsFlush(session: Session): void;
  /** Called before the input of a broken connection is discarded. */
  sessionBroken(session: Session): void;
  sessionClosed(session: Session): void;
}

interface DeferredCommand {
  readonly slot: number;
  readonly entry: CommandEntry;
  readonly args: readonly string[];
  readonly held: number;
}

export class Session implements Client, OutputOwner, QueueOwner, IntakeOwner, BackpressureOwner {
  readonly id: number;
  readonly remote: string;
  readonly local: string;
  readonly connectedAt: number;
  /** True if the client connected during shutdown, and is redirected to the leader. */
  readonly redirected: boolean;
  readonly auth: Readonly<ClientAuth>;
  readonly metadata: Readonly<ClientMetadata> = new ClientMetadata();
  readonly readMode: Readonly<ReadMode>;
  readonly replyMode: Readonly<ReplyMode> = new ReplyMode();
  readonly activity: Readonly<Activity>;
  readonly subscriptions: Readonly<ClientSubscriptions> = new ClientSubscriptions();
  readonly writeState: Readonly<WriteState> = new WriteState();
  readonly server: SessionServer;
  readonly lifecycle: Readonly<Lifecycle>;
  readonly decoder: RequestDecoder;
  readonly backpressure: Readonly<Backpressure>;
  readonly replies: ReplyQueue;
  readonly multi: Readonly<MultiState>;
  readonly connection: Connection;
  readonly #output: Output;
  readonly #intake: Intake;
  /** The command that returned DEFERRED. */
  #deferred: DeferredCommand | null = null;
  #unblock: Unblock | null = null;
  #db = 0;
  #tracking: TrackingState | null = null;
  #observer: ReadObserver | null = null;
  #isReplica = false;
  #closesAfterReply = false;
  /** Bytes of the server command that runs now. */
  #runningBytes = 0;
  #chargedBytes = 0;
  #outputHolds = 0;
  /** `commandsProcessed` when the current pipeline arrived. */
  #pipelineStart = 0;
  /** If true, the client's last write to the socket probably continues in the next read. */
  #wasLastReadFull = false;
  #hasLeftInPause = false;
  #lingerTimer: Timer | null = null;

  constructor(server: SessionServer, connection: Connection, id: number, now: number) {
    this.id = id;
    this.remote = connection.remote;
    this.local = connection.local;
    this.connectedAt = now;
    this.activity = new Activity(now, CHEAP_COMMAND_MICROS);
    this.readMode = new ReadMode(server.settings.values.readLevel);
    this.server = server;
    this.redirected = server.redirects;
    this.lifecycle = new Lifecycle(this, server.clock, server.topology.actsAsPrimary);
    this.decoder = new RequestDecoder(server.requestLimits);
    this.auth = new ClientAuth(server.access, this.decoder);
    this.backpressure = new Backpressure(this, server.slices);
    this.replies = new ReplyQueue(this, this.backpressure, server.group);
    this.multi = new MultiState(server.watches);
    this.connection = connection;
    this.#output = new Output(this, connection);
    this.#intake = new Intake(this, connection);
    connection.onData(
      (chunk) => this.#onData(chunk),
      (lent) => this.#tryBufferInput(lent),
    );
    connection.onDrain(() => this.backpressure.release(HOLD.OUTPUT));
    connection.onEnd?.(() => this.#onHalfClose());
    connection.onClose(() => {
      this.#lingerTimer?.cancel();
      if (!this.closed) server.sessionBroken(this);
      this.#dispose(false);
    });
  }

  get user(): User {
    return this.auth.user;
  }

  get db(): number {
    return this.#db;
  }

  get tracking(): TrackingState | null {
    return this.#tracking;
  }

  /** Receives the keys that the current command reads, for client-side caching. */
  get observer(): ReadObserver | null {
    return this.#observer;
  }

  get isReplica(): boolean {
    return this.#isReplica;
  }

  get monitoring(): boolean {
    return this.server.monitor.has(this);
  }

  get closed(): boolean {
    return this.backpressure.closed;
  }

  get inMulti(): boolean {
    return this.multi.transaction !== null || this.inExec;
  }

  get inExec(): boolean {
    return this.multi.inExec;
  }

  get isWatching(): boolean {
    return this.multi.watch !== null;
  }

  get subscribed(): boolean {
    return this.subscriptions.total > 0;
  }

  get blocked(): boolean {
    return this.#deferred !== null || this.backpressure.isHeld(HOLD.GATE);
  }

  get inputBytes(): number {
    const { buffered, start, end } = this.decoder;
    return buffered + this.#runningBytes + (this.backpressure.postponed ? end - start : 0);
  }

  get outputBytes(): number {
    return this.#output.bytes;
  }

  get outputOffset(): number {
    return this.#output.offset;
  }

  get sentBytes(): number {
    return this.#output.sentBytes;
  }

  get memory(): number {
    const queued = this.replies.bytes + this.multi.queuedBytes;
    return this.inputBytes + queued + this.outputBytes + this.#chargedBytes;
  }

  /** True if the client has half-closed the connection and none of its input is still queued. */
  get inputEnded(): boolean {
    return this.lifecycle.isHalfClosed && this.decoder.waiting === 0;
  }

  /** True while commands wait to be dispatched, or the rest of a pipeline or MULTI is expected. */
  get hasUnfinishedInput(): boolean {
    const hasCommands = this.decoder.buffered > 0 || this.backpressure.postponed;
    return hasCommands || this.#wasLastReadFull || this.inMulti;
  }

  get continuesPipeline(): boolean {
    return this.activity.commandsProcessed > this.#pipelineStart;
  }

  get isInProcess(): boolean {
    return this.connection.isInProcess === true;
  }

  get hasEnded(): boolean {
    return this.lifecycle.hasEnded;
  }

  get isHeld(): boolean {
    return this.lifecycle.isHeld;
  }

  get answersLater(): boolean {
    return this.#deferred !== null;
  }

  /** The reply slot of the write that is being applied. */
  get writeSlot(): number {
    return this.#deferred?.entry.isPop === true ? this.#deferred.slot : this.writeState.slot;
  }

  get hasRoom(): boolean {
    return this.server.hasRoomFor(this);
  }

  get isOutOfRoom(): boolean {
    return this.#intake.paused && this.backpressure.isHeld(HOLD.OUTPUT);
  }

  get mustRead(): boolean {
    return this.backpressure.isHeld(HOLD.OUTPUT) && this.server.mustRead(this);
  }

  /** A read of this connection need not wait for anything. */
  get canReadNow(): boolean {
    return this.replies.length === 0 && (this.readMode.isLocal || this.replies.isPassReadable);
  }

  /** True if a command that is about to start goes through the log. */
  writes({ route }: CommandEntry): boolean {
    return route === 'write' || this.multi.transaction?.mayWrite === true;
  }

  select(db: number): void {
    this.#db = db;
  }

  attachTracker(tracker: TrackingState | null): void {
    this.#tracking = tracker;
  }

  becomeReplica(): void {
    this.#isReplica = true;
    this.replyMode.turn('off');
    this.metadata.turn('noEvict', true);
  }

  chargeMemory(bytes: number): void {
    this.#chargedBytes += bytes;
  }

  // Input.

  /** This node is back in a cluster that has continued without it. */
  noteReturn(absentMs: number): void {
    const { writeTimeout } = this.server.settings.values;
    // Backpressure hides the end of a long pipeline, so only its age can tell that it is abandoned.
    this.lifecycle.noteReturn(absentMs, this.#intake.paused && absentMs > writeTimeout);
  }

  #onData(chunk: Buffer): void {
    if (this.closed) return;
    if (!this.hasUnfinishedInput) this.#pipelineStart = this.activity.commandsProcessed;
    this.decoder.feed(chunk);
    this.#scheduleInput(chunk.length);
  }

  /** Copies bytes that need no decoding yet: the middle of a large value, or queued input. */
  #tryBufferInput(lent: Buffer): boolean {
    if (this.closed || !this.decoder.absorb(lent)) return false;
    this.#scheduleInput(lent.length);
    return true;
  }

  admitInput(): void {
    this.server.arrivals.add(this, this.decoder.buffered);
  }

  runInput(): void {
    this.activity.touch(this.server.executor.now);
    if (this.backpressure.runs) this.#processInput();
    else if (!this.closed) this.#intake.updateFlow();
  }

  #scheduleInput(bytes: number): void {
    const { stats, slices } = this.server;
    stats.bytesIn += bytes;
    this.activity.noteInput(bytes);
    this.#wasLastReadFull = bytes % FULL_READ_BYTES === 0;
    if (this.lifecycle.delaysInput(this.decoder.buffered)) return;
    this.admitInput();
    if (this.decoder.reserved <= LONG_INPUT_BYTES) return;
    // Receiving a large command takes time, so it yields to other connections.
    slices.chargeBytes(bytes);
    if (!slices.over) return;
    this.backpressure.queueForSlice(this.decoder.buffered, false);
    this.#intake.updateFlow();
  }

  /**
   * Handles a half-close. Commands already received are still answered, but a client that waits in
   * a blocking command or for the end of a pause is treated as disconnected.
   */
  #onHalfClose(): void {
    this.lifecycle.noteEnd();
    this.server.arrivals.run();
    this.lifecycle.halfClose();
    this.#hasLeftInPause = this.server.gates.find('pause') !== undefined;
    this.dropAbandonedInput();
    if (this.#deferred === null) this.wake();
    else this.close('now');
  }

  /**
   * Drops a paused command and all later ones if their client has left, because it has probably
   * timed out and will resend them. The connection closes after the earlier replies.
   */
  dropAbandonedInput(): void {
    if (!this.#hasLeftInPause || this.backpressure.gate !== 'pause') return;
    this.backpressure.abandon();
    this.lifecycle.leave();
  }

  /** Decodes and dispatches until the input is used up or a command has to wait. */
  #processInput(): void {
    const { decoder, replies, server, backpressure } = this;
    replies.beginPass();
    while (backpressure.runs) {
      if (!backpressure.takePostponed()) {
        const found = decoder.next();
        if (found === NEED_MORE) break;
        if (found === PROTOCOL_ERROR) {
          this.#reportProtocolError();
          break;
        }
      }
      assert(this.#deferred === null, 'no command overtakes a deferred reply');
      assert(this.writeState.optimisticRead === null, 'no command overtakes an optimistic read');
      server.dispatch(this);
    }
    replies.endPass();
  }

  /** Reports a protocol error after all pending replies. The decoder repeats it until then. */
  #reportProtocolError(): void {
    if (this.replies.length > 0) {
      this.backpressure.hold(HOLD.ORDER);
      return;
    }
    this.send(new ErrorReply(this.decoder.fault));
    this.close('soon');
  }

  /** Call when a command starts, rather than waits or is queued by MULTI. */
  beginCommand({ name, isRouted }: CommandEntry): void {
    this.activity.noteCommand(name, isRouted);
    this.#observer = this.#tracking === null ? null : this.#tracking.observerFor(name);
  }

  /** Runs the decoded request as a server command. */
  runServerCommand(entry: CommandEntry): void {
    const args = this.decoder.arguments();
    const bytes = this.decoder.end - this.decoder.start;
    this.#runningBytes = bytes;
    const result = this.server.executor.runServerCommand(this, entry, args);
    this.#runningBytes = 0;
    if (result === DEFERRED) this.answerLater(entry, args, bytes);
    else if (result !== NO_REPLY) this.replies.add(result);
  }

  // Pausing and resuming.

  /** Applies backpressure to a client that is not reading its replies. */
  holdOutput(): void {
    this.backpressure.hold(HOLD.OUTPUT);
    if (this.#intake.paused) this.wake();
  }

  wake(): void {
    this.server.wake(this);
  }

  /** Called by the server at a point where commands may run. */
  wakeUp(): void {
    if (this.closed) return;
    this.replies.wakeUp();
    if (this.backpressure.runs) this.#processInput();
    if (this.#intake.paused) this.#intake.updateFlow();
    if (this.inputEnded && this.backpressure.runs && this.replies.length === 0) this.close('soon');
  }

  // Commands that answer later.

  /**
   * Defers the current command's reply until `resolve`. No other command of this connection runs
   * meanwhile. `held`: the bytes of memory that the command retains.
   */
  answerLater(entry: CommandEntry, args: readonly string[], held: number): void {
    assert(this.#deferred === null, 'one command waits at a time');
    this.#deferred = { slot: this.replies.reserve(held), entry, args, held };
    this.backpressure.hold(HOLD.ORDER);
  }

  resolve(reply: Reply, micros = 0): void {
    if (this.closed) return;
    assert(this.#deferred !== null, 'a command waits for its answer');
    const { slot, entry, args, held } = this.#deferred;
    this.#deferred = null;
    this.#unblock = null;
    if (reply instanceof ErrorReply && entry.stats !== null) entry.stats.failed++;
    this.server.executor.noteRunTime(this, entry, micros, args);
    this.server.executor.noteSizes(this, entry, args, reply);
    this.server.executor.noteAction(this, entry, args, reply);
    this.replies.fill(slot, reply, held);
  }

  allowUnblock(end: Unblock): void {
    this.#unblock = end;
  }

  unblock(how: 'timeout' | 'error'): boolean {
    const end = this.#unblock;
    end?.(how);
    return end !== null;
  }

  holdReads(): () => void {
    return this.replies.holdReads();
  }

  /** Fails the reads that wait for a read index. Call after failing the writes before them. */
  failReads(error: ErrorReply): void {
    this.writeState.optimisticRead?.onFailed(error);
    this.replies.unreadable(this.replies.pass, error);
  }

  // Output.

  withholdOutput(): () => void {
    this.#outputHolds++;
    this.backpressure.hold(HOLD.WITHHELD);
    this.#output.pause();
    return () => {
      assert(this.#outputHolds > 0, 'a hold on the output is released once');
      if (--this.#outputHolds > 0 || this.closed) return;
      this.#output.resume();
      this.backpressure.release(HOLD.WITHHELD);
      this.needsFlush();
    };
  }

  push(reply: Reply): void {
    if (this.server.writer === this) this.#output.hold(reply);
    else this.#append(reply);
  }

  pushShared(push: SharedPush): void {
    if (this.server.writer === this) this.#output.hold(push);
    else if (!this.closed) this.#output.appendShared(push);
  }

  sendBytes(parts: readonly Buffer[]): void {
    if (!this.closed) this.#output.appendBytes(parts);
  }

  #append(reply: Reply): void {
    if (!this.closed) this.#output.append(reply);
  }

  /** Sends the reply of a command, unless the client has turned replies off. */
  send(reply: Reply): void {
    const shown = reply instanceof ErrorReply ? this.#handleErrorReply(reply) : reply;
    if (this.replyMode.admitReply()) this.#append(shown);
    else if (reply instanceof SeveralReplies) this.#append(reply);
    if (this.server.writer !== this) this.#output.appendHeld();
    if (this.#closesAfterReply) this.close('soon');
  }

  #handleErrorReply(error: ErrorReply): ErrorReply {
    this.server.stats.countError(error);
    // This node was removed from the cluster. Closing makes the client try another member.
    if (error.code === 'CLUSTERDOWN' && this.server.group.removed) this.lifecycle.leave();
    return this.server.undecided.errorFor(this, error);
  }

  get mayReadEarly(): boolean {
    return this.server.executor.mayReadEarly(this);
  }

  read(read: QueuedRead, follows = false): Reply {
    return this.server.executor.readQueued(this, read, follows);
  }

  predictBytes({ entry, args, db }: QueuedRead): number {
    const { keyspace, time } = this.server.group.machine;
    return entry.row.replySize?.(args, keyspace.database(db), time) ?? 0;
  }

  chargeOutput(bytes: number): void {
    this.server.slices.chargeOutput(this.activity, bytes);
  }

  needsFlush(): void {
    this.server.needsFlush(this);
  }

  /** Hands the replies to the socket. */
  flush(): void {
    if (this.closed) return;
    this.activity.touch(this.server.executor.now);
    if (!this.lifecycle.closesWhenAnswered || !this.#isAnswered || this.lifecycle.isInDoubt) {
      this.#output.flush();
      return;
    }
    this.#output.flushBeforeEnd();
    this.#end('soon');
  }

  /** Releases the connection to another server in this process. Returns the unprocessed input. */
  detach(): Buffer {
    this.flush();
    const rest = this.decoder.takeRest(this.backpressure.postponed);
    this.#dispose(false);
    return rest;
  }

  get binding(): string {
    return this.connection.binding ?? '';
  }

  encrypt(reply: string, wrap: (plain: Connection) => Connection): void {
    if (this.closed) return;
    this.detach();
    this.connection.write(`+${reply}\r\n`);
    this.connection.resume();
    this.server.accept(wrap(this.connection));
  }

  /** Restores the client's settings after `detach`. */
  inheritFrom(previous: Session): void {
    this.metadata.inherit(previous.metadata);
    this.readMode.inherit(previous.readMode);
    this.replyMode.useProtocol(previous.replyMode.protocol);
    this.#db = previous.db;
  }

  closeAfterReply(): void {
    this.#closesAfterReply = true;
  }

  leaveAfterNextReply(): void {
    this.lifecycle.handle('leave');
  }

  /** True if every command that this node will take from the connection has its reply. */
  get #isAnswered(): boolean {
    if (this.#outputHolds > 0) return false;
    const { gate } = this.backpressure;
    if (gate === 'drain' || gate === 'abandoned') return this.replies.length === 0;
    // On a new connection, ioredis would continue the transaction without its WATCH.
    if (this.isWatching && !this.lifecycle.isWatchOverdue) return false;
    return !this.#hasPendingReplies && !this.hasUnfinishedInput;
  }

  get #hasPendingReplies(): boolean {
    return this.replies.length > 0 || this.blocked || this.backpressure.isHeld(HOLD.SLICE);
  }

  /**
   * Call once per second. Closes the connection if it has been idle, stalled or over the soft
   * output limit for too long. `now`: Unix time in ms.
   */
  check(now: number): void {
    const { timeout } = this.server.settings.values;
    const waits = this.#hasPendingReplies || this.subscribed || this.monitoring || this.isReplica;
    if (timeout > 0 && !waits && now - this.activity.lastActiveAt > timeout * 1000) {
      this.close('now');
      return;
    }
    if (this.#intake.check(now)) {
      const stall = `has accepted no replies for ${STALL_TIMEOUT_MS / 1000} s`;
      this.disconnect(`${stall}, and holds ${this.memory} bytes that a pipeline waits for`);
      return;
    }
    this.#output.check(now);
  }

  disconnect(why: string): void {
    if (this.closed) return;
    this.server.warn(`closing ${this.remote}: it ${why}`);
    this.close('now');
  }

  close(when: 'soon' | 'quit' | 'now'): void {
    if (this.closed) return;
    if (when !== 'now') this.flush();
    this.#end(when);
  }

  #end(when: 'soon' | 'quit' | 'now'): void {
    if (this.closed) return;
    const wasFlushed = when !== 'now' && this.#outputHolds === 0;
    // Linger, because unread input causes a TCP reset that drops replies. A clean QUIT has none.
    const isFinished = when === 'quit' && this.outputBytes + this.decoder.buffered === 0;
    if (when !== 'now' && !isFinished) {
      this.connection.end();
      if (this.#intake.paused) this.connection.resume();
      this.#lingerTimer = this.server.clock.after(LINGER_MS, () => this.connection.destroy());
    } else {
      this.connection.destroy();
    }
    this.#dispose(wasFlushed);
  }

  #dispose(wasFlushed: boolean): void {
    if (this.closed) return;
    this.lifecycle.close(wasFlushed);
    this.backpressure.hold(HOLD.CLOSED);
    this.#output.clear();
    this.replies.clear();
    this.#deferred = null;
    this.#unblock = null;
    this.multi.discard();
    this.server.sessionClosed(this);
  }
}
