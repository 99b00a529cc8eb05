// Turns values and oversized commands into commands of bounded size, so that the size of a key is
// not limited by the largest request that the target accepts.

import { formatDouble } from '../../base/text/numbers.js';
import { textOf } from '../../store/commands/typed-lookup.js';
import type { HashValue } from '../../store/keyspace/hash.js';
import { Idempotency } from '../../store/keyspace/idempotency.js';
import { StreamValue } from '../../store/keyspace/stream.js';
import { formatId } from '../../store/keyspace/stream-id.js';
import { type CollectionValue, type Value, valueBytes } from '../../store/keyspace/value.js';
import { dumpValue, restoreValue, UnsupportedValueError } from '../../store/storage/rdb/dump.js';
import { CliError } from '../frame/errors.js';

type Args = readonly string[];

/** Well below 1 MB, the lowest request limit that a node can be given. */
export const PIECE_BYTES = 256 * 1024;
/** Upper bound on the protocol framing of one argument. */
const FRAMING_BYTES = 16;

export function requestBytes(args: Args): number {
  return args.reduce((sum, { length }) => sum + length + FRAMING_BYTES, 0);
}

/** Quotes and truncates a key for an error message. */
export function quoteKey(key: string): string {
  return JSON.stringify(Buffer.from(key.slice(0, 200), 'latin1').toString());
}

/** Decodes a DUMP payload. Undefined means that every field of the hash has expired. */
export function decodeDump(key: string, payload: string): Value | undefined {
  try {
    const value = restoreValue(payload);
    if (value !== null) return value;
  } catch (error) {
    if (!(error instanceof UnsupportedValueError)) throw error;
    throw new CliError(`cannot import the key ${quoteKey(key)}: it is ${error.message}`);
  }
  throw new CliError(`cannot import the key ${quoteKey(key)}: its DUMP format is not supported`);
}

/** Commands that replace a key with `value`. `expireAt` is in Unix ms, or 0 for no expiry. */
export function* valueCommands(key: string, value: Value, expireAt: number): Generator<Args> {
  if (typeof value !== 'object' || value.type === 'string') {
    const expiry = expireAt === 0 ? [] : ['PXAT', String(expireAt)];
    yield* stringCommands(['SET', key, textOf(value), ...expiry]);
  } else if (valueBytes(value) <= PIECE_BYTES) {
    yield ['RESTORE', key, String(expireAt), dumpValue(value)!, 'REPLACE', 'ABSTTL'];
  } else {
    yield* pieceCommands(key, value, expireAt);
  }
}

/** The same without a DUMP of the elements. The key cannot expire before it is complete. */
export function* pieceCommands(key: string, value: Value, expireAt: number): Generator<Args> {
  yield ['DEL', key];
  if (typeof value !== 'object' || value.type === 'string') {
    yield* stringCommands(['SET', key, textOf(value)]);
  } else {
    yield* collectionCommands(key, value);
  }
  if (expireAt > 0) yield ['PEXPIREAT', key, String(expireAt)];
}

/** Smaller commands with the same effect as a replicated command, where that is possible. */
export function splitCommand(args: Args): Iterable<Args> {
  const [name = '', key = ''] = args;
  switch (name.toLowerCase()) {
    case 'set':
    case 'setnx':
    case 'append':
      return stringCommands(args);
    case 'mset':
    case 'msetnx':
      return [...argTuples(args, 1, 2)].flatMap((pair) => [...stringCommands(['SET', ...pair])]);
    case 'restore': {
      // Primaries always replicate RESTORE with an absolute expiry.
      const value = decodeDump(key, args[3]!);
      return value === undefined ? [['DEL', key]] : valueCommands(key, value, Number(args[2]));
    }
    case 'del':
    case 'unlink':
      return batchCommands([name], argTuples(args, 1, 1));
    case 'lpush':
    case 'rpush':
    case 'sadd':
    case 'srem':
    case 'hdel':
    case 'zrem':
    case 'pfadd':
      return batchCommands([name, key], argTuples(args, 2, 1));
    case 'hset':
    case 'hmset':
      return batchCommands([name, key], argTuples(args, 2, 2));
    case 'zadd': {
      const first = args.findIndex(
        (word, at) => at > 1 && !/^(?:nx|xx|gt|lt|ch|incr)$/i.test(word),
      );
      return batchCommands(args.slice(0, first), argTuples(args, first, 2));
    }
    default:
      return [args];
  }
}

function* stringCommands(args: Args): Generator<Args> {
  const [, key = '', text = ''] = args;
  yield args.with(2, text.slice(0, PIECE_BYTES));
  for (let at = PIECE_BYTES; at < text.length; at += PIECE_BYTES) {
    yield ['APPEND', key, text.slice(at, at + PIECE_BYTES)];
  }
}

function* argTuples(args: Args, first: number, width: number): Generator<Args> {
  for (let at = first; at < args.length; at += width) yield args.slice(at, at + width);
}

/** Splits the arguments of a variadic command over several commands of about PIECE_BYTES. */
function* batchCommands(head: Args, rows: Iterable<Args>): Generator<Args> {
  let command = [...head];
  let bytes = 0;
  for (const row of rows) {
    const size = requestBytes(row);
    if (bytes > 0 && bytes + size > PIECE_BYTES) {
      yield command;
      command = [...head];
      bytes = 0;
    }
    command.push(...row);
    bytes += size;
  }
  if (bytes > 0) yield command;
}

function* mapToArgs<Item>(items: Iterable<Item>, rowOf: (item: Item) => Args): Generator<Args> {
  for (const item of items) yield rowOf(item);
}

function collectionCommands(key: string, value: CollectionValue): Iterable<Args> {
  switch (value.type) {
    case 'list':
      return batchCommands(
        ['RPUSH', key],
        mapToArgs(value, (item) => [item]),
      );
    case 'set':
      return batchCommands(
        ['SADD', key],
        mapToArgs(value, (member) => [member]),
      );
    case 'zset':
      return batchCommands(
        ['ZADD', key],
        mapToArgs(value, ([member, score]) => [formatDouble(score), member]),
      );
    case 'hash':
      return hashCommands(key, value);
    case 'stream':
      return streamCommands(key, value);
  }
}

function* hashCommands(key: string, hash: HashValue): Generator<Args> {
  yield* batchCommands(['HSET', key], hash);
  if (hash.volatileSize === 0) return;
  for (const [field, , expireAt] of hash.withExpiries()) {
    if (expireAt > 0) yield ['HPEXPIREAT', key, String(expireAt), 'FIELDS', '1', field];
  }
}

function* streamCommands(key: string, stream: StreamValue): Generator<Args> {
  yield ['RESTORE', key, '0', dumpValue(copyWithoutEntries(stream))!];
  for (const { id, items } of stream) {
    yield ['XADD', key, formatId(id), ...items];
    // Redis accepts the option IDMP only with a generated ID.
    const record = stream.idempotency?.recordOf(id);
    if (record !== undefined)
      yield ['XIDMPRECORD', key, record.producer, record.name, formatId(id)];
  }
  const added = ['ENTRIESADDED', String(stream.added)];
  const deleted = ['MAXDELETEDID', formatId(stream.maxDeletedId)];
  yield ['XSETID', key, formatId(stream.lastId), ...added, ...deleted];
  for (const group of stream.groups) {
    const entryOf = stream.locateInOrder();
    for (const at of group.pending) {
      const id = group.pending.idAt(at);
      if (entryOf(id) === undefined) continue;
      const claim = ['XCLAIM', key, group.name, group.ownerAt(at).name, '0', formatId(id)];
      const time = ['TIME', String(group.deliveredAt(at))];
      const count = ['RETRYCOUNT', String(group.deliveriesAt(at))];
      yield [...claim, ...time, ...count, 'FORCE', 'JUSTID'];
    }
  }
}

/** Keeps groups, consumers, and the pending IDs of deleted entries, which XCLAIM cannot restore. */
function copyWithoutEntries(stream: StreamValue): StreamValue {
  const empty = new StreamValue();
  empty.idempotency = idempotencyWithoutEntries(stream);
  for (const group of stream.groups) {
    const copy = empty.addGroup(group.name, group.lastId, group.entriesRead);
    for (const { name, seenAt } of group.consumers) copy.addConsumer(name, seenAt);
    const entryOf = stream.locateInOrder();
    for (const at of group.pending) {
      const id = group.pending.idAt(at);
      if (entryOf(id) !== undefined) continue;
      const place = copy.assign(id, copy.consumer(group.ownerAt(at).name)!);
      copy.setDelivery(place, group.deliveredAt(at), group.deliveriesAt(at));
    }
  }
  return empty;
}

/** Keeps the limits, and the idempotent IDs of deleted entries. XIDMPRECORD adds and counts the others. */
function idempotencyWithoutEntries(stream: StreamValue): Idempotency | null {
  const { idempotency } = stream;
  if (idempotency === null) return null;
  const copy = new Idempotency(idempotency.limits, idempotency);
  const entryOf = stream.locateInOrder();
  for (const { producer, name, id } of idempotency.records) {
    if (entryOf(id) === undefined) copy.remember(producer, name, id);
  }
  copy.added = Math.max(0, idempotency.added - (idempotency.size - copy.size));
  return copy;
}
