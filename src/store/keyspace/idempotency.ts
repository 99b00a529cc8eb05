// What a stream remembers for XADD IDMP: the idempotent IDs that each producer has used recently,
// and the entries that they created. As in Redis, a record is as old as its entry's ID says.
// Only the entries' IDs order the records, so a loaded or rolled-back state equals the original.

import { sha1Hex } from '../base/sha1.js';
import { IdTable } from './id-table.js';
import { formatId, isBefore, type StreamId } from './stream-id.js';
import type { UndoLog } from './undo/undo-log.js';

export interface IdempotencyLimits {
  /** How long a record is kept. */
  readonly seconds: number;
  /** The number of records for each producer. */
  readonly size: number;
}

/** The defaults and maximums of Redis. */
export const DEFAULT_IDEMPOTENCY: IdempotencyLimits = { seconds: 100, size: 100 };
export const IDEMPOTENCY_MAX: IdempotencyLimits = { seconds: 86_400, size: 10_000 };

/** Bounds the records of all producers together, which a snapshot serializes in one step. */
const BYTES_MAX = 64 * 2 ** 20;
/** Longer names are stored as their digest. */
const NAME_LENGTH_MAX = 64;
/** One call of `expire` removes at most this many records. */
const EXPIRED_MAX = 100;

/** Estimated sizes, besides the names. */
const BASE_BYTES = 800;
const PRODUCER_BYTES = 600;
const RECORD_BYTES = 300;

export interface IdempotencyRecord {
  readonly producer: string;
  /** The idempotent ID. */
  readonly name: string;
  readonly id: StreamId;
}

interface ProducerRecords {
  readonly byName: Map<string, IdempotencyRecord>;
  readonly order: IdTable;
}

/** The result is short, so it is its own stored form. */
export function storedName(name: string): string {
  return name.length <= NAME_LENGTH_MAX ? name : `\0${sha1Hex(name)}`;
}

export class Idempotency {
  readonly limits: IdempotencyLimits;
  /** Records that were ever added, and duplicates that were ever detected. */
  added = 0;
  duplicates = 0;
  readonly #producers = new Map<string, ProducerRecords>();
  /** By the entry's formatted ID. */
  readonly #byEntry = new Map<string, IdempotencyRecord>();
  readonly #order = new IdTable(0);
  #bytes = BASE_BYTES;
  /** The records of a view from `freeze`, which has no indexes. */
  #frozen: readonly IdempotencyRecord[] | null = null;
  /** The records that were inserted or removed, from `saveTo` until the savepoint ends. */
  #journal: IdempotencyRecord[] | null = null;

  /** Starts without records, and continues the counters of `previous`. */
  constructor(limits = DEFAULT_IDEMPOTENCY, previous: Idempotency | null = null) {
    this.limits = limits;
    this.added = previous?.added ?? 0;
    this.duplicates = previous?.duplicates ?? 0;
  }

  get bytes(): number {
    return this.#bytes;
  }

  get size(): number {
    return this.#byEntry.size;
  }

  get producerCount(): number {
    return this.#producers.size;
  }

  /** In the order of their entries. */
  get records(): IdempotencyRecord[] {
    const records = [...(this.#frozen ?? this.#byEntry.values())];
    return records.sort((a, b) => (isBefore(a.id, b.id) ? -1 : 1));
  }

  /** The entry that was added under these names, unless its record has expired. */
  find(producer: string, name: string, now: number): StreamId | undefined {
    const id = this.#producers.get(storedName(producer))?.byName.get(storedName(name))?.id;
    return id === undefined || this.#hasExpired(id, now) ? undefined : id;
  }

  /** The record of an entry, even if it has expired. */
  recordOf(id: StreamId): IdempotencyRecord | undefined {
    return this.#byEntry.get(formatId(id));
  }

  /** Replaces any record of these names or this entry, and forgets the oldest beyond the limits. */
  remember(producer: string, name: string, id: StreamId): void {
    const record = { producer: storedName(producer), name: storedName(name), id };
    const replaced = this.#producers.get(record.producer)?.byName.get(record.name);
    if (replaced !== undefined) this.#remove(replaced);
    if (this.recordOf(id) !== undefined) this.#remove(this.recordOf(id)!);
    this.#insert(record);
    this.added++;
    const { order } = this.#producers.get(record.producer)!;
    if (order.size > this.limits.size) this.#removeOldest(order);
    while (this.#bytes > BYTES_MAX) this.#removeOldest(this.#order);
  }

  /** Removes some expired records, and returns their number. */
  expire(now: number): number {
    let count = 0;
    for (; count < EXPIRED_MAX && this.size > 0; count++) {
      if (!this.#hasExpired(this.#order.idAt(0), now)) break;
      this.#removeOldest(this.#order);
    }
    return count;
  }

  copy(): Idempotency {
    const copy = new Idempotency(this.limits, this);
    for (const record of this.records) copy.#insert(record);
    return copy;
  }

  /** Returns a view of the limits, counters and `records`, which later changes do not affect. */
  freeze(): Idempotency {
    const view = new Idempotency(this.limits, this);
    view.#frozen = [...this.#byEntry.values()];
    return view;
  }

  /** Makes the savepoint's rollback restore the present records and counters. */
  saveTo(undo: UndoLog): void {
    if (this.#journal !== null) return;
    const { added, duplicates } = this;
    const journal: IdempotencyRecord[] = [];
    this.#journal = journal;
    undo.add({
      rollBack: () => {
        this.#journal = null;
        for (const record of journal.reverse()) {
          if (this.recordOf(record.id) === record) this.#remove(record);
          else this.#insert(record);
        }
        this.added = added;
        this.duplicates = duplicates;
      },
      endUndo: () => {
        this.#journal = null;
      },
    });
  }

  #hasExpired({ ms }: StreamId, now: number): boolean {
    return ms <= now - 1000 * this.limits.seconds;
  }

  #insert(record: IdempotencyRecord): void {
    const { producer, name, id } = record;
    let own = this.#producers.get(producer);
    if (own === undefined) {
      own = { byName: new Map(), order: new IdTable(0) };
      this.#producers.set(producer, own);
      this.#bytes += PRODUCER_BYTES;
    }
    own.byName.set(name, record);
    own.order.insert(id);
    this.#byEntry.set(formatId(id), record);
    this.#order.insert(id);
    this.#bytes += RECORD_BYTES + producer.length + name.length;
    this.#journal?.push(record);
  }

  #removeOldest(order: IdTable): void {
    this.#remove(this.recordOf(order.idAt(0))!);
  }

  #remove(record: IdempotencyRecord): void {
    const { producer, name, id } = record;
    const { byName, order } = this.#producers.get(producer)!;
    byName.delete(name);
    order.remove(order.find(id));
    if (order.size === 0) {
      this.#producers.delete(producer);
      this.#bytes -= PRODUCER_BYTES;
    }
    this.#byEntry.delete(formatId(id));
    this.#order.remove(this.#order.find(id));
    this.#bytes -= RECORD_BYTES + producer.length + name.length;
    this.#journal?.push(record);
  }
}
