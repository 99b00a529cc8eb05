// A node's copy of one sealed list. A record that vanishes from the store without being removed, as
// in a FLUSHALL, stays in use until an operator recovers, replaces or removes it.

import {
  type ListKind,
  type ListRecords,
  namesIn,
  type OpenedRecord,
  type SealedStore,
  type StoredRecord,
  TOMBSTONES_KEPT,
} from './sealed-store.js';

/** Adds to `stored` what only the vanished record has. Returns `stored` if it supersedes that. */
type Merge<K extends ListKind> = (
  stored: ListRecords[K],
  vanished: ListRecords[K],
) => ListRecords[K];

interface ListUpdate<K extends ListKind> {
  readonly stored: ReadonlyMap<string, StoredRecord<K>>;
  readonly tombstones: ReadonlyMap<string, string>;
}

const CONCURRENT_WRITES = 16;

export class CachedList<K extends ListKind> {
  /** The records in use, by name. */
  readonly records = new Map<string, OpenedRecord<K>>();
  readonly #kind: K;
  readonly #merge: Merge<K>;
  readonly #stored = new Map<string, StoredRecord<K>>();
  readonly #vanished = new Map<string, StoredRecord<K>>();
  /** The tombstones that this node has seen, even if the store has lost them since. */
  readonly #tombstones = new Map<string, string>();

  constructor(kind: K, merge: Merge<K>) {
    this.#kind = kind;
    this.#merge = merge;
  }

  get vanishedNames(): string[] {
    return [...this.#vanished.keys()];
  }

  /** The fields of the vanished records that have no successor in the store. */
  get lostFields(): string[] {
    return this.vanishedNames
      .filter((name) => !this.#stored.has(name))
      .map((name) => `${this.#kind}:${name}`);
  }

  /** The stored records that are readable now, but not with these secrets. */
  namesLockedOutBy(secretIds: readonly string[]): string[] {
    return [...this.#stored]
      .filter(
        ([, { record, secretId }]) => record !== 'unreadable' && !secretIds.includes(secretId),
      )
      .map(([name]) => name);
  }

  async read(store: SealedStore, fields: readonly string[]): Promise<ListUpdate<K>> {
    // In this order, a record that is removed meanwhile is never seen without its tombstone.
    const stored = await store.readStored(this.#kind, fields);
    return { stored, tombstones: await store.tombstones(this.#kind, fields) };
  }

  /**
   * `changedFields` is null if the change log does not explain the update, which is then whole.
   * Returns the names whose record may have changed.
   */
  apply({ stored, tombstones }: ListUpdate<K>, changedFields: readonly string[] | null): string[] {
    const known = changedFields === null ? this.records.keys() : namesIn(this.#kind, changedFields);
    const names = new Set([...known, ...stored.keys(), ...tombstones.keys()]);
    for (const name of names) {
      const before = this.#stored.get(name);
      if (changedFields === null && before !== undefined)
        this.#vanished.set(name, { ...before, record: this.records.get(name)! });
      this.#noteTombstone(name, tombstones.get(name));
      this.#use(name, stored.get(name));
    }
    return [...names];
  }

  /** Writes the vanished records and tombstones back. Later changes in the store take precedence. */
  async writeBack(store: SealedStore): Promise<void> {
    const names = new Set([...this.#vanished.keys(), ...this.#tombstones.keys()]).values();
    const work = async (): Promise<void> => {
      for (const name of names) await this.#writeBackOne(store, name);
    };
    await Promise.all(Array.from({ length: CONCURRENT_WRITES }, work));
  }

  async #writeBackOne(store: SealedStore, name: string): Promise<void> {
    const kind = this.#kind;
    const tombstone = (await store.tombstones(kind, [`${kind}:${name}`])).get(name);
    if (!this.records.has(name) && tombstone === undefined)
      await store.removeIfEqual(kind, name, '');
    const vanished = this.#vanished.get(name);
    if (vanished === undefined || this.#isNewTombstone(name, tombstone)) return;
    const { record, secretId } = vanished;
    if (record === 'unreadable') return;
    await store.update(
      kind,
      name,
      (stored) => (stored === null ? record : this.#merge(stored, record)),
      store.sealer.ids.find((id) => id === secretId),
    );
  }

  #isNewTombstone(name: string, tombstone: string | undefined): tombstone is string {
    return tombstone !== undefined && tombstone !== this.#tombstones.get(name);
  }

  #noteTombstone(name: string, tombstone: string | undefined): void {
    if (!this.#isNewTombstone(name, tombstone)) return;
    this.#vanished.delete(name);
    this.#tombstones.set(name, tombstone);
    const [oldest = name] = this.#tombstones.keys();
    if (this.#tombstones.size > TOMBSTONES_KEPT) this.#tombstones.delete(oldest);
  }

  #use(name: string, stored: StoredRecord<K> | undefined): void {
    const vanished = this.#vanished.get(name)?.record;
    if (stored === undefined) {
      this.#stored.delete(name);
      if (vanished === undefined) this.records.delete(name);
      else this.records.set(name, vanished);
      return;
    }
    const { record } = stored;
    const canMerge = record !== 'unreadable' && vanished !== undefined && vanished !== 'unreadable';
    const merged = canMerge ? this.#merge(record, vanished) : record;
    if (merged === record) this.#vanished.delete(name);
    this.#stored.set(name, stored);
    this.records.set(name, merged);
  }
}
