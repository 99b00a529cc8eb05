// Writes the whole keyspace to an RDB file in steps, while commands continue to run. The file
// contains exactly the state at the time of the constructor, which records the tables and their
// slot counts. This is copy on write: before a key that was not written yet changes, its old value
// is serialised and kept until its slot is reached; slots filled later are skipped. A large value
// is not serialised but frozen, when its key changes or when its turn comes: then it is written in
// steps too. An external string is retained instead, so it stays on disk. FLUSHALL and SWAPDB need
// no copies, because they exchange whole tables.
// Keys are written in slot order together with the free slots, so that a loaded table behaves like
// the original, and members with the same history write identical files. The digest of the keys is
// computed from the values, not from the written bytes, and follows the last key.

import { assert } from '../../../base/assert.js';
import type { ByteSpan } from '../../../base/text/latin1.js';
import { crc32 } from '../../../platform/crypto/checksum.js';
import type { Steps } from '../../base/steps.js';
import { newSpan } from '../../keyspace/cell.js';
import type { ChangeObserver } from '../../keyspace/database.js';
import { Digest } from '../../keyspace/digest.js';
import { ExternalString } from '../../keyspace/external-string.js';
import type { KeyTable, Renumbering, StoredKey } from '../../keyspace/key-table.js';
import type { Keyspace } from '../../keyspace/keyspace.js';
import { KIND } from '../../keyspace/record-pages.js';
import { SnapshotView } from '../../keyspace/snapshot-view.js';
import { isLarge } from '../../keyspace/value.js';
import { Crc64 } from './crc64.js';
import {
  type AuxFields,
  type AuxValue,
  CHECKSUM,
  crc32Text,
  DIGEST,
  FUNCTIONS,
  LAYOUT,
  OPCODE,
  RDB_VERSION,
  RDB_VERSION_EXPIRING,
  RDB_VERSION_VALKEY,
} from './format.js';
import { jsonPieces, writeJsonList } from './json-list.js';
import { RdbOutput, writeEach } from './output.js';
import { writeKey, writeLarge, writeLibrary, writeText, writeValue } from './value-writer.js';

/** A large or external value as it was when the snapshot started, with its key. */
interface FrozenKey {
  readonly key: ByteSpan;
  readonly value: SnapshotView | ExternalString;
  readonly expireAt: number;
}

/** A table as it was when the snapshot started. */
interface TableScan {
  readonly db: number;
  readonly table: KeyTable;
  readonly slots: number;
  readonly keys: number;
  readonly volatile: number;
  /** Slot count, then the free slots, as in LAYOUT; null when no slot is free. */
  readonly layout: Uint32Array | null;
  begun: boolean;
  /** Set if the table was renumbered meanwhile. The walk keeps using the old slot numbers. */
  renumbering: Renumbering | null;
  /** The next slot to write. */
  next: number;
  /** The external strings before this slot have been prefetched. */
  prefetched: number;
  /** The original contents of changed slots from `next` on; EMPTY if the slot was free. */
  readonly saved: Map<number, Buffer | FrozenKey>;
}

const EMPTY = Buffer.alloc(0);
/** Writing a large value from one yield to the next costs as much as this many small keys. */
const KEYS_PER_YIELD = 16;
/** One prefetch covers at most this many slots, and about this many bytes. */
const PREFETCH_SLOTS = 4096;
const PREFETCH_BYTES = 2 ** 20;

export class SnapshotWriter implements ChangeObserver {
  /** Digest of the keys serialised so far. */
  readonly digest = new Digest();
  /** Digest of the slots of the keys, and of the free slots. The file does not store it. */
  readonly layoutDigest = new Digest();
  /** Digest of the AUX fields that are lists. */
  readonly listsDigest = new Digest();
  readonly #keyspace: Keyspace;
  readonly #scansByTable = new Map<KeyTable, TableScan>();
  readonly #scans: TableScan[];
  readonly #hasExternalStrings: boolean;
  readonly #out: RdbOutput;
  /** Serialises values that change before their slot is reached. */
  readonly #aside: RdbOutput;
  readonly #crc64 = new Crc64();
  #crc32 = 0;
  readonly #scratchRecord: StoredKey = { kind: KIND.text, key: newSpan(), value: newSpan() };
  /** The suspended generator that writes the header or a large value. */
  #pendingWrite: Steps | null = null;
  #readyChunks: Buffer[] = [];
  #scanIndex = 0;
  #savedBytes = 0;
  readonly #copyMeter = {
    count: (bytes: number): void => {
      this.#savedBytes += bytes;
    },
  };
  /** The large value that is being written. */
  #currentView: SnapshotView | null = null;
  #done = false;

  /**
   * Starts the snapshot and sets keyspace.observer. `aux` are the fields of the header in order
   * (redis-ver, helios-index, ...). `isForValkey`: see RdbOutput. The snapshot ends when `step`
   * returns true, or with `abort`.
   */
  constructor(
    keyspace: Keyspace,
    aux: Iterable<readonly [name: string, value: AuxValue]>,
    isForValkey = false,
  ) {
    assert(keyspace.observer === null, 'one snapshot at a time');
    this.#out = new RdbOutput(isForValkey);
    this.#aside = new RdbOutput(isForValkey);
    this.#keyspace = keyspace;
    this.#scans = keyspace.databases
      .filter((database) => database.table.slotCount > 0)
      .map(({ index, table, volatileSize }) => ({
        db: index,
        table,
        slots: table.slotCount,
        keys: table.size,
        volatile: volatileSize,
        layout: layoutOf(table),
        begun: false,
        renumbering: null,
        next: 0,
        prefetched: 0,
        saved: new Map(),
      }));
    for (const walk of this.#scans) {
      walk.table.retain();
      this.#scansByTable.set(walk.table, walk);
    }
    this.#hasExternalStrings = keyspace.externalBytes > 0;
    if (!keyspace.hasExpiringFields) this.#out.raw(`REDIS00${RDB_VERSION}`);
    else
      this.#out.raw(
        isForValkey ? `VALKEY0${RDB_VERSION_VALKEY}` : `REDIS00${RDB_VERSION_EXPIRING}`,
      );
    this.#pendingWrite = this.#writeHeader(new Map([[CHECKSUM, 'crc32'], ...aux]));
    keyspace.observer = this;
  }

  /** Bytes produced so far. */
  get bytes(): number {
    return this.#out.bytes;
  }

  /** Size of the copies kept for changed keys. */
  get savedBytes(): number {
    return this.#savedBytes;
  }

  /** Writes up to about `maxKeys` keys or `maxBytes` for drain(). True once the file is done. */
  step(maxKeys: number, maxBytes = 256 * 1024): boolean {
    if (this.#done) return true;
    this.#keyspace.externalValues.requireAll();
    const limit = this.#out.bytes + maxBytes;
    let budget = maxKeys;
    while (this.#pendingWrite !== null) {
      if (budget <= 0 || this.#out.bytes >= limit) return false;
      budget -= this.#resume(this.#pendingWrite);
    }
    while (this.#scanIndex < this.#scans.length) {
      const walk = this.#scans[this.#scanIndex]!;
      if (!walk.begun) this.#beginDatabase(walk);
      while (walk.next < walk.slots || this.#pendingWrite !== null) {
        if (budget <= 0 || this.#out.bytes >= limit) return false;
        budget -=
          this.#pendingWrite === null ? this.#writeSlot(walk) : this.#resume(this.#pendingWrite);
      }
      this.#endScan(walk);
      this.#scanIndex++;
    }
    this.#writeTrailer();
    return true;
  }

  /** Reads ahead, so that the next steps do not wait for the disk. Null if that is not needed. */
  prefetch(): Promise<void> | null {
    const walk = this.#scans[this.#scanIndex];
    if (!this.#hasExternalStrings || walk === undefined) return null;
    // Stay one step ahead.
    if (walk.prefetched >= Math.min(walk.slots, walk.next + KEYS_PER_YIELD)) return null;
    const values: ExternalString[] = [];
    let slot = Math.max(walk.next, walk.prefetched);
    const end = Math.min(walk.slots, slot + PREFETCH_SLOTS);
    for (let bytes = 0; slot < end && bytes < PREFETCH_BYTES; slot++) {
      const value = externalAt(walk, slot);
      if (value === null) continue;
      values.push(value);
      bytes += value.length;
    }
    walk.prefetched = slot;
    return this.#keyspace.externalValues.prefetch(values);
  }

  /** Returns the bytes of the file since the last call, in order. */
  drain(): Buffer[] {
    this.#checksumOutput();
    const chunks = this.#readyChunks;
    this.#readyChunks = [];
    return chunks;
  }

  /** Call it when all drained bytes were written; their memory is then reused. */
  reuse(): void {
    this.#out.reuse();
  }

  /** Ends the snapshot without completing the file. */
  abort(): void {
    if (this.#done) return;
    this.#done = true;
    this.#keyspace.observer = null;
    this.#currentView?.release();
    for (const walk of this.#scansByTable.values()) this.#endScan(walk);
  }

  #endScan({ table, saved }: TableScan): void {
    for (const contents of saved.values()) {
      if (Buffer.isBuffer(contents)) continue;
      if (contents.value instanceof SnapshotView) contents.value.release();
      else this.#keyspace.externalValues.release(contents.value);
    }
    saved.clear();
    table.release();
    this.#scansByTable.delete(table);
  }

  beforeChange(table: KeyTable, current: number): void {
    const walk = this.#scansByTable.get(table);
    if (walk === undefined) return;
    const slot = pendingSlot(walk, current);
    if (slot < 0) return;
    const large = this.#freezeIfLarge(walk, slot);
    if (large !== null) {
      if (large.value instanceof ExternalString) this.#keyspace.externalValues.retain(large.value);
      walk.saved.set(slot, large);
      return;
    }
    this.#take(this.#aside, walk, slot);
    const chunks = this.#aside.drain();
    const bytes = chunks.length === 1 ? Buffer.from(chunks[0]!) : Buffer.concat(chunks);
    this.#aside.reuse();
    walk.saved.set(slot, bytes);
    this.#savedBytes += bytes.length;
  }

  afterInsert(table: KeyTable, current: number): void {
    const walk = this.#scansByTable.get(table);
    if (walk === undefined) return;
    const slot = pendingSlot(walk, current);
    if (slot >= 0) walk.saved.set(slot, EMPTY);
  }

  afterRenumbering(table: KeyTable, renumbering: Renumbering): void {
    const walk = this.#scansByTable.get(table);
    if (walk === undefined) return;
    assert(walk.renumbering === null, 'a table is renumbered at most once');
    walk.renumbering = renumbering;
  }

  *#writeHeader(aux: AuxFields): Steps {
    const out = this.#out;
    for (const [name, value] of aux) {
      out.byte(OPCODE.aux);
      out.string(name);
      if (typeof value === 'string') {
        out.string(value);
        continue;
      }
      if (name === FUNCTIONS) out.string('');
      else yield* writeJsonList(out, value);
      yield* this.listsDigest.addPieces(name, jsonPieces(value));
    }
    yield* writeEach(out, aux.get(FUNCTIONS) ?? [], (code) => writeLibrary(out, code));
  }

  #beginDatabase(walk: TableScan): void {
    walk.begun = true;
    this.#out.byte(OPCODE.selectDb);
    this.#out.length(walk.db);
    if (walk.layout !== null) {
      this.#out.byte(OPCODE.aux);
      this.#out.string(LAYOUT);
      const layout = new Uint8Array(walk.layout.buffer);
      this.#out.blob(layout);
      this.layoutDigest.addFreeSlots(walk.db, layout);
    }
    this.#out.byte(OPCODE.resizeDb);
    this.#out.length(walk.keys);
    this.#out.length(walk.volatile);
  }

  /** Writes the next slot. Returns its cost: 1 for a key, less for a free slot. */
  #writeSlot(walk: TableScan): number {
    const slot = walk.next++;
    const saved = walk.saved.size === 0 ? undefined : walk.saved.get(slot);
    if (saved !== undefined) walk.saved.delete(slot);
    if (saved === EMPTY || (saved === undefined && !isUsed(walk, slot))) return 0.1;
    if (Buffer.isBuffer(saved)) {
      this.#savedBytes -= saved.length;
      this.#out.copy(saved);
      return 1;
    }
    const large = saved ?? this.#freezeIfLarge(walk, slot);
    if (large === null) {
      this.#take(this.#out, walk, slot);
    } else if (large.value instanceof ExternalString) {
      if (saved !== undefined) this.#keyspace.externalValues.release(large.value);
      this.#writeExternal(walk.db, large, large.value.view());
    } else {
      this.#currentView = large.value;
      this.#pendingWrite = this.#writeFrozen(walk.db, large, large.value);
    }
    return 1;
  }

  #writeExternal(db: number, { key, expireAt }: FrozenKey, bytes: Buffer): void {
    const text = { bytes, start: 0, end: bytes.length };
    writeText(this.#out, key, text, expireAt);
    this.digest.addString(db, key, text, expireAt);
  }

  /** The value of a used slot if it is large or external, or null. */
  #freezeIfLarge(walk: TableScan, slot: number): FrozenKey | null {
    const { db, table } = walk;
    const current = currentSlot(walk, slot);
    const stored = this.#scratchRecord;
    table.read(current, stored);
    if (stored.kind !== KIND.reference) return null;
    const value = table.valueAt(current)!;
    if (!(isLarge(value) || value instanceof ExternalString)) return null;
    const { bytes, start, end } = stored.key;
    const key = { bytes: Buffer.from(bytes.subarray(start, end)), start: 0, end: end - start };
    this.layoutDigest.addSlot(db, slot, key);
    const frozen =
      value instanceof ExternalString ? value : new SnapshotView(value, this.#copyMeter, slot);
    return { key, value: frozen, expireAt: table.expireAt(current) };
  }

  *#writeFrozen(db: number, { key, expireAt }: FrozenKey, view: SnapshotView): Steps {
    const { value } = view;
    writeKey(this.#out, key, value, expireAt);
    yield* writeLarge(this.#out, value);
    yield* this.digest.addLarge(db, key, value, expireAt);
    view.release();
    this.#currentView = null;
  }

  #resume(steps: Steps): number {
    if (steps.next().done === true) this.#pendingWrite = null;
    return KEYS_PER_YIELD;
  }

  #take(out: RdbOutput, walk: TableScan, slot: number): void {
    const { db, table } = walk;
    const current = currentSlot(walk, slot);
    const stored = this.#scratchRecord;
    const expireAt = table.expireAt(current);
    table.read(current, stored);
    this.layoutDigest.addSlot(db, slot, stored.key);
    if (stored.kind === KIND.text || stored.kind === KIND.number) {
      writeText(out, stored.key, stored.value, expireAt);
      this.digest.addString(db, stored.key, stored.value, expireAt);
    } else {
      const value = table.valueAt(current)!;
      writeKey(out, stored.key, value, expireAt);
      writeValue(out, value);
      this.digest.add(db, stored.key, value, expireAt);
    }
  }

  /** Writes the digest, the end opcode and the checksum. */
  #writeTrailer(): void {
    this.abort();
    this.#out.byte(OPCODE.aux);
    this.#out.string(DIGEST);
    this.#checksumOutput();
    this.#out.string(`${this.digest} ${this.digest.keys} ${crc32Text(this.#crc32)}`);
    this.#out.byte(OPCODE.eof);
    this.#checksumOutput();
    this.#readyChunks.push(this.#crc64.digest());
  }

  #checksumOutput(): void {
    for (const chunk of this.#out.drain()) {
      this.#crc64.update(chunk);
      this.#crc32 = crc32(chunk, this.#crc32);
      this.#readyChunks.push(chunk);
    }
  }
}

/** The table's present number for a slot of the walk; -1 if renumbering has removed the slot. */
function currentSlot({ renumbering }: TableScan, slot: number): number {
  return renumbering === null ? slot : renumbering.newSlots[slot]!;
}

function isUsed(walk: TableScan, slot: number): boolean {
  const current = currentSlot(walk, slot);
  return current >= 0 && walk.table.isUsed(current);
}

/** The external string that the walk will write for a slot, if any. */
function externalAt(walk: TableScan, slot: number): ExternalString | null {
  const saved = walk.saved.get(slot);
  if (saved !== undefined) return externalIn(saved);
  const current = currentSlot(walk, slot);
  return current < 0 ? null : walk.table.externalAt(current);
}

function externalIn(saved: Buffer | FrozenKey): ExternalString | null {
  return !Buffer.isBuffer(saved) && saved.value instanceof ExternalString ? saved.value : null;
}

/** The walk's number for a slot of the table; -1 if the walk does not need the slot's contents. */
function pendingSlot({ renumbering, next, slots, saved }: TableScan, current: number): number {
  const slot = renumbering === null ? current : (renumbering.oldSlots[current] ?? slots);
  return slot < next || slot >= slots || saved.has(slot) ? -1 : slot;
}

function layoutOf(table: KeyTable): Uint32Array | null {
  const free = table.freeSlots;
  if (free.length === 0) return null;
  const layout = new Uint32Array(1 + free.length);
  layout[0] = table.slotCount;
  layout.set(free, 1);
  return layout;
}
