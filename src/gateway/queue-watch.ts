// Tracks which job queues have changed between two polls.
//
// A keyspace listener adds overhead to every write. The watch therefore registers one only when
// there are many queues or schedules, and otherwise reports every queue as changed.

import type { StoreCommands } from '../client/jobs/store.js';
import type { KeyspaceListener } from '../store/keyspace/events.js';
import type { Keyspace } from '../store/keyspace/keyspace.js';

/** Minimum number of queues and schedules for change tracking. Below it, each poll reloads all. */
export const WATCHED_ITEMS_MIN = 100;

export interface QueueSource {
  readonly prefix: string;
  readonly reads: () => StoreCommands;
  /** Null if other shards may own queues. */
  readonly keyspace: () => Pick<Keyspace, 'addListener' | 'removeListener'> | null;
}

export interface QueueChanges {
  /** Listed queues that are new, or may have changed. */
  readonly changed: ReadonlySet<string>;
  readonly removed: ReadonlySet<string>;
}

export class QueueWatch implements KeyspaceListener {
  readonly #source: QueueSource;
  readonly #listKey: string;
  readonly #keyStart: string;
  readonly #keyEnd: string;
  /** Null unless the watch listens. */
  #keyspace: ReturnType<QueueSource['keyspace']> = null;
  #listed: ReadonlySet<string> = new Set();
  #isListCurrent = false;
  /** The queues that were written since the last poll; null if that is unknown. */
  #written: Set<string> | null = null;

  /** A queue counts as changed only if the written key has the suffix `keyEnd`. */
  constructor(source: QueueSource, list: 'queues' | 'schedules', keyEnd = '') {
    this.#source = source;
    this.#listKey = source.prefix + list;
    this.#keyStart = `${source.prefix}{`;
    this.#keyEnd = keyEnd;
  }

  get isListening(): boolean {
    return this.#keyspace !== null;
  }

  /** The names in the list at the last poll. Any client can write to it, so some may be invalid. */
  get listed(): ReadonlySet<string> {
    return this.#listed;
  }

  /** `otherItems`, such as the number of schedules, counts towards `WATCHED_ITEMS_MIN`. */
  async poll(otherItems = 0): Promise<QueueChanges> {
    if (this.#source.keyspace() === null) this.reset();
    const before = this.#listed;
    if (!this.#isListCurrent) {
      this.#isListCurrent = this.isListening;
      const names = await this.#source.reads().command('smembers', this.#listKey);
      this.#listed = new Set(names as readonly string[]);
    }
    const listed = this.#listed;
    const written = this.#written;
    if (listed.size + otherItems < WATCHED_ITEMS_MIN) this.reset();
    else this.#listen();
    const changed = written?.intersection(listed) ?? listed;
    if (listed === before) return { changed, removed: new Set() };
    return {
      changed: listed.difference(before).union(changed),
      removed: before.difference(listed),
    };
  }

  /** Stops listening. The next poll reports every queue, so call this after a failed read too. */
  reset(): void {
    this.#keyspace?.removeListener(this);
    this.#keyspace = null;
    this.#forget();
  }

  keyChanged(db: number, key: string): void {
    if (db !== 0) return;
    if (key.startsWith(this.#keyStart)) {
      if (!key.endsWith(this.#keyEnd)) return;
      this.#written?.add(key.slice(this.#keyStart.length, key.indexOf('}')));
    } else if (key === this.#listKey) {
      this.#isListCurrent = false;
    }
  }

  databaseChanged(db: number): void {
    if (db === 0) this.#forget();
  }

  #listen(): void {
    if (this.#keyspace === null) {
      this.#keyspace = this.#source.keyspace();
      this.#keyspace?.addListener(this);
    }
    this.#written = this.isListening ? new Set() : null;
  }

  #forget(): void {
    this.#isListCurrent = false;
    this.#written = null;
  }
}
