// The replicated data set: sixteen databases, and what they share (listeners, counters, changes for
// WATCH, and the observer of a running snapshot). It changes only in machine/apply and when a
// snapshot is loaded.

import { assert } from '../../base/assert.js';
import { DataSize } from './data-size.js';
import { type ChangeObserver, Database, type DatabaseOwner } from './database.js';
import type { EventKind, EventName, KeptPopsObserver, KeyspaceListener } from './events.js';
import { ExternalValues } from './external-values.js';
import type { KeyTable } from './key-table.js';
import { MassDeletions } from './mass-deletions.js';
import { DEFAULT_LIMITS, type PackingLimits } from './packing-limits.js';
import { RecentTouches } from './recent-touches.js';
import { Savepoint } from './undo/savepoint.js';
import { isString, type SurplusEstimate, type Value, valueBytes } from './value.js';

export const DATABASE_COUNT = 16;

/**
 * Computes a new access stamp: a time (LRU, OBJECT IDLETIME) or a logarithmic counter (LFU, OBJECT
 * FREQ). Stamps are not replicated.
 */
export type AccessMarker = (stamp: number) => number;

/**
 * Up to this size, a change to a whole database counts as a change to each of its keys, so that
 * WATCH of an absent key is not affected, as in Redis. For larger databases it counts as a change
 * to every possible key.
 */
const PER_KEY_EVENTS_MAX = 512;

/** The estimated memory of the announcement that a whole database has changed. */
const BULK_EVENT_BYTES = 128;

/** A decoded access stamp: idle time in seconds, or an LFU counter. */
export type AccessReading =
  | { readonly kind: 'idle'; readonly seconds: number }
  | { readonly kind: 'frequency'; readonly count: number };

export class Keyspace implements DatabaseOwner {
  /** Shared with the state machine, which updates the limits when settings change. */
  readonly limits: Readonly<PackingLimits>;
  readonly databases: readonly Database[];
  /** The estimated size of all databases, which their key tables update. */
  readonly total = new DataSize();
  /** Change it with `useSurplus`. */
  surplusOf: SurplusEstimate | null = null;
  readonly externalValues: ExternalValues;
  /**
   * External strings do not count as memory up to this size. The state machine sets it: to the
   * entry's limit while it applies writes, and otherwise to the group's current limit.
   */
  diskLimit = 0;
  readonly savepoint = new Savepoint(this);
  readonly touches = new RecentTouches();
  readonly massDeletions = new MassDeletions(this.total);
  /** Counters of this node for INFO, not replicated. */
  readonly stats = { hits: 0, misses: 0, expired: 0, expiredFields: 0, evicted: 0 };
  /** Number of changes since the last snapshot (rdb_changes_since_last_save). */
  dirty = 0;
  /** Optional observer of each hash field that expires. */
  onFieldExpired: DatabaseOwner['onFieldExpired'] = null;
  /**
   * Set during a slot migration. Called for every key that is changed or looked up for writing,
   * including changes that WATCH, tracking and notifications ignore.
   */
  onDirty: DatabaseOwner['onDirty'] = null;
  /** Set while there are change feeds. */
  feeds: DatabaseOwner['feeds'] = null;
  /** Set while popped elements await their confirmation. */
  keptPops: KeptPopsObserver | null = null;
  /** Set while a snapshot is written. */
  observer: ChangeObserver | null = null;
  /** Updates an access stamp. Set by the server, which knows the clock and eviction policy. */
  markAccess: AccessMarker = (stamp) => stamp;
  /** Called when a command reads a key. It must not change the state. */
  onRead: ((db: number, slot: number) => void) | null = null;
  /** Interprets a stamp for OBJECT IDLETIME and FREQ. Set by the server. */
  readAccess: (stamp: number) => AccessReading = () => ({ kind: 'idle', seconds: 0 });
  /** Converts RESTORE's IDLETIME or FREQ (-1 if absent) to an access stamp. Set by the server. */
  restoreAccess: (stamp: number, idleSeconds: number, frequency: number) => number = (stamp) =>
    stamp;

  /** Whether the cluster is sharded. */
  isShared = false;
  /** Tests whether another shard owns a key, which hides it. Null if no key is hidden. */
  isElsewhere: DatabaseOwner['isElsewhere'] = null;

  /** Optional observer of reads that miss. */
  onMiss: ((db: number, key: string) => void) | null = null;

  /** Replaced instead of changed, so that a listener can remove itself during a call. */
  #listeners: readonly KeyspaceListener[] = [];
  /** The listeners with `seesUncommitted`. */
  #recorders: readonly KeyspaceListener[] = [];
  /** Index of the entry being applied. */
  #applyingIndex = 0;

  constructor(
    limits: Readonly<PackingLimits> = DEFAULT_LIMITS,
    externalValues = new ExternalValues(),
  ) {
    this.limits = limits;
    this.externalValues = externalValues;
    this.databases = Array.from({ length: DATABASE_COUNT }, (_, i) => new Database(i, this));
  }

  database(index: number): Database {
    const database = this.databases[index];
    assert(database !== undefined, 'database index in range');
    return database;
  }

  /** The memory use. It decides which writes are refused, so it must be equal on all members. */
  get bytes(): number {
    return this.total.memoryBytes(this.diskLimit);
  }

  /** The estimated size of a value at the current feature level. */
  bytesOf(value: Value): number {
    if (this.surplusOf === null || isString(value) || value.type === 'stream') {
      return valueBytes(value);
    }
    return value.bytes + this.surplusOf(value);
  }

  /** Selects the size estimate of a feature level. Call it again after `adopt`. */
  useSurplus(surplusOf: SurplusEstimate | null): void {
    this.surplusOf = surplusOf;
    for (const { table } of this.databases) table.useSurplus(surplusOf);
  }

  /** The disk space that the external strings need. */
  get externalBytes(): number {
    return this.total.externalBytes;
  }

  /** The size of all keys and values, in memory or on disk. A snapshot is about this large. */
  get totalBytes(): number {
    return this.total.bytes;
  }

  get size(): number {
    return this.databases.reduce((sum, database) => sum + database.size, 0);
  }

  /** The slots of deleted keys. They take memory until new keys of their database reuse them. */
  get freeSlotCount(): number {
    let count = 0;
    for (const { table } of this.databases) count += table.slotCount - table.size;
    return count;
  }

  /** Whether a database has reached its limit of 28 GB for keys and inline values. */
  get isFull(): boolean {
    return this.databases.some(({ table }) => table.isFull);
  }

  beginEntry(index: number): void {
    this.#applyingIndex = index;
    this.touches.beginEntry(index);
    this.massDeletions.observe();
  }

  noteAccess(table: KeyTable, slot: number): void {
    table.setAccess(slot, this.markAccess(table.accessAt(slot)));
  }

  addListener(listener: KeyspaceListener): void {
    if (listener.seesUncommitted) this.#recorders = [...this.#recorders, listener];
    else this.#listeners = [...this.#listeners, listener];
  }

  removeListener(listener: KeyspaceListener): void {
    this.#listeners = this.#listeners.filter((other) => other !== listener);
    this.#recorders = this.#recorders.filter((other) => other !== listener);
  }

  changed(db: number, key: string, event: EventName): void {
    this.dirty++;
    this.onDirty?.(db, key);
    this.#emit(db, key, event, 'change');
  }

  notify(db: number, key: string, event: EventName): void {
    this.#emit(db, key, event, 'notice');
  }

  /** Call when a missing key is deleted, because pops may have emptied its list. */
  dropPops(db: number, key: string): void {
    if (this.savepoint.isOpen) this.savepoint.deferEvent(db, key, 'del', 'pops');
    else this.announce(db, key, 'del', 'pops');
  }

  notifyMiss(db: number, key: string): void {
    this.savepoint.deferLocally(() => this.onMiss?.(db, key));
  }

  #emit(db: number, key: string, event: EventName, kind: EventKind): void {
    // On the hot path: a loop over no listeners would cost 4 % of a SET.
    if (this.#recorders.length > 0) tell(this.#recorders, db, key, event);
    if (this.savepoint.isOpen) this.savepoint.deferEvent(db, key, event, kind);
    else this.announce(db, key, event, kind);
  }

  /** Reports an event that can no longer be undone. */
  announce(db: number, key: string, event: EventName, kind: EventKind): void {
    if (kind === 'pops') {
      this.keptPops?.dropKey(db, key);
      return;
    }
    if (kind === 'change') {
      this.touches.record(db, key, this.#applyingIndex);
      this.keptPops?.keyChanged(db, key, event);
    }
    if (this.#listeners.length > 0) tell(this.#listeners, db, key, event);
  }

  /** Deletes all keys of the databases. */
  flush(databases: readonly Database[]): void {
    this.savepoint.defer(() => {
      for (const listener of this.#listeners) listener.flushing?.();
    }, BULK_EVENT_BYTES);
    this.savepoint.protect(this.massDeletions);
    const bytesBefore = this.totalBytes;
    for (const database of databases) {
      this.savepoint.defer(() => this.keptPops?.dropDatabase(database.index), BULK_EVENT_BYTES);
      if (database.table.slotCount === 0) continue;
      const keys = sortedKeysIfFew([database]);
      if (keys === null) this.dirty += database.size;
      database.flush();
      this.#recordBulkChange([database], keys, 'flushdb');
    }
    this.massDeletions.record(bytesBefore - this.totalBytes);
  }

  /** Swaps the contents of two databases. `changesAll` reports one change to every possible key. */
  swap(a: Database, b: Database, changesAll = false): void {
    const keys = changesAll ? null : sortedKeysIfFew([a, b]);
    a.swapWith(b);
    this.savepoint.defer(() => this.keptPops?.swapDatabases(a.index, b.index), BULK_EVENT_BYTES);
    this.dirty++;
    this.#recordBulkChange([a, b], keys, 'swapdb');
  }

  /** Gives the key tables a layout that depends only on their keys, not on this node's history. */
  canonicalize(): void {
    for (const database of this.databases) database.canonicalize();
  }

  /** An empty keyspace that shares this one's value file. The caller must `discard` it. */
  createStaging(): Keyspace {
    return new Keyspace(this.limits, this.externalValues);
  }

  /** Frees the external strings of a keyspace that is no longer used. */
  discard(): void {
    for (const database of this.databases) database.flush();
  }

  /** Keeps the keys, but frees the contents of all external strings. They become unreadable. */
  dropExternalValues(): void {
    for (const { table } of this.databases) {
      for (const value of table.externalStrings()) this.externalValues.drop(value);
    }
  }

  /** Swaps contents with another keyspace, into which a snapshot was loaded. */
  adopt(other: Keyspace): void {
    for (const database of this.databases) {
      database.swapWith(other.database(database.index));
      this.#notifyAll(database.index, null);
    }
  }

  /** Invalidates watches and caches, since other shards may now change keys unseen. */
  ownersChanged(): void {
    this.touches.recordAll(this.#applyingIndex);
    for (const { index } of this.databases) this.#notifyAll(index, null);
  }

  /** Whether a hash has fields that expire. */
  get hasExpiringFields(): boolean {
    return this.databases.some(({ expiringHashes }) => expiringHashes > 0);
  }

  /** The time (ms) when the next key or field expires; Infinity when none does. */
  nextDeadline(): number {
    let next = Number.POSITIVE_INFINITY;
    for (const database of this.databases) {
      if (database.hasDeadlines) next = Math.min(next, database.nextDeadline());
    }
    return next;
  }

  /** Deletes up to `budget` expired keys and fields, in database order. Returns their number. */
  deleteExpired(now: number, budget: number): number {
    let removed = 0;
    for (const database of this.databases) {
      if (database.hasDeadlines) removed += database.deleteExpired(now, budget - removed);
    }
    return removed;
  }

  /** Null `keys` stands for every possible key. */
  #recordBulkChange(
    databases: readonly Database[],
    keys: readonly string[] | null,
    event: 'flushdb' | 'swapdb',
  ): void {
    for (const { index } of databases) {
      if (keys === null) {
        const touchAll = (): void => this.touches.recordAll(this.#applyingIndex, index);
        this.savepoint.defer(touchAll, BULK_EVENT_BYTES);
        this.#notifyAll(index, event);
      } else {
        for (const key of keys) this.changed(index, key, event);
      }
    }
  }

  #notifyAll(db: number, event: 'flushdb' | 'swapdb' | null): void {
    for (const recorder of this.#recorders) recorder.databaseChanged(db, event);
    this.savepoint.defer(() => {
      for (const listener of this.#listeners) listener.databaseChanged(db, event);
    }, BULK_EVENT_BYTES);
  }
}

function tell(
  listeners: readonly KeyspaceListener[],
  db: number,
  key: string,
  event: EventName,
): void {
  for (const listener of listeners) listener.keyChanged(db, key, event);
}

/** Null if there are too many keys. Sorted, because slot order differs between members. */
function sortedKeysIfFew(databases: readonly Database[]): string[] | null {
  if (databases.reduce((sum, { size }) => sum + size, 0) > PER_KEY_EVENTS_MAX) return null;
  const keys = new Set<string>();
  for (const { table } of databases) {
    for (const slot of table.slots()) keys.add(table.keyAt(slot)!);
  }
  return [...keys].sort();
}
