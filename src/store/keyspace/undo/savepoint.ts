// Makes a script or transaction happen completely or not at all. While a savepoint is open, the
// keyspace saves the first old state of whatever changes, and holds back what others would learn.
//
// Why this design:
// - Reloading the snapshot and the log after a stop would cost ordinary scripts nothing. But every
//   member would be down for as long as a restart takes, which grows with the data, and messages
//   would have to be held back all the same.
// - An inverse step for each command grows with the length of the script, and the next command can
//   forget it. First states are bounded by the data, and are saved where a snapshot saves them: in
//   `Database`, and where a collection gets a writable chunk. Commands know nothing about them, and
//   a new value type does not compile without its case in old-keys.ts.
// - A copy-on-write copy of each touched value takes time in proportion to its size, in every
//   script. So a large value saves only the chunks that change (old-chunks.ts), and a rollback,
//   which is rare, rebuilds its indexes.
//
// A running snapshot needs no part in a rollback: it has saved the same keys before they changed.
//
// Anything besides keys that others can notice goes through `defer`, and other state through
// `protect`.

import { assert } from '../../../base/assert.js';
import type { EventKind, EventName } from '../events.js';
import type { RawString } from '../raw-string.js';
import type { Value } from '../value.js';
import { DeferredEvents, type EventReceiver } from './deferred-events.js';
import { OldKeys, type OldKeysOwner, type RestorableDatabase } from './old-keys.js';
import { UndoLog } from './undo-log.js';
import { UndoSize } from './undo-size.js';

const LOCAL_CALLS_MAX = 100_000;

/** Holds state outside the keys. */
export interface Restorable {
  /** Returns a function that restores the present state. That runs after the keys are restored. */
  save(): () => void;
}

interface SavepointOwner extends OldKeysOwner, EventReceiver {
  dirty: number;
  readonly stats: { expired: number; expiredFields: number };
}

export class Savepoint {
  isOpen = false;
  readonly size = new UndoSize();
  readonly #owner: SavepointOwner;
  readonly #undo = new UndoLog();
  readonly #keys: OldKeys;
  readonly #events = new DeferredEvents();
  readonly #restorers = new Map<Restorable, () => void>();
  readonly #counters = { dirty: 0, expired: 0, expiredFields: 0 };
  #localCalls = 0;

  constructor(owner: SavepointOwner) {
    this.#owner = owner;
    this.#keys = new OldKeys(owner, this.#undo);
  }

  /** The estimated memory that the savepoint holds. It is equal on all members. */
  get bytes(): number {
    return this.size.bytes + this.#events.bytes;
  }

  begin(): void {
    assert(!this.isOpen, 'savepoints do not nest');
    this.isOpen = true;
    this.#undo.begin();
    const { dirty, stats } = this.#owner;
    this.#counters.dirty = dirty;
    this.#counters.expired = stats.expired;
    this.#counters.expiredFields = stats.expiredFields;
  }

  commit(): void {
    this.isOpen = false;
    this.#events.deliver(this.#owner);
    this.#release();
  }

  rollBack(): void {
    this.isOpen = false;
    this.#keys.rollBack();
    for (const restore of this.#restorers.values()) restore();
    const { dirty, expired, expiredFields } = this.#counters;
    this.#owner.dirty = dirty;
    Object.assign(this.#owner.stats, { expired, expiredFields });
    this.#release();
  }

  /**
   * Runs `announce` at the commit, or at once if no savepoint is open. `bytes` is the memory that
   * it holds until then, and must be equal on all members.
   */
  defer(announce: () => void, bytes = 0): void {
    if (!this.isOpen) {
      announce();
      return;
    }
    this.#events.addCall(announce);
    this.size.add(bytes);
  }

  /**
   * Like `defer`, for what only this member announces. That cannot count towards stopping a script,
   * so beyond a limit it is announced at once. It must not reveal a change.
   */
  deferLocally(announce: () => void): void {
    if (this.isOpen && this.#localCalls++ < LOCAL_CALLS_MAX) this.#events.addCall(announce);
    else announce();
  }

  /** Call before every change of `state`. It does nothing unless a savepoint is open. */
  protect(state: Restorable): void {
    if (this.isOpen && !this.#restorers.has(state)) this.#restorers.set(state, state.save());
  }

  /** Call when a string that was just looked up is converted for editing. */
  noteEditableCopy(text: Value, raw: RawString): void {
    if (this.isOpen) this.#keys.noteEditableCopy(text, raw);
  }

  // The keyspace calls the following methods, and only while the savepoint is open.

  deferEvent(db: number, key: string, event: EventName, kind: EventKind): void {
    this.#events.addEvent(db, key, event, kind);
  }

  beforeChange(database: RestorableDatabase, slot: number): void {
    this.size.countKey(database.table, slot, this.#keys.saveKey(database, slot));
  }

  afterInsert(database: RestorableDatabase, slot: number, isAppended: boolean): void {
    this.#keys.saveFreeSlot(database, slot, isAppended);
  }

  beforeFlush(database: RestorableDatabase): void {
    this.#keys.saveTables();
    if (this.#keys.keepsTableOf(database)) this.size.add(database.table.memoryBytes);
  }

  beforeSwap(): void {
    this.#keys.saveTables();
  }

  #release(): void {
    this.#keys.release();
    this.#undo.release();
    this.#events.clear();
    this.size.clear();
    this.#localCalls = 0;
    if (this.#restorers.size > 0) this.#restorers.clear();
  }
}
