// Merges the logins, DKIM keys, settings and suppressions of a backup into the running cluster, one
// by one. Whatever the cluster or a running mail node knows is newer, and takes precedence.

import { concurrencyLimit } from '../../../base/async/concurrency-limit.js';
import { pluralize } from '../../../base/text/quantities.js';
import { CliError } from '../../../cli/frame/errors.js';
import { type JobStore, nullIfDenied } from '../../../client/jobs/store.js';
import { systemClock } from '../../../platform/time/clock.js';
import type { Database } from '../../../store/keyspace/database.js';
import { SortedSetValue } from '../../../store/keyspace/sorted-set.js';
import { decodeSuppression } from '../../address/suppression-entry.js';
import { type ListKeys, listKeys } from '../../list-keys.js';
import { FlushMarkers, type MarkedList } from '../../lists/flush-markers.js';
import { recoverFromNodes } from '../../lists/recovery.js';
import {
  LIST_KINDS,
  type ListKind,
  namesIn,
  RECORDS_MAX,
  tombstoneField,
  writeRecord,
} from '../../lists/sealed-store.js';
import { SuppressionStore } from '../../lists/suppression-store.js';
import { savedHash, savedValue, utf8 } from './saved-values.js';

export interface MergedLists {
  readonly lines: string[];
  /** The names that came from the backup. */
  readonly logins: string[];
  readonly domains: string[];
  suppressions: number;
  /** The flushed lists whose last changes the backup may lack. */
  readonly incomplete: MarkedList[];
}

/** The settings are in the key of the records. */
export type FingerprintedList = Exclude<MarkedList, 'settings'>;

const CONCURRENT_WRITES = 16;

export class MailListRestore {
  readonly #store: JobStore;
  readonly #namespace: string;
  readonly #keys: ListKeys;
  readonly #backup: Database;
  readonly #isDryRun: boolean;
  readonly #result: MergedLists = {
    lines: [],
    logins: [],
    domains: [],
    suppressions: 0,
    incomplete: [],
  };

  constructor(store: JobStore, namespace: string, backup: Database, isDryRun: boolean) {
    this.#store = store;
    this.#namespace = namespace;
    this.#keys = listKeys(namespace);
    this.#backup = backup;
    this.#isDryRun = isDryRun;
  }

  /**
   * Merges the lists whose keys have matched. Null if the user may not read the reserved key.
   * The loss of a list stays reported unless `isComplete` is true for it.
   */
  async run(
    matched: readonly string[],
    isComplete: (list: FingerprintedList) => boolean,
  ): Promise<MergedLists | null> {
    const { sealed, suppressions, states } = this.#keys;
    if ((await this.#store.command('hget', sealed, 'version').then(String, nullIfDenied)) === null)
      return null;
    if (matched.includes(sealed)) {
      await this.#mergeRecords();
      await this.#noteRestored('records', isComplete('records'));
    }
    if (matched.includes(suppressions)) {
      await this.#mergeSuppressions();
      await this.#noteRestored('suppressions', isComplete('suppressions'));
    }
    // A list that was empty has no key in the backup, and nothing of it is lost.
    for (const [list, key] of [
      ['records', sealed],
      ['suppressions', suppressions],
    ] as const) {
      const wasInUse = matched.includes(states) && savedHash(this.#backup, states).has(list);
      if (wasInUse && savedValue(this.#backup, key) === undefined)
        await this.#noteRestored(list, isComplete(list));
    }
    return this.#result;
  }

  async #noteRestored(list: MarkedList, isComplete: boolean): Promise<void> {
    const markers = new FlushMarkers(this.#store, this.#namespace, this.#backup.index);
    // A backup from after the flush lacks the erased entries too.
    const wasLost = savedHash(this.#backup, this.#keys.states).get(list) === 'lost';
    if (!isComplete && !wasLost && (await markers.state(list)) === 'lost')
      this.#result.incomplete.push(list);
    if (this.#isDryRun) return;
    if (isComplete && !wasLost) await markers.clear(list);
    await markers.mark(list);
  }

  async #mergeRecords(): Promise<void> {
    const { lines, logins, domains } = this.#result;
    const records = savedHash(this.#backup, this.#keys.sealed);
    if (!this.#isDryRun) await this.#askNodes();
    const live = new Set((await this.#store.command('hkeys', this.#keys.sealed)) as string[]);
    const missing = [...records.keys()].filter(
      (field) => !live.has(field) && !live.has(tombstoneField(field)),
    );
    for (const kind of LIST_KINDS) {
      const names = await this.#write(kind, namesIn(kind, missing).sort(), records);
      if (kind === 'settings') {
        if (names.length > 0) lines.push('  the shared mail settings from the backup');
        continue;
      }
      (kind === 'login' ? logins : domains).push(...names);
      lines.push(
        `  ${pluralize(names.length, `mail ${kind}`)} from the backup`,
        ...names.map((name) => `    ${name}`),
      );
    }
    if (logins.length > 0)
      lines.push('  If any of these logins was revoked after the backup, revoke it again.');
  }

  async #askNodes(): Promise<void> {
    const { finished, unfinished } = await recoverFromNodes(
      this.#store,
      this.#namespace,
      systemClock,
    );
    if (unfinished.length > 0) {
      const what = `${unfinished.join(', ')} did not write back their mail logins and domains`;
      throw new CliError(`${what}. Repair or stop these nodes, and repeat the command.`);
    }
    if (finished.length > 0)
      this.#result.lines.push(
        `  all mail logins and domains that ${finished.join(', ')} still had`,
      );
  }

  /** Returns the names that were written. Records stay sealed, so this needs no secret. */
  async #write(
    kind: ListKind,
    names: string[],
    records: ReadonlyMap<string, string>,
  ): Promise<string[]> {
    if (this.#isDryRun) return names;
    const summaries = savedHash(this.#backup, this.#keys[kind]);
    const limit = concurrencyLimit(CONCURRENT_WRITES);
    const write = (name: string): Promise<boolean> =>
      writeRecord(this.#store, this.#keys, kind, name, {
        expected: '',
        value: records.get(`${kind}:${name}`)!,
        summary: summaries.get(name) ?? '',
        // Any of the records may be a revocation, which has twice the room.
        max: 2 * RECORDS_MAX[kind],
        mode: 'restore',
      });
    const written = await Promise.all(names.map((name) => limit(() => write(name))));
    return names.filter((_, at) => written[at]);
  }

  async #mergeSuppressions(): Promise<void> {
    const members = savedValue(this.#backup, this.#keys.suppressions);
    if (!(members instanceof SortedSetValue)) return;
    const now = Date.now();
    const entries = Array.from(members, ([member]) => decodeSuppression(utf8(member))).filter(
      ({ expiresAt }) => expiresAt === null || expiresAt > now,
    );
    const list = new SuppressionStore(this.#store, this.#namespace, Date.now);
    const { added, isFull } = this.#isDryRun
      ? { added: entries.length, isFull: false }
      : await list.add(entries);
    const count = pluralize(added, 'suppression');
    if (isFull) throw new CliError(`the suppression list is full after restoring ${count}`);
    this.#result.suppressions = added;
    this.#result.lines.push(`  ${this.#isDryRun ? 'up to ' : ''}${count} from the backup`);
  }
}
