// Turns key changes into the entries of change feeds. Events are collected while a command runs
// and appended right after it, so that no stream changes under a running command.
//
// A feed's stream always counts as its reserved size, so appending never changes `Keyspace.bytes`.
// The stream outlives flushes and swaps, so its count of added entries serves as the sequence
// number. While a slot is frozen or arriving, its watched keys neither expire nor are evicted.
// Otherwise both shards, or neither, would report the removal.

import { lengthOf, textOf } from '../../commands/typed-lookup.js';
import type { Database } from '../../keyspace/database.js';
import type { EventName, FeedObserver } from '../../keyspace/events.js';
import { ExternalString } from '../../keyspace/external-string.js';
import type { Keyspace } from '../../keyspace/keyspace.js';
import type { StreamValue } from '../../keyspace/stream.js';
import { isString, typeName, type Value } from '../../keyspace/value.js';
import { work } from '../../keyspace/work.js';
import type { EffectRecorder } from '../effects.js';
import { isProxySecret } from '../replay/reserved-keys.js';
import type { ChangeFeed, KeyState } from './feed.js';
import { FeedIndex, NO_FEEDS } from './feed-index.js';

interface PendingEvent {
  readonly feed: ChangeFeed;
  readonly event: EventName;
  readonly state: KeyState | null;
}

/** A stream that is kept out of its database during a flush or swap. */
interface DetachedStream {
  readonly feed: ChangeFeed;
  readonly stream: StreamValue;
  /** The other database of a swap. */
  readonly swappedWith: Database | null;
}

export class EventRecorder implements FeedObserver {
  /** Scripts can read a feed, and a rollback restores its stream like any other key. */
  readonly seesUncommitted = true;
  /** The replicated time, in ms. */
  now = 0;
  /** True from FEED_UPKEEP_LEVEL on. */
  dropsTrimmedIds = false;
  /** True for the keys that no feed reports. */
  isHidden: (key: string) => boolean = () => false;
  readonly #keyspace: Keyspace;
  /** By database; null if it has no feed. */
  #indexes: readonly (FeedIndex | null)[] = [];
  #pending: PendingEvent[] = [];
  #detached: DetachedStream[] = [];
  #lastRemoved: KeyState | null = null;

  constructor(keyspace: Keyspace) {
    this.#keyspace = keyspace;
  }

  /** Without feeds, the keyspace does not call the recorder. */
  setFeeds(feeds: readonly ChangeFeed[]): void {
    const keyspace = this.#keyspace;
    this.#indexes = keyspace.databases.map((database) => {
      const own = feeds.filter((feed) => feed.database === database);
      return own.length === 0 ? null : new FeedIndex(own);
    });
    keyspace.removeListener(this);
    if (feeds.length > 0) keyspace.addListener(this);
    keyspace.feeds = feeds.length > 0 ? this : null;
  }

  ownerOf(db: number, key: string): ChangeFeed | null {
    return this.#indexes[db]?.ownerOf(key) ?? null;
  }

  #covering(db: number, key: string): readonly ChangeFeed[] {
    const feeds = this.#indexes[db]?.covering(key) ?? NO_FEEDS;
    return feeds === NO_FEEDS || this.isHidden(key) ? NO_FEEDS : feeds;
  }

  covers(db: number, key: string): boolean {
    return this.#covering(db, key) !== NO_FEEDS;
  }

  pins(db: number, key: string): boolean {
    // With shards, all feeds that cover a key are in its slot.
    return this.#covering(db, key)[0]?.isSuspended ?? this.ownerOf(db, key) !== null;
  }

  beforeRemove(db: number, key: string, slot: number): void {
    const feeds = this.#covering(db, key);
    if (feeds === NO_FEEDS) return;
    this.#lastRemoved = stateOf(key, this.#keyspace.database(db).table.valueAt(slot)!, feeds);
  }

  keyChanged(db: number, key: string, event: EventName): void {
    const feeds = this.#covering(db, key);
    if (feeds === NO_FEEDS) return;
    let state: KeyState | null = null;
    for (const feed of feeds) {
      if (feed.isSuspended || !feed.events.has(event)) continue;
      if (state === null) {
        const value = feed.database.peek(key, 0);
        state = value === undefined ? this.#lastRemoved : stateOf(key, value, feeds);
      }
      this.#pending.push({ feed, event, state });
    }
  }

  databaseChanged(): void {}

  /** Call before a flush or swap. `appendEvents` puts the stream back, with its consumer groups. */
  detachStream(feed: ChangeFeed, swappedWith: Database | null): void {
    const stream = feed.editStream();
    if (stream === null) return;
    const event = swappedWith === null ? 'flushdb' : 'swapdb';
    feed.database.delete(feed.definition.stream, event);
    this.#detached.push({ feed, stream, swappedWith });
    this.#pending.push({ feed, event, state: null });
  }

  get hasEvents(): boolean {
    return this.#pending.length > 0;
  }

  /** Appends the collected events. Scripts are not charged for this work. */
  appendEvents(effects: EffectRecorder | null): void {
    const { units } = work;
    effects?.pause();
    if (this.#detached.length > 0) this.#reattachStreams(effects);
    for (const { feed, event, state } of this.#pending) {
      feed.append(event, state, this.now, effects, this.dropsTrimmedIds);
    }
    this.#pending = [];
    this.#lastRemoved = null;
    effects?.resume();
    work.units = units;
  }

  #reattachStreams(effects: EffectRecorder | null): void {
    const keys = this.#detached.flatMap(({ feed, stream, swappedWith }) => {
      const key = feed.definition.stream;
      // The old entries contain flushed names and values.
      if (swappedWith === null) stream.trimToBytes(0);
      feed.database.set(key, stream, swappedWith === null ? 'flushdb' : 'swapdb');
      // A Redis replica has swapped the stream into the other database.
      return [feed.database, swappedWith ?? feed.database].map((db) => ({ db, key }));
    });
    this.#detached = [];
    effects?.propagateKeys(keys, this.now);
  }
}

function stateOf(key: string, value: Value, feeds: readonly ChangeFeed[]): KeyState {
  const type = typeName(value);
  // Deleting mail must not depend on reading it from disk, or on having the memory to do so.
  if (isString(value) && !(value instanceof ExternalString)) {
    const length = lengthOf(value);
    for (const feed of feeds) {
      if (!feed.includesValueOf(length)) continue;
      const text = textOf(value);
      // Mail programs up to 0.12.0 did not declare their secret.
      return { key, type, text: isProxySecret(key, text) ? null : text };
    }
  }
  return { key, type, text: null };
}
