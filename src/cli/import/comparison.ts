// Compares keys of the paused source with the target. Only replicated state counts, so a correct
// Redis replica would pass too.

import { parseInfo } from '../../base/protocol/info-reply.js';
import { Registers } from '../../store/commands/hyperloglog/registers.js';
import { textOf } from '../../store/commands/typed-lookup.js';
import { Digest } from '../../store/keyspace/digest.js';
import { DEFAULT_LIMITS } from '../../store/keyspace/packing-limits.js';
import type { StreamValue } from '../../store/keyspace/stream.js';
import { formatId } from '../../store/keyspace/stream-id.js';
import { ErrorReply } from '../../store/resp/reply.js';
import { haveSameBody, restoreValue } from '../../store/storage/rdb/dump.js';
import type { NodeClient } from '../frame/node-client.js';
import { serverTime } from './info.js';
import type { Source } from './source.js';

/** Keys per pipeline. Small, because the time budget is only checked between pipelines. */
const BATCH_KEYS = 25;

export interface DatabaseKey {
  readonly db: number;
  /** The key's bytes as a latin1 string. */
  readonly key: string;
}

export interface ComparisonScope {
  /** The comparison stops after the batch during which this time runs out. */
  readonly budgetMs: number;
  /** Larger values are skipped. */
  readonly bytesMax: number;
  /** The source's database, if the target has the keys under another number. */
  readonly sourceDb: number | undefined;
}

/** Returns a key that differs, or null. `places` have the target's databases. */
export async function findDifference(
  source: Source,
  target: NodeClient,
  places: readonly DatabaseKey[],
  scope: ComparisonScope,
): Promise<DatabaseKey | null> {
  const until = Date.now() + scope.budgetMs;
  for (let at = 0; at < places.length; at += BATCH_KEYS) {
    const batch = places.slice(at, at + BATCH_KEYS);
    for (const db of new Set(batch.map((place) => place.db))) {
      const keys = batch
        .filter((place) => place.db === db)
        .map(({ key }) => Buffer.from(key, 'latin1'));
      const key = await source.withClient((client) =>
        differingKey(client, target, db, keys, scope),
      );
      if (key !== null) return { db, key: key.latin1Slice() };
    }
    if (Date.now() > until) break;
  }
  return null;
}

async function differingKey(
  source: NodeClient,
  target: NodeClient,
  db: number,
  candidates: readonly Buffer[],
  { sourceDb = db, bytesMax }: ComparisonScope,
): Promise<Buffer | null> {
  await Promise.all([source.ask(['SELECT', sourceDb]), target.ask(['SELECT', db])]);
  const sizes = await Promise.all(candidates.map((key) => target.ask(['MEMORY', 'USAGE', key])));
  const keys = candidates.filter((_, at) => Number(sizes[at]) <= bytesMax);
  const [there, here, expiries] = await Promise.all([
    Promise.all(keys.map((key) => source.askBytes(['DUMP', key]))),
    Promise.all(keys.map((key) => target.askBytes(['DUMP', key]))),
    Promise.all(keys.map((key) => target.ask(['PEXPIRETIME', key]))),
  ]);
  // A paused primary hides expired keys and fields but does not replicate their deletion.
  const infos = await Promise.all([source, target].map((client) => client.ask(['INFO', 'server'])));
  const now = Math.max(...infos.map((reply) => serverTime(parseInfo(reply))));
  const differs = (_: Buffer, at: number): boolean => {
    const expireAt = Number(expiries[at]);
    if (there[at] === null && expireAt > 0 && expireAt <= now) return false;
    return !isSameValue(there[at]!, here[at]!, now);
  };
  return keys.find(differs) ?? null;
}

/** Compares two DUMP payloads, without the hash fields that have expired by `now`. */
export function isSameValue(a: Buffer | null, b: Buffer | null, now: number): boolean {
  if (a !== null && b !== null && haveSameBody(a, b)) return true;
  return fingerprint(a, now) === fingerprint(b, now);
}

/** Equal for DUMP payloads with the same replicated content, whatever their encodings. */
function fingerprint(dump: Buffer | null, now: number): string {
  if (dump === null) return '';
  const value = restoreValue(dump.latin1Slice(), {
    limits: DEFAULT_LIMITS,
    now,
    onlyShared: false,
  });
  if (value === undefined) return '';
  if (value === null) return dump.latin1Slice();
  if (typeof value !== 'object' || value.type === 'string') return stringContent(textOf(value));
  if (value.type === 'stream') return streamContent(value);
  const digest = new Digest();
  digest.add(0, { bytes: Buffer.alloc(0), start: 0, end: 0 }, value, 0);
  return String(digest);
}

/** A HyperLogLog is compared by its registers: the cached count and the encoding may differ. */
function stringContent(text: string): string {
  if (!text.startsWith('HYLL')) return `string ${text}`;
  try {
    const registers = new Registers(Buffer.from(text, 'latin1')).values();
    return `registers ${Buffer.from(registers).latin1Slice()}`;
  } catch (error) {
    if (error instanceof ErrorReply) return `string ${text}`;
    throw error;
  }
}

/**
 * Omits what primaries do not always replicate: consumers without pending entries, their idle
 * times, delivery times and counts, the read counters of groups, and pending IDs of deleted
 * entries.
 */
function streamContent(stream: StreamValue): string {
  const entries = Array.from(stream, ({ id, items }) => [formatId(id), items]);
  const groups = stream.groups.map((group) => [
    group.name,
    formatId(group.lastId),
    [...group.pending]
      .filter((at) => stream.has(group.pending.idAt(at)))
      .map((at) => [formatId(group.pending.idAt(at)), group.ownerAt(at).name]),
  ]);
  return JSON.stringify([formatId(stream.lastId), entries, groups]);
}
