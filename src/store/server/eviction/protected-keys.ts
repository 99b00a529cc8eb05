// Recognizes the keys that are never evicted: those of job queues, the mail queue and cluster
// coordination. Clients choose their own key prefix and register nothing, so a queue is recognized
// by its layout (client/jobs/keys.ts). All keys of a queue share a hash tag, which keeps the layout
// intact in a slot migration. A name alone is not enough: a cache may well have a key
// `{ann}:state`.

import { isReservedKey } from '../../commands/reserved-keys.js';
import { HashValue } from '../../keyspace/hash.js';
import type { KeyTable } from '../../keyspace/key-table.js';
import { SetValue } from '../../keyspace/set.js';
import type { Value } from '../../keyspace/value.js';

export const HASH_TAG_END = '}:';
/** Hash tags examined per key. A prefix may contain tags of its own. */
export const TAGS_MAX = 4;
/** Members of a set that are examined to tell whether it lists queues. */
export const SAMPLED_MEMBERS_MAX = 16;
export const QUEUE_LIST_SUFFIXES = ['queues', 'schedules'];
export const SETTINGS_FIELD = /^(?:paused$|listened$|limit:|schedule:|slot:)/;
const JOB_PART = /^job:\S{1,200}:\d+$/;
/** The mail queue of version 0.1.0 has one of these keys while it holds mail. */
export const LEGACY_MAIL_KEYS = ['pending', 'attempts', 'failed'];

/** Caches what it has found, so an instance is only valid until the next write. */
export class ProtectedKeys {
  readonly #table: KeyTable;
  readonly #isOnOtherShard: ((key: string) => boolean) | null;
  /** `<prefix>{<name>}:` of the queues found so far. */
  readonly #knownQueuePrefixes = new Set<string>();

  constructor(table: KeyTable, isOnOtherShard: ((key: string) => boolean) | null) {
    this.#table = table;
    this.#isOnOtherShard = isOnOtherShard;
  }

  has(key: string): boolean {
    let end = 0;
    for (let tags = 0; tags < TAGS_MAX; tags++) {
      const found = key.indexOf(HASH_TAG_END, end);
      if (found < 0) break;
      end = found + HASH_TAG_END.length;
      const start = key.slice(0, end);
      if (start.endsWith('{cluster}:') || this.#isQueue(start)) return true;
      // The parts of a queue's first job are stored before the queue exists.
      if (JOB_PART.test(key.slice(end))) return true;
    }
    return isReservedKey(key) || this.#isQueueList(key);
  }

  #isQueue(start: string): boolean {
    if (this.#knownQueuePrefixes.has(start)) return true;
    const isQueue =
      this.#hasJobCounts(start) || this.#hasSettings(start) || this.#hasLegacyMail(start);
    if (isQueue) this.#knownQueuePrefixes.add(start);
    return isQueue;
  }

  #hasJobCounts(start: string): boolean {
    const counts = this.#valueOf(`${start}counts`);
    return counts instanceof HashValue && counts.has('enqueued');
  }

  /** A queue can have limits and schedules before its first job. */
  #hasSettings(start: string): boolean {
    const settings = this.#valueOf(`${start}settings`);
    return settings instanceof HashValue && SETTINGS_FIELD.test(settings.at(0)[0]);
  }

  #hasLegacyMail(start: string): boolean {
    if (!start.endsWith('{q}:')) return false;
    return LEGACY_MAIL_KEYS.some((name) => this.#table.find(start + name) >= 0);
  }

  /** A queue on another shard cannot be checked, and is assumed to exist. */
  #isQueueList(key: string): boolean {
    const suffix = QUEUE_LIST_SUFFIXES.find((name) => key.endsWith(name));
    if (suffix === undefined) return false;
    const names = this.#valueOf(key);
    if (!(names instanceof SetValue)) return false;
    const prefix = key.slice(0, -suffix.length);
    const step = Math.ceil(names.size / SAMPLED_MEMBERS_MAX);
    const starts: string[] = [];
    for (let at = names.size - 1; at >= 0; at -= step) starts.push(`${prefix}{${names.at(at)}}:`);
    // A list of queues never expires, so a set with a TTL is more likely a cache entry.
    const isPersistent = this.#table.expireAt(this.#table.find(key)) === 0;
    return starts.some(
      (start) => (isPersistent && this.#isOnOtherShard?.(start)) || this.#isQueue(start),
    );
  }

  #valueOf(key: string): Value | undefined {
    const slot = this.#table.find(key);
    return slot < 0 ? undefined : this.#table.valueAt(slot);
  }
}
