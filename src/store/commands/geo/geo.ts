// Geo commands. A geospatial index is a sorted set whose scores encode locations (geohash.ts).

import { GEO_LEVEL } from '../../../base/feature-levels.js';
import type { SortedSetValue } from '../../keyspace/sorted-set.js';
import { NULL_ARRAY, type Reply } from '../../resp/reply.js';
import { SYNTAX } from '../errors.js';
import { key } from '../key-specifications.js';
import { zaddWith } from '../sorted-sets/sorted-sets.js';
import { type Args, type Command, type CommandContext, rowsOf } from '../spec.js';
import { readSortedSet } from '../typed-lookup.js';
import { coordinates, metresPerUnit, parsePoint } from './arguments.js';
import { decodeScore, distance, type GeoPoint, geohashText, scoreOf } from './geohash.js';
import { geoSearchCommands } from './search.js';

const zadd = zaddWith(false);

function geoadd(context: CommandContext, args: Args): Reply {
  let at = 2;
  const options = new Set<string>();
  for (; at < args.length; at++) {
    const word = args[at]!.toLowerCase();
    if (word !== 'nx' && word !== 'xx' && word !== 'ch') break;
    options.add(word);
  }
  if ((args.length - at) % 3 !== 0 || (options.has('nx') && options.has('xx'))) throw SYNTAX;
  const members: string[] = [];
  for (; at < args.length; at += 3) {
    members.push(String(scoreOf(parsePoint(args, at))), args[at + 2]!);
  }
  return zadd(context, ['zadd', args[1]!, ...options, ...members]);
}

/** Returns the location of each member from args[from] on, or null for a missing member. */
function memberPoints(
  set: SortedSetValue | undefined,
  args: Args,
  from: number,
): (GeoPoint | null)[] {
  return args.slice(from).map((member) => {
    const score = set?.score(member);
    return score === undefined ? null : decodeScore(score);
  });
}

function geohash(context: CommandContext, args: Args): Reply {
  const found = memberPoints(readSortedSet(context, args[1]!), args, 2);
  return found.map((point) => (point === null ? null : geohashText(point)));
}

function geopos(context: CommandContext, args: Args): Reply {
  const found = memberPoints(readSortedSet(context, args[1]!), args, 2);
  return found.map((point) => (point === null ? NULL_ARRAY : coordinates(point)));
}

function geodist(context: CommandContext, args: Args): Reply {
  if (args.length > 5) throw SYNTAX;
  const unit = args.length > 4 ? metresPerUnit(args[4]!) : 1;
  const set = readSortedSet(context, args[1]!);
  const [from, to] = memberPoints(set, args.slice(0, 4), 2);
  return from && to ? (distance(from, to) / unit).toFixed(4) : null;
}

const row = rowsOf('geo');

export const geoCommands: readonly Command[] = [
  row('geoadd', -5, ['write', 'denyoom'], geoadd, {
    keys: [key(1, 'RW update')],
    level: GEO_LEVEL,
    docs: ['3.2.0', 'O(log(N)) for each member', 'Adds locations to a geospatial index.'],
  }),
  row('geopos', -2, ['readonly'], geopos, {
    keys: [key(1, 'RO access')],
    level: GEO_LEVEL,
    docs: ['3.2.0', 'O(1) for each member', 'Returns longitude and latitude of members.'],
  }),
  row('geohash', -2, ['readonly'], geohash, {
    keys: [key(1, 'RO access')],
    level: GEO_LEVEL,
    docs: ['3.2.0', 'O(1) for each member', 'Returns the locations of members as geohashes.'],
  }),
  row('geodist', -4, ['readonly'], geodist, {
    keys: [key(1, 'RO access')],
    level: GEO_LEVEL,
    docs: ['3.2.0', 'O(1)', 'Returns the distance between two members.'],
  }),
  ...geoSearchCommands,
];
