// A numbered database: its keys with their values and expiries, and their memory usage. A key whose
// expiry is at or before `now` does not exist for any lookup, even before it is deleted; `now` is
// always the replicated time. Every change goes through lookupWrite, set, update, delete or a
// method for expiries, so that a running snapshot (ChangeObserver) and an open savepoint can save
// the old value, and listeners are notified.

import { assert } from '../../base/assert.js';
import type { ByteSpan } from '../../base/text/latin1.js';
import type { Rng } from '../base/rng.js';
import { newSpan } from './cell.js';
import type { DataSize } from './data-size.js';
import { DeadlineQueue } from './deadline-queue.js';
import type { EventName, FeedObserver } from './events.js';
import { ExpiringHashes } from './expiring-hashes.js';
import type { ExternalValues } from './external-values.js';
import type { HashValue } from './hash.js';
import { type ByteKind, KeyTable, type Renumbering } from './key-table.js';
import type { PackingLimits } from './packing-limits.js';
import type { Savepoint } from './undo/savepoint.js';
import type { SurplusEstimate, Value } from './value.js';
import { countReads } from './work.js';

/** Called before each change to a slot, so that the snapshot writer can save the old value. */
export interface ChangeObserver {
  /** The memory that the old values take. */
  readonly savedBytes: number;
  beforeChange(table: KeyTable, slot: number): void;
  /** A new key was inserted. It is not part of the snapshot. */
  afterInsert(table: KeyTable, slot: number): void;
  afterRenumbering(table: KeyTable, renumbering: Renumbering): void;
}

/** The part of Keyspace used by its databases. */
export interface DatabaseOwner {
  dirty: number;
  readonly total: DataSize;
  readonly surplusOf: SurplusEstimate | null;
  readonly externalValues: ExternalValues;
  readonly stats: { hits: number; misses: number; expired: number; expiredFields: number };
  readonly onMiss: ((db: number, key: string) => void) | null;
  readonly onRead: ((db: number, slot: number) => void) | null;
  readonly onDirty: ((db: number, key: string) => void) | null;
  readonly onFieldExpired: ((db: number, key: string, field: string) => void) | null;
  readonly isElsewhere: ((key: string) => boolean) | null;
  readonly observer: ChangeObserver | null;
  readonly savepoint: Savepoint;
  readonly feeds: FeedObserver | null;
  readonly limits: Readonly<PackingLimits>;
  noteAccess(table: KeyTable, slot: number): void;
  notifyMiss(db: number, key: string): void;
  /** Records a change and notifies the listeners. */
  changed(db: number, key: string, event: EventName): void;
  /** Sends listeners an additional event for a change that is already recorded. */
  notify(db: number, key: string, event: EventName): void;
}

export class Database {
  readonly index: number;
  /** True during an import. Only the source server then decides when keys expire. */
  isImporting = false;
  /** The same holds for the keys with these prefixes, while the other keys stay in use. */
  importedPrefixes: readonly string[] = [];
  /** The keys with these prefixes are read-only for clients, because of an export. */
  exportedPrefixes: readonly string[] = [];
  readonly #keyspace: DatabaseOwner;
  #table: KeyTable;
  /** Every slot with an expiry, including expired ones. */
  #expiryQueue: DeadlineQueue;
  #expiringHashes: ExpiringHashes;

  constructor(index: number, keyspace: DatabaseOwner) {
    this.index = index;
    this.#keyspace = keyspace;
    this.#table = new KeyTable(keyspace.limits, keyspace.externalValues);
    this.#table.countIn(keyspace.total);
    this.#expiryQueue = new DeadlineQueue(this.#table);
    this.#expiringHashes = new ExpiringHashes(this.#table);
  }

  /** Whether an import owns all keys or some. */
  get hasImport(): boolean {
    return this.isImporting || this.importedPrefixes.length > 0;
  }

  /** Whether an import or an export keeps clients from writing some keys. */
  get hasReadOnlyKeys(): boolean {
    return this.hasImport || this.exportedPrefixes.length > 0;
  }

  isExported(key: string): boolean {
    return hasAnyPrefix(key, this.exportedPrefixes);
  }

  isImported(key: string): boolean {
    return this.isImporting || hasAnyPrefix(key, this.importedPrefixes);
  }

  /** Number of keys, including expired keys not deleted yet (as for DBSIZE). */
  get size(): number {
    return this.#table.size;
  }

  get volatileSize(): number {
    return this.#expiryQueue.size;
  }

  /** Number of hashes with fields that expire. */
  get expiringHashes(): number {
    return this.#expiringHashes.size;
  }

  /** Whether a key or a field expires. */
  get hasDeadlines(): boolean {
    return this.volatileSize > 0 || this.expiringHashes > 0;
  }

  /** Estimated size of keys and values (memory.ts). */
  get bytes(): number {
    return this.#table.bytes;
  }

  /** For iteration by slot (SCAN, snapshots, sampling). Read only. */
  get table(): KeyTable {
    return this.#table;
  }

  /** The value for a read command. Counts a hit or miss and updates the access stamp. */
  lookup(key: string, now: number): Value | undefined {
    const slot = this.slotForRead(key, now);
    return slot < 0 ? undefined : this.#table.valueAt(slot);
  }

  /** Like `lookup`, but returns the slot, or -1. */
  slotForRead(key: string, now: number): number {
    const slot = this.#liveSlot(key, now);
    if (slot < 0) {
      this.#recordMiss(key);
    } else {
      this.#keyspace.stats.hits++;
      this.#keyspace.noteAccess(this.#table, slot);
      this.#keyspace.onRead?.(this.index, slot);
    }
    return slot;
  }

  /** The value, without changing counters or the access stamp (TYPE, TTL, OBJECT). */
  peek(key: string, now: number): Value | undefined {
    const slot = this.#liveSlot(key, now);
    return slot < 0 ? undefined : this.#table.valueAt(slot);
  }

  has(key: string, now: number): boolean {
    return this.#liveSlot(key, now) >= 0;
  }

  /** Like `has`, but counts a hit or miss (EXISTS, TYPE, TTL). */
  exists(key: string, now: number): boolean {
    const exists = this.has(key, now);
    if (exists) this.#keyspace.stats.hits++;
    else this.#recordMiss(key);
    return exists;
  }

  #recordMiss(key: string): void {
    this.#keyspace.stats.misses++;
    if (this.#keyspace.onMiss !== null) this.#keyspace.notifyMiss(this.index, key);
  }

  /**
   * The value for a command that writes the key or may do so. To change the value in place, call
   * this first and `update` afterwards. Deletes the key if it has expired. A running snapshot saves
   * the current value.
   */
  lookupWrite(key: string, now: number): Value | undefined {
    const slot = this.slotForWrite(key, now);
    return slot < 0 ? undefined : this.#table.valueAt(slot);
  }

  /** Like `lookupWrite`, but returns only whether the key exists. */
  hasForWrite(key: string, now: number): boolean {
    return this.slotForWrite(key, now) >= 0;
  }

  /** Sets a key to a value with a new expiry (ms since 1970; 0 for none). */
  set(key: string, value: Value, event: EventName = 'set', expireAt = 0): void {
    if (this.#keyspace.feeds !== null) this.expireForFeeds(key);
    let slot = this.#table.find(key);
    if (slot < 0) {
      slot = this.#insert(key, value);
    } else {
      this.#beforeChange(slot);
      const { savepoint } = this.#keyspace;
      if (savepoint.isOpen) savepoint.size.countReplacement(this.#table, slot);
      this.#table.setValue(slot, value);
      this.#keyspace.noteAccess(this.#table, slot);
      this.#trackFieldExpiry(slot, value);
    }
    this.#changeExpiry(slot, expireAt);
    this.#keyspace.changed(this.index, key, event);
  }

  /**
   * Sets a key to a value and keeps its expiry. Also completes a change in place. Call lookupWrite
   * first, or the expiry of an expired key would be kept.
   */
  update(key: string, value: Value, event: EventName): void {
    const slot = this.#table.find(key);
    if (slot < 0) {
      this.#insert(key, value);
    } else {
      this.#table.setValue(slot, value);
      this.#trackFieldExpiry(slot, value);
    }
    this.#keyspace.changed(this.index, key, event);
  }

  /** Stores a value whose encoding changed but whose content did not. Notifies no listener. */
  keep(key: string, value: Value): void {
    const slot = this.#table.find(key);
    if (slot >= 0) this.#table.setValue(slot, value);
    this.#keyspace.onDirty?.(this.index, key);
  }

  /**
   * Completes an in-place change that does not trigger WATCH, like some stream changes in Redis.
   * Listeners still receive the event, if there is one.
   */
  amend(key: string, value: Value, event: EventName | null = null): void {
    this.keep(key, value);
    this.#keyspace.dirty++;
    if (event !== null) this.notify(key, event);
  }

  /** Returns true if the key existed. Call lookupWrite first to exclude an expired key. */
  delete(key: string, event: EventName = 'del'): boolean {
    const slot = this.#table.find(key);
    if (slot < 0) return false;
    this.#removeSlot(slot, key);
    this.#keyspace.changed(this.index, key, event);
    return true;
  }

  /** Notifies listeners of another event of the last change, such as the expiry of SET with EX. */
  notify(key: string, event: EventName): void {
    this.#keyspace.notify(this.index, key, event);
  }

  /** Expiry in ms since 1970; 0 when the key does not exist or has none. */
  expireAt(key: string): number {
    const slot = this.#table.find(key);
    return slot < 0 ? 0 : this.#table.expireAt(slot);
  }

  /** Sets an existing key's expiry to a positive Unix time in ms, which may be in the past. */
  setExpireAt(key: string, at: number): void {
    const slot = this.#table.find(key);
    assert(slot >= 0 && at > 0, 'expiry needs an existing key and a positive time');
    this.#beforeChange(slot);
    this.#changeExpiry(slot, at);
    this.#keyspace.changed(this.index, key, 'expire');
  }

  /** Removes the expiry; true when there was one. */
  persist(key: string): boolean {
    const slot = this.#table.find(key);
    if (slot < 0 || this.#table.expireAt(slot) === 0) return false;
    this.#beforeChange(slot);
    this.#changeExpiry(slot, 0);
    this.#keyspace.changed(this.index, key, 'persist');
    return true;
  }

  /** The earliest expiry of a key or a field in ms; Infinity when there is none. */
  nextDeadline(): number {
    if (this.isImporting) return Number.POSITIVE_INFINITY;
    return Math.min(this.#nextKeyDeadline(), this.#expiringHashes.nextDeadline);
  }

  #nextKeyDeadline(): number {
    const slot = this.#expiryQueue.first();
    return slot < 0 ? Number.POSITIVE_INFINITY : this.#table.expireAt(slot);
  }

  /**
   * Deletes up to `budget` keys and then fields expired at `now`, ordered by expiry, then by key,
   * so that every member deletes the same ones. Returns their number. Pinned keys use no budget,
   * because a member that has loaded a snapshot postpones them a second time.
   */
  deleteExpired(now: number, budget: number): number {
    if (this.isImporting) return 0;
    let removed = 0;
    while (removed < budget && this.#nextKeyDeadline() <= now) {
      const slot = this.#expiryQueue.first();
      const mayBePinned = this.#keyspace.feeds !== null || this.hasImport;
      if (mayBePinned && this.isPinned(this.#table.keyAt(slot)!)) {
        this.#expiryQueue.postpone(slot);
        continue;
      }
      this.#expireSlot(slot);
      removed++;
    }
    while (removed < budget && this.#expiringHashes.nextDeadline <= now) {
      const slot = this.#expiringHashes.first();
      const key = this.#table.keyAt(slot)!;
      if (this.isPinned(key)) {
        this.#expiringHashes.postpone(slot);
        continue;
      }
      this.#beforeChange(slot);
      const hash = this.#table.valueAt(slot) as HashValue;
      removed += this.expireFields(key, hash, now, budget - removed);
    }
    return removed;
  }

  /** True if a change feed or an import keeps the key from expiring and from being evicted. */
  isPinned(key: string): boolean {
    if (hasAnyPrefix(key, this.importedPrefixes)) return true;
    return this.#keyspace.feeds?.pins(this.index, key) === true;
  }

  /** Call when keys are no longer pinned. */
  resumeExpiry(): void {
    this.#expiryQueue.resume();
    this.#expiringHashes.resume();
  }

  /** Call before replacing or evicting a key, so that its feeds do not miss that it had expired. */
  expireForFeeds(key: string): void {
    const { feeds } = this.#keyspace;
    if (feeds === null || this.#nextKeyDeadline() > feeds.now) return;
    if (feeds.covers(this.index, key) && !this.isPinned(key)) this.slotForWrite(key, feeds.now);
  }

  /**
   * Deletes up to `budget` expired fields of a hash that lookupWrite has returned, and the key with
   * the last of them. Returns their number.
   */
  expireFields(key: string, hash: HashValue, now: number, budget?: number): number {
    const { onFieldExpired } = this.#keyspace;
    const onDelete = onFieldExpired && ((field: string) => onFieldExpired(this.index, key, field));
    const removed = hash.deleteExpired(now, budget, onDelete);
    this.#keyspace.stats.expiredFields += removed;
    this.update(key, hash, 'hexpired');
    if (hash.size === 0) this.delete(key);
    return removed;
  }

  /** Picks a random live key. Falls back to a linear scan if random probes find none. */
  randomKey(rng: Rng, now: number): string | undefined {
    const slots = this.#table.slotCount;
    for (let tries = 0; tries < 100 && this.size > 0; tries++) {
      const key = this.liveKeyAt(rng.below(slots), now);
      if (key !== undefined) return key;
    }
    for (let slot = 0; slot < slots && this.size > 0; slot++) {
      countReads(1);
      const key = this.liveKeyAt(slot, now);
      if (key !== undefined) return key;
    }
    return undefined;
  }

  /** Calls `visit` with the bytes of each key that has not expired, in slot order. */
  visitKeys(now: number, visit: (key: ByteSpan) => void): void {
    const table = this.#table;
    const key = newSpan();
    for (let slot = 0; slot < table.slotCount; slot++) {
      if (table.readKey(slot, key) && this.isLive(slot, now)) visit(key);
    }
  }

  /**
   * The keys that have not expired, in no defined order. Free slots take no time, so that the work
   * of a script can be counted by keys. The database must not change during the iteration.
   */
  *unorderedKeys(now: number): IterableIterator<string> {
    for (const slot of this.#table.slots()) {
      const key = this.liveKeyAt(slot, now);
      if (key !== undefined) yield key;
    }
  }

  /** Deletes all keys. A running snapshot keeps the old table. */
  flush(): void {
    const { savepoint } = this.#keyspace;
    if (savepoint.isOpen) savepoint.beforeFlush(this);
    this.#table.discard();
    this.#table = new KeyTable(this.#keyspace.limits, this.#keyspace.externalValues);
    this.#table.countIn(this.#keyspace.total);
    this.#table.useSurplus(this.#keyspace.surplusOf);
    this.#expiryQueue = new DeadlineQueue(this.#table);
    this.#expiringHashes = new ExpiringHashes(this.#table);
  }

  canonicalize(): void {
    const renumbering = this.#table.canonicalize();
    this.#expiryQueue.renumber(renumbering.newSlots);
    this.#expiringHashes.renumber(renumbering);
    this.#keyspace.observer?.afterRenumbering(this.#table, renumbering);
  }

  /** Swaps the contents of two databases (SWAPDB). */
  swapWith(other: Database): void {
    const { savepoint } = this.#keyspace;
    if (savepoint.isOpen) savepoint.beforeSwap();
    [this.#table, other.#table] = [other.#table, this.#table];
    this.#table.countIn(this.#keyspace.total);
    other.#table.countIn(other.#keyspace.total);
    [this.#expiryQueue, other.#expiryQueue] = [other.#expiryQueue, this.#expiryQueue];
    const hashes = this.#expiringHashes;
    this.#expiringHashes = other.#expiringHashes;
    other.#expiringHashes = hashes;
  }

  /** Returns a function that gives this database its present table again. */
  saveTable(): () => void {
    const table = this.#table;
    const expiryQueue = this.#expiryQueue;
    const expiringHashes = this.#expiringHashes;
    return () => {
      this.#table = table;
      this.#expiryQueue = expiryQueue;
      this.#expiringHashes = expiringHashes;
      table.countIn(this.#keyspace.total);
    };
  }

  /** Removes the key in a slot, if there is one, without recording a change. */
  unload(slot: number): void {
    if (!this.#table.isUsed(slot)) return;
    if (this.#table.expireAt(slot) !== 0) this.#expiryQueue.remove(slot);
    if (this.#expiringHashes.size > 0) this.#expiringHashes.note(slot, 0);
    this.#table.remove(slot);
  }

  /** Adds a key from a snapshot without recording a change. Returns false for a duplicate. */
  load(key: ByteSpan, value: Value, expireAt: number): boolean {
    const slot = this.#table.insertBytes(key, value);
    if (slot >= 0) this.#trackFieldExpiry(slot, value);
    return this.#finishLoad(slot, expireAt);
  }

  /** Like `load`, but takes a string or packed collection as raw bytes. */
  loadRecord(key: ByteSpan, kind: ByteKind, value: ByteSpan, expireAt: number): boolean {
    return this.#finishLoad(this.#table.insertRecord(key, kind, value), expireAt);
  }

  #finishLoad(slot: number, expireAt: number): boolean {
    if (slot < 0) return false;
    this.#keyspace.noteAccess(this.#table, slot);
    this.#changeExpiry(slot, expireAt);
    return true;
  }

  /** Like `lookupWrite`, but returns the slot, or -1. */
  slotForWrite(key: string, now: number): number {
    const slot = this.#table.find(key);
    if (slot < 0) return -1;
    if (this.#isExpired(slot, now)) {
      this.#expireSlot(slot);
      return -1;
    }
    this.#beforeChange(slot);
    this.#keyspace.noteAccess(this.#table, slot);
    this.#keyspace.onDirty?.(this.index, key);
    return slot;
  }

  #liveSlot(key: string, now: number): number {
    const slot = this.#table.find(key);
    if (slot < 0) return -1;
    return this.#isExpired(slot, now) ? -1 : slot;
  }

  /** False if the key of a used slot has expired or belongs to another shard. */
  isLive(slot: number, now: number): boolean {
    if (this.#isExpired(slot, now)) return false;
    return this.#keyspace.isElsewhere?.(this.#table.keyAt(slot)!) !== true;
  }

  /** The key in a slot, unless it has expired or belongs to another shard. */
  liveKeyAt(slot: number, now: number): string | undefined {
    return this.#table.isUsed(slot) && this.isLive(slot, now) ? this.#table.keyAt(slot) : undefined;
  }

  #isExpired(slot: number, now: number): boolean {
    const at = this.#table.expireAt(slot);
    if (at === 0 || at > now) return false;
    return !(this.hasImport && this.isImported(this.#table.keyAt(slot)!));
  }

  #insert(key: string, value: Value): number {
    const { slotCount } = this.#table;
    const slot = this.#table.insert(key, value);
    const { savepoint } = this.#keyspace;
    if (savepoint.isOpen) savepoint.afterInsert(this, slot, slot === slotCount);
    this.#keyspace.noteAccess(this.#table, slot);
    this.#keyspace.observer?.afterInsert(this.#table, slot);
    this.#keyspace.notify(this.index, key, 'new');
    this.#trackFieldExpiry(slot, value);
    return slot;
  }

  /** Updates the index of hashes with expiring fields after a value has changed. */
  #trackFieldExpiry(slot: number, value: Value): void {
    const expires = hasExpiringFields(value);
    if (!expires && this.#expiringHashes.size === 0) return;
    this.#expiringHashes.note(slot, expires ? value.nextExpiry : 0);
  }

  #expireSlot(slot: number): void {
    const key = this.#table.keyAt(slot)!;
    this.#removeSlot(slot, key);
    this.#keyspace.stats.expired++;
    this.#keyspace.changed(this.index, key, 'expired');
  }

  #removeSlot(slot: number, key: string): void {
    this.#keyspace.feeds?.beforeRemove(this.index, key, slot);
    this.#beforeChange(slot);
    this.unload(slot);
  }

  #beforeChange(slot: number): void {
    const { observer, savepoint } = this.#keyspace;
    observer?.beforeChange(this.#table, slot);
    if (savepoint.isOpen) savepoint.beforeChange(this, slot);
  }

  /** An `at` of 0 removes the expiry. */
  #changeExpiry(slot: number, at: number): void {
    if (at !== 0) {
      this.#table.setExpireAt(slot, at);
      this.#expiryQueue.update(slot);
    } else if (this.#table.expireAt(slot) !== 0) {
      this.#table.setExpireAt(slot, 0);
      this.#expiryQueue.remove(slot);
    }
  }
}

export function hasAnyPrefix(key: string, prefixes: readonly string[]): boolean {
  for (const prefix of prefixes) if (key.startsWith(prefix)) return true;
  return false;
}

function hasExpiringFields(value: Value): value is HashValue {
  return typeof value === 'object' && value.type === 'hash' && value.volatileSize > 0;
}
