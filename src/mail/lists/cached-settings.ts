// A program's copy of the shared settings. Only a later revision replaces it, so it survives a
// flush, a damaged record, and an earlier record that somebody puts back.

import type { SealedHashState, SealedStore, StoredRecord } from './sealed-store.js';
import { SETTINGS_NAME, type SettingsProposal, type SettingsRecord } from './settings-record.js';

/** A direct write to the hash changes no version, so every so many polls read the record anyway. */
const POLLS_PER_READ_MIN = 5;
/** A larger record is read less often, so that an idle program's load stays the same. */
const BYTES_PER_POLL = 2_000;
const FIELD = `settings:${SETTINGS_NAME}`;

export class CachedSettings {
  record: SettingsRecord | null = null;
  /** What the store has, compared with `record`. */
  state: 'current' | 'lost' | 'unreadable' = 'current';
  /** The last proposal, if this program has read it before it expired. */
  proposal: SettingsProposal | null = null;
  #proposalId = '';
  #secretId = '';
  #read: { readonly from: SealedStore; readonly version: string } | null = null;
  #pollsUntilRead = 0;

  /** The state is that of the sealed hash, and was read just before. */
  async refresh(store: SealedStore, { version, proposal }: SealedHashState): Promise<void> {
    if (proposal !== this.#proposalId) {
      this.proposal = await store.readProposal(proposal);
      this.#proposalId = proposal;
    }
    const isDue = this.record !== null && --this.#pollsUntilRead <= 0;
    if (isDue || (await this.#hasChanged(store, version))) {
      const stored = (await store.readStored('settings', [FIELD])).get(SETTINGS_NAME);
      this.state = this.#take(stored);
      this.#pollsUntilRead = Math.max(POLLS_PER_READ_MIN, (stored?.bytes ?? 0) / BYTES_PER_POLL);
    }
    this.#read = { from: store, version };
  }

  async #hasChanged(store: SealedStore, version: string): Promise<boolean> {
    if (this.#read?.from !== store) return true;
    return (await store.changedFields(this.#read.version, version))?.includes(FIELD) ?? true;
  }

  /** True if the stored record is readable now, but not with these secrets. */
  isLockedOutBy(secretIds: readonly string[]): boolean {
    return this.record !== null && this.state === 'current' && !secretIds.includes(this.#secretId);
  }

  /** Leaves an unreadable record alone: it may be a later one, sealed with a new secret. */
  async writeBack(store: SealedStore): Promise<void> {
    const { record } = this;
    if (record === null || this.state === 'unreadable') return;
    const keepLater = (stored: SettingsRecord | null): SettingsRecord =>
      stored !== null && timeOf(stored) >= timeOf(record) ? stored : record;
    const secretId = store.sealer.ids.find((id) => id === this.#secretId);
    await store.update('settings', SETTINGS_NAME, keepLater, secretId);
  }

  #take(stored: StoredRecord<'settings'> | undefined): CachedSettings['state'] {
    if (stored === undefined) return this.record === null ? 'current' : 'lost';
    if (stored.record === 'unreadable') return 'unreadable';
    if (this.record !== null && timeOf(stored.record) < timeOf(this.record)) return 'lost';
    this.record = stored.record;
    this.#secretId = stored.secretId;
    return 'current';
  }
}

function timeOf({ revisions }: SettingsRecord): number {
  return revisions[0]!.at;
}
