// Reads streams. Stream nodes that Helios wrote are copied. Imported nodes are validated and
// re-encoded, because a malformed node would later crash every member.

import { parseInt64, parseSafeInteger } from '../../../base/text/numbers.js';
import type { Consumer, ConsumerGroup } from '../../keyspace/consumer-group.js';
import { DEFAULT_IDEMPOTENCY, IDEMPOTENCY_MAX, Idempotency } from '../../keyspace/idempotency.js';
import { Listpack } from '../../keyspace/listpack.js';
import { StreamValue } from '../../keyspace/stream.js';
import {
  addUint64,
  ID_MIN,
  idBefore,
  isBefore,
  joinHalves,
  type StreamId,
} from '../../keyspace/stream-id.js';
import { DELETED, SAME_FIELDS, StreamNode } from '../../keyspace/stream-node.js';
import { entriesUpTo } from '../../keyspace/stream-progress.js';
import { IDEMPOTENCY_MARK, type ValueOrigin } from './format.js';
import { once, RdbInput, type ResumableRead, repeat } from './input.js';
import { PackedError } from './packed.js';
import { borrowListpack, decodeBlob, readListpack } from './packed-input.js';

const RAW_ID_BYTES = 16;
/** Minimum size of a pending entry: id, time and delivery count. */
const PENDING_BYTES = RAW_ID_BYTES + 9;
/** Minimum size of a consumer: name, time and entry count. */
const CONSUMER_BYTES = 10;
/** Counts are clamped to this value, as in command arguments. */
const COUNT_MAX = 2 ** 52;

/** The formats of Redis 5, 7.0, 7.2, 8.6 and 8.8. TYPE in format.ts lists what each adds. */
export type StreamFormat = 1 | 2 | 3 | 4 | 5;

export function* readStream(
  input: RdbInput,
  { isOwn, limits, hint }: ValueOrigin,
  format: StreamFormat,
): ResumableRead<StreamValue> {
  const stream = new StreamValue(limits);
  let last = ID_MIN;
  yield* repeat(input, input.count(RAW_ID_BYTES), () => {
    const node = readNode(input, isOwn, last);
    stream.addNode(node);
    last = node.lastId;
  });
  yield* once(input, () => readCounters(input, stream, last, format));
  const mark = hint.indexOf(IDEMPOTENCY_MARK);
  const times = mark < 0 ? hint : hint.slice(0, mark);
  const activeTimes = times === '' ? [] : times.split(',').map(Number);
  for (let left = yield* once(input, () => input.count(4)); left > 0; left--) {
    yield* readGroup(input, stream, format, activeTimes);
  }
  if (format >= 4) {
    const idempotency = yield* readIdempotency(input);
    if (isUsed(idempotency)) stream.idempotency = idempotency;
  } else if (mark >= 0) {
    const section = Buffer.from(hint.slice(mark + IDEMPOTENCY_MARK.length), 'latin1');
    stream.idempotency = yield* readIdempotency(new RdbInput(section.length, section));
  }
  return stream;
}

function* readIdempotency(input: RdbInput): ResumableRead<Idempotency> {
  const limits = yield* once(input, () => ({
    seconds: Math.min(input.length(), IDEMPOTENCY_MAX.seconds),
    size: Math.min(input.length(), IDEMPOTENCY_MAX.size),
  }));
  const idempotency = new Idempotency(limits);
  for (let left = yield* once(input, () => input.count(2)); left > 0; left--) {
    const producer = yield* once(input, () => input.string());
    const count = yield* once(input, () => input.count(3));
    yield* repeat(input, count, () =>
      idempotency.remember(producer, input.string(), readId(input)),
    );
  }
  idempotency.added = yield* once(input, () => readCount(input));
  idempotency.duplicates = yield* once(input, () => readCount(input));
  return idempotency;
}

/** Redis writes the section for every stream. */
function isUsed({ limits, added, size }: Idempotency): boolean {
  const isDefault =
    limits.seconds === DEFAULT_IDEMPOTENCY.seconds && limits.size === DEFAULT_IDEMPOTENCY.size;
  return !isDefault || added > 0 || size > 0;
}

/** `last`: the id of the last entry. */
function readCounters(
  input: RdbInput,
  stream: StreamValue,
  last: StreamId,
  format: StreamFormat,
): void {
  if (input.length() !== stream.size) throw input.fail('a stream has the wrong length');
  stream.lastId = readId(input);
  if (isBefore(stream.lastId, last)) throw input.fail('the last id of a stream is too low');
  stream.added = stream.size;
  if (format > 1) {
    // The first id, which follows from the entries.
    readId(input);
    stream.maxDeletedId = readId(input);
    stream.added = readCount(input);
  }
  stream.findFirst();
}

function readNode(input: RdbInput, isOwn: boolean, last: StreamId): StreamNode {
  if (input.length() !== RAW_ID_BYTES) throw input.fail('a node of a stream has no id');
  const id = readRawId(input);
  if (!isBefore(last, id)) throw input.fail('the nodes of a stream are not in order');
  if (!isOwn) return decodeBlob(input, (blob) => decodeNode(id, blob));
  const pack = borrowListpack(input);
  pack.reserve(0);
  return new StreamNode(id, pack);
}

function decodeNode(id: StreamId, blob: Buffer): StreamNode {
  const elements = readListpack(blob);
  checkNode(id, elements);
  const pack = new Listpack();
  pack.reserve(blob.length);
  for (const element of elements) pack.push(element);
  return new StreamNode(id, pack);
}

/** Checks everything on which StreamNode relies. */
function checkNode(id: StreamId, elements: readonly string[]): void {
  const [live, deleted, fieldCount] = [0, 1, 2].map((at) => countIn(elements, at));
  let at = 3 + fieldCount!;
  if (elements[at++] !== '0' || live! + deleted! === 0) throw invalidNode();
  let marked = 0;
  let before = idBefore(id)!;
  for (let left = live! + deleted!; left > 0; left--) {
    const flags = countIn(elements, at);
    const next = {
      ms: addUint64(id.ms, integerIn(elements, at + 1)),
      seq: addUint64(id.seq, integerIn(elements, at + 2)),
    };
    const hasSameFields = (flags & SAME_FIELDS) !== 0;
    const size = hasSameFields ? 3 + fieldCount! : 4 + 2 * countIn(elements, at + 3);
    if (flags > (DELETED | SAME_FIELDS) || !isBefore(before, next)) throw invalidNode();
    if (countIn(elements, at + size) !== size) throw invalidNode();
    marked += flags & DELETED;
    before = next;
    at += size + 1;
  }
  if (at !== elements.length || marked !== deleted) throw invalidNode();
}

function invalidNode(): PackedError {
  return new PackedError('the entries in a node of a stream are invalid');
}

function countIn(elements: readonly string[], at: number): number {
  const count = parseSafeInteger(elements[at] ?? '');
  if (count === null || count < 0) throw invalidNode();
  return count;
}

function integerIn(elements: readonly string[], at: number): number | bigint {
  const value = parseInt64(elements[at] ?? '');
  if (value === null) throw invalidNode();
  return value;
}

/** Consumes one item of `activeTimes` per consumer, if available. */
function* readGroup(
  input: RdbInput,
  stream: StreamValue,
  format: StreamFormat,
  activeTimes: number[],
): ResumableRead<void> {
  const { group, pending } = yield* once(input, () => {
    const name = input.string();
    if (stream.group(name) !== undefined) throw input.fail('a consumer group occurs twice');
    const lastId = readId(input);
    const entriesRead = format === 1 ? entriesUpTo(stream, lastId) : readEntriesRead(input);
    const pending = input.count(PENDING_BYTES);
    return { group: stream.addGroup(name, lastId, entriesRead), pending };
  });
  yield* repeat(input, pending, () => {
    const isNew = group.load(readRawId(input), readTime(input), readCount(input));
    if (!isNew) throw input.fail('a pending entry occurs twice');
  });
  let owned = 0;
  for (let left = yield* once(input, () => input.count(CONSUMER_BYTES)); left > 0; left--) {
    owned += yield* readConsumer(input, group, format, activeTimes);
  }
  if (format >= 5) owned += yield* readNackedEntries(input, group);
  if (owned !== group.pending.size) throw input.fail('a pending entry has no consumer');
}

/** Entries released with XNACK have no owner. An unnamed consumer holds them until claimed. */
function* readNackedEntries(input: RdbInput, group: ConsumerGroup): ResumableRead<number> {
  const count = yield* once(input, () => input.count(RAW_ID_BYTES));
  if (count === 0) return 0;
  const nobody = group.consumer('') ?? group.addConsumer('', 0);
  yield* readConsumerPending(input, group, nobody, count);
  return count;
}

/** Returns how many entries are pending for the consumer. */
function* readConsumer(
  input: RdbInput,
  group: ConsumerGroup,
  format: StreamFormat,
  activeTimes: number[],
): ResumableRead<number> {
  const { consumer, count } = yield* once(input, () => {
    const name = input.string();
    if (group.consumer(name) !== undefined) throw input.fail('a consumer occurs twice');
    const seenAt = readTime(input);
    const activeAt = format >= 3 ? readTime(input, -1) : null;
    const count = input.count(RAW_ID_BYTES);
    const consumer = group.addConsumer(name, seenAt);
    consumer.activeAt = activeAt ?? activeTimes.shift() ?? seenAt;
    return { consumer, count };
  });
  yield* readConsumerPending(input, group, consumer, count);
  return count;
}

function* readConsumerPending(
  input: RdbInput,
  group: ConsumerGroup,
  consumer: Consumer,
  count: number,
): ResumableRead<void> {
  yield* repeat(input, count, () => {
    const isPending = group.own(readRawId(input), consumer);
    if (!isPending) throw input.fail('an entry of a consumer is not pending, or for another one');
  });
}

function readRawId(input: RdbInput): StreamId {
  const [a, b, c, d] = [0, 0, 0, 0].map(() => input.word());
  return { ms: joinHalves(a!, b!), seq: joinHalves(c!, d!) };
}

function readId(input: RdbInput): StreamId {
  const ms = input.wideLength();
  return { ms, seq: input.wideLength() };
}

function readCount(input: RdbInput): number {
  return Math.min(Number(input.wideLength()), COUNT_MAX);
}

/** Redis writes -1 for an unknown count. */
function readEntriesRead(input: RdbInput): number | null {
  const count = input.wideLength();
  return count === 2n ** 64n - 1n ? null : Math.min(Number(count), COUNT_MAX);
}

/** Reads a Unix time in ms, clamped to at least `first`. */
function readTime(input: RdbInput, first = 0): number {
  return Math.max(first, Math.min(input.int64(), Number.MAX_SAFE_INTEGER));
}
