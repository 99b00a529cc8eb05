// A node's copy of the stored logins and domains. It follows the change log, and stays in use while
// the store is unavailable.

import { createPrivateKey } from 'node:crypto';
import { reasonOf } from '../../base/errors.js';
import { StoreUnavailableError } from '../../client/connection/store.js';
import type { Logger } from '../../observe/logger.js';
import type { DkimKey, StoredDkimKeys } from '../message/dkim.js';
import { type DomainRecord, keyInState } from './domain-record.js';
import { namesIn, type OpenedRecord, type SealedStore } from './sealed-store.js';

export class ListCache implements StoredDkimKeys {
  /** By case-folded name. */
  readonly logins = new Map<string, OpenedRecord<'login'>>();
  readonly domains = new Map<string, OpenedRecord<'domain'>>();
  /** Replaced when the secrets change. The next refresh then reads all records again. */
  store: SealedStore;
  /** The store's error reply to the last refresh; empty if there was none. */
  error = '';
  readonly #log: Logger;
  readonly #onChange: () => void;
  readonly #parsedKeys = new WeakMap<DomainRecord, readonly DkimKey[]>();
  #loaded: { readonly from: SealedStore; readonly version: string } | null = null;
  #pendingRefresh: Promise<void> | null = null;

  constructor(store: SealedStore, log: Logger, onChange: () => void) {
    this.store = store;
    this.#log = log;
    this.#onChange = onChange;
  }

  get isLoaded(): boolean {
    return this.#loaded !== null;
  }

  /** Never rejects. */
  refresh(): Promise<void> {
    this.#pendingRefresh ??= this.#load(this.store)
      .then(
        () => this.#setError(''),
        (error: unknown) => {
          if (!(error instanceof StoreUnavailableError)) this.#setError(reasonOf(error));
        },
      )
      .finally(() => {
        this.#pendingRefresh = null;
      });
    return this.#pendingRefresh;
  }

  async ensureLoaded(): Promise<void> {
    if (!this.isLoaded) await this.refresh();
  }

  keysOf(domain: string): readonly DkimKey[] | 'unavailable' | undefined {
    const record = this.domains.get(domain);
    if (!this.isLoaded || record === 'unreadable') return 'unavailable';
    const key = record && keyInState(record, 'active');
    if (record === undefined || key === undefined) return undefined;
    if (!this.#parsedKeys.has(record)) {
      const privateKey = createPrivateKey(key.privateKey);
      this.#parsedKeys.set(record, [{ domain, selector: key.selector, privateKey }]);
    }
    return this.#parsedKeys.get(record);
  }

  #setError(error: string): void {
    if (error === this.error) return;
    this.error = error;
    this.#onChange();
  }

  async #load(store: SealedStore): Promise<void> {
    // The version is read first, so the next refresh finds whatever changes during this one.
    const version = await store.version();
    const known = this.#loaded?.from === store ? this.#loaded.version : null;
    if (version === known) return;
    const changed = known === null ? null : await store.changedFields(known, version);
    const fields = changed ?? (await store.allFields());
    const [logins, domains] = await Promise.all([
      store.read('login', fields),
      store.read('domain', fields),
    ]);
    replaceRecords(this.logins, changed && namesIn('login', changed), logins);
    replaceRecords(this.domains, changed && namesIn('domain', changed), domains);
    this.#loaded = { from: store, version };
    this.#log.info('Shared lists loaded', { logins: this.logins.size, domains: this.domains.size });
    this.#onChange();
  }
}

/** With null for `names`, replaces all records. */
function replaceRecords<T>(
  copy: Map<string, T>,
  names: readonly string[] | null,
  records: ReadonlyMap<string, T>,
): void {
  if (names === null) copy.clear();
  for (const name of names ?? []) copy.delete(name);
  for (const [name, record] of records) copy.set(name, record);
}
