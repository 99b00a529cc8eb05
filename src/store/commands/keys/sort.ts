// SORT and SORT_RO. Strings are compared by their bytes, and ties broken by the bytes of the
// elements, so that STORE has the same result on every member.

import { keySlot } from '../../../base/protocol/key-slot.js';
import { parseDouble } from '../../../base/text/numbers.js';
import { compareTexts } from '../../keyspace/cell.js';
import { HashValue } from '../../keyspace/hash.js';
import { ListValue } from '../../keyspace/list.js';
import { NAME } from '../../keyspace/row-block.js';
import { SetValue } from '../../keyspace/set.js';
import { SortedSetValue } from '../../keyspace/sorted-set.js';
import { isString } from '../../keyspace/value.js';
import { countCopy, countLookups, countReads, countSort } from '../../keyspace/work.js';
import { ErrorReply, type Reply } from '../../resp/reply.js';
import { integer } from '../arguments.js';
import { store } from '../collection-arguments.js';
import { asValues } from '../effects.js';
import { cText, SYNTAX, WRONG_TYPE } from '../errors.js';
import { type KeySpecification, key, optionKeys } from '../key-specifications.js';
import { lastOperand, type OperandCounts, optionsOf } from '../option-list.js';
import { type Args, type Command, type CommandContext, rowsOf } from '../spec.js';
import { chargeForRead, forFieldLookups, lengthOf, textOf } from '../typed-lookup.js';
import {
  admitItem,
  admitWorkingBytes,
  countsWorkingMemory,
  elementCount,
  hasLevel7Estimates,
  limitsElements,
  type ReplyForm,
} from '../working-memory.js';
import { SmallestItems } from './smallest-items.js';

type Sortable = ListValue | SetValue | SortedSetValue;

const SCORE_NOT_DOUBLE = new ErrorReply("ERR One or more scores can't be converted into double");

/** The heap of an element as a string in an array, and as a SortItem, besides its characters. */
const ELEMENT_BYTES = 48;
const SORT_ITEM_BYTES = 112;
/** The memory of an element of a stored result, besides its characters. */
const STORED_BYTES = 8;
/** The heap that a pattern's result takes besides its characters. */
const RESULT_BYTES = 24;
/** Longer values are stored as strings, so reading them makes no copy. */
const SHARED_TEXT_BYTES_MAX = 16_383;
const SHARED_TEXTS_MAX = 2 ** 22;

const FIRST_OPTION_INDEX = 2;
export const OPERAND_COUNTS: OperandCounts = new Map([
  ['by', 1],
  ['get', 1],
  ['limit', 2],
  ['store', 1],
]);

interface SortOptions {
  descending: boolean;
  alpha: boolean;
  offset: number;
  /** Negative: no limit. */
  count: number;
  by: string | null;
  /** A BY pattern without a star means: do not sort. */
  keepOrder: boolean;
  store: string | null;
  get: string[];
  /** Where results cannot be refused for their size, equal ones share a string. */
  readonly sharedTexts: Map<string, string> | null;
}

/** BY and GET read data-dependent keys, so they need access to all keys and a single slot. */
function checkPatternAccess(
  context: CommandContext,
  args: Args,
  option: 'BY' | 'GET',
  at: number,
): void {
  const { permissions, db, keyspace } = context;
  if (permissions !== null && !permissions.readsAllKeys(args, db.index)) {
    throw optionDeniedError(option, 'due to insufficient ACL permissions.');
  }
  const pattern = args[at]!;
  if (keyspace.isShared && pattern !== '#' && patternSlot(pattern) !== keySlot(args[1]!)) {
    const why = 'when keys formed by the pattern may be in different slots.';
    throw optionDeniedError(option, `in cluster mode ${why}`);
  }
}

function optionDeniedError(option: string, why: string): ErrorReply {
  return new ErrorReply(`ERR ${option} option of SORT denied ${why}`);
}

/** Returns the slot of all keys that a pattern can produce, or -1 if the slot can vary. */
function patternSlot(pattern: string): number {
  const fixed = pattern.slice(0, pattern.search(/[*?[\\]|$/));
  const begin = fixed.indexOf('{');
  const hasTag = begin >= 0 && fixed.indexOf('}', begin) > begin + 1;
  return hasTag || fixed === pattern ? keySlot(fixed) : -1;
}

function parseOptions(context: CommandContext, args: Args, readOnly: boolean): SortOptions {
  const options: SortOptions = {
    descending: false,
    alpha: false,
    offset: 0,
    count: -1,
    by: null,
    keepOrder: false,
    store: null,
    get: [],
    sharedTexts: limitsElements(context) ? null : new Map(),
  };
  for (const { word, operandAt: at } of optionsOf(args, FIRST_OPTION_INDEX, OPERAND_COUNTS)) {
    if (at + (OPERAND_COUNTS.get(word) ?? 0) > args.length) throw SYNTAX;
    if (word === 'asc' || word === 'desc') options.descending = word === 'desc';
    else if (word === 'alpha') options.alpha = true;
    else if (word === 'by') {
      options.by = args[at]!;
      if (wildcardIndex(options.by) < 0) options.keepOrder = true;
      if (!options.keepOrder) checkPatternAccess(context, args, 'BY', at);
    } else if (word === 'get') {
      options.get.push(args[at]!);
      checkPatternAccess(context, args, 'GET', at);
    } else if (word === 'store' && !readOnly) options.store = args[at]!;
    else if (word === 'limit') {
      options.offset = integer(args[at]!);
      options.count = integer(args[at + 1]!);
    } else throw SYNTAX;
  }
  return options;
}

/** The position of the star, or -1. As in C, the pattern ends at a NUL. */
function wildcardIndex(pattern: string): number {
  return cText(pattern).indexOf('*');
}

/** The value that a BY or GET pattern refers to for an element; null if there is none. */
function lookUpPattern(context: CommandContext, pattern: string, element: string): string | null {
  if (pattern === '#') return element;
  const star = wildcardIndex(pattern);
  if (star < 0) return null;
  const arrow = pattern.indexOf('->', star + 1);
  const isField = arrow >= 0 && arrow + 2 < pattern.length;
  const end = isField ? arrow : pattern.length;
  const key = pattern.slice(0, star) + element + pattern.slice(star + 1, end);
  if (context.permissions?.hides(key) || context.keyspace.isElsewhere?.(key)) return null;
  const value = context.db.lookup(key, context.now);
  countLookups(2);
  if (isField) {
    if (!(value instanceof HashValue)) return null;
    return (
      forFieldLookups(context, key, value).getAt(context.now, pattern.slice(arrow + 2)) ?? null
    );
  }
  if (value === undefined) return null;
  if (!isString(value)) return null;
  countCopy(lengthOf(value));
  return textOf(chargeForRead(context, value));
}

/** Like `lookUpPattern`, with the memory bounds of the earlier feature levels. */
function collectPattern(
  context: CommandContext,
  pattern: string,
  element: string,
  { sharedTexts }: SortOptions,
): string | null {
  const text = lookUpPattern(context, pattern, element);
  context.legacyAccounting?.admitBytes(context, RESULT_BYTES + (text?.length ?? 0));
  if (text === null || sharedTexts === null || text.length > SHARED_TEXT_BYTES_MAX) return text;
  const shared = sharedTexts.get(text);
  if (shared === undefined && sharedTexts.size < SHARED_TEXTS_MAX) sharedTexts.set(text, text);
  return shared ?? text;
}

function readSortable(context: CommandContext, key: string): Sortable | null {
  const value = context.db.lookup(key, context.now);
  if (value === undefined) return null;
  if (value instanceof ListValue || value instanceof SetValue || value instanceof SortedSetValue) {
    return value;
  }
  throw WRONG_TYPE;
}

/** Visits the elements at the positions [start, end). */
function visitElements(
  value: Sortable,
  start: number,
  end: number,
  visit: (element: string) => void,
): void {
  const { rows } = value;
  if (rows !== null && rows.blocks.length > 1) {
    rows.visit(start, end, (block, from, to) => {
      for (let row = from; row < to; row++) visit(block.text(row, NAME));
    });
    return;
  }
  // A small collection may be a view of its key's record, so it is read before any other lookup.
  const all =
    value instanceof SortedSetValue ? Array.from(value, ([member]) => member) : [...value];
  for (let i = start; i < end; i++) visit(all[i]!);
}

interface SortItem {
  readonly element: string;
  readonly score: number;
  /** Null if the BY pattern refers to no value: such elements come first. */
  readonly text: string | null;
}

function toSortItem(context: CommandContext, element: string, options: SortOptions): SortItem {
  const text =
    options.by === null ? element : collectPattern(context, options.by, element, options);
  if (options.alpha || text === null) return { element, score: 0, text };
  const score = text === '' ? 0 : parseDouble(text.replace(/^[ \t-\r]+/, ''));
  if (score === null) throw SCORE_NOT_DOUBLE;
  return { element, score, text };
}

function compareWeights(a: SortItem, b: SortItem, alpha: boolean): number {
  if (!alpha)
    return a.score < b.score ? -1 : a.score > b.score ? 1 : compareTexts(a.element, b.element);
  if (a.text === null || b.text === null) {
    if (a.text !== b.text) return a.text === null ? -1 : 1;
    return compareTexts(a.element, b.element);
  }
  return compareTexts(a.text, b.text) || compareTexts(a.element, b.element);
}

/** The built-in order compares code units, which are bytes here. It needs no object per element. */
function sortByBytes(context: CommandContext, value: Sortable, descending: boolean): string[] {
  const elements = readElements(context, value, 0, elementCount(value));
  countSort(
    elements.length,
    elements.reduce((sum, { length }) => sum + length, 0),
  );
  elements.sort();
  return descending ? elements.reverse() : elements;
}

/** Returns at least the first `count` elements in sorted order. */
function sort(
  context: CommandContext,
  value: Sortable,
  count: number,
  options: SortOptions,
): string[] {
  const { alpha, by, descending } = options;
  const size = elementCount(value);
  if (alpha && by === null && 4 * count > size) return sortByBytes(context, value, descending);
  const sign = descending ? -1 : 1;
  const smallest = new SmallestItems<SortItem>(
    context,
    count,
    (a, b) => sign * compareWeights(a, b, alpha),
    ({ element, text }) =>
      SORT_ITEM_BYTES +
      element.length +
      (by === null || text === null ? 0 : RESULT_BYTES + text.length),
  );
  let textBytes = 0;
  visitElements(value, 0, size, (element) => {
    const item = toSortItem(context, element, options);
    textBytes += item.text?.length ?? 0;
    smallest.add(item);
  });
  countSort(size, textBytes);
  const elements = smallest.sorted().map(({ element }) => element);
  // Only the elements outlive the sort.
  if (!hasLevel7Estimates(context)) {
    admitWorkingBytes(context, elements.length * (ELEMENT_BYTES - SORT_ITEM_BYTES));
  }
  return elements;
}

function readElements(
  context: CommandContext,
  value: Sortable,
  start: number,
  end: number,
): string[] {
  const elements: string[] = [];
  visitElements(value, start, end, (element) => {
    admitWorkingBytes(context, ELEMENT_BYTES + element.length);
    elements.push(element);
  });
  if (countsWorkingMemory(context)) countReads(4 * elements.length);
  return elements;
}

/** The elements within LIMIT, in the order of the result. */
function selectElements(context: CommandContext, value: Sortable, options: SortOptions): string[] {
  context.legacyAccounting?.admitElements(context, value);
  const size = elementCount(value);
  const start = Math.min(size, Math.max(0, options.offset));
  const end = options.count < 0 ? size : Math.min(size, start + options.count);
  if (!options.keepOrder) return sort(context, value, end, options).slice(start, end);
  if (value instanceof SetValue) {
    // The order of a set may differ between members.
    if (options.store === null && !context.inScript)
      return readElements(context, value, start, end);
    return sort(context, value, end, { ...options, by: null, alpha: true }).slice(start, end);
  }
  if (!options.descending) return readElements(context, value, start, end);
  return readElements(context, value, size - end, size - start).reverse();
}

function runSort(context: CommandContext, args: Args, readOnly: boolean): Reply {
  const options = parseOptions(context, args, readOnly);
  const value = readSortable(context, args[1]!);
  const output: (string | null)[] = [];
  const add = (text: string | null, form: ReplyForm): void => {
    const length = text?.length ?? 0;
    if (options.store === null) admitItem(context, length, form);
    else
      admitWorkingBytes(
        context,
        STORED_BYTES + (form === 'copied' ? length : ELEMENT_BYTES + 2 * length),
      );
    output.push(text);
  };
  for (const element of value === null ? [] : selectElements(context, value, options)) {
    // The string of the element itself is already counted.
    if (options.get.length === 0) add(element, 'copied');
    for (const pattern of options.get)
      add(collectPattern(context, pattern, element, options), 'strings');
  }
  if (options.store === null) return output;
  const list = new ListValue(context.keyspace.limits);
  for (const text of output) list.pushTail(text ?? '');
  return store(context, options.store, list, 'sortstore');
}

export function sortKeys(counts: OperandCounts): readonly KeySpecification[] {
  const findDestination = (args: Args): readonly number[] =>
    lastOperand(args, optionsOf(args, FIRST_OPTION_INDEX, counts), 'store');
  return [key(1, 'RO access'), optionKeys('RO access'), optionKeys('OW update', findDestination)];
}

const row = rowsOf('generic');

export const sortCommands: readonly Command[] = [
  row('sort', -2, ['write', 'denyoom'], (context, args) => runSort(context, args, false), {
    keys: sortKeys(OPERAND_COUNTS),
    categories: ['+dangerous', '+list', '+set', '+sortedset', '-keyspace'],
    effects: asValues,
    docs: ['1.0.0', 'O(N*log(N))', 'Sorts a list, set or sorted set; may store the result.'],
  }),
  row('sort_ro', -2, ['readonly'], (context, args) => runSort(context, args, true), {
    keys: [key(1, 'RO access'), optionKeys('RO access')],
    categories: ['+dangerous', '+list', '+set', '+sortedset', '-keyspace'],
    docs: ['7.0.0', 'O(N*log(N))', 'Sorts a list, set or sorted set.'],
  }),
];
