// The change feeds of this shard: their definitions, and the protection of their streams.
//
// A feed migrates with its slot. The target gets the definition before any key, and the stream as
// an ordinary key. While both shards have a copy that may become final, the feed is suspended and
// its keys neither expire nor are evicted. So exactly one shard reports each removal.

import { FEEDS_LEVEL } from '../../../base/feature-levels.js';
import { keySlot } from '../../../base/protocol/key-slot.js';
import { arityMatches } from '../../commands/catalogue.js';
import { FEEDS_MAX, type FeedDefinition, staysInOneSlot } from '../../commands/feeds/definition.js';
import { keysOf } from '../../commands/key-specifications.js';
import type { Args, Command, FeedHost, Footprint } from '../../commands/spec.js';
import type { Database } from '../../keyspace/database.js';
import type { Keyspace } from '../../keyspace/keyspace.js';
import { StreamValue } from '../../keyspace/stream.js';
import { ErrorReply, OK, type Reply } from '../../resp/reply.js';
import type { EffectRecorder } from '../effects.js';
import type { StatePart } from '../parts.js';
import { footprintAt } from '../replay/footprints.js';
import { GONE, refusal, type SlotState } from '../sharding/slot-state.js';
import { EventRecorder } from './event-recorder.js';
import { ChangeFeed } from './feed.js';

const STREAM_IS_PROTECTED = new ErrorReply(
  'ERR the key is the stream of a change feed, which allows only reads, XTRIM and consumer ' +
    'groups; FEED DELETE removes it',
);
const KEY_EXISTS = refusal('the key already exists; a feed needs an unused key for its stream');
const TOO_MANY = refusal(`a shard can have at most ${FEEDS_MAX} feeds`);
const MIGRATING = refusal("the feed's slot is migrating; retry when the migration has finished");
const NEEDS_TAG =
  "with shards, a feed's key and prefix must share a hash tag, as in {app}:events and {app}:config:";

export class Feeds implements FeedHost, StatePart {
  readonly name = 'feeds';
  readonly since = FEEDS_LEVEL;
  readonly recorder: EventRecorder;
  readonly #keyspace: Keyspace;
  readonly #slots: SlotState;
  #feeds: readonly ChangeFeed[] = [];

  constructor(slots: SlotState) {
    this.#slots = slots;
    this.#keyspace = slots.keyspace;
    this.recorder = new EventRecorder(slots.keyspace);
  }

  get definitions(): readonly FeedDefinition[] {
    return this.#feeds.map(({ definition }) => definition);
  }

  isStream(db: number, key: string): boolean {
    return this.recorder.ownerOf(db, key) !== null;
  }

  create(definition: FeedDefinition): Reply {
    const feed = this.#feedOf(definition);
    if (this.#feeds.length >= FEEDS_MAX) return TOO_MANY;
    if (this.#slots.map !== null && !staysInOneSlot(definition)) return refusal(NEEDS_TAG);
    if (this.#slots.leaving?.slots.has(feed.slot)) return MIGRATING;
    if (feed.database.hasForWrite(definition.stream, this.recorder.now)) return KEY_EXISTS;
    this.#setFeeds([...this.#feeds, feed]);
    feed.database.set(definition.stream, new StreamValue(this.#keyspace.limits), 'xsetid');
    feed.reserve(definition.maxBytes);
    return OK;
  }

  delete(db: number, stream: string): Reply {
    const feed = this.recorder.ownerOf(db, stream);
    if (feed === null) return 0;
    if (this.#slots.leaving?.slots.has(feed.slot)) return MIGRATING;
    feed.database.delete(stream);
    this.#setFeeds(this.#feeds.filter((other) => other !== feed));
    return 1;
  }

  /** Tells all readers to reload, because a restore or a recovery may have undone writes. */
  reportRollback(now: number, effects: EffectRecorder | null): void {
    effects?.pause();
    for (const feed of this.#feeds) feed.append('rollback', null, now, effects, false);
    effects?.resume();
  }

  #feedOf(definition: FeedDefinition): ChangeFeed {
    return new ChangeFeed(definition, this.#keyspace.database(definition.db));
  }

  #setFeeds(feeds: readonly ChangeFeed[]): void {
    this.#feeds = feeds;
    this.recorder.setFeeds(feeds);
  }

  // Protection of the streams.

  /** The error for a command that would change a feed's stream; null if the command may run. */
  refusalOf(command: Command, args: Args, db: number, level: number): ErrorReply | null {
    if (!command.isWrite || command.allowedOnFeed) return null;
    if (!arityMatches(command, args.length)) return null;
    const { onlyKeyAt } = command;
    const isRefused =
      onlyKeyAt > 0
        ? this.isStream(db, args[onlyKeyAt]!)
        : this.#writesStream(footprintAt(command, level), args, db);
    return isRefused ? STREAM_IS_PROTECTED : null;
  }

  #writesStream({ keys, databases }: Footprint, args: Args, db: number): boolean {
    // A command with a destination database, such as COPY, checks its destination itself.
    if (databases !== null) return false;
    for (const { at, use } of keysOf(keys, args)) {
      if (this.isStream(db, args[at]!) && !use.startsWith('RO')) return true;
    }
    return false;
  }

  beforeOverwrite({ index }: Database, key: string): void {
    if (this.isStream(index, key)) throw STREAM_IS_PROTECTED;
  }

  beforeFlush(databases: readonly Database[]): void {
    for (const feed of this.#feeds) {
      if (databases.includes(feed.database)) this.recorder.detachStream(feed, null);
    }
  }

  beforeSwap(a: Database, b: Database): void {
    const feeds = this.#feeds.filter(({ database }) => database === a || database === b);
    const otherOf = ({ database }: ChangeFeed): Database => (database === a ? b : a);
    for (const feed of feeds) {
      const { stream } = feed.definition;
      const other = otherOf(feed);
      if (!other.has(stream, this.recorder.now) || this.isStream(other.index, stream)) continue;
      throw refusal(`key '${stream}' of database ${other.index} would replace a feed's stream`);
    }
    for (const feed of feeds) this.recorder.detachStream(feed, otherOf(feed));
  }

  // Sharding.

  /** The error that names the feeds whose keys span slots; null if there are none. */
  get shardingRefusal(): ErrorReply | null {
    const names = this.definitions
      .filter((definition) => !staysInOneSlot(definition))
      .map(({ stream, db }) => `'${stream}' (database ${db})`);
    if (names.length === 0) return null;
    return refusal(`delete these feeds first: ${names.join(', ')}; ${NEEDS_TAG}`);
  }

  /** Stores the definitions of an incoming migration. A repeated request has no effect. */
  receive(number: number, shard: string, definitions: readonly FeedDefinition[]): Reply {
    const { arriving } = this.#slots;
    if (arriving?.number !== number || arriving.group !== shard) return GONE;
    if (definitions.some(({ stream }) => !arriving.slots.has(keySlot(stream)))) {
      return refusal('a feed belongs to another slot');
    }
    const others = this.#feeds.filter(({ slot }) => !arriving.slots.has(slot));
    if (others.length + definitions.length > FEEDS_MAX) return TOO_MANY;
    this.#setFeeds([...others, ...definitions.map((each) => this.#feedOf(each))]);
    return OK;
  }

  /** Call after the sharding state has changed. */
  followSlots(): void {
    const slots = this.#slots;
    for (const feed of this.#feeds) {
      const isArriving = slots.arriving?.slots.has(feed.slot) === true;
      const wasSuspended = feed.isSuspended;
      feed.isSuspended = isArriving || slots.isFrozen(feed.slot);
      if (wasSuspended && !feed.isSuspended) feed.database.resumeExpiry();
      feed.reserve(isArriving || slots.old.has(feed.slot) ? 0 : feed.definition.maxBytes);
    }
    const remaining = this.#feeds.filter(({ slot }) => !slots.old.has(slot));
    if (remaining.length < this.#feeds.length) this.#setFeeds(remaining);
  }

  // Snapshots.

  dump(): readonly FeedDefinition[] {
    return this.definitions;
  }

  /** The keys and the sharding state must be loaded first. */
  load(definitions: readonly FeedDefinition[] = []): void {
    this.#setFeeds(definitions.map((each) => this.#feedOf(each)));
    this.followSlots();
  }
}
