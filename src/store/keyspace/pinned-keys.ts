// Tracks a few watched keys exactly, however many other keys change. It is part of the replicated
// WATCH history (recent-touches.ts). All pins expire together, so that writes soon stop paying for
// the lookup.

/** Pins last for this many log entries after the latest one was added. */
export const PIN_ENTRIES = 4096;
const BYTES_MAX = 2 * 2 ** 20;
const OVERHEAD_BYTES = 64;

export interface PinnedKeysDump {
  readonly expiresAt: number;
  readonly keys: readonly (readonly [db: number, key: string, changedAt: number])[];
}

export class PinnedKeys {
  /** By database and key, the last entry that may have changed the key. */
  readonly #changedAt = new Map<number, Map<string, number>>();
  #bytes = 0;
  #expiresAt = 0;

  get isEmpty(): boolean {
    return this.#bytes === 0;
  }

  /** Pins keys during the entry at `index`. At the size limit, they replace all earlier pins. */
  pin(db: number, keys: readonly string[], index: number): void {
    const bytes = keys.reduce((sum, key) => sum + key.length + OVERHEAD_BYTES, 0);
    if (bytes > BYTES_MAX) return;
    if (this.#bytes + bytes > BYTES_MAX) this.#clear();
    for (const key of keys) this.#add(db, key, index);
    this.#expiresAt = index + PIN_ENTRIES;
  }

  record(db: number, key: string, index: number): void {
    const keys = this.#changedAt.get(db);
    if (keys?.has(key)) keys.set(key, index);
  }

  /** Records a change to every key of one database, or of all if `db` is null. */
  recordAll(db: number | null, index: number): void {
    for (const [pinnedDb, keys] of this.#changedAt) {
      if (db !== null && db !== pinnedDb) continue;
      for (const key of keys.keys()) keys.set(key, index);
    }
  }

  isUnchangedSince(db: number, key: string, since: number): boolean {
    return (this.#changedAt.get(db)?.get(key) ?? Number.POSITIVE_INFINITY) <= since;
  }

  beginEntry(index: number): void {
    if (!this.isEmpty && index > this.#expiresAt) this.#clear();
  }

  dump(): PinnedKeysDump {
    const keys = [...this.#changedAt].flatMap(([db, pins]) =>
      [...pins].map(([key, index]) => [db, key, index] as const),
    );
    return { expiresAt: this.#expiresAt, keys };
  }

  load({ expiresAt, keys }: PinnedKeysDump = { expiresAt: 0, keys: [] }): void {
    this.#clear();
    this.#expiresAt = expiresAt;
    for (const [db, key, index] of keys) this.#add(db, key, index);
  }

  #add(db: number, key: string, index: number): void {
    const keys = this.#changedAt.get(db) ?? new Map<string, number>();
    if (keys.has(key)) return;
    this.#changedAt.set(db, keys.set(key, index));
    this.#bytes += key.length + OVERHEAD_BYTES;
  }

  #clear(): void {
    this.#changedAt.clear();
    this.#bytes = 0;
  }
}
