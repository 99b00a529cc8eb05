// Places, distances and units in the arguments and replies of geo commands. Error texts are those
// of Redis 7.2.

import { DoubleReply, ErrorReply, type Reply } from '../../resp/reply.js';
import { double } from '../arguments.js';
import { type GeoPoint, isOnMap } from './geohash.js';

type Args = readonly string[];

const NO_UNIT = new ErrorReply('ERR unsupported unit provided. please use M, KM, FT, MI');
const NO_RADIUS = new ErrorReply('ERR need numeric radius');
const NEGATIVE_RADIUS = new ErrorReply('ERR radius cannot be negative');
const NO_WIDTH = new ErrorReply('ERR need numeric width');
const NO_HEIGHT = new ErrorReply('ERR need numeric height');
const NEGATIVE_SIDE = new ErrorReply('ERR height or width cannot be negative');

const METRES = new Map([
  ['m', 1],
  ['km', 1000],
  ['ft', 0.3048],
  ['mi', 1609.34],
]);

/** A unit in metres. */
export function unitOf(text: string): number {
  const metres = METRES.get(text.toLowerCase());
  if (metres === undefined) throw NO_UNIT;
  return metres;
}

/** Longitude and latitude from args[at] on. */
export function placeAt(args: Args, at: number): GeoPoint {
  const place = { longitude: double(args[at]!), latitude: double(args[at + 1]!) };
  if (isOnMap(place)) return place;
  const pair = `${sixDigits(place.longitude)},${sixDigits(place.latitude)}`;
  throw new ErrorReply(`ERR invalid longitude,latitude pair ${pair}`);
}

/** As %f in C. */
function sixDigits(value: number): string {
  if (!Number.isFinite(value)) return value > 0 ? 'inf' : '-inf';
  const sign = Object.is(value, -0) ? '-' : '';
  return Math.abs(value) < 1e21 ? sign + value.toFixed(6) : `${BigInt(value)}.000000`;
}

export interface Size {
  readonly width: number;
  /** Null for a circle, whose radius is `width`. */
  readonly height: number | null;
  /** The unit of both, in metres. */
  readonly unit: number;
}

/** A radius and its unit. */
export function radiusAt(args: Args, at: number): Size {
  const width = double(args[at]!, NO_RADIUS);
  if (width < 0) throw NEGATIVE_RADIUS;
  return { width, height: null, unit: unitOf(args[at + 1]!) };
}

/** Width, height and their unit. */
export function boxAt(args: Args, at: number): Size {
  const width = double(args[at]!, NO_WIDTH);
  const height = double(args[at + 1]!, NO_HEIGHT);
  if (width < 0 || height < 0) throw NEGATIVE_SIDE;
  return { width, height, unit: unitOf(args[at + 2]!) };
}

/** With up to 17 decimals, as Redis 7.2 and Valkey write them. */
export function coordinates({ longitude, latitude }: GeoPoint): Reply {
  return [longitude, latitude].map(
    (value) => new DoubleReply(value, value.toFixed(17).replace(/\.?0+$/, '')),
  );
}
