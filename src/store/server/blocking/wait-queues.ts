// Which blocked clients of this node wait for which keys, in the order in which they came, and
// which of these keys have changed. Listens to the keyspace while somebody waits.

import type { Timer } from '../../../platform/clock.js';
import type { KeyWait } from '../../commands/key-wait.js';
import type { Command } from '../../commands/spec.js';
import type { KeyspaceListener } from '../../keyspace/events.js';
import type { Keyspace } from '../../keyspace/keyspace.js';
import type { Reply } from '../../resp/reply.js';
import type { Client } from '../client.js';

/** Keeps a client that has pushed from reading until the attempts that follow are over. */
export class ReadHold {
  readonly release: () => void;
  /** Attempts under way. */
  attempts = 0;
  /** So many more keys that these change may lead to further ones: a chain may have no end. */
  #left = 8;

  constructor(client: Client) {
    this.release = client.holdReads();
  }

  goesOn(): boolean {
    return this.#left-- > 0;
  }

  /** An attempt has ended. */
  end(): void {
    this.attempts -= 1;
    if (this.attempts === 0) this.release();
  }
}

/** A command that waits until a key has something for it. */
export class BlockedClient {
  readonly client: Client;
  readonly command: Command;
  readonly args: readonly string[];
  readonly db: number;
  /** An attempt is a read of this node's data, not a write. */
  readonly reads: boolean;
  wait: KeyWait;
  /** Its first attempt has found nothing: the timeout runs. */
  begun = false;
  /** An attempt is under way, or the look before the first one. */
  busy = true;
  /** Answered, or its client has gone. */
  ended = false;
  /** The reply if the attempt under way finds nothing: the time is over. */
  last: Reply | undefined = undefined;
  timer: Timer | null = null;
  /** That of the client whose write has led to the attempt under way; null if unknown. */
  hold: ReadHold | null = null;
  readonly places: WaitLink[] = [];
  /** They could have served it while it was busy, or before others who came first. */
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

/** The place of a waiter in a queue. There may be a million of them. */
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

/** Those who wait for the same thing of one key. */
export class WaitQueue {
  readonly db: number;
  readonly key: string;
  /** See KeyWait.queue. */
  readonly name: string;
  /** The next queue of the same key. */
  sibling: WaitQueue | null;
  first: WaitLink | null = null;
  last: WaitLink | null = null;
  size = 0;
  /** Attempts under way that are made because of this key. */
  attempts = 0;
  /** Whose attempts are next: `later`: other nodes go first for a moment; `now`: it is over. */
  turn: 'open' | 'later' | 'now' = 'open';
  /** Whose write, or whose attempt, has changed the key; null if unknown. */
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

  /** The place still leads to those behind it. */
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
  /** What `cause` of a queue is to be. */
  readonly #cause: () => WaitQueue['cause'];
  /** For each database: the first queue of each key. */
  readonly #byKey: Map<string, WaitQueue>[];
  #size = 0;
  /** Keys for which groups of streams wait: their deletion ends the wait. */
  groupKeys = 0;
  /** Queues to look at, and how far that has come. */
  readonly #changed = new Set<WaitQueue>();
  #order = this.#changed.values();
  /** Databases that have changed as a whole: their queues that are still to be looked at. */
  readonly #databases = new Map<number, Iterator<WaitQueue>>();

  constructor(keyspace: Keyspace, cause: () => WaitQueue['cause']) {
    this.#keyspace = keyspace;
    this.#cause = cause;
    this.#byKey = keyspace.databases.map(() => new Map());
  }

  /** Keys for which somebody waits. */
  get keys(): number {
    return this.#byKey.reduce((sum, { size }) => sum + size, 0);
  }

  /** A step for each key. */
  *add(waiter: BlockedClient): Generator<void, void> {
    for (const key of waiter.wait.keys) {
      if (waiter.ended) return;
      const queue = this.#queueOf(waiter, key);
      // A key may be named twice.
      if (queue.last?.waiter !== waiter) waiter.places.push(queue.add(waiter));
      yield;
    }
  }

  /** A step for each key. The waiter has ended. */
  *remove({ places }: BlockedClient): Generator<void, void> {
    for (const place of places) {
      const { queue } = place;
      queue.remove(place);
      if (queue.size === 0) this.#drop(queue);
      yield;
    }
  }

  #queueOf({ db, wait }: BlockedClient, key: string): WaitQueue {
    const byKey = this.#byKey[db]!;
    const first = byKey.get(key) ?? null;
    for (let queue = first; queue !== null; queue = queue.sibling) {
      if (queue.name === wait.queue) return queue;
    }
    const queue = new WaitQueue(db, key, wait.queue, first);
    if (isOfGroup(queue) && !hasGroup(first)) this.groupKeys++;
    byKey.set(key, queue);
    if (this.#size++ === 0) this.#keyspace.addListener(this);
    return queue;
  }

  #drop(queue: WaitQueue): void {
    const { db, key, sibling } = queue;
    this.#changed.delete(queue);
    const byKey = this.#byKey[db]!;
    let before = byKey.get(key)!;
    if (before === queue) {
      if (sibling === null) byKey.delete(key);
      else byKey.set(key, sibling);
    } else {
      while (before.sibling !== queue) before = before.sibling!;
      before.sibling = sibling;
    }
    if (isOfGroup(queue) && !hasGroup(byKey.get(key) ?? null)) this.groupKeys--;
    if (--this.#size === 0) this.#keyspace.removeListener(this);
  }

  get hasChanged(): boolean {
    return this.#changed.size > 0 || this.#databases.size > 0;
  }

  /**
   * The next queue whose key has changed, in the order of the changes, or null. Changes of whole
   * databases are last: there may be a million queues.
   */
  takeChanged(): WaitQueue | null {
    if (this.#changed.size > 0) {
      let next = this.#order.next();
      if (next.done === true) {
        this.#order = this.#changed.values();
        next = this.#order.next();
      }
      this.#changed.delete(next.value!);
      return next.value!;
    }
    for (const [db, left] of this.#databases) {
      const next = left.next();
      if (next.done !== true) return next.value;
      this.#databases.delete(db);
    }
    return null;
  }

  /** It is to be looked at again. */
  touch(queue: WaitQueue): void {
    this.#changed.add(queue);
  }

  keyChanged(db: number, key: string): void {
    const first = this.#byKey[db]!.get(key) ?? null;
    for (let queue = first; queue !== null; queue = queue.sibling) {
      queue.cause = this.#cause();
      this.#changed.add(queue);
    }
  }

  databaseChanged(db: number): void {
    this.#databases.set(db, this.#allOf(db));
  }

  *#allOf(db: number): Generator<WaitQueue, void> {
    for (const first of this.#byKey[db]!.values()) {
      for (let queue: WaitQueue | null = first; queue !== null; queue = queue.sibling) yield queue;
    }
  }
}

function isOfGroup({ name }: WaitQueue): boolean {
  return name.startsWith('group ');
}

/** `first`: the first queue of a key. */
function hasGroup(first: WaitQueue | null): boolean {
  for (let queue = first; queue !== null; queue = queue.sibling) if (isOfGroup(queue)) return true;
  return false;
}
