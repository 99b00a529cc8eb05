// The first state of every table slot that a savepoint has touched, and the tables that it has
// flushed or swapped. A rollback puts each key back into its slot and the free slots back into
// their order, so SCAN and RANDOMKEY go on as if nothing had happened.

import { assert, assertNever } from '../../../base/assert.js';
import { newSpan } from '../cell.js';
import { ExternalString } from '../external-string.js';
import type { ExternalValues } from '../external-values.js';
import { inlineValue, type KeyTable, type StoredKey } from '../key-table.js';
import type { PackingLimits } from '../packing-limits.js';
import type { RawString } from '../raw-string.js';
import { KIND, type RecordKind } from '../record-pages.js';
import { RowStore } from '../row-store.js';
import { kindOf, openPacked, type PackableValue, type Value, withRows } from '../value.js';
import { type ArenaPage, aligned, ByteArena } from './byte-arena.js';
import type { UndoLog } from './undo-log.js';

/** The part of Database that a rollback needs. These methods notify nobody. */
export interface RestorableDatabase {
  readonly index: number;
  readonly table: KeyTable;
  /** Returns a function that gives the database its present table again. */
  saveTable(): () => void;
  unload(slot: number): void;
  load(key: StoredKey['key'], value: Value, expireAt: number): boolean;
}

export interface OldKeysOwner {
  readonly databases: readonly RestorableDatabase[];
  readonly limits: Readonly<PackingLimits>;
  readonly externalValues: ExternalValues;
}

/** The states of a slot without a key. Any other state is the kind of the slot's record. */
const FREE = 8;
const BEYOND_TABLE = 9;

// An entry has these words, then the expiry as a double, the key, and the value if it was inline.
const SLOT = 0;
const DATABASE = 1;
const STATE = 2;
const KEY_LENGTH = 3;
const VALUE_LENGTH = 4;
const ACCESS = 5;
const EXPIRY_AT = 24;
const HEADER_BYTES = 32;

const stored: StoredKey = { kind: KIND.text, key: newSpan(), value: newSpan() };

/** A value that the undo log restores in place, the rows of such a value, or a copy's opener. */
type HeapValue = Value | NonNullable<PackableValue['rows']> | (() => Value);

interface OldTable {
  readonly table: KeyTable;
  readonly restore: () => void;
}

export class OldKeys {
  readonly #owner: OldKeysOwner;
  readonly #undo: UndoLog;
  readonly #entries = new ByteArena();
  /** The old values that were not inline, in the order of their entries. */
  readonly #heapValues: HeapValue[] = [];
  /** The position in `#heapValues` of the long string that was saved last, or -1. */
  #lastTextAt = -1;
  /** By database, once any has been flushed or swapped. */
  #tables: readonly OldTable[] | null = null;

  constructor(owner: OldKeysOwner, undo: UndoLog) {
    this.#owner = owner;
    this.#undo = undo;
  }

  /** Call before a key changes. Returns true if that is the slot's first change. */
  saveKey(database: RestorableDatabase, slot: number): boolean {
    const { table } = database;
    const index = this.#firstIndexOf(database);
    if (index < 0 || !table.savedSlots.add(slot)) return false;
    table.read(slot, stored);
    const { kind, key, value } = stored;
    const at = this.#addEntry(index, slot, kind, value.end - key.start);
    const { words, doubles } = this.#entries.page;
    words[(at >>> 2) + KEY_LENGTH] = key.end - key.start;
    words[(at >>> 2) + VALUE_LENGTH] = value.end - value.start;
    words[(at >>> 2) + ACCESS] = table.accessAt(slot);
    doubles[(at + EXPIRY_AT) >>> 3] = table.expireAt(slot);
    table.copyRecord(slot, value.end - key.start, words, (at + HEADER_BYTES) >>> 2);
    if (kind === KIND.reference) this.#heapValues.push(this.#saveValue(table.valueAt(slot)!));
    return true;
  }

  /** Call after a key was inserted. `isAppended` says that the table has grown by its slot. */
  saveFreeSlot(database: RestorableDatabase, slot: number, isAppended: boolean): void {
    const index = this.#firstIndexOf(database);
    if (index < 0 || !database.table.savedSlots.add(slot)) return;
    const at = this.#addEntry(index, slot, isAppended ? BEYOND_TABLE : FREE, 0);
    const { words } = this.#entries.page;
    words[(at >>> 2) + KEY_LENGTH] = 0;
    words[(at >>> 2) + VALUE_LENGTH] = 0;
  }

  /** `raw` is an unedited copy of `text`, and can stand in for it, so that only one is kept. */
  noteEditableCopy(text: Value, raw: RawString): void {
    if (this.#lastTextAt < 0 || this.#heapValues[this.#lastTextAt] !== text) return;
    this.#heapValues[this.#lastTextAt] = raw;
    raw.saveTo(this.#undo);
  }

  /** Call before a flush or a swap. */
  saveTables(): void {
    this.#tables ??= this.#owner.databases.map((database) => {
      database.table.retain();
      return { table: database.table, restore: database.saveTable() };
    });
  }

  /** False for a table that a flush has created, which a rollback simply drops. */
  keepsTableOf(database: RestorableDatabase): boolean {
    return this.#firstIndexOf(database) >= 0;
  }

  rollBack(): void {
    const { databases } = this.#owner;
    this.#restoreTables();
    const layouts = databases.map(() => ({ used: [] as number[], free: [] as number[], added: 0 }));
    this.#forEachEntry(({ words }, at) => {
      const index = words[at + DATABASE]!;
      const slot = words[at + SLOT]!;
      const state = words[at + STATE]!;
      const layout = layouts[index]!;
      databases[index]!.unload(slot);
      if (state === BEYOND_TABLE) layout.added++;
      else (state === FREE ? layout.free : layout.used).push(slot);
    });
    // No key refers to a changed value now, so its size may change.
    this.#undo.rollBack();
    for (const [index, { used, free, added }] of layouts.entries()) {
      databases[index]!.table.reorderFreeSlots(used.concat(free), added);
    }
    const heapValues = this.#heapValues.values();
    this.#forEachEntry((page, at) => this.#reload(page, at, heapValues));
  }

  release(): void {
    // On the hot path, where the callback of `#forEachEntry` would not be inlined.
    const owners = this.#tables ?? this.#owner.databases;
    const { pages } = this.#entries;
    for (let number = 0; number < pages.length; number++) {
      const { words, end } = pages[number]!;
      for (let at = 0; 4 * at < end; at = nextEntry(words, at)) {
        owners[words[at + DATABASE]!]!.table.savedSlots.delete(words[at + SLOT]!);
      }
    }
    this.#entries.clear();
    this.#lastTextAt = -1;
    while (this.#heapValues.length > 0) this.#heapValues.pop();
    if (this.#tables === null) return;
    for (const { table } of this.#tables) table.release();
    this.#tables = null;
  }

  /** The database that had this one's table when the savepoint began, or -1. */
  #firstIndexOf(database: RestorableDatabase): number {
    return this.#tables === null ? database.index : indexOfTable(this.#tables, database.table);
  }

  #addEntry(index: number, slot: number, state: number, length: number): number {
    const at = this.#entries.reserve(HEADER_BYTES + length);
    const { words } = this.#entries.page;
    words[(at >>> 2) + SLOT] = slot;
    words[(at >>> 2) + DATABASE] = index;
    words[(at >>> 2) + STATE] = state;
    return at;
  }

  /** `visit` gets the position of each entry in words. */
  #forEachEntry(visit: (page: ArenaPage, at: number) => void): void {
    for (const page of this.#entries.pages) {
      for (let at = 0; 4 * at < page.end; at = nextEntry(page.words, at)) visit(page, at);
    }
  }

  #saveValue(value: Value): HeapValue {
    if (typeof value !== 'object') {
      this.#lastTextAt = this.#heapValues.length;
      return value;
    }
    const undo = this.#undo;
    if (value instanceof ExternalString) {
      retainUntilEnd(this.#owner.externalValues, value, undo);
      return value;
    }
    switch (value.type) {
      case 'string':
      case 'stream':
        value.saveTo(undo);
        return value;
      case 'hash':
      case 'list':
      case 'set':
      case 'zset': {
        const { rows } = value;
        if (rows === null) return copyPacked(this.#owner.limits, value, undo);
        rows.saveTo(undo);
        return rows;
      }
      default:
        return assertNever(value, 'value type');
    }
  }

  #restoreTables(): void {
    if (this.#tables === null) return;
    // The databases take over new references to their old tables.
    for (const { table } of this.#tables) table.retain();
    for (const { table } of this.#owner.databases) table.discard();
    for (const { restore } of this.#tables) restore();
  }

  #reload({ bytes, words, doubles }: ArenaPage, at: number, heap: Iterator<HeapValue>): void {
    const state = words[at + STATE]!;
    if (state === FREE || state === BEYOND_TABLE) return;
    const kind = state as RecordKind;
    const start = 4 * at + HEADER_BYTES;
    const end = start + words[at + KEY_LENGTH]!;
    const value =
      kind === KIND.reference
        ? openHeapValue(this.#owner.limits, heap.next().value)
        : inlineValue(kind, this.#owner.limits, bytes, end, words[at + VALUE_LENGTH]!);
    const database = this.#owner.databases[words[at + DATABASE]!]!;
    const slot = words[at + SLOT]!;
    database.load({ bytes, start, end }, value, doubles[(4 * at + EXPIRY_AT) >>> 3]!);
    assert(database.table.isUsed(slot), 'a rollback puts each key back into its slot');
    database.table.setAccess(slot, words[at + ACCESS]!);
  }
}

function retainUntilEnd(values: ExternalValues, value: ExternalString, undo: UndoLog): void {
  values.retain(value);
  undo.add({ rollBack: () => {}, endUndo: () => values.release(value) });
}

function copyPacked(
  limits: Readonly<PackingLimits>,
  value: PackableValue,
  undo: UndoLog,
): () => Value {
  const kind = kindOf(value);
  const { bytes, start, end } = undo.arena.copy(value.packed!);
  return () => openPacked(kind, limits, bytes, start, end - start);
}

/** Call after the undo log has been rolled back. */
function openHeapValue(limits: Readonly<PackingLimits>, old: HeapValue): Value {
  if (typeof old === 'function') return old();
  return old instanceof RowStore ? withRows(limits, old) : old;
}

function nextEntry(words: Int32Array, at: number): number {
  return at + (aligned(HEADER_BYTES + words[at + KEY_LENGTH]! + words[at + VALUE_LENGTH]!) >>> 2);
}

function indexOfTable(tables: readonly OldTable[], table: KeyTable): number {
  return tables.findIndex((old) => old.table === table);
}
