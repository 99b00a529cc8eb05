// Parses and formats coordinates, distances and units. Error texts match Redis 7.2.

import { DoubleReply, ErrorReply, type Reply } from '../../resp/reply.js';
import { double } from '../arguments.js';
import type { Args } from '../spec.js';
import { type GeoPoint, isOnMap } from './geohash.js';

const UNSUPPORTED_UNIT = new ErrorReply('ERR unsupported unit provided. please use M, KM, FT, MI');
const RADIUS_NOT_NUMERIC = new ErrorReply('ERR need numeric radius');
const NEGATIVE_RADIUS = new ErrorReply('ERR radius cannot be negative');
const WIDTH_NOT_NUMERIC = new ErrorReply('ERR need numeric width');
const HEIGHT_NOT_NUMERIC = new ErrorReply('ERR need numeric height');
const NEGATIVE_SIDE = new ErrorReply('ERR height or width cannot be negative');

const METRES_PER_UNIT = new Map([
  ['m', 1],
  ['km', 1000],
  ['ft', 0.3048],
  ['mi', 1609.34],
]);

/** Returns the length of a distance unit in metres. */
export function metresPerUnit(text: string): number {
  const metres = METRES_PER_UNIT.get(text.toLowerCase());
  if (metres === undefined) throw UNSUPPORTED_UNIT;
  return metres;
}

/** Parses the longitude and latitude that start at args[at]. */
export function parsePoint(args: Args, at: number): GeoPoint {
  const point = { longitude: double(args[at]!), latitude: double(args[at + 1]!) };
  if (isOnMap(point)) return point;
  const pair = `${formatSixDecimals(point.longitude)},${formatSixDecimals(point.latitude)}`;
  throw new ErrorReply(`ERR invalid longitude,latitude pair ${pair}`);
}

/** Formats a number like printf's %f. */
function formatSixDecimals(value: number): string {
  if (!Number.isFinite(value)) return value > 0 ? 'inf' : '-inf';
  const sign = Object.is(value, -0) ? '-' : '';
  return Math.abs(value) < 1e21 ? sign + value.toFixed(6) : `${BigInt(value)}.000000`;
}

export interface Size {
  readonly width: number;
  /** Null for a circle, whose radius is `width`. */
  readonly height: number | null;
  /** Metres per unit of `width` and `height`. */
  readonly unit: number;
}

/** Parses `radius unit`. */
export function parseRadius(args: Args, at: number): Size {
  const width = double(args[at]!, RADIUS_NOT_NUMERIC);
  if (width < 0) throw NEGATIVE_RADIUS;
  return { width, height: null, unit: metresPerUnit(args[at + 1]!) };
}

/** Parses `width height unit`. */
export function parseBox(args: Args, at: number): Size {
  const width = double(args[at]!, WIDTH_NOT_NUMERIC);
  const height = double(args[at + 1]!, HEIGHT_NOT_NUMERIC);
  if (width < 0 || height < 0) throw NEGATIVE_SIDE;
  return { width, height, unit: metresPerUnit(args[at + 2]!) };
}

/** Formats coordinates with up to 17 decimals, as Redis 7.2 and Valkey do. */
export function coordinates({ longitude, latitude }: GeoPoint): Reply {
  return [longitude, latitude].map(
    (value) => new DoubleReply(value, value.toFixed(17).replace(/\.?0+$/, '')),
  );
}
