// The cluster's audit log of administrative actions. It is stored outside the keyspace, so data
// commands cannot read or change it.
//
// Below AUDIT_LOG_LEVEL it is a stream in the last database. Nodes append with XADD at every level,
// so an entry in flight during an upgrade is not lost and redis-server can load the Raft log.

import { AUDIT_LOG_LEVEL } from '../../base/feature-levels.js';
import { AUDIT_KEY } from '../../base/protocol/key-declarations.js';
import { DATABASE_COUNT, type Keyspace } from '../keyspace/keyspace.js';
import { StreamValue } from '../keyspace/stream.js';
import { formatId, ID_MAX, ID_MIN, isBefore, type StreamId } from '../keyspace/stream-id.js';
import type { StatePart } from './parts.js';

export interface AuditEntry {
  readonly id: StreamId;
  /** Alternating fields and values, as latin1. */
  readonly items: readonly string[];
}

type AuditDump = readonly (readonly [ms: number, seq: number, ...items: string[]])[];

export const AUDIT_DATABASE = DATABASE_COUNT - 1;
const ENTRIES_MAX = 10_000;
/** Limits all entries together, because a snapshot stores them as one value. */
const BYTES_MAX = 4 * 1024 * 1024;
/** Larger than any entry that a node writes. */
const ENTRY_BYTES_MAX = 32 * 1024;

/** The command with which a node adds an entry. */
export function auditCommand(items: readonly string[]): readonly string[] {
  return ['XADD', AUDIT_KEY, 'MAXLEN', '~', String(ENTRIES_MAX), '*', ...items];
}

export class AuditLog implements StatePart {
  readonly name = 'audit';
  readonly since = AUDIT_LOG_LEVEL;
  readonly #keyspace: Keyspace;
  /** True once the cluster has reached AUDIT_LOG_LEVEL. */
  #isEnabled = false;
  #entries: AuditEntry[] = [];
  #bytes = 0;

  constructor(keyspace: Keyspace) {
    this.#keyspace = keyspace;
  }

  /** True if an internal command appends to this log rather than to the legacy stream. */
  takes(args: readonly string[], db: number): boolean {
    return args[1] === AUDIT_KEY && this.#isEnabled && db === AUDIT_DATABASE;
  }

  /** Applies an `auditCommand` and returns the entry's id. `now` is replicated time in ms. */
  add(args: readonly string[], now: number): string {
    const last = this.#entries.at(-1)?.id ?? ID_MIN;
    const isLater = last.ms < Math.floor(now);
    const id = isLater
      ? { ms: Math.floor(now), seq: 0 }
      : { ms: last.ms, seq: Number(last.seq) + 1 };
    this.#append({ id, items: args.slice(args.indexOf('*') + 1) });
    return formatId(id);
  }

  /** Call whenever the feature level changes. `now` is replicated time in ms. */
  setLevel(level: number, now: number): void {
    const wasOn = this.#isEnabled;
    this.#isEnabled = level >= this.since;
    if (this.#isEnabled && !wasOn) this.#importLegacyStream(now);
  }

  /** Imports and deletes the legacy stream. Skips future ids, which no node can have written. */
  #importLegacyStream(now: number): void {
    const database = this.#keyspace.database(AUDIT_DATABASE);
    const stream = database.peek(AUDIT_KEY, now);
    if (!(stream instanceof StreamValue)) return;
    for (const entry of stream.read(ID_MIN, ID_MAX, ENTRIES_MAX, true).reverse()) {
      if (entry.id.ms <= now) this.#append(entry);
    }
    database.delete(AUDIT_KEY);
  }

  #append(entry: AuditEntry): void {
    const bytes = sizeOf(entry);
    if (bytes > ENTRY_BYTES_MAX) return;
    this.#entries.push(entry);
    this.#bytes += bytes;
    while (this.#entries.length > ENTRIES_MAX || this.#bytes > BYTES_MAX) {
      this.#bytes -= sizeOf(this.#entries.shift()!);
    }
  }

  // Reading.

  /** Returns up to `count` entries older than `before`, newest first. */
  newest(count: number, before: StreamId | null): readonly AuditEntry[] {
    const earlier =
      before === null
        ? this.#allEntries
        : this.#allEntries.filter(({ id }) => isBefore(id, before));
    return earlier.slice(-count).reverse();
  }

  /** Returns up to `count` entries newer than `last`, oldest first. */
  after(last: StreamId, count: number): readonly AuditEntry[] {
    return this.#allEntries.filter(({ id }) => isBefore(last, id)).slice(0, count);
  }

  /** ID_MIN if there is no entry. */
  get lastId(): StreamId {
    if (this.#isEnabled) return this.#entries.at(-1)?.id ?? ID_MIN;
    return this.#legacyStream?.lastEntryId ?? ID_MIN;
  }

  get #allEntries(): readonly AuditEntry[] {
    return this.#isEnabled ? this.#entries : (this.#legacyStream?.read(ID_MIN, ID_MAX) ?? []);
  }

  get #legacyStream(): StreamValue | null {
    const value = this.#keyspace.database(AUDIT_DATABASE).peek(AUDIT_KEY, 0);
    return value instanceof StreamValue ? value : null;
  }

  // Snapshots.

  dump(): AuditDump {
    return this.#entries.map(({ id, items }) => [Number(id.ms), Number(id.seq), ...items]);
  }

  load(dump: AuditDump | undefined): void {
    this.#isEnabled = dump !== undefined;
    this.#entries = [];
    this.#bytes = 0;
    for (const [ms, seq, ...items] of dump ?? []) this.#append({ id: { ms, seq }, items });
  }
}

function sizeOf({ items }: AuditEntry): number {
  return items.reduce((sum, text) => sum + text.length, 0);
}
