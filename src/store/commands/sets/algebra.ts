// Intersection, union and difference of sets. A missing key is an empty set. A stored result has
// the encoding that Redis 7.2 gives it.

import { parseInt64 } from '../../../base/numbers.js';
import type { EventName } from '../../keyspace/events.js';
import type { PackingLimits } from '../../keyspace/packing-limits.js';
import { SetValue } from '../../keyspace/set.js';
import { countEdits, countLookups } from '../../keyspace/work.js';
import { type Reply, SetReply } from '../../resp/reply.js';
import { atLeastOne, nonNegative, store } from '../collection-arguments.js';
import { NEGATIVE_LIMIT, NO_NUMKEYS, SYNTAX, TOO_MANY_KEYS } from '../errors.js';
import { countedKeys, key, keysFrom } from '../key-specifications.js';
import { type Args, type Command, type CommandContext, type Run, rowsOf } from '../spec.js';
import { readSet } from '../typed-lookup.js';

type Sets = readonly (SetValue | undefined)[];
type Limits = Readonly<PackingLimits>;

/** Looks up the sets named by args.slice(from, to). */
function readSets(context: CommandContext, args: Args, from: number, to = args.length): Sets {
  const sets: (SetValue | undefined)[] = [];
  for (let i = from; i < to; i++) sets.push(readSet(context, args[i]!));
  return sets;
}

/** At most `limit` members that all sets have. */
function intersection(sets: Sets, limit = Number.POSITIVE_INFINITY): string[] {
  const present = sets.filter((set) => set !== undefined);
  if (present.length < sets.length) return [];
  const [smallest, ...others] = present.sort((a, b) => a.size - b.size);
  const members: string[] = [];
  let read = 0;
  for (const member of smallest!) {
    read++;
    if (!others.every((other) => other === smallest || other.has(member))) continue;
    members.push(member);
    if (members.length >= limit) break;
  }
  countLookups(read * sets.length);
  return members;
}

function intersectionValue(sets: Sets, limits: Limits): SetValue {
  const members = intersection(sets);
  const result = new SetValue(limits);
  const fitsIntset =
    members.length <= limits.setIntegers && members.every((member) => parseInt64(member) !== null);
  if (!fitsIntset) result.convertTo('listpack');
  for (const member of members) result.add(member);
  countEdits(members.length);
  return result;
}

function union(sets: Sets, limits: Limits): SetValue {
  const [first, ...others] = sets.filter((set) => set !== undefined);
  if (first === undefined) return new SetValue(limits);
  const result = copySet(first, limits);
  for (const set of others) {
    for (const member of set) result.add(member);
    countEdits(set.size);
  }
  return result;
}

/** Copies a set by adding each member, or in bulk if it is large and its order is unaffected. */
function copySet(first: SetValue, limits: Limits): SetValue {
  const isLarge = first.size > Math.max(limits.setIntegers, limits.setEntries);
  if (isLarge && parseInt64(first.at(0)) === null) {
    return first.packed === null ? first.copy() : SetValue.restore(first, 'hashtable', limits);
  }
  const result = new SetValue(limits);
  for (const member of first) result.add(member);
  countEdits(first.size);
  return result;
}

/** The members that only the first set has. */
function difference(sets: Sets, limits: Limits): SetValue {
  const [first, ...others] = sets;
  const result = new SetValue(limits);
  if (first === undefined) return result;
  const present = others.filter((set) => set !== undefined);
  const total = present.reduce((sum, set) => sum + set.size, first.size);
  if ((first.size * (present.length + 1)) / 2 <= total) {
    present.sort((a, b) => b.size - a.size);
    for (const member of first) {
      if (!present.some((other) => other.has(member))) result.add(member);
    }
    countLookups(first.size * sets.length);
    countEdits(result.size);
    return result;
  }
  for (const member of first) result.add(member);
  for (const other of present) {
    if (result.size === 0) break;
    for (const member of other) result.delete(member);
  }
  countEdits(total);
  return result;
}

function sinter(context: CommandContext, args: Args): Reply {
  return new SetReply(intersection(readSets(context, args, 1)));
}

function sunion(context: CommandContext, args: Args): Reply {
  return new SetReply(union(readSets(context, args, 1), context.keyspace.limits).toArray());
}

function sdiff(context: CommandContext, args: Args): Reply {
  const sets = readSets(context, args, 1);
  return new SetReply(difference(sets, context.keyspace.limits).toArray());
}

function storeCommand(combine: (sets: Sets, limits: Limits) => SetValue, event: EventName): Run {
  return (context, args) => {
    const result = combine(readSets(context, args, 2), context.keyspace.limits);
    return store(context, args[1]!, result, event);
  };
}

function sintercard(context: CommandContext, args: Args): Reply {
  const keyCount = atLeastOne(args[1]!, NO_NUMKEYS);
  if (keyCount > args.length - 2) return TOO_MANY_KEYS;
  let limit = 0;
  for (let i = keyCount + 2; i < args.length; i += 2) {
    if (args[i]!.toLowerCase() !== 'limit' || i + 1 >= args.length) return SYNTAX;
    limit = nonNegative(args[i + 1]!, NEGATIVE_LIMIT);
  }
  const sets = readSets(context, args, 2, keyCount + 2);
  return intersection(sets, limit === 0 ? undefined : limit).length;
}

const row = rowsOf('set');

export const setAlgebraCommands: readonly Command[] = [
  row('sinter', -2, ['readonly'], sinter, {
    keys: [keysFrom(1, 'RO access')],
    tips: ['nondeterministic_output_order'],
    docs: ['1.0.0', 'O(N*M) for M sets of N members', 'Returns the members that all sets have.'],
  }),
  row('sinterstore', -3, ['write', 'denyoom'], storeCommand(intersectionValue, 'sinterstore'), {
    keys: [key(1, 'RW update'), keysFrom(2, 'RO access')],
    docs: ['1.0.0', 'O(N*M) for M sets of N members', 'Stores the members that all sets have.'],
  }),
  row('sintercard', -3, ['readonly'], sintercard, {
    keys: [countedKeys(1, 'RO access')],
    docs: ['7.0.0', 'O(N*M) for M sets of N members', 'Counts the members that all sets have.'],
  }),
  row('sunion', -2, ['readonly'], sunion, {
    keys: [keysFrom(1, 'RO access')],
    tips: ['nondeterministic_output_order'],
    docs: ['1.0.0', 'O(N) for N members', 'Returns the members of all sets.'],
  }),
  row('sunionstore', -3, ['write', 'denyoom'], storeCommand(union, 'sunionstore'), {
    keys: [key(1, 'OW update'), keysFrom(2, 'RO access')],
    docs: ['1.0.0', 'O(N) for N members', 'Stores the members of all sets.'],
  }),
  row('sdiff', -2, ['readonly'], sdiff, {
    keys: [keysFrom(1, 'RO access')],
    tips: ['nondeterministic_output_order'],
    docs: ['1.0.0', 'O(N) for N members', 'Returns the members that only the first set has.'],
  }),
  row('sdiffstore', -3, ['write', 'denyoom'], storeCommand(difference, 'sdiffstore'), {
    keys: [key(1, 'OW update'), keysFrom(2, 'RO access')],
    docs: ['1.0.0', 'O(N) for N members', 'Stores the members that only the first set has.'],
  }),
];
