// Set commands. Removing the last member deletes the key. Intersection, union and difference are in
// algebra.ts.

import { parseInt64 } from '../../../base/text/numbers.js';
import type { Rng } from '../../base/rng.js';
import type { PackingLimits } from '../../keyspace/packing-limits.js';
import { SetValue } from '../../keyspace/set.js';
import { type Reply, SetReply } from '../../resp/reply.js';
import { nonNegative, randomCount, updateOrDelete } from '../collection-arguments.js';
import { withReply } from '../effects.js';
import { copiedElements, copiedRange, readRandom } from '../element-replies.js';
import { EMPTY_SCAN, matches, scanOptions, scanWindow } from '../element-scan.js';
import { SYNTAX } from '../errors.js';
import { key } from '../key-specifications.js';
import { parseCursor } from '../keys/scan.js';
import { type Args, type Command, type CommandContext, type Effects, rowsOf } from '../spec.js';
import { editSet, readSet } from '../typed-lookup.js';
import { admitElements, admitItem } from '../working-memory.js';
import { setAlgebraCommands } from './algebra.js';

/** An empty set with the encoding that Redis chooses for `count` members, `first` among them. */
function newSet(limits: Readonly<PackingLimits>, first: string, count: number): SetValue {
  const set = new SetValue(limits);
  if (count <= limits.setIntegers && parseInt64(first) !== null) return set;
  set.convertTo(count <= limits.setEntries ? 'listpack' : 'hashtable');
  return set;
}

/** Like Redis, converts the set up front if `count` new members exceed its encoding's limit. */
function convertIfTooMany(limits: Readonly<PackingLimits>, set: SetValue, count: number): void {
  const limit = set.encoding === 'intset' ? limits.setIntegers : limits.setEntries;
  if (count > limit) set.convertTo('hashtable');
}

function sadd(context: CommandContext, args: Args): Reply {
  const key = args[1]!;
  const { limits } = context.keyspace;
  const found = editSet(context, key);
  const set = found ?? newSet(limits, args[2]!, args.length - 2);
  if (found !== undefined) convertIfTooMany(limits, set, args.length - 2);
  let added = 0;
  for (let i = 2; i < args.length; i++) if (set.add(args[i]!)) added++;
  if (added > 0) context.db.update(key, set, 'sadd');
  else context.db.keep(key, set);
  return added;
}

function srem(context: CommandContext, args: Args): Reply {
  const set = editSet(context, args[1]!);
  if (set === undefined) return 0;
  let removed = 0;
  for (let i = 2; i < args.length; i++) if (set.delete(args[i]!)) removed++;
  if (removed > 0) updateOrDelete(context, args[1]!, set, 'srem');
  return removed;
}

function smove(context: CommandContext, args: Args): Reply {
  const source = editSet(context, args[1]!);
  if (source === undefined) return 0;
  const member = args[3]!;
  if (args[1] === args[2]) return source.has(member) ? 1 : 0;
  const found = editSet(context, args[2]!);
  if (!source.delete(member)) return 0;
  updateOrDelete(context, args[1]!, source, 'srem');
  const destination = found ?? newSet(context.keyspace.limits, member, 1);
  if (destination.add(member)) context.db.update(args[2]!, destination, 'sadd');
  return 1;
}

function sismember(context: CommandContext, args: Args): Reply {
  return readSet(context, args[1]!)?.has(args[2]!) ? 1 : 0;
}

function smismember(context: CommandContext, args: Args): Reply {
  const set = readSet(context, args[1]!);
  const answers: number[] = [];
  for (let i = 2; i < args.length; i++) answers.push(set?.has(args[i]!) ? 1 : 0);
  return answers;
}

function scard(context: CommandContext, args: Args): Reply {
  return readSet(context, args[1]!)?.size ?? 0;
}

function smembers(context: CommandContext, args: Args): Reply {
  const set = readSet(context, args[1]!);
  if (set === undefined) return new SetReply([]);
  return copiedElements(context, set) ?? new SetReply(set.toArray());
}

function spop(context: CommandContext, args: Args): Reply {
  if (args.length > 3) return SYNTAX;
  if (args.length === 3) return spopMany(context, args[1]!, nonNegative(args[2]!));
  const set = editSet(context, args[1]!);
  if (set === undefined) return null;
  const member = takeRandom(set, context.rng);
  context.onPop?.(args[1]!, 'set', [member]);
  updateOrDelete(context, args[1]!, set, 'spop');
  return member;
}

function takeRandom(set: SetValue, rng: Rng): string {
  const member = set.at(rng.below(set.size));
  set.delete(member);
  return member;
}

function spopMany(context: CommandContext, key: string, count: number): Reply {
  const set = editSet(context, key);
  if (set === undefined || count === 0) return new SetReply([]);
  admitElements(context, set, count);
  if (count >= set.size) {
    const all = set.toArray();
    context.onPop?.(key, 'set', all);
    context.db.delete(key, 'spop');
    context.db.notify(key, 'del');
    return new SetReply(all);
  }
  const left = set.size - count;
  if (left * 5 > count) {
    const popped: string[] = [];
    for (let i = 0; i < count; i++) popped.push(takeRandom(set, context.rng));
    context.onPop?.(key, 'set', popped);
    context.db.update(key, set, 'spop');
    return new SetReply(popped);
  }
  // As in Redis, the few remaining members move to a new set, which may get a smaller encoding.
  const remaining = new SetValue(context.keyspace.limits);
  if (set.encoding !== 'intset') remaining.convertTo('listpack');
  for (let i = 0; i < left; i++) remaining.add(takeRandom(set, context.rng));
  const popped = set.toArray();
  context.onPop?.(key, 'set', popped);
  context.db.update(key, remaining, 'spop');
  return new SetReply(popped);
}

/** Popping every member deletes the key. */
const spopEffects: Effects = (change, propagate) => {
  const { args, context, deletion } = change;
  const isGone = args.length > 2 && !context.db.has(args[1]!, context.now);
  if (isGone) propagate([deletion, args[1]!]);
  else withReply('SREM', 1)(change, propagate);
};

function srandmember(context: CommandContext, args: Args): Reply {
  if (args.length > 3) return SYNTAX;
  if (args.length === 2) {
    const set = readSet(context, args[1]!);
    return set === undefined ? null : set.at(context.rng.below(set.size));
  }
  const count = randomCount(args[2]!, false);
  const set = readSet(context, args[1]!);
  if (set === undefined) return [];
  return readRandom(context, set, count, (position) => set.at(position));
}

function sscan(context: CommandContext, args: Args): Reply {
  const cursor = parseCursor(args[2]!);
  const set = readSet(context, args[1]!);
  if (set === undefined) return EMPTY_SCAN;
  const scan = scanOptions(args, context.level);
  if (set.packed !== null)
    return ['0', set.toArray().filter((each) => matches(scan.pattern, each))];
  const { from, to } = scanWindow(cursor, set.size, scan);
  if (scan.pattern === null) {
    const copied = copiedRange(context, set, { start: from, end: to });
    if (copied !== null) return [String(from), copied];
  } else {
    context.legacyAccounting?.admitElements(context, set, to - from);
  }
  const members: string[] = [];
  for (let i = from; i < to; i++) {
    const member = set.at(i);
    if (!matches(scan.pattern, member)) continue;
    if (scan.pattern !== null) admitItem(context, member.length);
    members.push(member);
  }
  return [String(from), members];
}

const row = rowsOf('set');

export const setCommands: readonly Command[] = [
  row('sadd', -3, ['write', 'denyoom', 'fast'], sadd, {
    keys: [key(1, 'RW insert')],
    docs: ['1.0.0', 'O(N) for N members', 'Adds members and returns how many are new.'],
  }),
  row('srem', -3, ['write', 'fast'], srem, {
    keys: [key(1, 'RW delete')],
    docs: ['1.0.0', 'O(N) for N members', 'Removes members.'],
  }),
  row('sismember', 3, ['readonly', 'fast'], sismember, {
    keys: [key(1, 'RO')],
    docs: ['1.0.0', 'O(1)', 'Returns whether the set has a member.'],
  }),
  row('smismember', -3, ['readonly', 'fast'], smismember, {
    keys: [key(1, 'RO access')],
    docs: ['6.2.0', 'O(N) for N members', 'Returns which of the members the set has.'],
  }),
  row('scard', 2, ['readonly', 'fast'], scard, {
    keys: [key(1, 'RO')],
    docs: ['1.0.0', 'O(1)', 'Counts the members.'],
  }),
  row('smembers', 2, ['readonly'], smembers, {
    keys: [key(1, 'RO access')],
    tips: ['nondeterministic_output_order'],
    docs: ['1.0.0', 'O(N) for N members', 'Returns all members.'],
  }),
  row('spop', -2, ['write', 'fast'], spop, {
    keys: [key(1, 'RW access delete')],
    pops: true,
    tips: ['nondeterministic_output'],
    effects: spopEffects,
    docs: ['1.0.0', 'O(N) for N members', 'Removes random members and returns them.'],
  }),
  row('srandmember', -2, ['readonly'], srandmember, {
    keys: [key(1, 'RO access')],
    tips: ['nondeterministic_output'],
    differs: 'The count cannot be less than -1,048,576.',
    docs: ['1.0.0', 'O(N) for N members', 'Returns random members.'],
  }),
  row('smove', 4, ['write', 'fast'], smove, {
    keys: [key(1, 'RW access delete'), key(2, 'RW insert')],
    docs: ['1.0.0', 'O(1)', 'Moves a member from one set to another.'],
  }),
  row('sscan', -3, ['readonly'], sscan, {
    keys: [key(1, 'RO access')],
    tips: ['nondeterministic_output'],
    docs: ['2.8.0', 'O(1) for each call', 'Lists the members in steps.'],
  }),
  ...setAlgebraCommands,
];
