// Blocking commands, such as BLPOP and XREAD BLOCK. Clients wait on their own node, and waiting is
// not replicated. When a key changes, as many clients as it can serve retry. A client that finds
// nothing keeps its place in the queue. After a push through this node, they retry before the key
// has changed (pending-pushes.ts).
//
// A pushing client gets its reply before the resulting pops. Its next reads wait for those pops, to
// match Redis, where they are part of the push.
//
// A pop attempt is a write without a timeout, because a late pop would lose the element. A blocking
// timeout or CLIENT UNBLOCK therefore waits for the attempt's result. If the client disconnects,
// its attempt is no longer sent or resent. Only an early pop is ever undone (pop-returns.ts).

import type { Rng } from '../../../base/rng.js';
import type { KeyWait } from '../../commands/key-wait.js';
import type { Command } from '../../commands/spec.js';
import { Undecided } from '../../machine/sharding/slot-guard.js';
import { ErrorReply, NULL_ARRAY, type Reply } from '../../resp/reply.js';
import { recordDenial } from '../acl/denials.js';
import type { Client } from '../client.js';
import type { GatedCommand } from '../instruments/gates.js';
import { InternalWrite } from '../internal-write.js';
import { LongWork } from '../long-work.js';
import type { Server } from '../server.js';
import { FairnessDelay } from './fairness.js';
import { PendingPushes } from './pending-pushes.js';
import { PopReturns } from './pop-returns.js';
import {
  BlockedClient,
  ReadHold,
  type WaitLink,
  type WaitQueue,
  WaitQueues,
} from './wait-queues.js';
import { WaitedKeys } from './waited-keys.js';

const KEYS_PER_TURN_MAX = 1000;
/** How long a timeout waits for an early pop that can be undone. */
const EARLY_POP_GRACE_MS = 250;
const ANY_POP: GatedCommand = { name: '', isPop: true, usesData: true };

const UNBLOCKED = new ErrorReply('UNBLOCKED client unblocked via CLIENT UNBLOCK');

export class BlockedClients {
  readonly #server: Server;
  readonly #queues: WaitQueues;
  readonly #waiters = new Map<Client, BlockedClient>();
  readonly #waited: WaitedKeys;
  readonly #pushes: PendingPushes;
  readonly #returns: PopReturns;
  readonly #fairness: FairnessDelay;
  readonly #longWork: LongWork;
  #isServeScheduled = false;

  constructor(server: Server, rng: Rng) {
    this.#server = server;
    this.#fairness = new FairnessDelay(rng);
    this.#longWork = LongWork.of(server);
    const { machine, services } = server.group;
    this.#waited = new WaitedKeys(services.subscribers);
    this.#queues = new WaitQueues(machine.keyspace, this.#waited, () => this.#changeCause);
    this.#returns = new PopReturns(server.group);
    const serve = (): void => this.serveEarly();
    this.#pushes = new PendingPushes(machine, this.#queues, this.#waited, this.#returns, serve);
    server.pushes = this.#pushes;
    server.waits = this.#queues;
    server.onWait = (client, command, args) => this.#blockClient(client, command, args);
    server.group.machine.on('remotePop', () => this.#fairness.noteContention());
    // Defer this until the current entry has been applied.
    server.group.machine.slots.onChange(() => server.clock.endOfTurn(() => this.#slotsChanged()));
    server.onClientClosed((client) => {
      const waiter = this.#waiters.get(client);
      if (waiter !== undefined) this.#remove(waiter);
    });
  }

  /** The client whose write is being applied, or the read hold of the current pop attempt. */
  get #changeCause(): WaitQueue['cause'] {
    const { writer } = this.#server;
    const waiter = writer && this.#waiters.get(writer);
    return waiter?.hold ?? writer;
  }

  /** Serves the clients whose keys have changed. Call after applying entries. */
  serve(): void {
    this.#returns.send();
    this.serveEarly();
    if (!this.#queues.hasChanged || !this.#canWrite) return;
    for (let served = 0; served < KEYS_PER_TURN_MAX; served++) {
      const queue = this.#queues.takeChanged();
      if (queue === null) return;
      this.#serveQueue(queue);
    }
    this.#serveSoon();
  }

  /** Proposes the pops that pending pushes will serve. Call before the turn's writes are sent. */
  serveEarly(): void {
    const { due } = this.#pushes;
    if (due.size === 0) return;
    // During a stall, the client may give up before its pop commits.
    if (this.#canWrite && this.#server.group.isInContact) {
      for (const queue of due) this.#serveQueueEarly(queue);
    }
    due.clear();
  }

  #serveQueueEarly(queue: WaitQueue): void {
    const { first } = queue;
    const expected = this.#pushes.expectedBy(queue);
    if (first === null || expected === null) return;
    const supply = this.#availableElements(queue, first.waiter) ?? 0;
    if (supply instanceof ErrorReply) return;
    let free = supply + expected.count - queue.attempts;
    let hold: ReadHold | null = null;
    for (let place: WaitLink | null = first; place !== null && free > 0; place = place.after) {
      const { waiter } = place;
      if (waiter.ended || (waiter.busy && !waiter.awaitsReadIndex)) continue;
      if (waiter.wait.isLossy || waiter.last !== undefined) return;
      free--;
      const { undo } = waiter.wait;
      if (undo !== undefined) waiter.earlyPop = { queue, undo };
      hold ??= new ReadHold(expected.lastPusher);
      hold.attempts += 1;
      waiter.hold = hold;
      waiter.awaitsReadIndex = false;
      this.#attempt(waiter, queue, waiter.begun ? waiter.wait.retry(queue.key) : waiter.args);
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
      if (elsewhere !== null) this.#end(waiter, elsewhere);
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
    this.#returns.retryRefused();
    const { group } = this.#server;
    const refusal = this.#waiters.size === 0 ? null : group.refusal();
    if (refusal === null || refusal.code === 'BUSY') return;
    const error = new ErrorReply(`UNBLOCKED ${refusal.text.slice(refusal.code.length + 1)}`);
    for (const waiter of [...this.#waiters.values()]) {
      waiter.hold?.release();
      this.#end(waiter, error);
    }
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
      waiter.isOverdue = true;
      this.#end(waiter, NULL_ARRAY);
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
      if (waiter.ended) continue;
      if (waiter.busy) {
        waiter.missed.add(queue);
        continue;
      }
      free--;
      if (!waiter.reads) hold ??= takeReadHold(queue);
      waiter.hold = hold;
      if (hold !== null) hold.attempts += 1;
      this.#attempt(waiter, queue, waiter.wait.retry(queue.key));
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

  #availableElements({ key }: WaitQueue, { wait, db }: BlockedClient): number | ErrorReply | null {
    const { keyspace, time } = this.#server.group.machine;
    return wait.supply(key, keyspace.database(db), time);
  }

  // One waiter, from its first attempt to its answer.

  #blockClient(client: Client, command: Command, args: readonly string[]): void {
    const waiter = new BlockedClient(client, command, args, this.#waitOf(client, command, args));
    waiter.arrivedAt = this.#server.clock.monotonic();
    this.#waiters.set(client, waiter);
    client.onUnblock = (how) => this.#end(waiter, how === 'error' ? UNBLOCKED : NULL_ARRAY);
    this.#longWork.do(this.#queues.add(waiter), () => this.#initialCheck(waiter));
  }

  #waitOf({ db }: Client, command: Command, args: readonly string[]): KeyWait {
    const { keyspace, time } = this.#server.group.machine;
    return command.waits!(args, keyspace.database(db), time)!;
  }

  #initialCheck(waiter: BlockedClient): void {
    const { client, reads } = waiter;
    const { group } = this.#server;
    const nothing = (): void => this.#keepWaiting(waiter);
    const recheck = (): void => {
      const onReadable = (): void => {
        if (waiter.ended || !waiter.awaitsReadIndex) return;
        waiter.awaitsReadIndex = false;
        waiter.wait = this.#waitOf(client, waiter.command, waiter.args);
        this.#makeFirstAttempt(waiter, nothing);
      };
      const onFailed = (error: ErrorReply): void => {
        if (waiter.awaitsReadIndex) this.#answer(waiter, error);
      };
      waiter.awaitsReadIndex = true;
      group.read({ onReadable, onFailed });
    };
    if (group.canReadNow || (reads && client.readOnlyMode)) this.#makeFirstAttempt(waiter, nothing);
    else if (reads) recheck();
    else this.#makeFirstAttempt(waiter, recheck);
  }

  /** Makes the first attempt if any key has data or the wrong type; else calls `otherwise`. */
  #makeFirstAttempt(waiter: BlockedClient, otherwise: () => void): void {
    this.#longWork.do(this.#findReadyQueue(waiter), (queue) => {
      if (waiter.ended) return;
      if (queue === null) otherwise();
      else if (this.#server.gates.find('shutdown') && !waiter.reads) this.#keepWaiting(waiter);
      else this.#attempt(waiter, queue, waiter.args);
    });
  }

  *#findReadyQueue(waiter: BlockedClient): Generator<void, WaitQueue | null> {
    for (const { queue } of waiter.places) {
      if (waiter.ended) return null;
      const supply = this.#availableElements(queue, waiter);
      if (typeof supply !== 'number' || supply >= queue.size) return queue;
      // Earlier waiters are served first.
      if (supply > 0) waiter.missed.add(queue);
      this.#pushes.recheck(queue);
      yield;
    }
    return null;
  }

  #attempt(waiter: BlockedClient, queue: WaitQueue, args: readonly string[]): void {
    const { client, command, db } = waiter;
    const { group } = this.#server;
    if (waiter.reads) {
      const reply = group.machine.read(command, args, db, group.now(), 0, client.user.permissions);
      if (isNilReply(reply)) this.#keepWaiting(waiter);
      else this.#answer(waiter, reply);
      return;
    }
    waiter.busy = true;
    queue.attempts++;
    const onEnd = (reply: Reply, applied: boolean): void => {
      const { earlyPop } = waiter;
      waiter.earlyPop = null;
      queue.attempts--;
      // Remaining elements may serve the next waiter.
      this.#queues.touch(queue);
      this.#pushes.recheck(queue);
      this.#endHold(waiter);
      if (waiter.ended) {
        if (earlyPop !== null) this.#returns.afterPop(earlyPop, reply);
        return;
      }
      if (applied) client.lastWriteIndex = group.appliedIndex;
      if (!this.#staysBlocked(waiter, queue, reply, applied)) {
        this.#answer(waiter, reply);
        return;
      }
      this.#keepWaiting(waiter);
    };
    group.write(new PopAttempt(this.#server, this.#returns, waiter, args, onEnd));
  }

  /** Releases the read hold, after any follow-up attempts have started. */
  #endHold(waiter: BlockedClient): void {
    const { hold } = waiter;
    waiter.hold = null;
    if (hold !== null) this.#server.clock.soon(() => hold.end());
  }

  #staysBlocked(waiter: BlockedClient, queue: WaitQueue, reply: Reply, applied: boolean): boolean {
    if (isNilReply(reply) || reply instanceof Undecided) return true;
    if (!waiter.begun || !(reply instanceof ErrorReply)) return false;
    if (!applied) return reply.code !== 'UNKNOWN';
    return this.#availableElements(queue, waiter) instanceof ErrorReply;
  }

  #keepWaiting(waiter: BlockedClient): void {
    waiter.busy = false;
    if (waiter.missed.size > 0) {
      for (const queue of waiter.missed) this.#queues.touch(queue);
      waiter.missed.clear();
      this.#serveSoon();
    }
    if (waiter.last !== undefined) this.#answer(waiter, waiter.last);
    else if (!waiter.begun) this.#startWaiting(waiter);
  }

  #startWaiting(waiter: BlockedClient): void {
    waiter.begun = true;
    const { timeout } = waiter.wait;
    if (timeout === 0) return;
    waiter.timer = this.#server.clock.after(timeout, () => this.#end(waiter, NULL_ARRAY));
  }

  /** Answers now, or when the attempt under way has found nothing. */
  #end(waiter: BlockedClient, reply: Reply): void {
    if (!waiter.busy) {
      this.#answer(waiter, reply);
      return;
    }
    if (waiter.earlyPop !== null && waiter.last === undefined) {
      waiter.timer?.cancel();
      waiter.timer = this.#server.clock.after(EARLY_POP_GRACE_MS, () =>
        this.#answer(waiter, reply),
      );
    }
    waiter.last = reply;
  }

  #answer(waiter: BlockedClient, reply: Reply): void {
    if (waiter.ended) return;
    this.#remove(waiter);
    if (reply instanceof ErrorReply && reply.code === 'NOPERM') this.#noteDenial(waiter);
    waiter.client.resolve(reply);
  }

  /** Logs the ACL denial here, because the state machine does not know the attempt's connection. */
  #noteDenial({ client, command, args }: BlockedClient): void {
    const { permissions } = client.user;
    const denial = permissions?.denial(command, args, client.db) ?? null;
    if (denial === null) return;
    recordDenial(this.#server, client, permissions!, command, args, denial, 'toplevel');
  }

  #remove(waiter: BlockedClient): void {
    waiter.ended = true;
    if (waiter.earlyPop !== null) this.#returns.abandon(waiter.earlyPop);
    waiter.timer?.cancel();
    this.#longWork.do(this.#queues.remove(waiter), () => {});
    this.#waiters.delete(waiter.client);
  }
}

/** A pop attempt. Its client gets notifications about the change after the reply. */
class PopAttempt extends InternalWrite {
  readonly #server: Server;
  readonly #returns: PopReturns;
  readonly #waiter: BlockedClient;

  constructor(
    server: Server,
    returns: PopReturns,
    waiter: BlockedClient,
    args: readonly string[],
    onEnd: (reply: Reply, applied: boolean) => void,
  ) {
    super(args, waiter.db, waiter.client.user.number, onEnd, true);
    this.#server = server;
    this.#returns = returns;
    this.#waiter = waiter;
  }

  get isCancelled(): boolean {
    return this.#waiter.ended || this.#waiter.isOverdue;
  }

  override beforeApply(): void {
    this.#returns.beforePop();
    if (!this.#waiter.ended) this.#server.writer = this.#waiter.client;
  }

  override onApplied(reply: Reply): void {
    this.#server.writer = null;
    super.onApplied(reply);
  }

  override onFailed(error: ErrorReply): void {
    // A cancelled attempt fails after `beforeApply` if a no-op has replaced it.
    this.#server.writer = null;
    super.onFailed(error);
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
