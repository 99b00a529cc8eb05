// Reads and changes the sealed logins, domains and settings. lua/put-record.lua has the layout.

import { randomBytes } from 'node:crypto';
import { OperationalError } from '../../base/errors.js';
import { isWrongTypeError } from '../../base/protocol/error-replies.js';
import { countText } from '../../base/text/quantities.js';
import { writeEvenIfFull } from '../../client/jobs/full-store.js';
import { script } from '../../client/jobs/lua.js';
import type { JobStore } from '../../client/jobs/store.js';
import { type ListKeys, listKeys } from '../list-keys.js';
import { type DomainRecord, summarizeDomain } from './domain-record.js';
import { type LoginRecord, summarizeLogin } from './login-record.js';
import * as lua from './lua/texts.js';
import { type Sealer, secretIdOf } from './sealing.js';
import {
  nullIfUnusable,
  type SettingsProposal,
  type SettingsRecord,
  type SettingTexts,
  summarizeRevision,
} from './settings-record.js';

export interface ListRecords {
  readonly login: LoginRecord;
  readonly domain: DomainRecord;
  readonly settings: SettingsRecord;
}
export type ListKind = keyof ListRecords;
export type OpenedRecord<K extends ListKind> = ListRecords[K] | 'unreadable';

export const LIST_KINDS: readonly ListKind[] = ['login', 'domain', 'settings'];
export const RECORDS_MAX = {
  login: 20_000,
  domain: 2_000,
  settings: Number.MAX_SAFE_INTEGER,
} as const;
const CHANGES_KEPT = 1_000;
export const TOMBSTONES_KEPT = 10_000;
const TOMBSTONE = 'removed:';
const RECORDS_PER_READ = 250;
const EMPTY_VERSION = '0 -';

const putRecord = script('lists_put', lua.putRecord, { CHANGES_KEPT, TOMBSTONES_KEPT });
const noteLost = script('lists_lost', lua.noteLost);

interface RecordWrite {
  readonly expected: string;
  /** The sealed record; empty to delete it. */
  readonly value: string;
  readonly summary: string;
  readonly max: number;
  readonly mode: 'edit' | 'remove' | 'restore';
}

export interface StoredRecord<K extends ListKind> {
  readonly record: OpenedRecord<K>;
  readonly secretId: string;
  /** The size in the store. */
  readonly bytes: number;
}

export interface SealedHashState {
  /** Changes with every write of a record. */
  readonly version: string;
  /** The ID of a running recovery; usually empty. */
  readonly recovery: string;
  /** A relayed request; usually empty. */
  readonly request: string;
  /** The ID of the last proposal of shared settings; empty if there was none. */
  readonly proposal: string;
}

export class SealedStore {
  readonly #store: JobStore;
  readonly #keys: ListKeys;
  readonly sealer: Sealer;

  constructor(store: JobStore, namespace: string, sealer: Sealer) {
    this.#store = store;
    this.#keys = listKeys(namespace);
    this.sealer = sealer;
  }

  async state(): Promise<SealedHashState> {
    const fields = ['version', 'recovery', 'request', 'proposal'];
    const [version, recovery, request, proposal] = await this.#getMany(fields);
    return {
      version: version || EMPTY_VERSION,
      recovery: recovery ?? '',
      request: request ?? '',
      proposal: proposal ?? '',
    };
  }

  /** Replaces the last proposal. It is sealed with each secret, so that any of them opens it. */
  async propose({ id, texts }: SettingsProposal, ttlMs: number): Promise<void> {
    const key = this.#keys.proposal(id);
    const text = JSON.stringify(texts);
    const copies = this.sealer.ids.map((secretId) => this.sealer.seal(key, text, secretId));
    await writeEvenIfFull(this.#store, 'set', key, copies.join(' '), 'PX', ttlMs);
    await writeEvenIfFull(this.#store, 'hset', this.#keys.sealed, 'proposal', id);
  }

  /** Null if the proposal has expired or is unreadable. */
  async readProposal(id: string): Promise<SettingsProposal | null> {
    const key = this.#keys.proposal(id);
    const stored = await this.#store.command('get', key).catch(nullIfUnusable);
    for (const copy of String(stored ?? '').split(' ')) {
      const text = this.sealer.open(key, copy);
      if (text !== null) return { id, texts: JSON.parse(text) as SettingTexts };
    }
    return null;
  }

  /** The fields of all records. Unlike a scan, one command cannot miss any in a failover. */
  async allFields(): Promise<string[]> {
    return (await this.#store.command('hkeys', this.#keys.sealed)) as string[];
  }

  /** The fields that changed between two versions. Null if the log does not reach back to `from`. */
  async changedFields(from: string, to: string): Promise<string[] | null> {
    if (from === to) return [];
    const first = Number.parseInt(from, 10) + 1;
    const length = Number.parseInt(to, 10) - first + 1;
    if (!(length >= 1 && length <= CHANGES_KEPT)) return null;
    const changes = await this.#getMany(
      Array.from({ length }, (_, at) => `change:${(first + at) % CHANGES_KEPT}`),
    );
    if (changes.includes(null) || !changes[0]!.startsWith(`${from} `)) return null;
    return [...new Set(changes.map((change) => change!.replace(/^\S+ \S+ /, '')))];
  }

  /** The records of one kind among `fields`, by name. A record that does not exist is left out. */
  async read<K extends ListKind>(
    kind: K,
    fields: readonly string[],
  ): Promise<Map<string, OpenedRecord<K>>> {
    const stored = await this.readStored(kind, fields);
    return new Map([...stored].map(([name, { record }]) => [name, record]));
  }

  /** Like read(), with the secret of each record. */
  async readStored<K extends ListKind>(
    kind: K,
    fields: readonly string[],
  ): Promise<Map<string, StoredRecord<K>>> {
    return this.#readNames(`${kind}:`, namesIn(kind, fields), (sealed, name) => ({
      record: this.#open(kind, name, sealed),
      secretId: secretIdOf(sealed),
      bytes: sealed.length,
    }));
  }

  /** The tombstones among `fields` and those of their records, by name. Each removal has its own. */
  tombstones(kind: ListKind, fields: readonly string[]): Promise<Map<string, string>> {
    const records = fields.map((field) =>
      field.startsWith(TOMBSTONE) ? field.slice(TOMBSTONE.length) : field,
    );
    return this.#readNames(tombstoneField(`${kind}:`), namesIn(kind, records), (text) => text);
  }

  async #readNames<T>(
    prefix: string,
    names: readonly string[],
    decode: (text: string, name: string) => T,
  ): Promise<Map<string, T>> {
    const found = new Map<string, T>();
    for (let from = 0; from < names.length; from += RECORDS_PER_READ) {
      const batch = names.slice(from, from + RECORDS_PER_READ);
      const values = await this.#getMany(batch.map((name) => prefix + name));
      for (const [at, name] of batch.entries()) {
        const text = values[at];
        if (text) found.set(name, decode(text, name));
      }
    }
    return found;
  }

  /**
   * Changes a record atomically, and resolves with whether it has changed. `edit` may run several
   * times. It returns null to delete the record, or its argument to keep it. The record keeps its
   * secret unless `secretId` is given.
   */
  async update<K extends ListKind>(
    kind: K,
    name: string,
    edit: (record: ListRecords[K] | null) => ListRecords[K] | null,
    secretId?: string,
  ): Promise<boolean> {
    for (;;) {
      const sealed = await this.#get(`${kind}:${name}`);
      const before = sealed === '' ? null : this.#open(kind, name, sealed);
      if (before === 'unreadable') {
        const what = `the ${kind} ${name} is damaged or was sealed with another secret`;
        throw new OperationalError('E_SEALED', `${what}; use that secret, or remove the ${kind}`);
      }
      const after = edit(before);
      const id = secretId ?? (secretIdOf(sealed) || this.sealer.ids[0]!);
      if (after === before && (after === null || id === secretIdOf(sealed))) return false;
      if (await this.#replace(kind, name, sealed, after, id)) return true;
    }
  }

  /**
   * Also removes an unreadable record, and one that only the nodes still have. False if the store
   * had no record.
   */
  async remove(kind: ListKind, name: string): Promise<boolean> {
    for (let hadRecord = false; ;) {
      const sealed = await this.#get(`${kind}:${name}`);
      hadRecord ||= sealed !== '';
      if (await this.removeIfEqual(kind, name, sealed)) return hadRecord;
    }
  }

  /** Records the loss of these fields, so `doctor` still reports it after all nodes restart. */
  async noteLost(fields: readonly string[]): Promise<void> {
    const { sealed, lost } = this.#keys;
    if (fields.length === 0 || Number(await this.#store.command('scard', lost)) >= fields.length)
      return;
    for (let from = 0; from < fields.length; from += RECORDS_PER_READ) {
      const batch = fields.slice(from, from + RECORDS_PER_READ);
      await this.#store.script(noteLost, [sealed, lost], batch);
    }
  }

  /** Whether a node has reported this record as lost. */
  async isLost(kind: ListKind, name: string): Promise<boolean> {
    try {
      return (await this.#store.command('sismember', this.#keys.lost, `${kind}:${name}`)) === 1;
    } catch (error) {
      // Other users can overwrite this key, which must not prevent a revocation.
      if (isWrongTypeError(error)) return false;
      throw error;
    }
  }

  /** With an empty `expected`, only writes the tombstone of a record that does not exist. */
  removeIfEqual(kind: ListKind, name: string, expected: string): Promise<boolean> {
    return writeRecord(this.#store, this.#keys, kind, name, {
      expected,
      value: '',
      summary: '',
      max: 0,
      mode: 'remove',
    });
  }

  async #replace(
    kind: ListKind,
    name: string,
    expected: string,
    record: ListRecords[ListKind] | null,
    secretId: string,
  ): Promise<boolean> {
    const value =
      record && this.sealer.seal(this.#boundName(kind, name), JSON.stringify(record), secretId);
    const summary = record && summaryOf(record);
    // A full list still has room to disable the logins of files.
    const isRevocation = record !== null && 'isDisabled' in record && record.isDisabled;
    return writeRecord(this.#store, this.#keys, kind, name, {
      expected,
      value: value ?? '',
      summary: JSON.stringify(summary),
      max: RECORDS_MAX[kind] * (isRevocation ? 2 : 1),
      mode: 'edit',
    });
  }

  #open<K extends ListKind>(kind: K, name: string, sealed: string): OpenedRecord<K> {
    const text = this.sealer.open(this.#boundName(kind, name), sealed);
    return text === null ? 'unreadable' : (JSON.parse(text) as ListRecords[K]);
  }

  /** Includes the namespace, since staging and production may share a secret. */
  #boundName(kind: ListKind, name: string): string {
    return `${this.#keys.sealed} ${kind}:${name}`;
  }

  async #get(field: string): Promise<string> {
    return String((await this.#store.command('hget', this.#keys.sealed, field)) ?? '');
  }

  async #getMany(fields: readonly string[]): Promise<(string | null)[]> {
    return (await this.#store.command('hmget', this.#keys.sealed, ...fields)) as (string | null)[];
  }
}

function summaryOf(record: ListRecords[ListKind]): object {
  if ('revisions' in record) return summarizeRevision(record.revisions[0]!);
  return 'keys' in record ? summarizeDomain(record) : summarizeLogin(record);
}

/** False after a conflict. Needs no secret. */
export async function writeRecord(
  store: JobStore,
  keys: ListKeys,
  kind: ListKind,
  name: string,
  { expected, value, summary, max, mode }: RecordWrite,
): Promise<boolean> {
  const nonce = randomBytes(6).toString('hex');
  const result = await store.script(
    putRecord,
    [keys.sealed, keys[kind], keys.dnsChecks, keys.lost],
    [kind, name, expected, value, summary, nonce, max, mode],
  );
  if (result !== 'full') return result === 'done';
  const what = `the limit of ${countText(max)} ${kind}s is reached; remove unused ${kind}s first`;
  throw new OperationalError('E_LIST_FULL', what);
}

export function tombstoneField(recordField: string): string {
  return TOMBSTONE + recordField;
}

export function namesIn(kind: ListKind, fields: readonly string[]): string[] {
  const prefix = `${kind}:`;
  return fields
    .filter((field) => field.startsWith(prefix))
    .map((field) => field.slice(prefix.length));
}
