// A consumer group of a stream: which entries its consumers have got and not acknowledged yet. An
// entry is pending for one consumer, which has its id too. Finding one takes logarithmic time.

import { ID_WORDS, IdTable } from './id-table.js';
import { NameMap } from './name-map.js';
import { isBefore, type StreamId } from './stream-id.js';

/** Columns of the pending entries; the first two are wide. */
const DELIVERED_AT = 0;
const DELIVERIES = 2;
const OWNER = 4;
const COLUMNS = 5;
/** Words of a pending entry that all members have alike: id, time and number of deliveries. */
export const PENDING_WORDS = ID_WORDS + OWNER;

/** The owner of a loaded entry, until its consumer is loaded. */
const NO_OWNER = 2 ** 32 - 1;

/** With a share of the room in the chunks. */
const PENDING_BYTES = 64;
const CONSUMER_BYTES = 320;
const GROUP_BYTES = 560;

/** The estimated size of a stream, which its groups change. */
export interface Tally {
  bytes: number;
}

export class Consumer {
  readonly name: string;
  /** Identifies it in the pending entries. Members may number consumers differently. */
  readonly number: number;
  readonly pending: IdTable;
  /** When it last sent a command, in ms. */
  seenAt: number;
  /** When it last got an entry; -1 for never. */
  activeAt: number;

  constructor(
    name: string,
    number: number,
    seenAt: number,
    activeAt = -1,
    pending = new IdTable(0),
  ) {
    this.name = name;
    this.number = number;
    this.seenAt = seenAt;
    this.activeAt = activeAt;
    this.pending = pending;
  }
}

export class ConsumerGroup {
  readonly name: string;
  /** The last entry that a consumer has got. */
  lastId: StreamId;
  /** Entries of the stream that were read, deleted ones included; null if that is not known. */
  entriesRead: number | null;
  readonly #tally: Tally;
  readonly #pending: IdTable;
  readonly #consumers = new NameMap<Consumer>();
  /** By number. */
  readonly #owners: (Consumer | null)[] = [];
  readonly #freeNumbers: number[] = [];

  constructor(
    name: string,
    lastId: StreamId,
    entriesRead: number | null,
    tally: Tally,
    pending = new IdTable(COLUMNS),
  ) {
    this.name = name;
    this.lastId = lastId;
    this.entriesRead = entriesRead;
    this.#tally = tally;
    this.#pending = pending;
    tally.bytes += GROUP_BYTES + name.length + pending.size * PENDING_BYTES;
  }

  /** By id. Change them only with the methods of the group. */
  get pending(): IdTable {
    return this.#pending;
  }

  get consumers(): readonly Consumer[] {
    return this.#consumers.sorted;
  }

  get consumerCount(): number {
    return this.#consumers.size;
  }

  consumer(name: string): Consumer | undefined {
    return this.#consumers.get(name);
  }

  addConsumer(name: string, now: number): Consumer {
    return this.#add(new Consumer(name, this.#freeNumbers.pop() ?? this.#owners.length, now));
  }

  /** Removes a consumer and what is pending for it. */
  deleteConsumer(consumer: Consumer): void {
    const { name, number, pending } = consumer;
    for (let at = 0; at < pending.end; at = pending.next(at)) {
      this.#pending.remove(this.#pending.find(pending.idAt(at)));
    }
    this.#tally.bytes -= CONSUMER_BYTES + name.length + pending.size * PENDING_BYTES;
    this.#owners[number] = null;
    this.#freeNumbers.push(number);
    this.#consumers.delete(name);
  }

  ownerAt(place: number): Consumer {
    return this.#owners[this.#pending.get(place, OWNER)]!;
  }

  deliveredAt(place: number): number {
    return this.#pending.getWide(place, DELIVERED_AT);
  }

  deliveriesAt(place: number): number {
    return this.#pending.getWide(place, DELIVERIES);
  }

  setDelivery(place: number, time: number, deliveries: number): void {
    this.#pending.setWide(place, DELIVERED_AT, time);
    this.#pending.setWide(place, DELIVERIES, deliveries);
  }

  /** Makes an entry pending for a consumer, whoever had it, and returns its place. */
  assign(id: StreamId, consumer: Consumer): number {
    let place = this.#pending.find(id);
    if (place >= 0) {
      this.reassign(place, id, consumer);
      return place;
    }
    place = this.#pending.insert(id);
    this.#tally.bytes += PENDING_BYTES;
    consumer.pending.insert(id);
    this.#pending.set(place, OWNER, consumer.number);
    return place;
  }

  /** Gives the pending entry at a place, which has this id, to a consumer. */
  reassign(place: number, id: StreamId, consumer: Consumer): void {
    const owner = this.ownerAt(place);
    if (owner === consumer) return;
    owner.pending.remove(owner.pending.find(id));
    consumer.pending.insert(id);
    this.#pending.set(place, OWNER, consumer.number);
  }

  /** An entry is not pending any more. False if it was not. */
  release(id: StreamId): boolean {
    const place = this.#pending.find(id);
    if (place < 0) return false;
    const { pending } = this.ownerAt(place);
    pending.remove(pending.find(id));
    this.#pending.remove(place);
    this.#tally.bytes -= PENDING_BYTES;
    return true;
  }

  /** Loads a pending entry, which `own` gives to its consumer. False if its id is there already. */
  load(id: StreamId, deliveredAt: number, deliveries: number): boolean {
    const isLast = this.#pending.size === 0 || isBefore(this.#pending.lastId, id);
    if (!isLast && this.#pending.find(id) >= 0) return false;
    const place = this.#pending.insert(id);
    this.#pending.set(place, OWNER, NO_OWNER);
    this.setDelivery(place, deliveredAt, deliveries);
    this.#tally.bytes += PENDING_BYTES;
    return true;
  }

  /** False if no entry with this id was loaded, or if it has a consumer already. */
  own(id: StreamId, consumer: Consumer): boolean {
    const place = this.#pending.find(id);
    if (place < 0 || this.#pending.get(place, OWNER) !== NO_OWNER) return false;
    this.#pending.set(place, OWNER, consumer.number);
    consumer.pending.insert(id);
    return true;
  }

  /** The group is deleted from its stream. */
  close(): void {
    for (const { name } of this.#consumers.sorted) {
      this.#tally.bytes -= CONSUMER_BYTES + name.length;
    }
    this.#tally.bytes -= GROUP_BYTES + this.name.length + this.#pending.size * PENDING_BYTES;
  }

  copy(tally: Tally): ConsumerGroup {
    return this.#copy(tally, (table) => table.copy());
  }

  /** A copy that no later change reaches. */
  freeze(tally: Tally): ConsumerGroup {
    return this.#copy(tally, (table) => table.freeze());
  }

  #copy(tally: Tally, copyOf: (table: IdTable) => IdTable): ConsumerGroup {
    const { name, lastId, entriesRead } = this;
    const copy = new ConsumerGroup(name, lastId, entriesRead, tally, copyOf(this.#pending));
    for (const { name, number, seenAt, activeAt, pending } of this.consumers) {
      copy.#add(new Consumer(name, number, seenAt, activeAt, copyOf(pending)));
    }
    return copy;
  }

  #add(consumer: Consumer): Consumer {
    this.#owners[consumer.number] = consumer;
    this.#consumers.add(consumer.name, consumer);
    this.#tally.bytes += CONSUMER_BYTES + consumer.name.length;
    return consumer;
  }
}
