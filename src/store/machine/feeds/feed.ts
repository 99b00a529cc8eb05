// One change feed, and the entries of its stream. The stream exists as long as the feed does and
// only the feed appends to it, so the stream's count of added entries is the sequence number.

import { keySlot } from '../../../base/protocol/key-slot.js';
import { type FeedDefinition, fieldBytesMax } from '../../commands/feeds/definition.js';
import type { Database } from '../../keyspace/database.js';
import { type EventName, eventsOfClasses } from '../../keyspace/events.js';
import { StreamValue } from '../../keyspace/stream.js';
import { formatId, idAfter, isBefore } from '../../keyspace/stream-id.js';
import type { TypeName } from '../../keyspace/value.js';
import type { EffectRecorder } from '../effects.js';

/** Bounds the pause when a large backlog of pending IDs becomes obsolete at once. */
const DROPPED_IDS_PER_EVENT_MAX = 1024;

/** A key as an event reports it: after the change, or just before its removal. */
export interface KeyState {
  readonly key: string;
  readonly type: TypeName;
  /** Null unless the key holds a string that some feed includes. */
  readonly text: string | null;
}

export class ChangeFeed {
  readonly definition: FeedDefinition;
  readonly database: Database;
  readonly events: ReadonlySet<EventName>;
  readonly slot: number;
  /** True while the slot is frozen at a migration's source, or arriving at its target. */
  isSuspended = false;

  constructor(definition: FeedDefinition, database: Database) {
    this.definition = definition;
    this.database = database;
    this.events = eventsOfClasses(definition.events);
    this.slot = keySlot(definition.stream);
  }

  /** Null before the stream has migrated here, and in tools that load a snapshot without keys. */
  editStream(): StreamValue | null {
    const value = this.database.lookupWrite(this.definition.stream, 0);
    return value instanceof StreamValue ? value : null;
  }

  /** Sets the memory that the stream's entries count as. 0 makes it an ordinary stream. */
  reserve(bytes: number): void {
    const stream = this.database.peek(this.definition.stream, 0);
    if (!(stream instanceof StreamValue) || stream.reservedBytes === bytes) return;
    stream.reservedBytes = bytes;
    this.database.keep(this.definition.stream, stream);
  }

  includesValueOf(length: number): boolean {
    const { valueBytes } = this.definition;
    return valueBytes > 0 && length <= valueBytes;
  }

  /** An entry without a key tells readers to reload. */
  append(
    event: EventName | 'rollback',
    state: KeyState | null,
    now: number,
    effects: EffectRecorder | null,
    dropsTrimmedIds: boolean,
  ): void {
    const { definition, database } = this;
    const stream = this.editStream();
    if (stream === null) return;
    const items = ['seq', String(stream.added + 1), 'event', event];
    if (state !== null && state.key.length <= fieldBytesMax(definition)) {
      const { key, type, text } = state;
      items.push('key', key, 'type', type);
      if (text !== null && this.includesValueOf(text.length)) items.push('value', text);
    }
    const id = now > stream.lastId.ms ? { ms: now, seq: 0 } : idAfter(stream.lastId)!;
    stream.append(id, items, 0);
    stream.trimToBytes(definition.maxBytes);
    if (dropsTrimmedIds) {
      const limit = event === 'flushdb' ? Number.POSITIVE_INFINITY : DROPPED_IDS_PER_EVENT_MAX;
      this.#dropTrimmedIds(stream, limit, effects);
    }
    database.update(definition.stream, stream, 'xadd');
    effects?.propagate(
      ['XADD', definition.stream, 'MAXLEN', '=', String(stream.size), formatId(id), ...items],
      database,
    );
  }

  /**
   * Removes up to `limit` pending IDs of trimmed events from each consumer group. Otherwise, a
   * reader that never acknowledges would fill the store.
   */
  #dropTrimmedIds(stream: StreamValue, limit: number, effects: EffectRecorder | null): void {
    const key = this.definition.stream;
    for (const group of stream.groups) {
      for (let dropped = 0; dropped < limit && group.pending.size > 0; dropped++) {
        const id = group.pending.idAt(0);
        if (!isBefore(id, stream.firstId)) break;
        group.release(id);
        effects?.propagate(['XACK', key, group.name, formatId(id)], this.database);
      }
    }
  }
}
