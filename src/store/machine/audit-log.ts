// The audit log of the cluster: what was administered, where, by whom and with what result. It is
// beside the keys, so no command for keys reads, changes or deletes it.
//
// Below its feature level it is a key, a stream in the last database. Nodes add to it with XADD at
// all levels, and from that level on XADD of a node to this key means the part. So an entry that is
// on its way while the level rises is not lost, and redis-server can load the log.

import { AUDIT_LOG_LEVEL } from '../../base/feature-levels.js';
import { AUDIT_KEY } from '../commands/reserved-keys.js';
import { DATABASE_COUNT, type Keyspace } from '../keyspace/keyspace.js';
import { StreamValue } from '../keyspace/stream.js';
import { formatId, ID_MAX, ID_MIN, isBefore, type StreamId } from '../keyspace/stream-id.js';
import type { Part } from './parts.js';

export interface AuditEntry {
  readonly id: StreamId;
  /** Fields and values in turn. A character stands for a byte. */
  readonly items: readonly string[];
}

type Dump = readonly (readonly [ms: number, seq: number, ...items: string[]])[];

export const AUDIT_DATABASE = DATABASE_COUNT - 1;
const KEPT = 10_000;
/** Of all entries: they are one value in a snapshot. */
const BYTES_MAX = 4 * 1024 * 1024;
/** Nodes write shorter ones. */
const ENTRY_BYTES_MAX = 32 * 1024;

/** The command with which a node adds an entry. */
export function auditCommand(items: readonly string[]): readonly string[] {
  return ['XADD', AUDIT_KEY, 'MAXLEN', '~', String(KEPT), '*', ...items];
}

export class AuditLog implements Part {
  readonly name = 'audit';
  readonly since = AUDIT_LOG_LEVEL;
  readonly #keyspace: Keyspace;
  /** The cluster has the feature level. */
  #isOn = false;
  #entries: AuditEntry[] = [];
  #bytes = 0;

  constructor(keyspace: Keyspace) {
    this.#keyspace = keyspace;
  }

  /** Whether a command of a node adds to the part. */
  takes(args: readonly string[], db: number): boolean {
    return args[1] === AUDIT_KEY && this.#isOn && db === AUDIT_DATABASE;
  }

  /** Carries out `auditCommand`; returns the id of the entry. `now`: replicated time, ms. */
  add(args: readonly string[], now: number): string {
    const last = this.#entries.at(-1)?.id ?? ID_MIN;
    const isLater = last.ms < Math.floor(now);
    const id = isLater
      ? { ms: Math.floor(now), seq: 0 }
      : { ms: last.ms, seq: Number(last.seq) + 1 };
    this.#append({ id, items: args.slice(args.indexOf('*') + 1) });
    return formatId(id);
  }

  /** At each change of the feature level. `now`: replicated time, ms. */
  setLevel(level: number, now: number): void {
    const wasOn = this.#isOn;
    this.#isOn = level >= this.since;
    if (this.#isOn && !wasOn) this.#takeOver(now);
  }

  /** Takes the entries of the key, which is deleted. Ids in the future are not those of nodes. */
  #takeOver(now: number): void {
    const database = this.#keyspace.database(AUDIT_DATABASE);
    const stream = database.peek(AUDIT_KEY, now);
    if (!(stream instanceof StreamValue)) return;
    for (const entry of stream.read(ID_MIN, ID_MAX, KEPT, true).reverse()) {
      if (entry.id.ms <= now) this.#append(entry);
    }
    database.delete(AUDIT_KEY);
  }

  #append(entry: AuditEntry): void {
    const bytes = sizeOf(entry);
    if (bytes > ENTRY_BYTES_MAX) return;
    this.#entries.push(entry);
    this.#bytes += bytes;
    while (this.#entries.length > KEPT || this.#bytes > BYTES_MAX) {
      this.#bytes -= sizeOf(this.#entries.shift()!);
    }
  }

  // Reading.

  /** The newest first. `before`: the id behind the first one. */
  newest(count: number, before: StreamId | null): readonly AuditEntry[] {
    const earlier =
      before === null ? this.#all : this.#all.filter(({ id }) => isBefore(id, before));
    return earlier.slice(-count).reverse();
  }

  /** The oldest first. */
  after(last: StreamId, count: number): readonly AuditEntry[] {
    return this.#all.filter(({ id }) => isBefore(last, id)).slice(0, count);
  }

  /** ID_MIN if there is no entry. */
  get lastId(): StreamId {
    if (this.#isOn) return this.#entries.at(-1)?.id ?? ID_MIN;
    return this.#stream?.lastEntryId ?? ID_MIN;
  }

  get #all(): readonly AuditEntry[] {
    return this.#isOn ? this.#entries : (this.#stream?.read(ID_MIN, ID_MAX) ?? []);
  }

  get #stream(): StreamValue | null {
    const value = this.#keyspace.database(AUDIT_DATABASE).peek(AUDIT_KEY, 0);
    return value instanceof StreamValue ? value : null;
  }

  // Snapshots.

  dump(): Dump {
    return this.#entries.map(({ id, items }) => [Number(id.ms), Number(id.seq), ...items]);
  }

  load(dump: Dump | undefined): void {
    this.#isOn = dump !== undefined;
    this.#entries = [];
    this.#bytes = 0;
    for (const [ms, seq, ...items] of dump ?? []) this.#append({ id: { ms, seq }, items });
  }
}

function sizeOf({ items }: AuditEntry): number {
  return items.reduce((sum, text) => sum + text.length, 0);
}
