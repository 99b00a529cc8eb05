// GEOSEARCH, GEORADIUS and their variants, which find the members within a circle or box.

import { GEO_LEVEL } from '../../../base/feature-levels.js';
import { SortedSetValue } from '../../keyspace/sorted-set.js';
import { ErrorReply, type Reply } from '../../resp/reply.js';
import { integer } from '../arguments.js';
import { store } from '../collection-arguments.js';
import { SYNTAX } from '../errors.js';
import { type KeySpecification, key, optionKey } from '../key-specifications.js';
import { lastOperand, type OperandCounts, optionsOf } from '../option-list.js';
import { resultMemberBytes } from '../sorted-sets/combined-scores.js';
import { type Args, type Command, type CommandContext, type Run, rowsOf } from '../spec.js';
import { readSortedSet } from '../typed-lookup.js';
import { admitItem, admitReplyBytes, admitWorkingBytes } from '../working-memory.js';
import { coordinates, parseBox, parsePoint, parseRadius, type Size } from './arguments.js';
import { type Area, decodeScore, type GeoPoint } from './geohash.js';
import { findMatches, type GeoMatch } from './matches.js';

const MEMBER_NOT_FOUND = new ErrorReply('ERR could not decode requested zset member');
const COUNT_NOT_POSITIVE = new ErrorReply('ERR COUNT must be > 0');
const ANY_NEEDS_COUNT = new ErrorReply('ERR the ANY argument requires COUNT argument');

/** How the syntax differs between the search commands. */
interface SearchVariant {
  /** Index of the key argument. */
  readonly keyAt: number;
  /** How the centre is given: as coordinates, as a member, or in an option (GEOSEARCH). */
  readonly centre: 'place' | 'member' | 'option';
  /** STORE or STOREDIST may be given. */
  readonly allowsStore: boolean;
}

interface Search {
  centre: GeoPoint | null;
  size: Size | null;
  /** FROMMEMBER, FROMLONLAT, BYRADIUS and BYBOX, if they were given. */
  readonly given: Set<string>;
  readonly with: Set<string>;
  any: boolean;
  order: '' | 'asc' | 'desc';
  /** The COUNT option; 0 means unlimited. */
  count: number;
  destination: string | null;
  savesDistance: boolean;
}

function memberPoint(set: SortedSetValue, member: string): GeoPoint {
  const score = set.score(member);
  if (score === undefined) throw MEMBER_NOT_FOUND;
  return decodeScore(score);
}

const WITH_FLAGS = new Set(['withdist', 'withhash', 'withcoord']);

/** Reads the option at args[at]; returns the number of its arguments. */
function readOption(
  search: Search,
  args: Args,
  at: number,
  { centre, allowsStore }: SearchVariant,
  set: SortedSetValue | undefined,
): number {
  const word = args[at]!.toLowerCase();
  const hasArgument = at + 1 < args.length;
  const isSearch = centre === 'option';
  if (word === 'count' && hasArgument) {
    search.count = integer(args[at + 1]!);
    if (search.count <= 0) throw COUNT_NOT_POSITIVE;
    return 1;
  }
  if ((word === 'store' || word === 'storedist') && hasArgument && allowsStore && !isSearch) {
    search.savesDistance = word === 'storedist';
    return 1;
  }
  if (WITH_FLAGS.has(word)) search.with.add(word);
  else if (word === 'any') search.any = true;
  else if (word === 'asc' || word === 'desc') search.order = word;
  else if (word === 'storedist' && isSearch && allowsStore) search.savesDistance = true;
  else if (isSearch) return readAreaOption(search, args, at, set);
  else throw SYNTAX;
  return 0;
}

/** Like `readOption`, for the centre and the size of GEOSEARCH. */
function readAreaOption(search: Search, args: Args, at: number, set?: SortedSetValue): number {
  const word = args[at]!.toLowerCase();
  const left = args.length - 1 - at;
  const given = search.given.add(word);
  if (word === 'frommember' && left >= 1 && !given.has('fromlonlat')) {
    if (set !== undefined) search.centre = memberPoint(set, args[at + 1]!);
    return 1;
  }
  if (word === 'fromlonlat' && left >= 2 && !given.has('frommember')) {
    search.centre = parsePoint(args, at + 1);
    return 2;
  }
  if (word === 'byradius' && left >= 2 && !given.has('bybox')) {
    search.size = parseRadius(args, at + 1);
    return 2;
  }
  if (word === 'bybox' && left >= 3 && !given.has('byradius')) {
    search.size = parseBox(args, at + 1);
    return 3;
  }
  throw SYNTAX;
}

function parseSearch(args: Args, form: SearchVariant, set: SortedSetValue | undefined): Search {
  const search: Search = {
    centre: null,
    size: null,
    given: new Set(),
    with: new Set(),
    any: false,
    order: '',
    count: 0,
    destination: null,
    savesDistance: false,
  };
  let at = form.keyAt + 1;
  if (form.centre === 'place') {
    search.centre = parsePoint(args, at);
    search.size = parseRadius(args, at + 2);
    at += 4;
  } else if (form.centre === 'member') {
    if (set !== undefined) {
      search.centre = memberPoint(set, args[at]!);
      search.size = parseRadius(args, at + 1);
    }
    at += 3;
  }
  if (form.allowsStore) {
    const [destinationAt] = form.centre === 'option' ? [1] : findStoreKey(args, at);
    if (destinationAt !== undefined) search.destination = args[destinationAt]!;
  }
  for (; at < args.length; at++) at += readOption(search, args, at, form, set);
  validateSearch(search, form, args[0]!);
  if (search.count > 0 && search.order === '' && !search.any) search.order = 'asc';
  return search;
}

function validateSearch(
  { destination, given, with: shown, any, count }: Search,
  form: SearchVariant,
  name: string,
) {
  const isSearch = form.centre === 'option';
  if (destination !== null && shown.size > 0) {
    const what = isSearch ? 'GEOSEARCHSTORE' : 'STORE option in GEORADIUS';
    throw new ErrorReply(
      `ERR ${what} is not compatible with WITHDIST, WITHHASH and WITHCOORD options`,
    );
  }
  const exactlyOne = (pair: string): ErrorReply =>
    new ErrorReply(`ERR exactly one of ${pair} can be specified for ${name}`);
  if (isSearch && !given.has('frommember') && !given.has('fromlonlat')) {
    throw exactlyOne('FROMMEMBER or FROMLONLAT');
  }
  if (isSearch && !given.has('byradius') && !given.has('bybox')) {
    throw exactlyOne('BYRADIUS and BYBOX');
  }
  if (any && count === 0) throw ANY_NEEDS_COUNT;
}

/** The memory that each WITH option adds to a match in the reply. */
const FACT_BYTES = 320;
const FACT_WIRE_BYTES = 64;

function searchCommand(form: SearchVariant): Run {
  return (context, args) => {
    const set = readSortedSet(context, args[form.keyAt]!);
    const search = parseSearch(args, form, set);
    const { destination } = search;
    const found = set === undefined ? [] : findMatches(context, set, areaOf(search), search);
    if (destination !== null) return storeMatches(context, destination, found, search, form);
    const facts = found.length * search.with.size;
    admitReplyBytes(context, facts * FACT_BYTES, facts * FACT_WIRE_BYTES);
    for (const { member } of found) admitItem(context, member.length);
    return found.map((each) => matchReply(each, search));
  };
}

function areaOf({ centre, size }: Search): Area {
  const { width, height, unit } = size!;
  return { centre: centre!, width: width * unit, height: height && height * unit };
}

function matchReply(
  { member, score, point, distance }: GeoMatch,
  { with: facts, size }: Search,
): Reply {
  if (facts.size === 0) return member;
  const items: Reply[] = [member];
  if (facts.has('withdist')) items.push((distance / size!.unit).toFixed(4));
  // The score of a member that GEOADD did not add can have a fraction.
  if (facts.has('withhash')) items.push(Math.trunc(score));
  if (facts.has('withcoord')) items.push(coordinates(point));
  return items;
}

function storeMatches(
  context: CommandContext,
  destination: string,
  found: readonly GeoMatch[],
  { savesDistance, size }: Search,
  { centre }: SearchVariant,
): Reply {
  const result = new SortedSetValue(context.keyspace.limits);
  for (const { member, score, distance } of found) {
    admitWorkingBytes(context, resultMemberBytes(member));
    result.set(member, savesDistance ? distance / size!.unit : score);
  }
  const event = centre === 'option' ? 'geosearchstore' : 'georadiusstore';
  return store(context, destination, result, event);
}

/** Key specs for STORE and STOREDIST, searched from args[from] on. The last option wins. */
function storeKeySpecs(from: number): readonly KeySpecification[] {
  const last = (args: Args): readonly number[] => findStoreKey(args, from);
  return [optionKey(from, 'OW update', 'STORE', last), optionKey(from, 'OW update', 'STOREDIST')];
}

/** The operands of the other options are numbers, so they need not be skipped. */
const STORE_OPERAND_COUNTS: OperandCounts = new Map([
  ['store', 1],
  ['storedist', 1],
]);

/** Finds the destination, for the key specification and for the command itself. */
function findStoreKey(args: Args, from: number): readonly number[] {
  return lastOperand(args, optionsOf(args, from, STORE_OPERAND_COUNTS), 'store', 'storedist');
}

const row = rowsOf('geo');
const BY_POINT = { keyAt: 1, centre: 'place', allowsStore: true } as const;
const BY_POINT_RO = { ...BY_POINT, allowsStore: false };
const BY_MEMBER = { keyAt: 1, centre: 'member', allowsStore: true } as const;
const BY_MEMBER_RO = { ...BY_MEMBER, allowsStore: false };
const BY_OPTIONS_RO = { keyAt: 1, centre: 'option', allowsStore: false } as const;
const BY_OPTIONS = { keyAt: 2, centre: 'option', allowsStore: true } as const;
const COMPLEXITY = 'O(N+log(M)), N members in the area';

export const geoSearchCommands: readonly Command[] = [
  row('geosearch', -7, ['readonly'], searchCommand(BY_OPTIONS_RO), {
    keys: [key(1, 'RO access')],
    level: GEO_LEVEL,
    differs: 'It finds members at the edges of the map, which Redis misses. No `BYPOLYGON`.',
    docs: ['6.2.0', COMPLEXITY, 'Returns the members in a circle or a box.'],
  }),
  row('geosearchstore', -8, ['write', 'denyoom'], searchCommand(BY_OPTIONS), {
    keys: [key(1, 'OW update'), key(2, 'RO access')],
    level: GEO_LEVEL,
    docs: ['6.2.0', COMPLEXITY, 'Stores the members in a circle or a box.'],
  }),
  row('georadius', -6, ['write', 'denyoom'], searchCommand(BY_POINT), {
    keys: [key(1, 'RO access'), ...storeKeySpecs(6)],
    level: GEO_LEVEL,
    docs: ['3.2.0', COMPLEXITY, 'Returns or stores the members near a location.'],
  }),
  row('georadius_ro', -6, ['readonly'], searchCommand(BY_POINT_RO), {
    keys: [key(1, 'RO access')],
    level: GEO_LEVEL,
    docs: ['3.2.10', COMPLEXITY, 'Returns the members near a location.'],
  }),
  row('georadiusbymember', -5, ['write', 'denyoom'], searchCommand(BY_MEMBER), {
    keys: [key(1, 'RO access'), ...storeKeySpecs(5)],
    level: GEO_LEVEL,
    docs: ['3.2.0', COMPLEXITY, 'Returns or stores the members near a given member.'],
  }),
  row('georadiusbymember_ro', -5, ['readonly'], searchCommand(BY_MEMBER_RO), {
    keys: [key(1, 'RO access')],
    level: GEO_LEVEL,
    docs: ['3.2.10', COMPLEXITY, 'Returns the members near a given member.'],
  }),
];
