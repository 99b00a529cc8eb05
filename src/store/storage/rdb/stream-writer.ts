// Writes streams as Redis 7.0 does. Nodes are copied.

import type { Steps } from '../../../base/steps.js';
import type { Consumer, ConsumerGroup } from '../../keyspace/consumer-group.js';
import type { StreamValue } from '../../keyspace/stream.js';
import { lowerHalf, type StreamId, type Uint64, upperHalf } from '../../keyspace/stream-id.js';
import { type RdbOutput, writeEach } from './output.js';

const RAW_ID_BYTES = 16;
/** How Redis writes -1 for a count that is not known. */
const UNKNOWN_COUNT = 2n ** 64n - 1n;

export function* writeStream(out: RdbOutput, stream: StreamValue): Steps {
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
  for (const group of stream.groups) yield* writeGroup(out, group);
}

/** Consumers' active times plus `shift` ms, which RDB 10 lacks. Empty if equal to seen times. */
export function activeTimes({ groups }: StreamValue, shift = 0): string {
  const consumers = groups.flatMap((group) => group.consumers);
  if (consumers.every(({ seenAt, activeAt }) => seenAt === activeAt)) return '';
  return consumers.map(({ activeAt: at }) => (at < 0 ? at : Math.max(0, at + shift))).join();
}

function* writeGroup(out: RdbOutput, group: ConsumerGroup): Steps {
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
  for (const consumer of consumers) yield* writeConsumer(out, consumer);
}

function* writeConsumer(out: RdbOutput, { name, seenAt, pending }: Consumer): Steps {
  out.string(name);
  out.time(seenAt);
  out.length(pending.size);
  yield* writeEach(out, pending, (at) => writeRawId(out, pending.idAt(at)));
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
