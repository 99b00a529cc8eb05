// Reads and changes the sealed logins and domains in the store. lua/put-record.lua has the layout.

import { randomBytes } from 'node:crypto';
import { OperationalError } from '../../base/errors.js';
import { countText } from '../../base/quantities.js';
import { script } from '../../client/jobs/lua.js';
import type { JobStore } from '../../client/jobs/store.js';
import { type DomainRecord, summarizeDomain } from './domain-record.js';
import { type ListKeys, listKeys } from './list-keys.js';
import { type LoginRecord, summarizeLogin } from './login-record.js';
import * as lua from './lua/texts.js';
import { type Sealer, secretIdOf } from './sealing.js';

interface Records {
  readonly login: LoginRecord;
  readonly domain: DomainRecord;
}
export type ListKind = keyof Records;
export type OpenedRecord<K extends ListKind> = Records[K] | 'unreadable';

export const LIST_KINDS: readonly ListKind[] = ['login', 'domain'];
export const RECORDS_MAX = { login: 20_000, domain: 2_000 } as const;
const CHANGES_KEPT = 1_000;
const RECORDS_PER_READ = 250;
const WRITE_TIMEOUT_MS = 10_000;
const EMPTY_VERSION = '0 -';

const putRecord = script('lists_put', lua.putRecord, { CHANGES_KEPT });

export class SealedStore {
  readonly #store: JobStore;
  readonly #keys: ListKeys;
  readonly sealer: Sealer;

  constructor(store: JobStore, namespace: string, sealer: Sealer) {
    this.#store = store;
    this.#keys = listKeys(namespace);
    this.sealer = sealer;
  }

  /** Changes with every write. */
  async version(): Promise<string> {
    return (await this.#get('version')) || EMPTY_VERSION;
  }

  /** The fields of all records. Unlike a scan, one command cannot miss any in a failover. */
  async allFields(): Promise<string[]> {
    return (await this.#store.command('hkeys', this.#keys.sealed)) as string[];
  }

  /** The fields that changed between two versions. Null if the log does not reach back to `from`. */
  async changedFields(from: string, to: string): Promise<string[] | null> {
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
    const names = namesIn(kind, fields);
    const records = new Map<string, OpenedRecord<K>>();
    for (let from = 0; from < names.length; from += RECORDS_PER_READ) {
      const batch = names.slice(from, from + RECORDS_PER_READ);
      const values = await this.#getMany(batch.map((name) => `${kind}:${name}`));
      for (const [at, name] of batch.entries()) {
        const sealed = values[at];
        if (sealed) records.set(name, this.#open(kind, name, sealed));
      }
    }
    return records;
  }

  /**
   * Changes a record atomically, and resolves with whether it has changed. `edit` may run several
   * times. It returns null to delete the record, or its argument to keep it. The record keeps its
   * secret unless `secretId` is given.
   */
  async update<K extends ListKind>(
    kind: K,
    name: string,
    edit: (record: Records[K] | null) => Records[K] | null,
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

  /** Also removes an unreadable record. False if there is no record. */
  async remove(kind: ListKind, name: string): Promise<boolean> {
    for (;;) {
      const sealed = await this.#get(`${kind}:${name}`);
      if (sealed === '') return false;
      if (await this.#replace(kind, name, sealed, null, '')) return true;
    }
  }

  async #replace(
    kind: ListKind,
    name: string,
    expected: string,
    record: Records[ListKind] | null,
    secretId: string,
  ): Promise<boolean> {
    const keys = [this.#keys.sealed, this.#keys[kind], this.#keys.dnsChecks];
    const value =
      record && this.sealer.seal(this.#boundName(kind, name), JSON.stringify(record), secretId);
    const summary = record && ('keys' in record ? summarizeDomain(record) : summarizeLogin(record));
    // A full list still has room to disable the logins of files.
    const isRevocation = record !== null && 'isDisabled' in record && record.isDisabled;
    const max = RECORDS_MAX[kind] * (isRevocation ? 2 : 1);
    const nonce = randomBytes(6).toString('hex');
    const args = [kind, name, expected, value ?? '', JSON.stringify(summary), nonce, max];
    const result = await this.#store.script(putRecord, keys, args, WRITE_TIMEOUT_MS);
    if (result !== 'full') return result === 'done';
    const what = `the limit of ${countText(max)} ${kind}s is reached; remove unused ${kind}s first`;
    throw new OperationalError('E_LIST_FULL', what);
  }

  #open<K extends ListKind>(kind: K, name: string, sealed: string): OpenedRecord<K> {
    const text = this.sealer.open(this.#boundName(kind, name), sealed);
    return text === null ? 'unreadable' : (JSON.parse(text) as Records[K]);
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

export function namesIn(kind: ListKind, fields: readonly string[]): string[] {
  const prefix = `${kind}:`;
  return fields
    .filter((field) => field.startsWith(prefix))
    .map((field) => field.slice(prefix.length));
}
