// Hash commands. HDEL of the last field deletes the key.

import { COMPACT_SIZES_LEVEL } from '../../../base/feature-levels.js';
import { addInt64, parseInt64 } from '../../../base/text/numbers.js';
import { HashValue } from '../../keyspace/hash.js';
import { ErrorReply, MapReply, OK, PairsReply, type Reply } from '../../resp/reply.js';
import { int64 } from '../arguments.js';
import { randomCount, updateOrDelete } from '../collection-arguments.js';
import {
  copiedElements,
  copiedRange,
  readEach,
  readRandom,
  SELECTIONS,
} from '../element-replies.js';
import { EMPTY_SCAN, matches, scanOptions, scanWindow } from '../element-scan.js';
import { NAN_OR_INFINITY, NOT_FLOAT, OVERFLOW, SYNTAX, wrongArity } from '../errors.js';
import { key } from '../key-specifications.js';
import { parseCursor } from '../keys/scan.js';
import { addLongDouble, isFiniteLongDouble, isLongDouble } from '../long-double.js';
import { sizeOfFields } from '../reply-sizes.js';
import {
  type Args,
  type Command,
  type CommandContext,
  rowsOf,
  type WriteCondition,
} from '../spec.js';
import { editHash, readHash, readStoredHash } from '../typed-lookup.js';
import { admitItem } from '../working-memory.js';
import { asField } from './field-effects.js';
import { fieldExpiryCommands } from './field-expiry.js';
import { fieldSample } from './field-sample.js';

const VALUE_NOT_INTEGER = new ErrorReply('ERR hash value is not an integer');
const VALUE_NOT_FLOAT = new ErrorReply('ERR hash value is not a float');
const INFINITE_INCREMENT = new ErrorReply('ERR value is NaN or Infinity');

/** HSET and HMSET: the number of new fields, or an error. */
function setFields(context: CommandContext, args: Args): number | ErrorReply {
  if (args.length % 2 !== 0) return wrongArity(args[0]!.toLowerCase());
  const key = args[1]!;
  const hash = editHash(context, key) ?? new HashValue(context.keyspace.limits);
  const { hashEntries } = context.keyspace.limits;
  if ((args.length - 2) / 2 > hashEntries) hash.convertToHashtable();
  let added = 0;
  for (let i = 2; i < args.length; i += 2) {
    if (hash.set(args[i]!, args[i + 1]!)) added++;
    else if (hash.volatileSize > 0) hash.setExpireAt(args[i]!, 0);
  }
  context.db.update(key, hash, 'hset');
  return added;
}

function hmset(context: CommandContext, args: Args): Reply {
  const added = setFields(context, args);
  return added instanceof ErrorReply ? added : OK;
}

function hsetnx(context: CommandContext, args: Args): Reply {
  const hash = editHash(context, args[1]!) ?? new HashValue(context.keyspace.limits);
  if (hash.has(args[2]!)) return 0;
  hash.set(args[2]!, args[3]!);
  context.db.update(args[1]!, hash, 'hset');
  return 1;
}

const NEW_FIELD_CONDITION: WriteCondition = {
  fails(args, db, now) {
    const hash = db.peek(args[1]!, now);
    // HSETNX deletes the expired fields of its hash.
    return hash instanceof HashValue && hash.nextExpiry > now && hash.has(args[2]!);
  },
};

function readField(context: CommandContext, args: Args): string | undefined {
  return readStoredHash(context, args[1]!)?.getAt(context.now, args[2]!);
}

function hget(context: CommandContext, args: Args): Reply {
  return readField(context, args) ?? null;
}

function hmget(context: CommandContext, args: Args): Reply {
  const hash = readStoredHash(context, args[1]!);
  const fields = args.slice(2);
  if (hash === undefined) return fields.map(() => null);
  return readEach(context, hash, fields, (field) => hash.getAt(context.now, field) ?? null);
}

function hgetall(context: CommandContext, args: Args): Reply {
  const hash = readHash(context, args[1]!);
  if (hash === undefined) return new MapReply([]);
  return copiedElements(context, hash) ?? new MapReply(hash.toArray());
}

function hkeys(context: CommandContext, args: Args): Reply {
  const hash = readHash(context, args[1]!);
  if (hash === undefined) return [];
  return copiedElements(context, hash, SELECTIONS.names) ?? hash.fields();
}

function hvals(context: CommandContext, args: Args): Reply {
  const hash = readHash(context, args[1]!);
  if (hash === undefined) return [];
  return copiedElements(context, hash, SELECTIONS.values) ?? hash.values();
}

function hdel(context: CommandContext, args: Args): Reply {
  const hash = editHash(context, args[1]!);
  if (hash === undefined) return 0;
  let removed = 0;
  for (let i = 2; i < args.length; i++) if (hash.delete(args[i]!)) removed++;
  if (removed > 0) updateOrDelete(context, args[1]!, hash, 'hdel');
  return removed;
}

function hlen(context: CommandContext, args: Args): Reply {
  // Entries of the earlier levels are charged for a copy of the hash.
  if (context.level < COMPACT_SIZES_LEVEL) return readHash(context, args[1]!)?.size ?? 0;
  return readStoredHash(context, args[1]!)?.sizeAt(context.now) ?? 0;
}

function hstrlen(context: CommandContext, args: Args): Reply {
  return readField(context, args)?.length ?? 0;
}

function hexists(context: CommandContext, args: Args): Reply {
  return readField(context, args) === undefined ? 0 : 1;
}

function hincrby(context: CommandContext, args: Args): Reply {
  const delta = int64(args[3]!);
  const hash = editHash(context, args[1]!) ?? new HashValue(context.keyspace.limits);
  const old = parseInt64(hash.get(args[2]!) ?? '0');
  if (old === null) return VALUE_NOT_INTEGER;
  const sum = addInt64(old, delta);
  if (sum === null) return OVERFLOW;
  hash.set(args[2]!, String(sum));
  context.db.update(args[1]!, hash, 'hincrby');
  return sum;
}

function hincrbyfloat(context: CommandContext, args: Args): Reply {
  const delta = args[3]!;
  if (!isLongDouble(delta)) return NOT_FLOAT;
  if (!isFiniteLongDouble(delta)) return INFINITE_INCREMENT;
  const hash = editHash(context, args[1]!) ?? new HashValue(context.keyspace.limits);
  const old = hash.get(args[2]!) ?? '0';
  if (!isLongDouble(old)) return VALUE_NOT_FLOAT;
  const sum = addLongDouble(old, delta);
  if (sum === null) return NAN_OR_INFINITY;
  hash.set(args[2]!, sum);
  context.db.update(args[1]!, hash, 'hincrbyfloat');
  return sum;
}

function hrandfield(context: CommandContext, args: Args): Reply {
  if (args.length === 2) {
    const sample = fieldSample(context, args[1]!, 1);
    return sample === null
      ? null
      : sample.hash.at(sample.choose(context.rng, sample.hash.size, -1)[0]!)[0];
  }
  const withValues = args.length > 3;
  const count = randomCount(args[2]!, false);
  if (args.length > 4 || (withValues && args[3]!.toLowerCase() !== 'withvalues')) return SYNTAX;
  if (withValues) randomCount(args[2]!, true);
  const sample = fieldSample(context, args[1]!, count);
  if (sample === null) return [];
  const { hash, choose } = sample;
  const items: string[] = [];
  for (const [field, value] of readRandom(context, hash, count, (at) => hash.at(at), choose)) {
    items.push(field);
    if (withValues) items.push(value);
  }
  return withValues ? new PairsReply(items) : items;
}

function fieldsBetween(hash: HashValue, from: number, to: number, namesOnly: boolean): string[] {
  const items: string[] = [];
  for (let i = from; i < to; i++) {
    const [field, value] = hash.at(i);
    items.push(field);
    if (!namesOnly) items.push(value);
  }
  return items;
}

function hscan(context: CommandContext, args: Args): Reply {
  const cursor = parseCursor(args[2]!);
  const hash = readStoredHash(context, args[1]!);
  if (hash === undefined) return EMPTY_SCAN;
  const scan = scanOptions(args, context.level);
  const items: string[] = [];
  const add = ([field, value]: readonly [string, string]): void => {
    if (!matches(scan.pattern, field)) return;
    admitItem(context, field.length);
    items.push(field);
    if (scan.namesOnly) return;
    admitItem(context, value.length);
    items.push(value);
  };
  if (hash.packed !== null) {
    for (const pair of hash) add(pair);
    return ['0', items];
  }
  const { from, to } = scanWindow(cursor, hash.size, scan);
  if (scan.pattern === null && hash.volatileSize === 0) {
    const selection = scan.namesOnly ? SELECTIONS.names : SELECTIONS.pairs;
    const copied = copiedRange(context, hash, { start: from, end: to }, selection);
    return [String(from), copied ?? fieldsBetween(hash, from, to, scan.namesOnly)];
  }
  context.legacyAccounting?.admitElements(context, hash, to - from);
  for (let i = from; i < to; i++) if (!hash.hasExpired(context.now, i)) add(hash.at(i));
  return [String(from), items];
}

const row = rowsOf('hash');

export const hashCommands: readonly Command[] = [
  ...fieldExpiryCommands,
  row('hset', -4, ['write', 'denyoom', 'fast'], setFields, {
    keys: [key(1, 'RW update')],
    docs: ['2.0.0', 'O(N) for N fields', 'Sets fields and returns how many are new.'],
  }),
  row('hmset', -4, ['write', 'denyoom', 'fast'], hmset, {
    keys: [key(1, 'RW update')],
    docs: ['2.0.0', 'O(N) for N fields', 'Sets fields.'],
  }),
  row('hsetnx', 4, ['write', 'denyoom', 'fast'], hsetnx, {
    keys: [key(1, 'RW insert')],
    condition: NEW_FIELD_CONDITION,
    docs: ['2.0.0', 'O(1)', 'Sets a field if it does not exist.'],
  }),
  row('hget', 3, ['readonly', 'fast'], hget, {
    keys: [key(1, 'RO access')],
    replySize: sizeOfFields,
    docs: ['2.0.0', 'O(1)', 'Returns the value of a field.'],
  }),
  row('hmget', -3, ['readonly', 'fast'], hmget, {
    keys: [key(1, 'RO access')],
    replySize: sizeOfFields,
    docs: ['2.0.0', 'O(N) for N fields', 'Returns the values of several fields.'],
  }),
  row('hgetall', 2, ['readonly'], hgetall, {
    keys: [key(1, 'RO access')],
    tips: ['nondeterministic_output_order'],
    docs: ['2.0.0', 'O(N) for N fields', 'Returns all fields and values.'],
  }),
  row('hdel', -3, ['write', 'fast'], hdel, {
    keys: [key(1, 'RW delete')],
    docs: ['2.0.0', 'O(N) for N fields', 'Deletes fields.'],
  }),
  row('hlen', 2, ['readonly', 'fast'], hlen, {
    keys: [key(1, 'RO')],
    docs: ['2.0.0', 'O(1)', 'Counts the fields.'],
  }),
  row('hstrlen', 3, ['readonly', 'fast'], hstrlen, {
    keys: [key(1, 'RO')],
    docs: ['3.2.0', 'O(1)', 'Returns the length of the value of a field in bytes.'],
  }),
  row('hexists', 3, ['readonly', 'fast'], hexists, {
    keys: [key(1, 'RO')],
    docs: ['2.0.0', 'O(1)', 'Returns whether a field exists.'],
  }),
  row('hkeys', 2, ['readonly'], hkeys, {
    keys: [key(1, 'RO access')],
    tips: ['nondeterministic_output_order'],
    docs: ['2.0.0', 'O(N) for N fields', 'Returns all fields.'],
  }),
  row('hvals', 2, ['readonly'], hvals, {
    keys: [key(1, 'RO access')],
    tips: ['nondeterministic_output_order'],
    docs: ['2.0.0', 'O(N) for N fields', 'Returns all values.'],
  }),
  row('hincrby', 4, ['write', 'denyoom', 'fast'], hincrby, {
    keys: [key(1, 'RW access update')],
    docs: ['2.0.0', 'O(1)', 'Adds to the integer in a field; a missing one counts as 0.'],
  }),
  row('hincrbyfloat', 4, ['write', 'denyoom', 'fast'], hincrbyfloat, {
    keys: [key(1, 'RW access update')],
    effects: asField,
    docs: ['2.6.0', 'O(1)', 'Adds to the decimal number in a field; a missing one counts as 0.'],
  }),
  row('hrandfield', -2, ['readonly'], hrandfield, {
    keys: [key(1, 'RO access')],
    tips: ['nondeterministic_output'],
    differs: 'The count cannot be less than -1,048,576.',
    docs: ['6.2.0', 'O(N) for N fields', 'Returns random fields.'],
  }),
  row('hscan', -3, ['readonly'], hscan, {
    keys: [key(1, 'RO access')],
    tips: ['nondeterministic_output'],
    docs: ['2.8.0', 'O(1) for each call', 'Lists fields and values in steps.'],
  }),
];
