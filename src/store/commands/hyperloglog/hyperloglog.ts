// HyperLogLog commands. A sketch is a string with the same bytes as in Redis.
// DIVERGES: a corrupt value is never modified, and PFCOUNT, as a read, does not cache its count.

import { HYPERLOGLOG_LEVEL, SKETCH_WORK_LEVEL } from '../../../base/feature-levels.js';
import { toNumberIfSafe } from '../../../base/text/numbers.js';
import { RawString } from '../../keyspace/raw-string.js';
import { countBytes, countCopy, countEdits } from '../../keyspace/work.js';
import { ErrorReply, OK, type Reply, SimpleString } from '../../resp/reply.js';
import { printable } from '../errors.js';
import { key, keysFrom } from '../key-specifications.js';
import { type Args, type Command, type CommandContext, rowsOf } from '../spec.js';
import { bytesOf, editStoredString, readStoredString } from '../typed-lookup.js';
import { estimateCardinality, REGISTER_COUNT, Registers } from './registers.js';

const NOT_SPARSE = new ErrorReply('ERR HLL encoding is not sparse');
const NO_KEY = new ErrorReply('ERR The specified key does not exist');
const TEST_FAILED = new ErrorReply('ERR TESTFAILED dense/sparse disagree');

const mergedRegisters = new Uint8Array(REGISTER_COUNT);

function readSketch(context: CommandContext, key: string): Registers | null {
  const value = readStoredString(context, key);
  return value === undefined ? null : new Registers(bytesOf(value));
}

/** Call `saveSketch` after changing the returned sketch. */
function editSketch(context: CommandContext, key: string): Registers | null {
  const value = editStoredString(context, key);
  if (value === undefined) return null;
  if (!(value instanceof RawString)) return new Registers(bytesOf(value), Buffer.isBuffer(value));
  // A member that loaded a snapshot has a plain string here, and must count the same work.
  if (context.level >= SKETCH_WORK_LEVEL) countCopy(value.length);
  return new Registers(value.view());
}

function saveSketch(context: CommandContext, key: string, registers: Registers): void {
  if (registers.editsInPlace) context.keyspace.changed(context.db.index, key, 'pfadd');
  else context.db.update(key, registers.bytes.latin1Slice(), 'pfadd');
}

function pfadd(context: CommandContext, args: Args): Reply {
  const found = editSketch(context, args[1]!);
  const registers = found ?? new Registers();
  countEdits(args.length - 2);
  let changed = found === null;
  for (let i = 2; i < args.length; i++) {
    if (registers.add(args[i]!, context.keyspace.limits.sparseSketchBytes)) changed = true;
  }
  if (!changed) return 0;
  registers.dropCachedCount();
  saveSketch(context, args[1]!, registers);
  return 1;
}

/** The highest value of each register in several keys. The next call overwrites the result. */
function mergeSketches(
  context: CommandContext,
  keys: Args,
): { merged: Uint8Array; isDense: boolean } {
  const merged = mergedRegisters.fill(0);
  let isDense = false;
  for (const key of keys) {
    const registers = readSketch(context, key);
    if (registers === null) continue;
    countBytes(4 * REGISTER_COUNT);
    if (!registers.isSparse) isDense = true;
    registers.mergeInto(merged);
  }
  return { merged, isDense };
}

function pfcount(context: CommandContext, args: Args): Reply {
  if (args.length > 2) return estimateCardinality(mergeSketches(context, args.slice(1)).merged);
  const registers = readSketch(context, args[1]!);
  if (registers === null) return 0;
  const cached = registers.cachedCount;
  if (cached !== null) return toNumberIfSafe(BigInt.asIntN(64, cached));
  countBytes(4 * REGISTER_COUNT);
  registers.mergeInto(mergedRegisters.fill(0));
  return estimateCardinality(mergedRegisters);
}

function pfmerge(context: CommandContext, args: Args): Reply {
  const { merged, isDense } = mergeSketches(context, args.slice(1));
  const registers = editSketch(context, args[1]!) ?? new Registers();
  if (isDense) registers.makeDense();
  registers.raiseAll(merged, context.keyspace.limits.sparseSketchBytes);
  registers.dropCachedCount();
  saveSketch(context, args[1]!, registers);
  return OK;
}

/** Inspects or converts a sketch's encoding, for tests. */
function pfdebug(context: CommandContext, args: Args): Reply {
  const registers = editSketch(context, args[2]!);
  if (registers === null) return NO_KEY;
  const word = args[1]!.toLowerCase();
  if (word === 'encoding') return new SimpleString(registers.isSparse ? 'sparse' : 'dense');
  if (word === 'decode') return registers.isSparse ? describeSparseRuns(registers) : NOT_SPARSE;
  if (word !== 'getreg' && word !== 'todense') {
    return new ErrorReply(`ERR Unknown PFDEBUG subcommand '${printable(args[1]!)}'`);
  }
  const changes = registers.isSparse;
  countBytes(4 * REGISTER_COUNT);
  if (changes) {
    registers.makeDense();
    context.db.amend(args[2]!, registers.bytes.latin1Slice());
    // Redis sends no notification, but a feed must report the new string.
    context.keyspace.feeds?.keyChanged(context.db.index, args[2]!, 'pfadd');
  }
  if (word === 'getreg') return [...registers.values()];
  return changes ? 1 : 0;
}

function describeSparseRuns(registers: Registers): string {
  const runs = Array.from(registers.runs(), ({ value, length, bytes }) => {
    if (value > 0) return `v:${value},${length}`;
    return `${bytes === 1 ? 'z' : 'Z'}:${length}`;
  });
  return runs.join(' ');
}

/** Checks that the sparse and dense encodings give the same estimate. */
function pfselftest(): Reply {
  const sparse = new Registers();
  const dense = new Registers();
  dense.makeDense();
  for (let i = 0; i < 1000; i++) {
    for (const registers of [sparse, dense]) registers.add(`element:${i}`, 3000);
  }
  const found = estimateCardinality(sparse.values());
  const isRight = found === estimateCardinality(dense.values()) && Math.abs(found - 1000) < 50;
  return isRight ? OK : TEST_FAILED;
}

const row = rowsOf('hyperloglog');

export const hyperloglogCommands: readonly Command[] = [
  row('pfadd', -2, ['write', 'denyoom', 'fast'], pfadd, {
    keys: [key(1, 'RW insert')],
    level: HYPERLOGLOG_LEVEL,
    docs: ['2.8.9', 'O(1) for each element', 'Adds elements to a HyperLogLog.'],
  }),
  row('pfcount', -2, ['readonly'], pfcount, {
    keys: [keysFrom(1, 'RW access')],
    level: HYPERLOGLOG_LEVEL,
    differs: 'It does not store the count in the value, so read-only scripts may call it.',
    docs: ['2.8.9', 'O(N) for N keys', 'Estimates how many different elements were added.'],
  }),
  row('pfmerge', -2, ['write', 'denyoom'], pfmerge, {
    keys: [key(1, 'RW access insert'), keysFrom(2, 'RO access')],
    level: HYPERLOGLOG_LEVEL,
    docs: ['2.8.9', 'O(N) for N keys', 'Merges HyperLogLogs into one.'],
  }),
  row('pfdebug', 3, ['write', 'denyoom', 'admin'], pfdebug, {
    keys: [key(2, 'RW access')],
    level: HYPERLOGLOG_LEVEL,
    docs: ['2.8.9', 'N/A', 'Shows or changes the form of a HyperLogLog, for tests.'],
  }),
  row('pfselftest', 1, ['admin'], pfselftest, {
    level: HYPERLOGLOG_LEVEL,
    docs: ['2.8.9', 'N/A', 'Tests HyperLogLog, for tests.'],
  }),
];
