// Intersection, union and difference of sets. A missing key is an empty set. A stored result has
// the encoding that Redis 7.2 gives it.

import { parseInt64 } from '../../../base/text/numbers.js';
import { cellLength, cellText, type RowCell } from '../../keyspace/cell.js';
import type { EventName } from '../../keyspace/events.js';
import { SetValue } from '../../keyspace/set.js';
import { countEdits, countLookups } from '../../keyspace/work.js';
import { type Reply, SetReply } from '../../resp/reply.js';
import { atLeastOne, nonNegative, store } from '../collection-arguments.js';
import { copiedElements } from '../element-replies.js';
import { NEGATIVE_LIMIT, NO_NUMKEYS, SYNTAX, TOO_MANY_KEYS } from '../errors.js';
import { countedKeys, key, keysFrom } from '../key-specifications.js';
import { type Args, type Command, type CommandContext, type Run, rowsOf } from '../spec.js';
import { readSet } from '../typed-lookup.js';
import { admitItem, admitWorkingBytes } from '../working-memory.js';

type Sets = readonly (SetValue | undefined)[];
type SetOperation = (context: CommandContext, sets: Sets) => SetValue;

/** The memory of a member of a growing result, besides its characters. */
const MEMBER_BYTES = 28;

/** Looks up the sets named by args.slice(from, to). */
function readSets(context: CommandContext, args: Args, from: number, to = args.length): Sets {
  const sets: (SetValue | undefined)[] = [];
  for (let i = from; i < to; i++) sets.push(readSet(context, args[i]!));
  return sets;
}

/** Passes on at most `limit` members that all sets have, and returns their number. */
function intersect(sets: Sets, limit: number, take: (member: RowCell) => void): number {
  const present = sets.filter((set) => set !== undefined);
  if (present.length < sets.length) return 0;
  const [smallest, ...others] = present.sort((a, b) => a.size - b.size);
  let found = 0;
  let read = 0;
  smallest!.visitUntil((member) => {
    read++;
    for (const other of others) if (other !== smallest && !other.has(member)) return false;
    take(member);
    return ++found >= limit;
  });
  countLookups(read * sets.length);
  return found;
}

function visitIntersection(
  context: CommandContext,
  sets: Sets,
  take: (member: RowCell) => void,
): void {
  const smallest = sets.reduce((a, b) => ((b?.size ?? 0) < (a?.size ?? 0) ? b : a));
  context.legacyAccounting?.admitElements(context, smallest);
  intersect(sets, Number.POSITIVE_INFINITY, take);
}

function addMember(context: CommandContext, result: SetValue, member: RowCell): void {
  if (result.add(member)) admitWorkingBytes(context, MEMBER_BYTES + cellLength(member));
}

function addMembers(context: CommandContext, result: SetValue, source: SetValue): void {
  source.visitUntil((member) => {
    addMember(context, result, member);
    return false;
  });
}

function intersection(context: CommandContext, sets: Sets): SetValue {
  const { limits } = context.keyspace;
  const result = new SetValue(limits);
  /** An intset would reorder the members, so they wait here until the encoding is known. */
  const integers: string[] = [];
  visitIntersection(context, sets, (member) => {
    if (result.encoding === 'intset') {
      const text = cellText(member);
      if (integers.length < limits.setIntegers && parseInt64(text) !== null) {
        integers.push(text);
        return;
      }
      result.convertTo('listpack');
      for (const integer of integers.splice(0)) addMember(context, result, integer);
    }
    addMember(context, result, member);
  });
  for (const integer of integers) addMember(context, result, integer);
  countEdits(result.size);
  return result;
}

function union(context: CommandContext, sets: Sets): SetValue {
  const [first, ...others] = sets.filter((set) => set !== undefined);
  if (first === undefined) return new SetValue(context.keyspace.limits);
  const result = copySet(context, first);
  for (const set of others) {
    addMembers(context, result, set);
    countEdits(set.size);
  }
  return result;
}

/** Copies a set by adding each member, or in bulk if it is large and its order is unaffected. */
function copySet(context: CommandContext, first: SetValue): SetValue {
  const { limits } = context.keyspace;
  const isLarge = first.size > Math.max(limits.setIntegers, limits.setEntries);
  if (isLarge && parseInt64(first.at(0)) === null) {
    return first.packed === null ? first.copy() : SetValue.restore(first, 'hashtable', limits);
  }
  const result = new SetValue(limits);
  addMembers(context, result, first);
  countEdits(first.size);
  return result;
}

/** The members that only the first set has. */
function difference(context: CommandContext, sets: Sets): SetValue {
  const { limits } = context.keyspace;
  const [first, ...others] = sets;
  const result = new SetValue(limits);
  if (first === undefined) return result;
  const present = others.filter((set) => set !== undefined);
  const total = present.reduce((sum, set) => sum + set.size, first.size);
  if ((first.size * (present.length + 1)) / 2 <= total) {
    present.sort((a, b) => b.size - a.size);
    for (const member of first) {
      if (!present.some((other) => other.has(member))) addMember(context, result, member);
    }
    countLookups(first.size * sets.length);
    countEdits(result.size);
    return result;
  }
  addMembers(context, result, first);
  for (const other of present) {
    if (result.size === 0) break;
    for (const member of other) result.delete(member);
  }
  countEdits(total);
  return result;
}

function sinter(context: CommandContext, args: Args): Reply {
  const members: string[] = [];
  visitIntersection(context, readSets(context, args, 1), (member) => {
    admitItem(context, cellLength(member));
    members.push(cellText(member));
  });
  return new SetReply(members);
}

function replyCommand(combine: SetOperation): Run {
  return (context, args) => {
    const result = combine(context, readSets(context, args, 1));
    return copiedElements(context, result) ?? new SetReply(result.toArray());
  };
}

function storeCommand(combine: SetOperation, event: EventName): Run {
  return (context, args) => {
    const result = combine(context, readSets(context, args, 2));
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
  return intersect(sets, limit || Number.POSITIVE_INFINITY, () => {});
}

const row = rowsOf('set');

export const setAlgebraCommands: readonly Command[] = [
  row('sinter', -2, ['readonly'], sinter, {
    keys: [keysFrom(1, 'RO access')],
    tips: ['nondeterministic_output_order'],
    docs: ['1.0.0', 'O(N*M) for M sets of N members', 'Returns the members that all sets have.'],
  }),
  row('sinterstore', -3, ['write', 'denyoom'], storeCommand(intersection, 'sinterstore'), {
    keys: [key(1, 'RW update'), keysFrom(2, 'RO access')],
    docs: ['1.0.0', 'O(N*M) for M sets of N members', 'Stores the members that all sets have.'],
  }),
  row('sintercard', -3, ['readonly'], sintercard, {
    keys: [countedKeys(1, 'RO access')],
    docs: ['7.0.0', 'O(N*M) for M sets of N members', 'Counts the members that all sets have.'],
  }),
  row('sunion', -2, ['readonly'], replyCommand(union), {
    keys: [keysFrom(1, 'RO access')],
    tips: ['nondeterministic_output_order'],
    docs: ['1.0.0', 'O(N) for N members', 'Returns the members of all sets.'],
  }),
  row('sunionstore', -3, ['write', 'denyoom'], storeCommand(union, 'sunionstore'), {
    keys: [key(1, 'OW update'), keysFrom(2, 'RO access')],
    docs: ['1.0.0', 'O(N) for N members', 'Stores the members of all sets.'],
  }),
  row('sdiff', -2, ['readonly'], replyCommand(difference), {
    keys: [keysFrom(1, 'RO access')],
    tips: ['nondeterministic_output_order'],
    docs: ['1.0.0', 'O(N) for N members', 'Returns the members that only the first set has.'],
  }),
  row('sdiffstore', -3, ['write', 'denyoom'], storeCommand(difference, 'sdiffstore'), {
    keys: [key(1, 'OW update'), keysFrom(2, 'RO access')],
    docs: ['1.0.0', 'O(N) for N members', 'Stores the members that only the first set has.'],
  }),
];
