// Prints the contents of a keyspace in the same form as harness/database-contents.ts prints those
// of a server, and creates keyspaces for tests.

import { formatDouble } from '../../../../../src/base/text/numbers.js';
import type { Rng } from '../../../../../src/store/base/rng.js';
import { HashValue } from '../../../../../src/store/keyspace/hash.js';
import type { Keyspace } from '../../../../../src/store/keyspace/keyspace.js';
import { ListValue } from '../../../../../src/store/keyspace/list.js';
import { RawString } from '../../../../../src/store/keyspace/raw-string.js';
import { SetValue } from '../../../../../src/store/keyspace/set.js';
import { SortedSetValue } from '../../../../../src/store/keyspace/sorted-set.js';
import { StreamValue } from '../../../../../src/store/keyspace/stream.js';
import {
  formatId,
  idAfter,
  isBefore,
  type StreamId,
} from '../../../../../src/store/keyspace/stream-id.js';
import {
  type CollectionValue,
  typeName,
  type Value,
} from '../../../../../src/store/keyspace/value.js';
import { SnapshotWriter } from '../../../../../src/store/storage/rdb/snapshot-writer.js';

export function dumpKeyspace(keyspace: Keyspace, db: number): Map<string, string> {
  const out = new Map<string, string>();
  const { table } = keyspace.database(db);
  for (let slot = 0; slot < table.slotCount; slot++) {
    const key = table.keyAt(slot);
    if (key === undefined) continue;
    const value = table.valueAt(slot)!;
    out.set(key, `${typeName(value)} ${table.expireAt(slot)} ${contents(value)}`);
  }
  return out;
}

/** Like dumpKeyspace, but with encodings and in iteration order. */
export function dumpExactly(keyspace: Keyspace, db: number): Map<string, string> {
  const out = new Map<string, string>();
  const { table } = keyspace.database(db);
  for (let slot = 0; slot < table.slotCount; slot++) {
    const key = table.keyAt(slot);
    if (key === undefined) continue;
    const value = table.valueAt(slot)!;
    const form = value instanceof HashValue || isCollection(value) ? value.encoding : 'string';
    const body = isCollection(value) ? exactContents(value) : String(value);
    out.set(key, `${form} ${table.expireAt(slot)} ${body}`);
  }
  return out;
}

/** For a stream, includes its node layout and consumer timestamps. */
function exactContents(value: CollectionValue): string {
  if (value instanceof HashValue) return JSON.stringify([[...value], expiries(value), value.bytes]);
  if (!(value instanceof StreamValue)) return JSON.stringify([...value]);
  const nodes = value.nodes.map(({ pack }) => pack.view().latin1Slice());
  const consumers = value.groups.flatMap((group) => group.consumers);
  const times = consumers.map(({ seenAt, activeAt }) => [seenAt, activeAt]);
  return JSON.stringify([describeStream(value), nodes, times, value.bytes]);
}

function isCollection(value: Value): value is CollectionValue {
  return typeof value === 'object' && !(value instanceof RawString);
}

function contents(value: Value): string {
  if (value instanceof ListValue) return JSON.stringify([...value]);
  if (value instanceof StreamValue) return JSON.stringify(describeStream(value));
  if (value instanceof SetValue) return JSON.stringify([...value].sort());
  if (value instanceof HashValue) {
    const fields = JSON.stringify([...value].sort((a, b) => (a[0] < b[0] ? -1 : 1)));
    return value.volatileSize === 0 ? fields : `${fields} ${JSON.stringify(expiries(value))}`;
  }
  if (value instanceof SortedSetValue) {
    return JSON.stringify([...value].flatMap(([member, score]) => [member, formatDouble(score)]));
  }
  return String(value);
}

/** The times at which fields expire, by name. */
function expiries(hash: HashValue): Record<string, number> {
  const expiring = hash.fields().filter((field) => hash.expireAt(field) > 0);
  return Object.fromEntries(expiring.sort().map((field) => [field, hash.expireAt(field)]));
}

/** Describes a stream in the format of database-contents.ts. */
function describeStream(stream: StreamValue): unknown {
  const { added, lastId, maxDeletedId, firstId, groups } = stream;
  return [
    [...stream].map(({ id, items }) => [formatId(id), items]),
    added,
    formatId(lastId),
    formatId(maxDeletedId),
    formatId(firstId),
    groups.map((group) => {
      const pending: unknown[] = [];
      for (let at = 0; at < group.pending.end; at = group.pending.next(at)) {
        const delivery = [group.deliveredAt(at), group.deliveriesAt(at)];
        pending.push([formatId(group.pending.idAt(at)), group.ownerAt(at).name, ...delivery]);
      }
      const consumers = group.consumers.map(({ name }) => name);
      return [group.name, formatId(group.lastId), group.entriesRead, pending, consumers];
    }),
  ];
}

const LENGTHS = [0, 1, 3, 20, 63, 64, 65, 200, 5000, 9000, 70000];

export function randomText(rng: Rng, lengths: readonly number[] = LENGTHS): string {
  const length = lengths[rng.below(lengths.length)]!;
  if (rng.below(3) === 0) return String(rng.below(2 ** 40) - 2 ** 39);
  let text = '';
  for (let i = 0; i < length; i++) text += String.fromCharCode(rng.below(256));
  return text;
}

const SIZES = [1, 2, 100, 128, 129, 513, 700];
const SHORT_LENGTHS = [1, 3, 12, 64];

export function randomValue(rng: Rng): Value {
  const size = SIZES[rng.below(SIZES.length)]!;
  const lengths = rng.below(4) === 0 && size < 3 ? LENGTHS : SHORT_LENGTHS;
  const kind = rng.below(8);
  if (kind === 0) return randomText(rng);
  if (kind === 1) return rng.below(2) === 0 ? rng.below(300) - 150 : rng.below(2 ** 53) - 2 ** 52;
  if (kind === 2) return new RawString(randomText(rng));
  if (kind === 3)
    return fill(new ListValue(), size, (list) => list.pushTail(randomText(rng, lengths)));
  if (kind === 4) {
    const integers = rng.below(2) === 0;
    const member = () => (integers ? String(rng.below(1e6) - 5e5) : randomText(rng, lengths));
    return fill(new SetValue(), size, (set) => set.add(member()));
  }
  if (kind === 5) {
    return fill(new HashValue(), size, (hash) => {
      hash.set(randomText(rng, lengths), randomText(rng, lengths));
    });
  }
  if (kind === 6) return randomStream(rng, size, lengths);
  const scores = [0, 1, -1.5, 1e20, 0.1, 3.25e-7, Infinity, -Infinity, 12345678901];
  return fill(new SortedSetValue(), size, (zset) => {
    zset.set(randomText(rng, lengths), scores[rng.below(scores.length)]!);
  });
}

export function randomStream(rng: Rng, size: number, lengths: readonly number[]): StreamValue {
  const stream = new StreamValue();
  const fields = ['id', 'data', randomText(rng, SHORT_LENGTHS)];
  const ids: StreamId[] = [];
  for (let i = 0; i < size; i++) {
    const ms = rng.below(9) === 0 ? 2n ** 63n + BigInt(i) : 1_700_000_000_000 + rng.below(2) * i;
    const id = isBefore(stream.lastId, { ms, seq: 0 }) ? { ms, seq: 0 } : idAfter(stream.lastId)!;
    const shown = fields.slice(0, rng.below(9) === 0 ? 1 : 3);
    stream.append(
      id,
      shown.flatMap((field) => [field, randomText(rng, lengths)]),
      0,
    );
    ids.push(id);
  }
  for (const name of ['workers', randomText(rng, SHORT_LENGTHS)].slice(0, rng.below(3))) {
    const group = stream.addGroup(name, ids.at(-1)!, rng.below(2) === 0 ? null : size);
    const consumers = ['a', 'b', 'c'].map((each) => group.addConsumer(each, 1e12 + rng.below(99)));
    for (const id of ids.filter(() => rng.below(3) > 0)) {
      const consumer = consumers[rng.below(2)]!;
      group.setDelivery(group.assign(id, consumer), 1e12 + rng.below(1e6), 1 + rng.below(200));
      consumer.activeAt = consumer.seenAt - rng.below(2);
    }
  }
  stream.delete(ids.filter(() => rng.below(8) === 0));
  return stream;
}

function fill<T>(value: T, size: number, add: (value: T) => void): T {
  for (let i = 0; i < size; i++) add(value);
  return value;
}

export function fillKeyspace(keyspace: Keyspace, rng: Rng, keys: number): void {
  for (let i = 0; i < keys; i++) {
    const database = keyspace.database(rng.below(3) === 0 ? 5 : 0);
    const key = rng.below(10) === 0 ? `${i}${randomText(rng, SHORT_LENGTHS)}` : `key:${i}`;
    database.set(key, randomValue(rng));
    if (rng.below(3) === 0) database.setExpireAt(key, 4e12 + i);
  }
}

export const AUX: [string, string][] = [
  ['redis-ver', '7.0.15'],
  ['redis-bits', '64'],
  ['aof-base', '1'],
  ['helios-index', '17'],
  ['helios-membership', '{"voters":["a"]}'],
];

/** The keyspace as an RDB file. `between` runs after each step of the writer. */
export function writeRdb(
  keyspace: Keyspace,
  between: () => void = () => undefined,
  isForValkey = false,
): Buffer {
  const writer = new SnapshotWriter(keyspace, AUX, isForValkey);
  const chunks: Buffer[] = [];
  for (let done = false; !done; between()) {
    done = writer.step(7);
    // Copied, because the writer reuses its memory.
    chunks.push(...writer.drain().map((chunk) => Buffer.from(chunk)));
    writer.reuse();
  }
  if (keyspace.observer !== null) throw new Error('the writer still observes the keyspace');
  return Buffer.concat(chunks);
}
