// Recognizes the job queues, mail queues and coordination keys of programs up to 0.12.0, which
// declare nothing. base/protocol/queue-rules.ts describes their layout. Such keys are kept
// (server/eviction/evictable-keys.ts), and their scripts are exempt like those of a declared queue.
// The answer depends on other keys, so ask just before using it. `drains` runs in `apply`.

import type { KeyDeclaration } from '../../../base/protocol/key-declarations.js';
import {
  COORDINATION_TAG,
  COUNTS_FIELD,
  COUNTS_KEY,
  HASH_TAG_END,
  JOB_PART,
  legacyMailKeys,
  MAIL_QUEUE_TAG,
  QUEUE_LIST_SUFFIXES,
  REMOVED_MAIL_KEY,
  SAMPLED_MEMBERS_MAX,
  SETTINGS_FIELD,
  SETTINGS_KEY,
  TAGS_MAX,
} from '../../../base/protocol/queue-rules.js';
import { HashValue } from '../../keyspace/hash.js';
import type { KeyTable } from '../../keyspace/key-table.js';
import { SetValue } from '../../keyspace/set.js';
import type { Value } from '../../keyspace/value.js';
import { holdsSecret } from './reserved-keys.js';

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
    if (this.declarationOf(key) !== null) return true;
    return taggedPrefixes(key).some(({ length }) => JOB_PART.test(key.slice(length)));
  }

  /** Unlike `has`, this needs the queue's counts or settings, and trusts no name. */
  isOfExistingQueue(key: string): boolean {
    const exists = (start: string): boolean =>
      this.#hasJobCounts(start) || this.#hasSettings(start);
    return taggedPrefixes(key).some(exists) || this.#isQueueList(key);
  }

  /** What a later version of the key's program declares for it. Null for other keys. */
  declarationOf(key: string): KeyDeclaration | null {
    if (holdsSecret(this.#table, key)) return ['reserved', key];
    const start = this.#queuePrefixOf(key);
    if (start !== undefined) return ['queue', start];
    return this.#isQueueList(key) ? ['queue-key', key] : null;
  }

  /** True for the first key of a script that drains a queue. */
  drains(key: string): boolean {
    if (this.#queuePrefixOf(key) !== undefined || this.#isQueueList(key)) return true;
    if (!key.endsWith(REMOVED_MAIL_KEY)) return false;
    const mailQueue = key.slice(0, -REMOVED_MAIL_KEY.length) + MAIL_QUEUE_TAG;
    return this.#isOnOtherShard?.(mailQueue) || this.#isQueue(mailQueue);
  }

  #queuePrefixOf(key: string): string | undefined {
    return taggedPrefixes(key).find(
      (start) => start.endsWith(COORDINATION_TAG) || this.#isQueue(start),
    );
  }

  #isQueue(start: string): boolean {
    if (this.#knownQueuePrefixes.has(start)) return true;
    const isQueue =
      this.#hasJobCounts(start) || this.#hasSettings(start) || this.#hasLegacyMail(start);
    if (isQueue) this.#knownQueuePrefixes.add(start);
    return isQueue;
  }

  #hasJobCounts(start: string): boolean {
    const counts = this.#valueOf(start + COUNTS_KEY);
    return counts instanceof HashValue && counts.has(COUNTS_FIELD);
  }

  #hasSettings(start: string): boolean {
    const settings = this.#valueOf(start + SETTINGS_KEY);
    // A stopped script is judged before it is undone, so the hash may be half written.
    if (!(settings instanceof HashValue) || settings.size === 0) return false;
    return SETTINGS_FIELD.test(settings.at(0)[0]);
  }

  #hasLegacyMail(start: string): boolean {
    return legacyMailKeys(start).some((key) => this.#table.find(key) >= 0);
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

/** The beginnings of the key that end with a hash tag and a colon, shortest first. */
function taggedPrefixes(key: string): string[] {
  const prefixes: string[] = [];
  let found = key.indexOf(HASH_TAG_END);
  while (found >= 0 && prefixes.length < TAGS_MAX) {
    const end = found + HASH_TAG_END.length;
    prefixes.push(key.slice(0, end));
    found = key.indexOf(HASH_TAG_END, end);
  }
  return prefixes;
}
