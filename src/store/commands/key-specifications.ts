// Key specifications: which arguments of a command are keys, and how the command uses them. COMMAND
// INFO, COMMAND GETKEYS and a command's cost in scripts are derived from them.

import { parseSafeInteger } from '../../base/text/numbers.js';

type Args = readonly string[];

/** The key flags that COMMAND INFO reports. */
export type KeyUse =
  | 'RO'
  | 'RO access'
  | 'RW access'
  | 'RW access delete'
  | 'RW access insert'
  | 'RW access update'
  | 'RW access update variable_flags'
  | 'RW delete'
  | 'RW delete variable_flags'
  | 'RW insert'
  | 'RW update'
  | 'RW update delete'
  | 'OW insert'
  | 'OW update'
  | 'RM delete'
  | 'not_key';

/** Key positions as COMMAND INFO describes them. Argument 0 is the command name. */
export type KeySearch =
  /** `lastKey` is a distance from the first key, or if negative from the end of the arguments. */
  | Readonly<{ type: 'range'; begin: number; lastKey: number; step: number }>
  /** Argument `begin` is the number of the keys that follow it. */
  | Readonly<{ type: 'keynum'; begin: number; step: number }>
  /** Keys follow `word`. The search starts at `begin`, and runs backwards if that is negative. */
  | Readonly<{ type: 'keyword'; begin: number; word: string; which: 'next' | 'half' | 'all' }>
  | Readonly<{ type: 'unknown' }>;

export interface KeySpecification {
  readonly place: KeySearch;
  /** What is done to the keys; `variable_flags` means that it depends on the arguments. */
  readonly use: KeyUse;
  readonly useIn: (args: Args) => KeyUse;
  /** Returns the indexes of the key arguments, or null if the arguments are invalid. */
  readonly find: (args: Args) => readonly number[] | null;
}

/** Specifies a single key at argument `at`. Pass `useIn` if the flags depend on the arguments. */
export function key(
  at: number,
  use: KeyUse,
  useIn: KeySpecification['useIn'] = () => use,
): KeySpecification {
  const place: KeySearch = { type: 'range', begin: at, lastKey: 0, step: 1 };
  const found = [at];
  return { place, use, useIn, find: () => found };
}

/** Keys from argument `begin` onwards. See KeySearch for `lastKey` and `step`. */
export function keysFrom(
  begin: number,
  use: KeyUse,
  { lastKey = -1, step = 1 } = {},
): KeySpecification {
  const place: KeySearch = { type: 'range', begin, lastKey, step };
  const find = (args: Args): readonly number[] => {
    const last = lastKey < 0 ? args.length + lastKey : begin + lastKey;
    return positions(begin, last, step);
  };
  return { place, use, useIn: () => use, find };
}

/** Shard channels, which map to slots as keys do. See KeySearch for the parameters. */
export function shardChannels(begin: number, lastKey: number): KeySpecification {
  const place: KeySearch = { type: 'range', begin, lastKey, step: 1 };
  return { place, use: 'not_key', useIn: () => 'not_key', find: () => [] };
}

/** `numkeys key [key ...]`, the number at argument `begin`. With `step` 2 each key has a value. */
export function countedKeys(begin: number, use: KeyUse, step = 1): KeySpecification {
  const find = (args: Args): readonly number[] | null => {
    const word = args[begin] ?? '';
    // Try the fast parser first, because parseInt calls into C++.
    const count = parseSafeInteger(word) ?? Number.parseInt(word, 10);
    return count >= 1 && begin + count * step < args.length
      ? positions(begin + 1, begin + count * step, step)
      : null;
  };
  return { place: { type: 'keynum', begin, step }, use, useIn: () => use, find };
}

/** `STREAMS key [key ...] id [id ...]`; `keysAt` returns the position of the first key, or -1. */
export function streamKeys(
  begin: number,
  use: KeyUse,
  keysAt: (args: Args) => number,
): KeySpecification {
  const find = (args: Args): readonly number[] | null => {
    const first = keysAt(args);
    const count = (args.length - first) / 2;
    return first > 0 && count >= 1 && Number.isInteger(count)
      ? positions(first, first + count - 1, 1)
      : null;
  };
  return {
    place: { type: 'keyword', begin, word: 'STREAMS', which: 'half' },
    use,
    useIn: () => use,
    find,
  };
}

/** A key that follows the option `word`. `find` returns its index if the option takes effect. */
export function optionKey(
  begin: number,
  use: KeyUse,
  word: string,
  find: KeySpecification['find'] = () => [],
): KeySpecification {
  return { place: { type: 'keyword', begin, word, which: 'next' }, use, useIn: () => use, find };
}

/** Keys named by options. `find` returns their indexes, except for data-dependent keys. */
export function optionKeys(
  use: KeyUse,
  find: KeySpecification['find'] = () => [],
): KeySpecification {
  return { place: { type: 'unknown' }, use, useIn: () => use, find };
}

/** Short index lists are cached, because every script call in a sharded cluster needs one. */
const CACHED_INDEX_MAX = 32;
const cachedPositions = new Array<readonly number[] | undefined>(
  CACHED_INDEX_MAX * CACHED_INDEX_MAX,
);

function positions(first: number, last: number, step: number): readonly number[] {
  if (step !== 1 || last < first || last >= CACHED_INDEX_MAX) return indexList(first, last, step);
  cachedPositions[first * CACHED_INDEX_MAX + last] ??= indexList(first, last, step);
  return cachedPositions[first * CACHED_INDEX_MAX + last]!;
}

function indexList(first: number, last: number, step: number): readonly number[] {
  const found: number[] = [];
  for (let at = first; at <= last; at += step) found.push(at);
  return found;
}

export interface UsedKey {
  /** Index of the key argument. */
  readonly at: number;
  readonly use: KeyUse;
}

/** The keys of one call, in order; none when the command would refuse its arguments. */
export function keysOf(keys: readonly KeySpecification[], args: Args): readonly UsedKey[] {
  const found: UsedKey[] = [];
  for (const specification of keys) {
    const own = specification.find(args);
    if (own === null) return [];
    for (const at of own) found.push({ at, use: specification.useIn(args) });
  }
  return found;
}

/** The legacy first key, last key and step that older clients read from COMMAND. */
export interface KeyRange {
  readonly first: number;
  /** Negative: counted from the end of the arguments. */
  readonly last: number;
  readonly step: number;
}

/** Combines the fixed-position specifications into one range; all zeros if there are none. */
export function keyRange(keys: readonly KeySpecification[]): KeyRange {
  const ranges = keys.map(({ place }) => place).filter((place) => place.type === 'range');
  const first = ranges[0];
  const last = ranges.at(-1);
  if (first === undefined || last === undefined) return { first: 0, last: 0, step: 0 };
  const end = last.lastKey < 0 ? last.lastKey : last.begin + last.lastKey;
  return { first: first.begin, last: end, step: first.step };
}

/** The position of the key if every call has exactly one; otherwise 0. */
export function onlyKeyOf(keys: readonly KeySpecification[]): number {
  if (keys.length !== 1) return 0;
  const { place, use } = keys[0]!;
  return place.type === 'range' && place.lastKey === 0 && use !== 'not_key' ? place.begin : 0;
}

/** Returns the key indexes. It avoids allocations, since sharding calls it for every command. */
export function keyPositions(keys: readonly KeySpecification[], args: Args): readonly number[] {
  if (keys.length === 1) return keys[0]!.find(args) ?? [];
  const found: number[] = [];
  for (const { find } of keys) {
    const own = find(args);
    if (own === null) return [];
    for (const at of own) found.push(at);
  }
  return found;
}
