// Finds the members of a sorted set in an area. An exact distance takes several times as long as
// an estimate, so estimates first rule out the members that cannot be in the result.

import { PARTIAL_WALKS_LEVEL } from '../../../base/feature-levels.js';
import { NAME } from '../../keyspace/row-block.js';
import type { SortedSetValue } from '../../keyspace/sorted-set.js';
import { countLookups } from '../../keyspace/work.js';
import type { CommandContext } from '../spec.js';
import { admitWorkingBytes, countsWorkingMemory, hasLevel7Estimates } from '../working-memory.js';
import {
  type Area,
  decodeScore,
  distance,
  ESTIMATE_ERROR_METRES,
  estimateWithin,
  type GeoPoint,
  rangesFor,
} from './geohash.js';

/** The memory of a GeoMatch, besides the characters of its member. */
const MATCH_BYTES = 170;
const LEVEL_7_MATCH_BYTES = 480;
/** A search with COUNT drops the matches that are too far away each time it has this many more. */
const UNPRUNED_MATCHES_MAX = 16_384;
/** A search with ANY checks after this many members whether it has enough matches. */
const ANY_STEP = 64;

export interface GeoMatch {
  readonly member: string;
  readonly score: number;
  readonly point: GeoPoint;
  /** In metres. It is an estimate until `findMatches` returns. */
  distance: number;
}

export interface MatchSelection {
  /** Stops the search after `count` matches. */
  readonly any: boolean;
  readonly order: '' | 'asc' | 'desc';
  /** 0 means unlimited. */
  readonly count: number;
}

export function findMatches(
  context: CommandContext,
  set: SortedSetValue,
  area: Area,
  { any, order, count }: MatchSelection,
): GeoMatch[] {
  const sign = order === 'desc' ? -1 : 1;
  const limit = count > 0 ? count : Number.POSITIVE_INFINITY;
  const matchBytes = hasLevel7Estimates(context) ? LEVEL_7_MATCH_BYTES : MATCH_BYTES;
  let found: GeoMatch[] = [];
  let pruneAt = countsWorkingMemory(context)
    ? 2 * limit + UNPRUNED_MATCHES_MAX
    : Number.POSITIVE_INFINITY;
  visitMatches(context, set, area, any ? limit : Number.POSITIVE_INFINITY, (match) => {
    admitWorkingBytes(context, matchBytes + match.member.length);
    if (found.push(match) < pruneAt) return;
    const kept = contenders(found, limit, sign);
    admitWorkingBytes(context, bytesOf(kept, matchBytes) - bytesOf(found, matchBytes));
    found = kept;
    pruneAt = 2 * kept.length + UNPRUNED_MATCHES_MAX;
  });
  if (found.length > limit) found = contenders(found, limit, sign);
  for (const match of found) match.distance = distance(area.centre, match.point);
  if (order !== '') found.sort((a, b) => sign * (a.distance - b.distance));
  return found.slice(0, limit);
}

/** The matches that may be among the first `count` when they are sorted by exact distance. */
function contenders(found: GeoMatch[], count: number, sign: 1 | -1): GeoMatch[] {
  const keys = new Float64Array(found.length);
  for (let i = 0; i < found.length; i++) keys[i] = sign * found[i]!.distance;
  keys.sort();
  // The distance to an antipode can be NaN, and the sorted order then depends on every match.
  if (Number.isNaN(keys.at(-1))) return found;
  const bound = keys[count - 1]! + 2 * ESTIMATE_ERROR_METRES;
  return found.filter((match) => sign * match.distance <= bound);
}

function bytesOf(matches: readonly GeoMatch[], matchBytes: number): number {
  return matches.reduce((sum, { member }) => sum + matchBytes + member.length, 0);
}

type ScoreVisitor = (score: number, index: number, memberAt: (index: number) => string) => void;

function visitMatches(
  context: CommandContext,
  set: SortedSetValue,
  area: Area,
  limit: number,
  visit: (match: GeoMatch) => void,
): void {
  const countsVisits = context.level >= PARTIAL_WALKS_LEVEL;
  let found = 0;
  for (const [from, to] of rangesFor(area)) {
    const start = set.firstAtLeast(from);
    const end = set.firstAtLeast(to);
    context.legacyAccounting?.admitElements(context, set, end - start);
    if (!countsVisits) countLookups(Math.max(0, end - start));
    let isCutShort = false;
    const visitScore: ScoreVisitor = (score, index, memberAt) => {
      isCutShort = found >= limit;
      if (isCutShort) return;
      const point = decodeScore(score);
      const estimate = estimateWithin(area, point);
      if (estimate === null) return;
      found++;
      visit({ member: memberAt(index), score, point, distance: estimate });
    };
    const step = Number.isFinite(limit) ? ANY_STEP : end - start;
    for (let next = start; next < end && !isCutShort; next += step) {
      if (countsVisits) countLookups(Math.min(step, end - next));
      visitScores(set, next, Math.min(next + step, end), visitScore);
    }
    if (isCutShort) break;
  }
}

/** Visits the ranks [start, end). A table's member becomes a string only on demand. */
function visitScores(set: SortedSetValue, start: number, end: number, visit: ScoreVisitor): void {
  if (set.rows !== null) {
    set.rows.visit(start, end, (block, from, to) => {
      const memberAt = (row: number): string => block.text(row, NAME);
      for (let row = from; row < to; row++) visit(block.number(row), row, memberAt);
    });
    return;
  }
  const members: string[] = [];
  const scores: number[] = [];
  set.collect(start, end, members, scores);
  const memberAt = (index: number): string => members[index]!;
  for (let i = 0; i < scores.length; i++) visit(scores[i]!, i, memberAt);
}
