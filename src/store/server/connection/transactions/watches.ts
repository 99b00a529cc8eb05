// Tracks the keys that local connections WATCH, so that EXEC can abort without going through the
// log. The state machine checks for later changes (OriginRun.watchIndex). A watch lasts until the
// reply to EXEC, or until DISCARD, UNWATCH, RESET or disconnect.

import { assert } from '../../../../base/assert.js';
import type { EventName, KeyspaceListener } from '../../../keyspace/events.js';
import type { Keyspace } from '../../../keyspace/keyspace.js';
import type { Machine } from '../../../machine/machine.js';

/** The keys one connection watches, all of one database. */
export class Watch {
  readonly db: number;
  /** Contains no duplicates. */
  readonly keys: string[] = [];
  /** Keys that had a TTL when WATCH ran. Setting a TTL later counts as a change anyway. */
  readonly volatile: string[] = [];
  /** Keys that had already expired when WATCH ran. Reclaiming them is not a change. */
  readonly dead = new Set<string>();
  /** True if any key existed when WATCH ran. */
  hasExistingKey = false;
  /** A key has changed: EXEC answers null. */
  dirty = false;

  constructor(db: number) {
    this.db = db;
  }
}

/** Listens to the keyspace while it has a watch. */
export class WatchTable implements KeyspaceListener {
  /** For each database: key -> its watch, or several. */
  readonly #byKey: Map<string, Watch | Set<Watch>>[];
  readonly #machine: Machine;
  readonly #keyspace: Keyspace;
  #watchedKeyCount = 0;

  constructor(machine: Machine) {
    this.#machine = machine;
    this.#keyspace = machine.keyspace;
    this.#byKey = machine.keyspace.databases.map(() => new Map());
  }

  /** Number of watched keys over all connections. */
  get size(): number {
    return this.#watchedKeyCount;
  }

  /** `now`: ms since 1970. */
  add(watch: Watch, key: string, now: number): void {
    const marks = this.#byKey[watch.db]!;
    const holders = marks.get(key);
    if (holders === watch || (holders instanceof Set && holders.has(watch))) return;
    if (holders === undefined) marks.set(key, watch);
    else if (holders instanceof Set) holders.add(watch);
    else marks.set(key, new Set([holders, watch]));
    watch.keys.push(key);
    const database = this.#keyspace.database(watch.db);
    watch.hasExistingKey ||= database.has(key, 0);
    const at = database.expireAt(key);
    if (at !== 0) {
      if (at <= this.#expiryCutoff(now)) watch.dead.add(key);
      else watch.volatile.push(key);
    }
    if (this.#watchedKeyCount++ === 0) this.#keyspace.addListener(this);
  }

  remove(watch: Watch): void {
    const marks = this.#byKey[watch.db]!;
    const { length } = watch.keys;
    if (length === 0) return;
    // Fast path: this is the only watch.
    if (this.#watchedKeyCount === length) marks.clear();
    else for (const key of watch.keys) removeHolder(marks, key, watch);
    watch.keys.length = 0;
    this.#watchedKeyCount -= length;
    if (this.#watchedKeyCount === 0) this.#keyspace.removeListener(this);
  }

  keyChanged(db: number, key: string, event: EventName): void {
    if (isStreamUpkeep(event)) return;
    for (const watch of watchesOf(this.#byKey[db]!.get(key))) {
      const reclaimed = watch.dead.delete(key) && !this.#keyspace.database(db).has(key, 0);
      if (!reclaimed) watch.dirty = true;
    }
  }

  /** A flush or swap does not change a key that is missing both before and after it. */
  databaseChanged(db: number, event: 'flushdb' | 'swapdb' | null): void {
    for (const [key, holders] of this.#byKey[db]!) {
      const mayExist = event === null || this.#keyspace.database(db).has(key, 0);
      for (const watch of watchesOf(holders)) watch.dirty ||= mayExist || watch.hasExistingKey;
    }
  }

  /**
   * True if a watched key has changed or expired. A false positive only makes the client retry.
   * `now` is Unix time in ms.
   */
  isTouched(watch: Watch, now: number): boolean {
    return watch.dirty || this.#hasExpired(watch, this.#expiryCutoff(now));
  }

  #hasExpired(watch: Watch, deadline: number): boolean {
    const database = this.#keyspace.database(watch.db);
    return watch.volatile.some((key) => {
      const at = database.expireAt(key);
      return at !== 0 && at <= deadline;
    });
  }

  /** The expiry cutoff. Replicated time alone is not enough, because it stops without writes. */
  #expiryCutoff(now: number): number {
    return Math.max(this.#machine.time, now);
  }
}

/** Neither Redis nor `apply` counts these as changes. A stream that they create also emits `new`. */
function isStreamUpkeep(event: EventName): boolean {
  return event === 'xsetid' || event.startsWith('xgroup-');
}

const NO_WATCHES: readonly Watch[] = [];

function watchesOf(holders: Watch | Set<Watch> | undefined): Iterable<Watch> {
  if (holders === undefined) return NO_WATCHES;
  return holders instanceof Set ? holders : [holders];
}

function removeHolder(marks: Map<string, Watch | Set<Watch>>, key: string, watch: Watch): void {
  const holders = marks.get(key);
  const wasHolder = holders instanceof Set ? holders.delete(watch) : holders === watch;
  assert(wasHolder, 'a watch is listed under each of its keys');
  if (!(holders instanceof Set) || holders.size === 0) marks.delete(key);
}
