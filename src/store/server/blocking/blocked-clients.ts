// Blocking commands, such as BLPOP and XREAD BLOCK. Clients wait on their own node, and waiting is
// not replicated. When a key changes, as many clients as it can serve retry. A client that finds
// nothing keeps its place in the queue. After a push through this node, they retry before the key
// has changed (pending-pushes.ts).
//
// A pop is a write without a timeout, because a late pop would lose the element. A blocking timeout
// or CLIENT UNBLOCK therefore waits for the pop's result, which also keeps the elements in order.
// If the client disconnects, its pop is no longer sent or resent. If the pop commits all the same,
// its elements return (connection/pops/unsent-pops.ts). waiter.ts lists a blocked client's states.

import { assert } from '../../../base/assert.js';
import type { Rng } from '../../base/rng.js';
import type { KeyWait } from '../../commands/key-wait.js';
import type { Command } from '../../commands/spec.js';
import { Undecided } from '../../machine/sharding/slot-guard.js';
import { ErrorReply, NULL_ARRAY, type Reply } from '../../resp/reply.js';
import { recordDenial } from '../acl/denials.js';
import type { Client } from '../client.js';
import type { GatedCommand } from '../gates.js';
import { LongWork } from '../long-work.js';
import type { Server } from '../server.js';
import { AwaitedElements } from './awaited-elements.js';
import { FairnessDelay } from './fairness.js';
import { HeldPushers } from './held-pushers.js';
import { PendingPushes } from './pending-pushes.js';
import type { PopReturns } from './pop-returns.js';
import { PopWrite } from './pop-write.js';
import { ReadHold } from './read-hold.js';
import { WaitQueues } from './wait-queues.js';
import { WaitedKeys } from './waited-keys.js';
import { KeyWaiter, type PendingPop, type WaitLink, type WaitQueue } from './waiter.js';

const KEYS_PER_TURN_MAX = 1000;
/** How long an unavailable node waits for an early pop before it unblocks the client. */
const EARLY_POP_GRACE_MS = 250;
/** Bounds the time between two checks of a wait that can end without a change of its keys. */
const DUE_CHECK_MS_MIN = 50;
const DUE_CHECK_MS_MAX = 60_000;
const ANY_POP: GatedCommand = { name: '', isPop: true, usesData: true };

const UNBLOCKED = new ErrorReply('UNBLOCKED client unblocked via CLIENT UNBLOCK');
const UNKNOWN_POP = new ErrorReply(
  'UNKNOWN outcome: this node cannot serve clients; the pop may or may not have been executed',
);

export class BlockedClients {
  readonly pushes: PendingPushes;
  readonly awaited: AwaitedElements;
  readonly #server: Server;
  readonly #queues: WaitQueues;
  readonly #waiters = new Map<Client, KeyWaiter>();
  readonly #waited: WaitedKeys;
  readonly #pushers: HeldPushers;
  readonly #fairness: FairnessDelay;
  readonly #longWork: LongWork;
  /** The queues in which a handover has made waiters miss their turn. */
  readonly #heldQueues = new Set<WaitQueue>();
  #isServeScheduled = false;

  constructor(server: Server, rng: Rng, returns: PopReturns) {
    this.#server = server;
    this.#fairness = new FairnessDelay(rng);
    this.#longWork = LongWork.of(server);
    const { machine, services } = server.group;
    this.#waited = new WaitedKeys(services.subscribers);
    this.#queues = new WaitQueues(machine, this.#waited, () => this.#changeCause);
    this.#pushers = new HeldPushers(returns);
    const serve = (): void => this.serveEarly();
    this.pushes = new PendingPushes(machine, this.#queues, this.#waited, this.#pushers, serve);
    this.awaited = new AwaitedElements(server, this.#queues, this.#waited);
    server.group.machine.on('remotePop', () => this.#fairness.noteContention());
    // Defer this until the current entry has been applied.
    server.group.machine.slots.onChange(() => server.clock.endOfTurn(() => this.#slotsChanged()));
  }

  get counts(): Server['waits'] {
    return this.#queues;
  }

  /** Call when a connection has closed. */
  forget(client: Client): void {
    const waiter = this.#waiters.get(client);
    if (waiter !== undefined) this.#abandon(waiter);
  }

  /** The client whose write is being applied, or the read hold of the current pop attempt. */
  get #changeCause(): WaitQueue['cause'] {
    const { writer } = this.#server;
    const waiter = writer && this.#waiters.get(writer);
    return waiter?.pop?.hold ?? writer;
  }

  /** Serves the clients whose keys have changed. Call after applying entries. */
  serve(): void {
    this.serveEarly();
    if (this.#heldQueues.size > 0) this.#retryHeldQueues();
    if (!this.#queues.hasChanged || !this.#canWrite) return;
    for (let served = 0; served < KEYS_PER_TURN_MAX; served++) {
      const queue = this.#queues.takeChanged();
      if (queue === null) return;
      this.#serveQueue(queue);
    }
    this.#serveSoon();
  }

  #retryHeldQueues(): void {
    for (const queue of this.#heldQueues) this.#queues.touch(queue);
    this.#heldQueues.clear();
  }

  /** Proposes the pops that pending pushes will serve. Call before the turn's writes are sent. */
  serveEarly(): void {
    const { due } = this.pushes;
    if (due.size === 0) return;
    // During a stall, the client may give up before its pop commits.
    if (this.#canWrite && this.#server.group.isInContact) {
      for (const queue of due) this.#serveQueueEarly(queue);
    }
    due.clear();
  }

  #serveQueueEarly(queue: WaitQueue): void {
    const { first } = queue;
    const expected = this.pushes.expectedBy(queue);
    if (first === null || expected === null) return;
    const supply = this.#availableElements(queue, first.waiter) ?? 0;
    if (supply instanceof ErrorReply) return;
    let free = supply + expected.count - queue.attempts;
    let hold: ReadHold | null = null;
    for (let place: WaitLink | null = first; place !== null && free > 0; place = place.after) {
      const { waiter } = place;
      // A pop is linearizable, so it can take the place of a read index.
      if (waiter.state !== 'waiting' && waiter.state !== 'confirming') continue;
      if (waiter.wait.isLossy || waiter.deferred !== null || waiter.client.isHeld) return;
      free--;
      hold ??= new ReadHold(expected.lastPusher);
      this.#pop(waiter, { queue, hold, isUndoable: waiter.wait.isReturnable === true });
    }
  }

  /**
   * Redirects clients whose slot has migrated. The others retry, because pops were blocked during
   * the handover.
   */
  #slotsChanged(): void {
    const { slots } = this.#server.group.machine;
    if (slots.isUndecided || this.#waiters.size === 0) return;
    for (const waiter of [...this.#waiters.values()]) {
      const elsewhere = slots.guard.refusal(waiter.command, waiter.args, false);
      if (elsewhere !== null) this.#interrupt(waiter, elsewhere);
      else for (const { queue } of waiter.places) this.#queues.touch(queue);
    }
    this.serve();
  }

  #serveSoon(): void {
    if (this.#isServeScheduled) return;
    this.#isServeScheduled = true;
    this.#server.clock.endOfTurn(() => {
      this.#isServeScheduled = false;
      this.serve();
    });
  }

  /** Unblocks clients with an error if this node cannot serve them. Call about twice per second. */
  tick(): void {
    this.#waited.tick();
    const { group } = this.#server;
    const refusal = this.#waiters.size === 0 ? null : group.refusal();
    if (refusal === null || refusal.code === 'BUSY') return;
    const error = new ErrorReply(`UNBLOCKED ${refusal.text.slice(refusal.code.length + 1)}`);
    for (const waiter of [...this.#waiters.values()]) {
      const { pop } = waiter;
      pop?.hold?.release();
      this.#interrupt(waiter, error);
      if (pop?.isUndoable) this.#unblockAfterGrace(waiter, error);
    }
  }

  /** Answers a blocked client without waiting for its pop, whose outcome is then unknown. */
  unblockNow(client: Client, error: ErrorReply): void {
    const waiter = this.#waiters.get(client);
    if (waiter === undefined) return;
    const { pop } = waiter;
    pop?.hold?.release();
    this.#abandon(waiter);
    client.resolve(pop === null || pop.isUndoable ? error : UNKNOWN_POP);
  }

  #unblockAfterGrace(waiter: KeyWaiter, error: ErrorReply): void {
    this.#server.clock.after(EARLY_POP_GRACE_MS, () => {
      if (waiter.state === 'ended') return;
      this.#abandon(waiter);
      waiter.client.resolve(error);
    });
  }

  /**
   * Call when this node returns from an absence. A client whose timeout has passed may have closed
   * its connection, although that has not arrived here yet.
   */
  cancelOverdue(): void {
    const now = this.#server.clock.monotonic();
    for (const waiter of [...this.#waiters.values()]) {
      const { timeout } = waiter.wait;
      if (timeout === 0 || now < waiter.arrivedAt + timeout) continue;
      this.#interrupt(waiter, NULL_ARRAY, { cancelsPop: true });
    }
  }

  /** False while writes are refused or paused. */
  get #canWrite(): boolean {
    const { group, gates } = this.#server;
    return group.refusal() === null && gates.holding(ANY_POP, true) === null;
  }

  /** Starts attempts for as many waiters as the key can serve, in FIFO order. */
  #serveQueue(queue: WaitQueue): void {
    const { first } = queue;
    if (first === null || queue.turn === 'later') return;
    const supply = this.#availableElements(queue, first.waiter);
    let free = typeof supply === 'number' ? supply - queue.attempts : 0;
    if (queue.turn === 'now') queue.turn = 'open';
    else if (free > 0 && !first.waiter.reads && this.#delayForFairness(queue)) return;
    let hold: ReadHold | null = null;
    for (let place: WaitLink | null = first; place !== null && free > 0; place = place.after) {
      const { waiter } = place;
      if (waiter.state !== 'waiting') {
        waiter.missed.add(queue);
        continue;
      }
      if (waiter.client.isHeld) {
        this.#heldQueues.add(queue);
        continue;
      }
      free--;
      if (waiter.reads) {
        this.#read(waiter, queue);
      } else {
        hold ??= takeReadHold(queue);
        this.#pop(waiter, { queue, hold });
      }
    }
  }

  /** May delay the queue so that other nodes get a chance. Returns true if it did. */
  #delayForFairness(queue: WaitQueue): boolean {
    const ms = this.#fairness.delay();
    if (ms === 0) return false;
    queue.turn = 'later';
    this.#server.clock.after(ms, () => {
      queue.turn = 'now';
      this.#queues.touch(queue);
      this.serve();
    });
    return true;
  }

  #availableElements({ key }: WaitQueue, { wait, db }: KeyWaiter): number | ErrorReply | null {
    const { keyspace, time } = this.#server.group.machine;
    return wait.supply(key, keyspace.database(db), time);
  }

  // One waiter, from its first attempt to its answer.

  /** Handles a blocking command, and answers it with `Client.resolve`. */
  block(client: Client, command: Command, args: readonly string[]): void {
    const wait = this.#waitOf(client, command, args);
    const waiter = new KeyWaiter(client, command, args, wait, this.#server.clock.monotonic());
    this.#waiters.set(client, waiter);
    client.allowUnblock((how) => this.#interrupt(waiter, how === 'error' ? UNBLOCKED : NULL_ARRAY));
    this.#longWork.do(this.#queues.add(waiter), () => this.#initialCheck(waiter));
  }

  #waitOf({ db }: Client, command: Command, args: readonly string[]): KeyWait {
    const { keyspace, time } = this.#server.group.machine;
    return command.waits!(args, keyspace.database(db), time)!;
  }

  #initialCheck(waiter: KeyWaiter): void {
    if (waiter.state === 'ended') return;
    const { client, reads } = waiter;
    if (this.#server.group.canReadNow || (reads && client.readMode.isLocal)) {
      this.#makeFirstAttempt(waiter, () => this.#keepWaiting(waiter));
    } else if (reads) {
      this.#checkAfterReadIndex(waiter);
    } else {
      this.#makeFirstAttempt(waiter, () => this.#checkAfterReadIndex(waiter));
    }
  }

  #checkAfterReadIndex(waiter: KeyWaiter): void {
    waiter.awaitReadIndex();
    this.#server.group.read({
      onReadable: () => {
        if (waiter.state !== 'confirming') return;
        waiter.checkAgain(this.#waitOf(waiter.client, waiter.command, waiter.args));
        this.#makeFirstAttempt(waiter, () => this.#keepWaiting(waiter));
      },
      onFailed: (error) => {
        if (waiter.state === 'confirming') this.#answer(waiter, error);
      },
    });
  }

  /** Makes the first attempt if any key has data or the wrong type; else calls `otherwise`. */
  #makeFirstAttempt(waiter: KeyWaiter, otherwise: () => void): void {
    this.#longWork.do(this.#findReadyQueue(waiter), (queue) => {
      if (waiter.state === 'ended') return;
      if (queue === null) otherwise();
      else if (waiter.reads) this.#read(waiter, queue);
      else if (this.#server.gates.find('shutdown')) this.#keepWaiting(waiter);
      else this.#pop(waiter, { queue, hold: null });
    });
  }

  *#findReadyQueue(waiter: KeyWaiter): Generator<void, WaitQueue | null> {
    for (const { queue } of waiter.places) {
      if (waiter.state === 'ended') return null;
      const supply = this.#availableElements(queue, waiter);
      if (typeof supply !== 'number' || supply >= queue.size) return queue;
      // Earlier waiters are served first.
      if (supply > 0) waiter.missed.add(queue);
      this.pushes.recheck(queue);
      yield;
    }
    return null;
  }

  /**
   * The first attempt runs the whole command. Redis repeats it right after the write that has
   * filled a key, so a later attempt names the keys that had data by then.
   */
  #attemptArguments(waiter: KeyWaiter, filled: WaitQueue): readonly string[] {
    if (!waiter.hasWaited) return waiter.args;
    const ready: string[] = [];
    for (const { queue } of waiter.places) {
      const hadData =
        queue === filled ||
        (queue.createdBy <= filled.changedBy && this.#availableElements(queue, waiter) !== 0);
      if (hadData) ready.push(queue.key);
    }
    return waiter.wait.retry(ready);
  }

  #read(waiter: KeyWaiter, queue: WaitQueue): void {
    const { client, command, db } = waiter;
    const { group } = this.#server;
    const args = this.#attemptArguments(waiter, queue);
    const reply = group.machine.read(command, args, db, group.now(), 0, client.user.permissions);
    if (isNilReply(reply)) this.#keepWaiting(waiter);
    else this.#answer(waiter, reply);
  }

  #pop(waiter: KeyWaiter, pop: PendingPop): void {
    waiter.startPop(pop);
    pop.queue.attempts++;
    pop.hold?.popStarted();
    // An early pop directly follows its push in the log, so it can look at all keys.
    const args = pop.isUndoable ? waiter.args : this.#attemptArguments(waiter, pop.queue);
    const onEnd = (reply: Reply, applied: boolean): void =>
      this.#popEnded(waiter, pop, reply, applied);
    this.#server.group.write(new PopWrite(this.#server, waiter, args, onEnd));
  }

  #popEnded(waiter: KeyWaiter, pop: PendingPop, reply: Reply, applied: boolean): void {
    const { queue, hold } = pop;
    queue.attempts--;
    // Remaining elements may serve the next waiter.
    this.#queues.touch(queue);
    this.pushes.recheck(queue);
    // Follow-up pops must be able to extend the hold first.
    if (hold !== null) this.#server.clock.soon(() => hold.popEnded());
    if (waiter.state === 'ended') {
      this.#pushers.afterPop(pop, reply);
      return;
    }
    assert(waiter.pop === pop, 'a result belongs to the pending pop');
    if (applied) waiter.client.activity.noteWrite(this.#server.group.appliedIndex);
    if (this.#staysBlocked(waiter, queue, reply, applied)) this.#keepWaiting(waiter);
    else this.#answer(waiter, reply);
  }

  #staysBlocked(waiter: KeyWaiter, queue: WaitQueue, reply: Reply, applied: boolean): boolean {
    if (isNilReply(reply) || reply instanceof Undecided) return true;
    if (!waiter.hasWaited || !(reply instanceof ErrorReply)) return false;
    if (!applied) return reply.code !== 'UNKNOWN';
    return this.#availableElements(queue, waiter) instanceof ErrorReply;
  }

  #keepWaiting(waiter: KeyWaiter): void {
    if (waiter.missed.size > 0) {
      for (const queue of waiter.missed) this.#queues.touch(queue);
      waiter.missed.clear();
      this.#serveSoon();
    }
    if (waiter.deferred !== null) this.#answer(waiter, waiter.deferred.reply);
    else waiter.keepWaiting(this.#server.clock, () => this.#interrupt(waiter, NULL_ARRAY));
    if (waiter.state === 'waiting' && waiter.wait.dueAt) this.#retryWhenDue(waiter, false);
  }

  /** Makes an attempt once time alone lets it succeed, as for XREADGROUP with CLAIM. */
  #retryWhenDue(waiter: KeyWaiter, mayRetryNow: boolean): void {
    const { clock, group } = this.#server;
    const db = group.machine.keyspace.database(waiter.db);
    const now = group.now();
    let ms = DUE_CHECK_MS_MAX;
    for (const { queue } of waiter.places) {
      ms = Math.min(ms, waiter.wait.dueAt!(queue.key, db, now) - now);
      if (ms >= 0 || !mayRetryNow || !this.#canWrite || waiter.client.isHeld) continue;
      this.#pop(waiter, { queue, hold: null });
      return;
    }
    waiter.dueTimer?.cancel();
    waiter.dueTimer = clock.after(Math.max(ms + 1, DUE_CHECK_MS_MIN), () => {
      if (waiter.state === 'waiting') this.#retryWhenDue(waiter, true);
    });
  }

  /** Answers now, or when the check or pop under way has found nothing. */
  #interrupt(waiter: KeyWaiter, reply: Reply, { cancelsPop } = { cancelsPop: false }): void {
    if (waiter.state === 'waiting') this.#answer(waiter, reply);
    else if (waiter.state !== 'ended') waiter.defer({ reply, cancelsPop });
  }

  #answer(waiter: KeyWaiter, reply: Reply): void {
    this.#remove(waiter);
    if (reply instanceof ErrorReply && reply.code === 'NOPERM') this.#noteDenial(waiter);
    waiter.client.resolve(reply);
  }

  /** Logs the ACL denial here, because the state machine does not know the attempt's connection. */
  #noteDenial({ client, command, args }: KeyWaiter): void {
    const { permissions } = client.user;
    const denial = permissions?.denial(command, args, client.db) ?? null;
    if (denial === null) return;
    recordDenial(this.#server, client, permissions!, command, args, denial, 'toplevel');
  }

  /** Ends a waiter without the result of its pop. */
  #abandon(waiter: KeyWaiter): void {
    if (waiter.pop !== null) this.#pushers.abandon(waiter.pop);
    this.#remove(waiter);
  }

  #remove(waiter: KeyWaiter): void {
    waiter.end();
    this.#longWork.do(this.#queues.remove(waiter), () => {});
    this.#waiters.delete(waiter.client);
  }
}

/** Returns the read hold for the client that changed the key, or null if none is needed. */
function takeReadHold(queue: WaitQueue): ReadHold | null {
  const { cause } = queue;
  queue.cause = null;
  if (!(cause instanceof ReadHold)) return cause && new ReadHold(cause);
  return cause.tryExtend() ? cause : null;
}

function isNilReply(reply: Reply): boolean {
  return reply === null || reply === NULL_ARRAY;
}
