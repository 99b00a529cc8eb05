// Follows the keys whose popped elements may still return. Such elements belong to their key, even
// if the pop has emptied it: whatever deletes or overwrites the key drops them too.

import type { Database } from '../../keyspace/database.js';
import type { EventName, KeptPopsObserver } from '../../keyspace/events.js';
import type { Keyspace } from '../../keyspace/keyspace.js';

const DROPPING_EVENTS: ReadonlySet<EventName> = new Set([
  'del',
  'expired',
  'evicted',
  'left',
  'arrived',
  'set',
  'restore',
  'rename_to',
  'copy_to',
  'sortstore',
]);
/** An insertion may create the key again, without an expiry. */
const LIST_EXPIRY_EVENTS: ReadonlySet<EventName> = new Set(['expire', 'persist', 'lpush', 'rpush']);
const SET_EXPIRY_EVENTS: ReadonlySet<EventName> = new Set(['sadd', 'zadd', 'zincr']);

interface FollowedDatabase {
  /** SWAPDB changes it. */
  index: number;
  readonly keys: Map<string, PoppedKey>;
}

export interface PoppedKey {
  readonly database: FollowedDatabase;
  readonly key: string;
  /** The key's expiry, which outlives an emptied key; 0 for none. */
  expireAt: number;
  /** True once the key was deleted or overwritten, or has expired. */
  isDropped: boolean;
  references: number;
}

export class PoppedKeys {
  /** The number of followed keys. */
  size = 0;
  /** False for the replicated pops below UNSENT_POPS_LEVEL, which are all from lists. */
  followsSets = true;
  readonly #events: PoppedKeyEvents;
  readonly #databases: FollowedDatabase[];
  readonly #onDrop: (popped: PoppedKey) => void;
  /** The key that was retained last, while it is followed. Pipelines often pop from one key. */
  #last: PoppedKey | undefined;

  constructor(events: PoppedKeyEvents, onDrop: (popped: PoppedKey) => void = () => {}) {
    this.#events = events;
    this.#onDrop = onDrop;
    this.#databases = events.keyspace.databases.map(({ index }) => ({ index, keys: new Map() }));
    events.subscribe(this);
  }

  /** Follows a key until `release`. Call before an emptied key is deleted with its expiry. */
  retain(db: Database, key: string): PoppedKey {
    let popped = this.#find(db.index, key);
    if (popped === undefined) {
      const database = this.#databases[db.index]!;
      const expireAt = db.expireAt(key);
      popped = { database, key, expireAt, isDropped: false, references: 0 };
      database.keys.set(key, popped);
      if (this.size++ === 0) this.#events.update();
    }
    popped.references++;
    this.#last = popped;
    return popped;
  }

  release(popped: PoppedKey): void {
    if (--popped.references === 0 && !popped.isDropped) this.#forget(popped);
  }

  hasExpired({ expireAt }: PoppedKey): boolean {
    return expireAt !== 0 && expireAt <= this.#events.now();
  }

  keyChanged(db: number, key: string, event: EventName): void {
    const popped = this.#find(db, key);
    if (popped === undefined) return;
    // Each pop reports its own event here, and should not pay for the lookups below.
    if (popped.expireAt === 0 && (event === 'lpop' || event === 'rpop')) return;
    if (DROPPING_EVENTS.has(event) || this.hasExpired(popped)) this.dropKey(db, key);
    else if (this.#mayChangeExpiry(event)) {
      popped.expireAt = this.#events.keyspace.database(db).expireAt(key);
    }
  }

  #mayChangeExpiry(event: EventName): boolean {
    return LIST_EXPIRY_EVENTS.has(event) || (this.followsSets && SET_EXPIRY_EVENTS.has(event));
  }

  dropKey(db: number, key: string): void {
    const popped = this.#find(db, key);
    if (popped === undefined) return;
    popped.isDropped = true;
    this.#forget(popped);
    this.#onDrop(popped);
  }

  dropDatabase(db: number): void {
    for (const key of this.#databases[db]!.keys.keys()) this.dropKey(db, key);
  }

  swapDatabases(a: number, b: number): void {
    const databases = this.#databases;
    [databases[a], databases[b]] = [databases[b]!, databases[a]!];
    databases[a].index = a;
    databases[b].index = b;
  }

  #find(db: number, key: string): PoppedKey | undefined {
    const last = this.#last;
    if (last !== undefined && last.key === key && last.database.index === db) return last;
    return this.#databases[db]!.keys.get(key);
  }

  #forget({ database, key }: PoppedKey): void {
    this.#last = undefined;
    database.keys.delete(key);
    if (--this.size === 0) this.#events.update();
  }
}

/**
 * Passes the keyspace's changes on while any key is followed. Replicated and local pops follow
 * their keys separately, so that nothing local reaches the replicated state.
 */
export class PoppedKeyEvents implements KeptPopsObserver {
  readonly keyspace: Keyspace;
  /** Returns the replicated time. */
  readonly now: () => number;
  readonly #subscribers: PoppedKeys[] = [];

  constructor(keyspace: Keyspace, now: () => number) {
    this.keyspace = keyspace;
    this.now = now;
  }

  subscribe(keys: PoppedKeys): void {
    this.#subscribers.push(keys);
  }

  update(): void {
    this.keyspace.keptPops = this.#subscribers.some(({ size }) => size > 0) ? this : null;
  }

  keyChanged(db: number, key: string, event: EventName): void {
    for (const keys of this.#subscribers) if (keys.size > 0) keys.keyChanged(db, key, event);
  }

  dropKey(db: number, key: string): void {
    for (const keys of this.#subscribers) keys.dropKey(db, key);
  }

  dropDatabase(db: number): void {
    for (const keys of this.#subscribers) keys.dropDatabase(db);
  }

  swapDatabases(a: number, b: number): void {
    for (const keys of this.#subscribers) keys.swapDatabases(a, b);
  }
}
