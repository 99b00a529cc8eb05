// Writes streams as Redis 7.0 does, with a hint for what that format lacks, or as Redis 8.6 does.
// Nodes are copied.

import { runToEnd, type Steps } from '../../base/steps.js';
import type { Consumer, ConsumerGroup } from '../../keyspace/consumer-group.js';
import type { Idempotency } from '../../keyspace/idempotency.js';
import type { StreamValue } from '../../keyspace/stream.js';
import { lowerHalf, type StreamId, type Uint64, upperHalf } from '../../keyspace/stream-id.js';
import { IDEMPOTENCY_MARK } from './format.js';
import { RdbOutput, writeEach } from './output.js';

const RAW_ID_BYTES = 16;
/** How Redis writes -1 for a count that is not known. */
const UNKNOWN_COUNT = 2n ** 64n - 1n;

/** Reused between calls, because most hints are much smaller than an output buffer. */
let hintOutput: RdbOutput | null = null;

/** With `idempotency`, it writes the type `stream4` instead of `stream2`. */
export function* writeStream(
  out: RdbOutput,
  stream: StreamValue,
  idempotency: Idempotency | null = null,
): Steps {
  out.length(stream.nodes.length);
  yield* writeEach(out, stream.nodes, ({ id, pack }) => {
    out.length(RAW_ID_BYTES);
    writeRawId(out, id);
    out.packed(pack);
  });
  out.length(stream.size);
  writeId(out, stream.lastId);
  writeId(out, stream.firstId);
  writeId(out, stream.maxDeletedId);
  out.length(stream.added);
  out.length(stream.groups.length);
  for (const group of stream.groups) yield* writeGroup(out, group, idempotency !== null);
  if (idempotency !== null) yield* writeIdempotency(out, idempotency);
}

/** What RDB 10 lacks: the consumers' active times plus `shift` ms, and the idempotent IDs. */
export function streamHint({ groups, idempotency }: StreamValue, shift = 0): string {
  const consumers = groups.flatMap((group) => group.consumers);
  const hasSameTimes = consumers.every(({ seenAt, activeAt }) => seenAt === activeAt);
  if (hasSameTimes && idempotency === null) return '';
  const times = consumers.map(({ activeAt: at }) => (at < 0 ? at : Math.max(0, at + shift))).join();
  if (idempotency === null) return times;
  hintOutput ??= new RdbOutput();
  runToEnd(writeIdempotency(hintOutput, idempotency));
  const section = Buffer.concat(hintOutput.drain()).latin1Slice();
  hintOutput.reuse();
  return times + IDEMPOTENCY_MARK + section;
}

function* writeIdempotency(out: RdbOutput, idempotency: Idempotency): Steps {
  const producers = Map.groupBy(idempotency.records, ({ producer }) => producer);
  out.length(idempotency.limits.seconds);
  out.length(idempotency.limits.size);
  out.length(producers.size);
  for (const [producer, records] of producers) {
    out.string(producer);
    out.length(records.length);
    yield* writeEach(out, records, ({ name, id }) => {
      out.string(name);
      writeId(out, id);
    });
  }
  out.length(idempotency.added);
  out.length(idempotency.duplicates);
}

function* writeGroup(out: RdbOutput, group: ConsumerGroup, hasActiveTimes: boolean): Steps {
  const { name, lastId, entriesRead, pending, consumers } = group;
  out.string(name);
  writeId(out, lastId);
  writeLength(out, entriesRead ?? UNKNOWN_COUNT);
  out.length(pending.size);
  yield* writeEach(out, pending, (at) => {
    writeRawId(out, pending.idAt(at));
    out.time(group.deliveredAt(at));
    out.length(group.deliveriesAt(at));
  });
  out.length(consumers.length);
  for (const consumer of consumers) yield* writeConsumer(out, consumer, hasActiveTimes);
}

function* writeConsumer(
  out: RdbOutput,
  { name, seenAt, activeAt, pending }: Consumer,
  hasActiveTime: boolean,
): Steps {
  out.string(name);
  out.time(seenAt);
  if (hasActiveTime) out.raw(int64Text(activeAt));
  out.length(pending.size);
  yield* writeEach(out, pending, (at) => writeRawId(out, pending.idAt(at)));
}

/** Little-endian. Unlike RdbOutput.time, it can express -1. */
function int64Text(value: number): string {
  const bytes = Buffer.alloc(8);
  bytes.writeBigInt64LE(BigInt(value));
  return bytes.latin1Slice();
}

/** An id as sixteen bytes, which compare like the id. */
function writeRawId(out: RdbOutput, { ms, seq }: StreamId): void {
  for (const part of [ms, seq]) {
    out.word(upperHalf(part));
    out.word(lowerHalf(part));
  }
}

function writeId(out: RdbOutput, { ms, seq }: StreamId): void {
  writeLength(out, ms);
  writeLength(out, seq);
}

function writeLength(out: RdbOutput, value: Uint64): void {
  if (typeof value === 'number') {
    out.length(value);
    return;
  }
  out.byte(0x81);
  out.word(upperHalf(value));
  out.word(lowerHalf(value));
}
