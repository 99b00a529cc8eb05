// A recovery from a source that ends before the flush restores list entries that may be outdated,
// such as a login that was revoked later. It notes them, so that a newer source can correct those
// that nobody has changed since.

import { createHash } from 'node:crypto';
import { pluralize } from '../../../base/text/quantities.js';
import type { JobStore } from '../../../client/jobs/store.js';
import type { Database } from '../../../store/keyspace/database.js';
import { SortedSetValue } from '../../../store/keyspace/sorted-set.js';
import { decodeSuppression } from '../../address/suppression-entry.js';
import { mailKeys } from '../../keys.js';
import { OverrideStore, parseOverride } from '../../limits/override-store.js';
import { listKeys } from '../../list-keys.js';
import type { Suppression } from '../../list-types.js';
import type { MarkedData } from '../../lists/flush-markers.js';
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

const NOTES_KEPT_MS = 8 * 86_400_000;
const NOTES_PER_WRITE = 500;
const ADDRESSES_SHOWN = 100;
/** One note stands for the whole list, whose entries have their own times. */
const SUPPRESSIONS = 'suppressions';

export class OutdatedLists {
  readonly #store: JobStore;
  readonly #namespace: string;
  readonly #backup: Database;
  readonly #backupTime: number;
  /** Sorted set: digest of an entry -> the time of the newest source that had it. */
  readonly #notesKey: string;

  constructor(store: JobStore, namespace: string, backup: Database, backupTime: number) {
    this.#store = store;
    this.#namespace = namespace;
    this.#backup = backup;
    this.#backupTime = backupTime;
    this.#notesKey = `${namespace}{cluster}:lists:provisional`;
  }

  /** Marks the entries of this backup as provisional. */
  async note(): Promise<void> {
    const keys = [listKeys(this.#namespace).sealed, mailKeys(this.#namespace).limitOverrides];
    const values = keys.flatMap((key) => [...savedHash(this.#backup, key).values()]);
    const notes = [SUPPRESSIONS, ...values.map(digestOf)];
    while (notes.length > 0) {
      const scored = notes.splice(0, NOTES_PER_WRITE).flatMap((note) => [this.#backupTime, note]);
      await this.#store.command('zadd', this.#notesKey, 'GT', ...scored);
    }
    await this.#store.command('pexpire', this.#notesKey, NOTES_KEPT_MS);
  }

  async forget(): Promise<void> {
    await this.#store.command('del', this.#notesKey);
  }

  /** Resolves with a report. If the backup had lost a list, a missing entry proves nothing. */
  async correct(wasLost: (list: MarkedData) => boolean): Promise<string[]> {
    const older = await this.#store.command(
      'zrangebyscore',
      this.#notesKey,
      0,
      `(${this.#backupTime}`,
    );
    const notes = new Set(older as string[]);
    if (notes.size === 0) return [];
    const lines: string[] = [];
    for (const kind of LIST_KINDS) lines.push(...(await this.#correctRecords(kind, notes)));
    if (!wasLost('overrides')) lines.push(...(await this.#correctOverrides(notes)));
    if (!wasLost('suppressions')) lines.push(...(await this.#nameRemovedSuppressions()));
    return lines.length === 0 ? [] : ['Outdated entries of an earlier recovery:', ...lines];
  }

  async #correctRecords(kind: ListKind, notes: ReadonlySet<string>): Promise<string[]> {
    const keys = listKeys(this.#namespace);
    const records = savedHash(this.#backup, keys.sealed);
    const summaries = savedHash(this.#backup, keys[kind]);
    const live = (await this.#store.command('hgetall', keys.sealed)) as Record<string, string>;
    const lines: string[] = [];
    for (const name of namesIn(kind, Object.keys(live))) {
      const field = `${kind}:${name}`;
      const expected = live[field]!;
      const value = records.get(field) ?? (records.has(tombstoneField(field)) ? '' : expected);
      if (value === expected || !notes.has(digestOf(expected))) continue;
      const isWritten = await writeRecord(this.#store, keys, kind, name, {
        expected,
        value,
        summary: summaries.get(name) ?? '',
        max: RECORDS_MAX[kind],
        mode: value === '' ? 'remove' : 'edit',
      });
      if (isWritten) lines.push(`  ${value === '' ? 'removed' : 'updated'} the ${kind} ${name}`);
    }
    return lines;
  }

  async #correctOverrides(notes: ReadonlySet<string>): Promise<string[]> {
    const saved = savedHash(this.#backup, mailKeys(this.#namespace).limitOverrides);
    const overrides = new OverrideStore(this.#store, this.#namespace);
    const lines: string[] = [];
    for (const override of await overrides.list()) {
      const field = `${override.limit} ${override.target}`;
      const text = JSON.stringify(override);
      if (saved.get(field) === text || !notes.has(digestOf(text))) continue;
      const newer = parseOverride(saved.get(field) ?? '');
      await (newer === null ? overrides.delete(override) : overrides.set(newer));
      lines.push(`  ${newer === null ? 'removed' : 'updated'} the override ${field}`);
    }
    return lines;
  }

  /** These stay, because a person who has opted out again since would have no newer entry. */
  async #nameRemovedSuppressions(): Promise<string[]> {
    const noted = Number(await this.#store.command('zscore', this.#notesKey, SUPPRESSIONS));
    const members = savedValue(this.#backup, listKeys(this.#namespace).suppressions);
    const saved = new Set(
      Array.from(members instanceof SortedSetValue ? members : [], ([member]) =>
        labelOf(decodeSuppression(utf8(member))),
      ),
    );
    const list = new SuppressionStore(this.#store, this.#namespace, Date.now);
    const removed: string[] = [];
    for await (const page of list.scan({ until: Math.min(noted, this.#backupTime) })) {
      removed.push(...page.map(labelOf).filter((label) => !saved.has(label)));
    }
    if (removed.length === 0) return [];
    const count = pluralize(removed.length, 'suppression');
    return [
      `  kept ${count} that had been removed before the flush; see "smtp suppressions remove"`,
      ...removed.slice(0, ADDRESSES_SHOWN).map((label) => `    ${label}`),
    ];
  }
}

function labelOf({ address, login }: Suppression): string {
  return login === undefined ? address : `${address} --login ${login}`;
}

function digestOf(value: string): string {
  return createHash('sha256').update(value).digest('base64url');
}
