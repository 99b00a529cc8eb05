// A node's copy of the stored logins, domains and settings. It follows the change log, and stays in
// use while the store is unavailable.

import { createPrivateKey } from 'node:crypto';
import { singleFlight } from '../../base/async/single-flight.js';
import { reasonOf } from '../../base/errors.js';
import { StoreUnavailableError } from '../../client/connection/store.js';
import type { Logger } from '../../observe/logger.js';
import type { LoginWebhook } from '../history/webhook-request.js';
import type { DkimKey, StoredDkimKeys } from '../message/dkim.js';
import { CachedList } from './cached-list.js';
import { CachedSettings } from './cached-settings.js';
import { type DomainRecord, keyInState, withVanishedKey } from './domain-record.js';
import { withVanishedLogin } from './login-record.js';
import type { SealedStore } from './sealed-store.js';

/** The names of records that were added, changed or removed. */
export interface ChangedNames {
  readonly logins: readonly string[];
  readonly domains: readonly string[];
}

export class ListCache implements StoredDkimKeys {
  readonly #logins = new CachedList('login', withVanishedLogin);
  readonly #domains = new CachedList('domain', withVanishedKey);
  /** By case-folded name. */
  readonly logins = this.#logins.records;
  readonly domains = this.#domains.records;
  readonly settings = new CachedSettings();
  /** The last recovery for which this node has written back its copies (recovery.ts). */
  finishedRecovery = '';
  /** The relayed request that the last refresh has found; empty if there was none. */
  request = '';
  /** When the oldest webhook of a login was set; null if no login has one. */
  webhooksSince: number | null = null;
  #isRecovering = false;
  /** Replaced when the secrets change. The next refresh then reads all records again. */
  store: SealedStore;
  /** The store's error reply to the last refresh; empty if there was none. */
  error = '';
  readonly #log: Logger;
  readonly #onChange: (changed: ChangedNames) => void;
  readonly #parsedKeys = new WeakMap<DomainRecord, readonly DkimKey[]>();
  #loaded: { readonly from: SealedStore; readonly version: string } | null = null;

  constructor(store: SealedStore, log: Logger, onChange: (changed: ChangedNames) => void) {
    this.store = store;
    this.#log = log;
    this.#onChange = onChange;
  }

  get isLoaded(): boolean {
    return this.#loaded !== null;
  }

  /** The logins and domains that this node still uses although the store has lost them. */
  get vanishedNames(): string[] {
    return [...this.#logins.vanishedNames, ...this.#domains.vanishedNames];
  }

  namesLockedOutBy(secretIds: readonly string[]): string[] {
    return [
      ...[this.#logins, this.#domains].flatMap((list) => list.namesLockedOutBy(secretIds)),
      ...(this.settings.isLockedOutBy(secretIds) ? ['the shared settings'] : []),
    ];
  }

  /** Never rejects. False if it has failed. */
  readonly refresh = singleFlight(async () => {
    try {
      await this.#load(this.store);
      await this.store.noteLost([...this.#logins.lostFields, ...this.#domains.lostFields]);
      this.#setError('');
      return true;
    } catch (error) {
      if (!(error instanceof StoreUnavailableError)) this.#setError(reasonOf(error));
      return false;
    }
  });

  /** True once this copy has every change that was made before the call. */
  async catchUp(): Promise<boolean> {
    if ((await this.store.state()).version === this.#loaded?.version) return true;
    // This may join a refresh that began before the change.
    await this.refresh();
    return this.refresh();
  }

  webhookOf(login: string): LoginWebhook | 'unreadable' | undefined {
    const record = this.logins.get(login);
    return record === 'unreadable' ? record : record?.webhook;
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
    this.#onChange({ logins: [], domains: [] });
  }

  async #load(store: SealedStore): Promise<void> {
    // The version is read first, so the next refresh finds whatever changes during this one.
    const state = await store.state();
    const { version, recovery, request } = state;
    this.request = request;
    await this.settings.refresh(store, state);
    const loaded = this.#loaded;
    if (loaded?.from === store && loaded.version === version) {
      void this.#recover(store, recovery);
      return;
    }
    const changed = loaded && (await store.changedFields(loaded.version, version));
    const fields = changed !== null && loaded?.from === store ? changed : await store.allFields();
    const [logins, domains] = await Promise.all([
      this.#logins.read(store, fields),
      this.#domains.read(store, fields),
    ]);
    // After a flush during these reads, the changed records would seem to have been removed.
    if (
      changed !== null &&
      (await store.changedFields(version, (await store.state()).version)) === null
    )
      return;
    const names = {
      logins: this.#logins.apply(logins, changed),
      domains: this.#domains.apply(domains, changed),
    };
    this.#loaded = { from: store, version };
    const starts = [...this.logins.values()].flatMap((login) =>
      login === 'unreadable' ? [] : (login.webhook?.since ?? []),
    );
    this.webhooksSince = starts.length === 0 ? null : Math.min(...starts);
    this.#log.info('Shared lists loaded', { logins: this.logins.size, domains: this.domains.size });
    this.#onChange(names);
    void this.#recover(store, recovery);
  }

  /** Never rejects. The next refresh repeats a recovery that has failed. */
  async #recover(store: SealedStore, recovery: string): Promise<void> {
    if (recovery === '' || recovery === this.finishedRecovery || this.#isRecovering) return;
    this.#isRecovering = true;
    try {
      await this.#logins.writeBack(store);
      await this.#domains.writeBack(store);
      await this.settings.writeBack(store);
      await this.refresh();
      this.finishedRecovery = recovery;
    } catch (error) {
      this.#log.warn('Failed to write back logins and domains', { reason: reasonOf(error) });
    } finally {
      this.#isRecovering = false;
    }
  }
}
