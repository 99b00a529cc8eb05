// Scans this shard's keys in short time slices: for a search, or to add up memory by prefix. A scan
// reads the live table, and does not count as an access for eviction.

import { isInternalKey } from '../../../base/protocol/internal-names.js';
import type { KeyMemoryReport, KeySummary, KeyType } from '../../../base/reports/inspection.js';
import { globMatches } from '../../../base/text/glob.js';
import { Rng } from '../../base/rng.js';
import type { Database } from '../../keyspace/database.js';
import { typeName } from '../../keyspace/value.js';
import { Pacer } from '../../platform/pacer.js';
import type { Server } from '../server.js';
import { RefusedError } from '../sharding/link.js';
import { formatName, NAME_BYTES_MAX, parseName, parsePatterns } from './byte-text.js';
import { HeavyHitters, topBy } from './heavy-hitters.js';
import { summarizeKey } from './key-details.js';
import type { Viewer } from './viewer.js';

export interface SearchQuery {
  readonly db: number;
  readonly pattern: string;
  readonly type?: KeyType | undefined;
  /** Whether to list Helios's own keys. */
  readonly internal: 'show' | 'hide';
  readonly limit: number;
}

export interface MemoryQuery {
  /** All databases by default. */
  readonly db?: number | undefined;
  readonly prefix: string;
  readonly samples: number;
}

export const DEFAULT_SAMPLES = 100_000;
export const LARGEST_KEYS_MAX = 20;
/** More than a report lists, so that sums across shards are accurate. */
const PREFIXES_PER_SHARD = 200;
const SEARCHED_SLOTS_MAX = 250_000;
const SLICE_MS = 1;
const CONCURRENT_SCANS_MAX = 8;

const runningScans = new WeakMap<Server, number>();

export async function paced<T>(server: Server, scan: (pacer: Pacer) => Promise<T>): Promise<T> {
  const running = runningScans.get(server) ?? 0;
  if (running >= CONCURRENT_SCANS_MAX) {
    throw new RefusedError('BUSY too many key scans are running; try again later');
  }
  runningScans.set(server, running + 1);
  try {
    return await scan(new Pacer(server.clock, SLICE_MS));
  } finally {
    runningScans.set(server, runningScans.get(server)! - 1);
  }
}

/** `from` and `next` are slots of the key table. `next` is null at its end. */
export function searchShard(
  viewer: Viewer,
  query: SearchQuery & { readonly from: number },
): Promise<{ readonly keys: readonly KeySummary[]; readonly next: number | null }> {
  const { group } = viewer.server;
  const db = group.machine.keyspace.database(query.db);
  const patterns = parsePatterns(query.pattern);
  // A name such as `cart[1]` does not match itself as a pattern.
  const name = parseName(query.pattern);
  const now = group.now();
  const matchesName = (key: string): boolean =>
    query.pattern === '*' ||
    key === name ||
    patterns.some((pattern) => globMatches(pattern, key.slice(0, NAME_BYTES_MAX)));
  const matches = (key: string, slot: number): boolean =>
    !(query.internal === 'hide' && isInternalKey(key)) &&
    matchesName(key) &&
    (query.type === undefined || typeName(db.table.valueAt(slot)!) === query.type) &&
    viewer.mayRead(db.index, key);
  return paced(viewer.server, async (pacer) => {
    const keys: KeySummary[] = [];
    for (let slot = query.from; slot < db.table.slotCount; slot++) {
      const isFull = keys.length === query.limit || slot === query.from + SEARCHED_SLOTS_MAX;
      if (isFull) return { keys, next: slot };
      const key = db.liveKeyAt(slot, now);
      if (key !== undefined && matches(key, slot)) keys.push(summarizeKey(viewer.server, db, key));
      if (pacer.due) await pacer.rest();
    }
    return { keys, next: null };
  });
}

/**
 * Examines at most `samples` large keys and about as many small ones. Finding the large keys takes
 * one size lookup per key; a plain sample would miss the single hash that fills the memory.
 */
export function measureShard(viewer: Viewer, query: MemoryQuery): Promise<KeyMemoryReport> {
  const { group } = viewer.server;
  const { keyspace } = group.machine;
  const databases = query.db === undefined ? keyspace.databases : [keyspace.database(query.db)];
  const totalKeys = databases.reduce((sum, { size }) => sum + size, 0);
  const keysPerSample = Math.max(1, totalKeys / query.samples);
  const largeBytes = databases.reduce((sum, { bytes }) => sum + bytes, 0) / query.samples;
  const rng = new Rng(1);
  const tally = new MemoryTally(viewer, parseName(query.prefix));
  return paced(viewer.server, async (pacer) => {
    for (const db of databases) {
      const end = db.table.slotCount;
      // FLUSHDB may replace the table between slices.
      for (let slot = 0; slot < end && slot < db.table.slotCount; slot++) {
        if (db.table.isUsed(slot)) {
          if (db.table.bytesAt(slot) >= largeBytes) tally.add(db, slot, 1);
          else if (rng.float() * keysPerSample < 1) tally.add(db, slot, keysPerSample);
        }
        if (pacer.due) await pacer.rest();
      }
    }
    return tally.report(keysPerSample > 1);
  });
}

class MemoryTally {
  readonly #viewer: Viewer;
  readonly #parent: string;
  readonly #now: number;
  readonly #prefixes = new HeavyHitters('amount');
  #largest: KeySummary[] = [];
  #keys = 0;
  #bytes = 0;

  constructor(viewer: Viewer, parent: string) {
    this.#viewer = viewer;
    this.#parent = parent;
    this.#now = viewer.server.group.now();
  }

  /** `weight` is the number of keys that this key represents. */
  add(db: Database, slot: number, weight: number): void {
    const key = db.liveKeyAt(slot, this.#now);
    if (!key?.startsWith(this.#parent) || !this.#viewer.mayRead(db.index, key)) return;
    const bytes = db.table.bytesAt(slot);
    this.#keys += weight;
    this.#bytes += weight * bytes;
    const prefix = childPrefix(key, this.#parent.length);
    if (prefix !== null) this.#prefixes.add(db.index, prefix, weight, weight * bytes);
    if (bytes <= (this.#largest[LARGEST_KEYS_MAX - 1]?.bytes ?? 0)) return;
    this.#largest.push(summarizeKey(this.#viewer.server, db, key));
    this.#largest = topBy(this.#largest, LARGEST_KEYS_MAX, (each) => each.bytes);
  }

  report(isSampled: boolean): KeyMemoryReport {
    const top = this.#prefixes.top(PREFIXES_PER_SHARD);
    return {
      keys: Math.round(this.#keys),
      bytes: Math.round(this.#bytes),
      estimated: isSampled || top.some(({ error }) => error > 0),
      prefixes: top.map(({ db, name, count, amount }) => ({
        db,
        prefix: formatName(name),
        keys: Math.round(count),
        bytes: Math.round(amount),
      })),
      largest: this.#largest,
      missing: [],
    };
  }
}

/** The key through its next colon, or else its next other separator; null without either. */
function childPrefix(key: string, from: number): string | null {
  const rest = key.slice(from, NAME_BYTES_MAX);
  const colon = rest.indexOf(':');
  const end = colon >= 0 ? colon : rest.search(/[/|._-]/);
  return end < 0 ? null : key.slice(0, from + end + 1);
}
