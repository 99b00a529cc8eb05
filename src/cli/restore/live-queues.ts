// Recognizes the keys of the queues in a running cluster, by the same layout as ProtectedKeys does
// in a keyspace. A queue may be newer than the backup, and use a name that the backup has too.

import { hasErrorCode } from '../../base/protocol/error-replies.js';
import {
  COUNTS_FIELD,
  COUNTS_KEY,
  HASH_TAG_END,
  legacyMailKeys,
  QUEUE_LIST_SUFFIXES,
  SAMPLED_MEMBERS_MAX,
  SETTINGS_FIELD,
  SETTINGS_KEY,
  TAGS_MAX,
} from '../../base/protocol/queue-rules.js';
import { isQueueName } from '../../client/jobs/queue-names.js';
import type { LiveCluster } from './live-cluster.js';

/** Caches its answers, so an instance should serve only one batch of keys. */
export class LiveQueues {
  readonly #cluster: LiveCluster;
  readonly #db: number;
  readonly #probes = new Map<string, Promise<boolean>>();

  constructor(cluster: LiveCluster, db: number) {
    this.#cluster = cluster;
    this.#db = db;
  }

  async has(key: string): Promise<boolean> {
    let prefix = '';
    for (const part of key.split(HASH_TAG_END, TAGS_MAX + 1).slice(0, -1)) {
      prefix += part + HASH_TAG_END;
      if (await this.#isQueue(prefix)) return true;
    }
    return this.#isQueueList(key);
  }

  async #isQueueList(key: string): Promise<boolean> {
    const suffix = QUEUE_LIST_SUFFIXES.find((name) => key.endsWith(name));
    if (suffix === undefined) return false;
    const names = (await this.#read('SRANDMEMBER', key, String(SAMPLED_MEMBERS_MAX))) ?? [];
    for (const name of (names as string[]).filter(isQueueName)) {
      if (await this.#isQueue(`${key.slice(0, -suffix.length)}{${name}}:`)) return true;
    }
    return false;
  }

  #isQueue(prefix: string): Promise<boolean> {
    if (!this.#probes.has(prefix)) this.#probes.set(prefix, this.#probe(prefix));
    return this.#probes.get(prefix)!;
  }

  async #probe(prefix: string): Promise<boolean> {
    const [setting, ...found] = await Promise.all([
      this.#read('HRANDFIELD', prefix + SETTINGS_KEY),
      this.#read('HEXISTS', prefix + COUNTS_KEY, COUNTS_FIELD),
      ...legacyMailKeys(prefix).map((key) => this.#read('EXISTS', key)),
    ]);
    return found.includes(1) || SETTINGS_FIELD.test(String(setting));
  }

  /** Null if the key has another type. */
  #read(command: string, key: string, ...args: readonly string[]): Promise<unknown> {
    return this.#cluster
      .atKey(this.#db, key, (send) => send(command, key, ...args))
      .catch((error: Error) => {
        if (hasErrorCode(error, 'WRONGTYPE')) return null;
        throw error;
      });
  }
}
