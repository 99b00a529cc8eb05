// One client connection: its decoder, and the flow control between input, replies owed
// (reply-queue.ts) and output (output.ts).
//
// Commands take effect in the order they were sent. Writes go to the group at once, one after the
// other; reads wait in the reply queue when they have to. A server command that is not `immediate`
// waits until no reply is owed.
//
// Decoding stops while too many replies are owed, the client does not take its output, or a command
// has to wait. What is read from the socket meanwhile is up to intake.ts. Output beyond the hard
// limit ends the connection. Nothing throws on input; callbacks after the close do nothing.

import { assert } from '../../../base/assert.js';
import type { Timer } from '../../../platform/clock.js';
import type { Connection } from '../../../platform/net.js';
import type { User } from '../../machine/acl/users.js';
import type { ReadObserver } from '../../machine/machine.js';
import { FAULT, NEED_MORE, RequestDecoder } from '../../resp/decoder.js';
import type { RequestLimits } from '../../resp/limits.js';
import { ErrorReply, type Reply, SeveralReplies } from '../../resp/reply.js';
import type { SharedPush } from '../../resp/shared-push.js';
import type { TrackingState } from '../client.js';
import type { Server } from '../server.js';
import type { Arrivals } from './arrivals.js';
import type { CommandEntry, CommandTable } from './command-table.js';
import type { Executor } from './executor.js';
import { HOLD, type Hold } from './hold.js';
import { Intake, type IntakeOwner } from './intake.js';
import { Output, type OutputOwner } from './output.js';
import { type QueuedRead, type QueueOwner, ReplyQueue } from './reply-queue.js';
import { LEFT, microsOfAll, type Sharer, SMALL_MICROS, type TimeSlices } from './time-slices.js';
import type { Transaction } from './transaction.js';
import type { UndecidedSlots } from './undecided-slots.js';
import { Watch, type WatchTable } from './watches.js';

/** ms a connection may take to accept its last bytes. */
const LINGER_MS = 5000;
/** Bytes of a command from which on its arrival takes noticeable time. */
const LONG_INPUT = 256 * 1024;
/** What is read from a socket at a time. */
const READ_BYTES = 64 * 1024;

/** What connections share; resp-server.ts implements it. */
export interface SessionServer extends Server {
  readonly table: CommandTable;
  readonly arrivals: Arrivals;
  readonly executor: Executor;
  readonly slices: TimeSlices;
  readonly watches: WatchTable;
  readonly undecided: UndecidedSlots;
  /** Whose write is being applied; null for nobody here. */
  writer: Session | null;
  /** What decoders accept now. */
  readonly requestLimits: RequestLimits;
  /** More input may wait in memory for this session. */
  hasRoomFor(session: Session): boolean;
  /** For the operator's log. */
  readonly warn: (message: string) => void;
  /** Executes, queues or postpones the command that the session's decoder has found. */
  dispatch(session: Session): void;
  /** Asks for a call of `wakeUp` when commands may run. */
  wake(session: Session): void;
  /** Asks for a call of `flush` at the end of the turn. */
  needsFlush(session: Session): void;
  sessionClosed(session: Session): void;
}

interface LateCommand {
  readonly slot: number;
  readonly entry: CommandEntry;
  readonly args: readonly string[];
  readonly held: number;
}

export class Session implements Sharer, OutputOwner, QueueOwner, IntakeOwner {
  readonly id: number;
  readonly remote: string;
  readonly local: string;
  readonly connectedAt: number;
  lastActiveAt: number;
  receivedBytes = 0;
  name = '';
  libName = '';
  libVersion = '';
  db = 0;
  protocol: 2 | 3 = 2;
  user: User;
  givenHash = '';
  lastCommand = 'NULL';
  noEvict = false;
  noTouch = false;
  followsRedirects = false;
  readOnlyMode: boolean;
  replyMode: 'on' | 'off' | 'skip' = 'on';
  monitoring = false;
  isReplica = false;
  closesAfterReply = false;
  closesWhenAnswered = false;
  /** Bytes of the server command that runs now. */
  runningBytes = 0;
  commandsProcessed = 0;
  featureBytes = 0;
  meanMicros = SMALL_MICROS;
  /** Reads that would have to wait for time are refused. */
  readsRefused = false;
  readonly subscriptions = { channels: 0, patterns: 0, shardChannels: 0 };
  tracking: TrackingState | null = null;
  /** Is told what the command being dispatched reads. */
  observer: ReadObserver | null = null;
  lastWriteIndex = 0;
  /** When it first sent a command that had to wait for data (loading.ts), monotonic ms. */
  dataWantedAt: number | null = null;
  inExec = false;
  onUnblock: ((how: 'timeout' | 'error') => void) | null = null;

  /** It began while this node stops; see redirection.ts. */
  readonly redirected: boolean;
  readonly server: SessionServer;
  readonly decoder: RequestDecoder;
  readonly replies: ReplyQueue;
  /** Between MULTI and EXEC. */
  transaction: Transaction | null = null;
  watch: Watch | null = null;

  readonly connection: Connection;
  readonly #output: Output;
  readonly #intake: Intake;
  /** The command that returned LATER. */
  #late: LateCommand | null = null;
  #holds = 0;
  /** The command just decoded has not been dispatched yet. */
  #postponed = false;
  /** The client has ended its output. */
  #allReceived = false;
  #linger: Timer | null = null;

  constructor(server: SessionServer, connection: Connection, id: number, now: number) {
    this.id = id;
    this.remote = connection.remote;
    this.local = connection.local;
    this.connectedAt = now;
    this.lastActiveAt = now;
    this.readOnlyMode = server.settings.values.readLevel === 'local';
    this.server = server;
    this.redirected = server.redirects;
    this.decoder = new RequestDecoder(server.requestLimits);
    this.user = server.access.users.default;
    this.decoder.authenticated = server.access.isOpen;
    this.replies = new ReplyQueue(this, server.group);
    this.connection = connection;
    this.#output = new Output(this, connection);
    this.#intake = new Intake(this, connection);
    connection.onData(
      (chunk) => this.#received(chunk),
      (lent) => this.#absorb(lent),
    );
    connection.onDrain(() => this.release(HOLD.OUTPUT));
    connection.onEnd?.(() => this.#peerEnded());
    connection.onClose(() => {
      this.#linger?.cancel();
      this.#dispose();
    });
  }

  get authenticated(): boolean {
    return this.decoder.authenticated;
  }

  set authenticated(value: boolean) {
    this.decoder.authenticated = value;
  }

  get inMulti(): boolean {
    return this.transaction !== null || this.inExec;
  }

  get queuedCommands(): number {
    return this.transaction?.length ?? 0;
  }

  get queuedBytes(): number {
    return this.transaction?.heldBytes ?? 0;
  }

  get watchedKeys(): number {
    return this.watch?.keys.length ?? 0;
  }

  get blocked(): boolean {
    return this.#late !== null || this.isHeld(HOLD.GATE);
  }

  get inputBytes(): number {
    const { buffered, start, end } = this.decoder;
    return buffered + this.runningBytes + (this.#postponed ? end - start : 0);
  }

  get outputBytes(): number {
    return this.#output.bytes;
  }

  get sentBytes(): number {
    return this.#output.sentBytes;
  }

  get memory(): number {
    const queued = this.replies.bytes + this.queuedBytes;
    return this.inputBytes + queued + this.outputBytes + this.featureBytes;
  }

  get subscribed(): boolean {
    const { channels, patterns, shardChannels } = this.subscriptions;
    return channels + patterns + shardChannels > 0;
  }

  /** The client sends no more, and what it has sent does not wait for other commands. */
  get inputEnded(): boolean {
    return this.#allReceived && this.decoder.waiting === 0;
  }

  get runs(): boolean {
    return this.#holds === 0;
  }

  get answersLater(): boolean {
    return this.#late !== null;
  }

  get hasRoom(): boolean {
    return this.server.hasRoomFor(this);
  }

  get closed(): boolean {
    return this.isHeld(HOLD.CLOSED);
  }

  /** A read of this connection need not wait for anything. */
  get canReadNow(): boolean {
    return this.replies.length === 0 && (this.readOnlyMode || this.replies.isPassReadable);
  }

  // Input.

  #received(chunk: Buffer): void {
    if (this.closed) return;
    this.decoder.feed(chunk);
    this.#arrived(chunk.length);
  }

  /** Most of a large value, or input that waits; there is nothing to decode yet. */
  #absorb(lent: Buffer): boolean {
    if (this.closed || !this.decoder.absorb(lent)) return false;
    this.#arrived(lent.length);
    return true;
  }

  runInput(): void {
    this.lastActiveAt = this.server.executor.now;
    if (this.#holds === 0) this.#process();
    else if (!this.closed) this.#intake.steer();
  }

  #arrived(bytes: number): void {
    const { stats, arrivals, slices } = this.server;
    stats.bytesIn += bytes;
    this.receivedBytes += bytes;
    arrivals.add(this, this.decoder.buffered);
    if (this.decoder.reserved <= LONG_INPUT) return;
    // While much arrives, reading from the socket waits for its share of the time.
    slices.chargeBytes(bytes);
    if (!slices.over) return;
    this.#waitForSlice(this.decoder.buffered, false);
    this.#intake.steer();
  }

  /**
   * The client sends no more; what it sent is still answered. A client that waits in a blocking
   * command is taken to have left.
   */
  #peerEnded(): void {
    this.server.arrivals.run();
    this.#allReceived = true;
    if (this.#late === null) this.wake();
    else this.close('now');
  }

  /** Decodes and dispatches until the input is used up or a command has to wait. */
  #process(): void {
    const { decoder, replies, server } = this;
    replies.beginPass();
    while (this.#holds === 0) {
      if (this.#postponed) {
        this.#postponed = false;
      } else {
        const found = decoder.next();
        if (found === NEED_MORE) break;
        if (found === FAULT) {
          this.#fault();
          break;
        }
      }
      server.dispatch(this);
    }
    replies.endPass();
  }

  /** Ends the connection once everything is answered; until then the decoder repeats the fault. */
  #fault(): void {
    if (this.replies.length > 0) {
      this.hold(HOLD.ORDER);
      return;
    }
    this.send(new ErrorReply(this.decoder.fault));
    this.close('soon');
  }

  // What holds up the input.

  isHeld(why: Hold): boolean {
    return (this.#holds & why) !== 0;
  }

  hold(why: Hold): void {
    this.#holds |= why;
  }

  release(why: Hold): void {
    if ((this.#holds & why) === 0) return;
    this.#holds &= ~why;
    this.wake();
  }

  /** The client does not take its output. */
  holdOutput(): void {
    this.hold(HOLD.OUTPUT);
    if (this.#intake.paused) this.wake();
  }

  /** The command being dispatched is dispatched again once `why` is released. */
  postpone(why: Hold): void {
    this.#postponed = true;
    this.#holds |= why;
  }

  wake(): void {
    this.server.wake(this);
  }

  /** Called by the server at a point where commands may run. */
  wakeUp(): void {
    if (this.closed) return;
    this.replies.wakeUp();
    if (this.#holds === 0) this.#process();
    if (this.#intake.paused) this.#intake.steer();
    if (this.inputEnded && this.#holds === 0 && this.replies.length === 0) this.close('soon');
  }

  // Its share of the time.

  /** Whether a command that is about to begin goes through the log. */
  writes({ route }: CommandEntry): boolean {
    return route === 'write' || this.transaction?.mayWrite === true;
  }

  mayRunNow(entry: CommandEntry): boolean {
    if (this.server.slices.admits(this, entry.fast)) return true;
    this.waitForSlice(entry);
    return false;
  }

  expectedMicros({ stats }: CommandEntry): number {
    const usual = stats === null ? 0 : stats.micros / Math.max(1, stats.calls);
    return this.meanMicros + usual;
  }

  waitForSlice(entry: CommandEntry): void {
    const { buffered, start, end } = this.decoder;
    const commands = Math.max(1, this.replies.length) + buffered / Math.max(1, end - start);
    this.#waitForSlice(microsOfAll(this.expectedMicros(entry), commands), this.writes(entry));
  }

  #waitForSlice(micros: number, writes: boolean): void {
    if (this.isHeld(HOLD.SLICE)) return;
    this.hold(HOLD.SLICE);
    this.server.slices.wait(this, micros, writes);
  }

  goOn(): void {
    this.#holds &= ~HOLD.SLICE;
    this.wakeUp();
    // So much is read before it can wait again.
    if (this.decoder.reserved > LONG_INPUT) this.server.slices.chargeBytes(READ_BYTES);
  }

  refuseReads(): void {
    this.readsRefused = true;
    this.replies.unreadable(this.replies.pass, LEFT);
    this.goOn();
  }

  onSettled(): void {
    if (this.#holds === 0) {
      if (this.inputEnded) this.wake();
      return;
    }
    this.release(HOLD.ORDER);
    this.release(HOLD.OWED);
  }

  // Commands that answer later.

  /**
   * The command being dispatched answers through `resolve`; nothing else runs until then. `held`:
   * bytes of memory that it needs meanwhile.
   */
  answerLater(entry: CommandEntry, args: readonly string[], held: number): void {
    assert(this.#late === null, 'one command waits at a time');
    this.#late = { slot: this.replies.reserve(held), entry, args, held };
    this.hold(HOLD.ORDER);
  }

  resolve(reply: Reply, micros = 0): void {
    if (this.closed) return;
    assert(this.#late !== null, 'a command waits for its answer');
    const { slot, entry, args, held } = this.#late;
    this.#late = null;
    this.onUnblock = null;
    if (reply instanceof ErrorReply && entry.stats !== null) entry.stats.failed++;
    this.server.executor.noteRunTime(this, entry, micros, args);
    this.server.executor.noteAction(this, entry, args, reply);
    this.replies.fill(slot, reply, held);
  }

  // WATCH.

  /** Takes the watch out of the connection; whoever takes it removes it from the table. */
  takeWatch(): Watch | null {
    const { watch } = this;
    this.watch = null;
    return watch;
  }

  discard(): void {
    this.transaction = null;
    this.unwatch();
  }

  unwatch(): void {
    const watch = this.takeWatch();
    if (watch !== null) this.server.watches.remove(watch);
  }

  watchKeys(db: number, keys: readonly string[]): void {
    const { watches, executor } = this.server;
    this.watch ??= new Watch(db);
    for (const key of keys) watches.add(this.watch, key, executor.now);
  }

  holdReads(): () => void {
    return this.replies.holdReads();
  }

  // Output.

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
    const shown = reply instanceof ErrorReply ? this.#failed(reply) : reply;
    if (this.replyMode === 'on') {
      this.#append(shown);
    } else {
      if (reply instanceof SeveralReplies) this.#append(reply);
      if (this.replyMode === 'skip') this.replyMode = 'on';
    }
    if (this.server.writer !== this) this.#output.appendHeld();
    if (this.closesAfterReply) this.close('soon');
  }

  #failed(error: ErrorReply): ErrorReply {
    this.server.stats.countError(error);
    // Other members can execute it.
    if (error.code === 'CLUSTERDOWN' && this.server.group.removed) this.leave();
    return this.server.undecided.errorFor(this, error);
  }

  get mayReadEarly(): boolean {
    return this.server.executor.mayReadEarly(this);
  }

  read(read: QueuedRead, follows = false): Reply {
    return this.server.executor.readQueued(this, read, follows);
  }

  chargeOutput(bytes: number): void {
    this.server.slices.chargeOutput(this, bytes);
  }

  needsFlush(): void {
    this.server.needsFlush(this);
  }

  /** Hands the replies to the socket. */
  flush(): void {
    if (this.closed) return;
    this.lastActiveAt = this.server.executor.now;
    this.#output.flush();
    if (!this.closesWhenAnswered || this.#isOwed || this.decoder.buffered > 0) return;
    this.closesWhenAnswered = false;
    this.close('soon');
  }

  /** The client has introduced itself to the server before. */
  goOnAs({ name, libName, libVersion, protocol, db, dataWantedAt, readOnlyMode }: Session): void {
    Object.assign(this, { name, libName, libVersion, protocol, db, dataWantedAt, readOnlyMode });
  }

  /** Lets another server go on with the connection. Returns what it has to answer. */
  handOver(): Buffer {
    this.flush();
    const rest = this.decoder.takeRest(this.#postponed);
    this.#dispose();
    return rest;
  }

  /** Ends the connection as soon as everything is answered. */
  leave(): void {
    this.closesWhenAnswered = true;
    this.server.needsFlush(this);
  }

  get #isOwed(): boolean {
    return this.replies.length > 0 || this.blocked || this.isHeld(HOLD.SLICE);
  }

  /**
   * To be called once a second: ends the connection when it is idle, over the soft limit or stuck
   * for too long. `now`: ms since 1970.
   */
  check(now: number): void {
    const { timeout } = this.server.settings.values;
    const waits = this.#isOwed || this.subscribed || this.monitoring || this.isReplica;
    if (timeout > 0 && !waits && now - this.lastActiveAt > timeout * 1000) {
      this.close('now');
      return;
    }
    if (this.#intake.check(now)) {
      this.disconnect(
        `has sent ${this.inputBytes} bytes of commands and takes none of its replies`,
      );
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
    if (this.closed) return;
    // Lingering protects replies from the reset that unread input causes. None follows a plain
    // QUIT.
    const isFinished = when === 'quit' && this.outputBytes + this.decoder.buffered === 0;
    if (when !== 'now' && !isFinished) {
      this.connection.end();
      this.#linger = this.server.clock.after(LINGER_MS, () => this.connection.destroy());
    } else {
      this.connection.destroy();
    }
    this.#dispose();
  }

  #dispose(): void {
    if (this.closed) return;
    this.hold(HOLD.CLOSED);
    this.#output.clear();
    this.replies.clear();
    this.#late = null;
    this.onUnblock = null;
    this.transaction = null;
    this.unwatch();
    this.server.sessionClosed(this);
  }
}
