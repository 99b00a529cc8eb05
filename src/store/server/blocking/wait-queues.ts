// FIFO queues of this node's blocked clients by key, and the set of keys that have changed. It
// listens to the keyspace only while a client is blocked.

import type { EventName, KeyspaceListener } from '../../keyspace/events.js';
import type { Keyspace } from '../../keyspace/keyspace.js';
import type { Machine } from '../../machine/machine.js';
import { KeyQueue } from './key-queue.js';
import type { WaitedKeys } from './waited-keys.js';
import type { KeyWaiter, WaitQueue } from './waiter.js';

export class WaitQueues implements KeyspaceListener {
  readonly #machine: Machine;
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

  constructor(machine: Machine, waited: WaitedKeys, cause: () => WaitQueue['cause']) {
    const { keyspace } = machine;
    this.#machine = machine;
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
  *add(waiter: KeyWaiter): Generator<void, void> {
    for (const key of waiter.wait.keys) {
      if (waiter.state === 'ended') return;
      const queue = this.#getOrCreateQueue(waiter, key);
      // A key may be named twice.
      if (queue.last?.waiter !== waiter) waiter.places.push(queue.add(waiter));
      yield;
    }
  }

  /** Dequeues a finished waiter, yielding after each key. */
  *remove({ places }: KeyWaiter): Generator<void, void> {
    for (const place of places) {
      const { queue } = place;
      queue.remove(place);
      if (queue.size === 0) this.#deleteQueue(queue);
      yield;
    }
  }

  #getOrCreateQueue({ db, wait, reads }: KeyWaiter, key: string): WaitQueue {
    const byKey = this.#byKey[db]!;
    const first = byKey.get(key) ?? null;
    for (let queue = first; queue !== null; queue = queue.sibling) {
      if (queue.name === wait.queue) return queue;
    }
    const queue = new KeyQueue(db, key, wait.queue, first);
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

  keyChanged(db: number, key: string, event: EventName): void {
    for (let queue = this.firstOf(db, key); queue !== null; queue = queue.sibling) {
      queue.changedBy = this.#machine.writeNumber;
      if (event === 'new') queue.createdBy = queue.changedBy;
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
