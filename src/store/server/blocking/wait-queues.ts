// FIFO queues of this node's blocked clients by key, and the set of keys that have changed. It
// listens to the keyspace only while a client is blocked.

import type { Timer } from '../../../platform/clock.js';
import type { KeyWait } from '../../commands/key-wait.js';
import type { Command } from '../../commands/spec.js';
import type { KeyspaceListener } from '../../keyspace/events.js';
import type { Keyspace } from '../../keyspace/keyspace.js';
import type { Reply } from '../../resp/reply.js';
import type { Client } from '../client.js';
import type { WaitedKeys } from './waited-keys.js';

/** Delays a pushing client's reads until the resulting pop attempts have finished. */
export class ReadHold {
  readonly release: () => void;
  /** Attempts under way. */
  attempts = 0;
  /** Limits how far the hold follows a chain of attempts, because BLMOVEs can form a cycle. */
  #extensionsLeft = 8;

  constructor(client: Client) {
    this.release = client.holdReads();
  }

  tryExtend(): boolean {
    return this.#extensionsLeft-- > 0;
  }

  /** An attempt has ended. */
  end(): void {
    this.attempts -= 1;
    if (this.attempts === 0) this.release();
  }
}

/** An attempt that follows a pending push, and can be undone. */
export interface EarlyPop {
  readonly queue: WaitQueue;
  readonly undo: NonNullable<KeyWait['undo']>;
}

/** A pending blocking command. */
export class BlockedClient {
  readonly client: Client;
  readonly command: Command;
  readonly args: readonly string[];
  readonly db: number;
  /** True if attempts are local reads (XREAD) instead of writes. */
  readonly reads: boolean;
  wait: KeyWait;
  /** True once the first attempt has found nothing, which starts the timeout. */
  begun = false;
  /** True during the initial check and during each attempt. */
  busy = true;
  /** True while the initial check waits for a read index. An early pop can take its place. */
  awaitsReadIndex = false;
  earlyPop: EarlyPop | null = null;
  /** True once the client has been answered or has disconnected. */
  ended = false;
  /** A timeout or unblock reply, deferred until the current attempt finds nothing. */
  last: Reply | undefined = undefined;
  timer: Timer | null = null;
  /** When the command arrived, in monotonic ms. */
  arrivedAt = 0;
  /** True if the timeout passed while this node was absent, so the client may be gone. */
  isOverdue = false;
  /** The read hold on the client whose write triggered the current attempt, if known. */
  hold: ReadHold | null = null;
  readonly places: WaitLink[] = [];
  /** Queues to recheck, because they had data while this waiter was busy or not yet first. */
  readonly missed = new Set<WaitQueue>();

  constructor(client: Client, command: Command, args: readonly string[], wait: KeyWait) {
    this.client = client;
    this.command = command;
    this.args = args;
    this.db = client.db;
    this.reads = command.flags.includes('readonly');
    this.wait = wait;
  }
}

/** A node of a wait queue's linked list. */
export class WaitLink {
  readonly waiter: BlockedClient;
  readonly queue: WaitQueue;
  before: WaitLink | null;
  after: WaitLink | null = null;

  constructor(waiter: BlockedClient, queue: WaitQueue) {
    this.waiter = waiter;
    this.queue = queue;
    this.before = queue.last;
  }
}

/** The clients that wait for the same condition on one key. */
export class WaitQueue {
  readonly db: number;
  readonly key: string;
  /** Distinguishes the queues of one key, for example by consumer group. */
  readonly name: string;
  /** True if its clients take elements, and so compete with those of other nodes. */
  pops = false;
  /** The next queue of the same key. */
  sibling: WaitQueue | null;
  first: WaitLink | null = null;
  last: WaitLink | null = null;
  size = 0;
  /** Attempts under way that are made because of this key. */
  attempts = 0;
  /** Fairness delay: `later` while other nodes go first, and `now` once the delay has ended. */
  turn: 'open' | 'later' | 'now' = 'open';
  /** The client or pop attempt that last changed the key, if known. */
  cause: Client | ReadHold | null = null;

  constructor(db: number, key: string, name: string, sibling: WaitQueue | null) {
    this.db = db;
    this.key = key;
    this.name = name;
    this.sibling = sibling;
  }

  add(waiter: BlockedClient): WaitLink {
    const place = new WaitLink(waiter, this);
    if (this.last === null) this.first = place;
    else this.last.after = place;
    this.last = place;
    this.size++;
    return place;
  }

  /** The removed link keeps its `after` pointer, so that iteration can continue. */
  remove({ before, after }: WaitLink): void {
    if (before === null) this.first = after;
    else before.after = after;
    if (after === null) this.last = before;
    else after.before = before;
    this.size--;
  }
}

export class WaitQueues implements KeyspaceListener {
  readonly #keyspace: Keyspace;
  readonly #waited: WaitedKeys;
  /** Returns the cause of the change that is being applied. */
  readonly #currentCause: () => WaitQueue['cause'];
  /** For each database: the first queue of each key. */
  readonly #byKey: Map<string, WaitQueue>[];
  #queueCount = 0;
  /** Number of keys with blocked XREADGROUP clients, which a deletion unblocks. */
  groupKeys = 0;
  /** Queues to recheck, and an iterator over them. */
  readonly #changed = new Set<WaitQueue>();
  #changedCursor = this.#changed.values();
  /** The queues still to be rechecked after a database was flushed or swapped. */
  readonly #databaseScans = new Map<number, Iterator<WaitQueue>>();

  constructor(keyspace: Keyspace, waited: WaitedKeys, cause: () => WaitQueue['cause']) {
    this.#waited = waited;
    this.#keyspace = keyspace;
    this.#currentCause = cause;
    this.#byKey = keyspace.databases.map(() => new Map());
  }

  /** Number of keys with blocked clients. */
  get keys(): number {
    return this.#byKey.reduce((sum, { size }) => sum + size, 0);
  }

  firstOf(db: number, key: string): WaitQueue | null {
    return this.#byKey[db]!.get(key) ?? null;
  }

  /** Enqueues the waiter, yielding after each key. */
  *add(waiter: BlockedClient): Generator<void, void> {
    for (const key of waiter.wait.keys) {
      if (waiter.ended) return;
      const queue = this.#getOrCreateQueue(waiter, key);
      // A key may be named twice.
      if (queue.last?.waiter !== waiter) waiter.places.push(queue.add(waiter));
      yield;
    }
  }

  /** Dequeues a finished waiter, yielding after each key. */
  *remove({ places }: BlockedClient): Generator<void, void> {
    for (const place of places) {
      const { queue } = place;
      queue.remove(place);
      if (queue.size === 0) this.#deleteQueue(queue);
      yield;
    }
  }

  #getOrCreateQueue({ db, wait, reads }: BlockedClient, key: string): WaitQueue {
    const byKey = this.#byKey[db]!;
    const first = byKey.get(key) ?? null;
    for (let queue = first; queue !== null; queue = queue.sibling) {
      if (queue.name === wait.queue) return queue;
    }
    const queue = new WaitQueue(db, key, wait.queue, first);
    if (isConsumerGroup(queue) && !hasGroup(first)) this.groupKeys++;
    byKey.set(key, queue);
    queue.pops = !reads;
    if (queue.pops) this.#waited.add(db, key);
    if (this.#queueCount++ === 0) this.#keyspace.addListener(this);
    return queue;
  }

  #deleteQueue(queue: WaitQueue): void {
    const { db, key, sibling } = queue;
    this.#changed.delete(queue);
    if (queue.pops) this.#waited.remove(db, key);
    const byKey = this.#byKey[db]!;
    let before = byKey.get(key)!;
    if (before === queue) {
      if (sibling === null) byKey.delete(key);
      else byKey.set(key, sibling);
    } else {
      while (before.sibling !== queue) before = before.sibling!;
      before.sibling = sibling;
    }
    if (isConsumerGroup(queue) && !hasGroup(byKey.get(key) ?? null)) this.groupKeys--;
    if (--this.#queueCount === 0) this.#keyspace.removeListener(this);
  }

  get hasChanged(): boolean {
    return this.#changed.size > 0 || this.#databaseScans.size > 0;
  }

  /**
   * The next queue whose key has changed, in the order of the changes, or null. Changes of whole
   * databases are last: there may be a million queues.
   */
  takeChanged(): WaitQueue | null {
    if (this.#changed.size > 0) {
      let next = this.#changedCursor.next();
      if (next.done === true) {
        this.#changedCursor = this.#changed.values();
        next = this.#changedCursor.next();
      }
      this.#changed.delete(next.value!);
      return next.value!;
    }
    for (const [db, left] of this.#databaseScans) {
      const next = left.next();
      if (next.done !== true) return next.value;
      this.#databaseScans.delete(db);
    }
    return null;
  }

  /** Marks the queue for a recheck. */
  touch(queue: WaitQueue): void {
    this.#changed.add(queue);
  }

  keyChanged(db: number, key: string): void {
    for (let queue = this.firstOf(db, key); queue !== null; queue = queue.sibling) {
      queue.cause = this.#currentCause();
      this.#changed.add(queue);
    }
  }

  databaseChanged(db: number): void {
    this.#databaseScans.set(db, this.#queuesInDatabase(db));
  }

  *#queuesInDatabase(db: number): Generator<WaitQueue, void> {
    for (const first of this.#byKey[db]!.values()) {
      for (let queue: WaitQueue | null = first; queue !== null; queue = queue.sibling) yield queue;
    }
  }
}

function isConsumerGroup({ name }: WaitQueue): boolean {
  return name.startsWith('group ');
}

/** True if `first` or one of its siblings belongs to a consumer group. */
function hasGroup(first: WaitQueue | null): boolean {
  for (let queue = first; queue !== null; queue = queue.sibling)
    if (isConsumerGroup(queue)) return true;
  return false;
}
