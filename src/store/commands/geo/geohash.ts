// Places on the earth as scores of a sorted set. A score has 52 bits, those of latitude and
// longitude in turn, so that places in one cell of a grid follow each other. The numbers and the
// order of computing are those of Redis: distances agree with it in all digits that it shows.

import { arcSine, cosine, sine } from '../../../base/trigonometry.js';

export interface GeoPoint {
  readonly longitude: number;
  readonly latitude: number;
}

const LONGITUDE_MAX = 180;
/** The limit of web maps; a geohash as text uses 90. */
const LATITUDE_MAX = 85.05112878;
/** Bits of each coordinate. */
const BITS = 26;
const EARTH_RADIUS = 6_372_797.560856;
const RADIANS = Math.PI / 180;
/** Half the side of the map, in metres. */
const MAP_MAX = 20_037_726.37;
const ALPHABET = '0123456789bcdefghjkmnpqrstuvwxyz';

export function isOnMap({ longitude, latitude }: GeoPoint): boolean {
  return Math.abs(longitude) <= LONGITUDE_MAX && Math.abs(latitude) <= LATITUDE_MAX;
}

/** Puts 16 bits at the even places of 32. */
function spread(bits: number): number {
  let x = bits;
  x = (x | (x << 8)) & 0x00ff00ff;
  x = (x | (x << 4)) & 0x0f0f0f0f;
  x = (x | (x << 2)) & 0x33333333;
  return (x | (x << 1)) & 0x55555555;
}

/** The opposite. */
function gather(bits: number): number {
  let x = bits & 0x55555555;
  x = (x | (x >> 1)) & 0x33333333;
  x = (x | (x >> 2)) & 0x0f0f0f0f;
  x = (x | (x >> 4)) & 0x00ff00ff;
  return (x | (x >> 8)) & 0x0000ffff;
}

/** The score of two coordinates of 26 bits, or 2^26 at the edge of the map. */
function join(row: number, column: number): number {
  const high = spread(row >> 13) + 2 * spread(column >> 13);
  const low = spread(row & 8191) + 2 * spread(column & 8191);
  return high * 2 ** BITS + low;
}

/** The number of a coordinate's interval, if the range up to `max` has 2^bits of them. */
function interval(value: number, max: number, bits: number): number {
  return Math.trunc(((value + max) / (max + max)) * 2 ** bits);
}

export function scoreOf({ longitude, latitude }: GeoPoint): number {
  return join(interval(latitude, LATITUDE_MAX, BITS), interval(longitude, LONGITUDE_MAX, BITS));
}

function middle(at: number, max: number): number {
  const size = 2 ** BITS;
  const from = -max + (at / size) * (max + max);
  const to = -max + ((at + 1) / size) * (max + max);
  return Math.max(-max, Math.min(max, (from + to) / 2));
}

/** The middle of the smallest cell that a score stands for; any score stands for one, as in C. */
export function placeOf(score: number): GeoPoint {
  const isPlain = score >= 0 && score < 2 ** 53;
  const bits = isPlain ? Math.trunc(score) : Number(BigInt.asUintN(53, uint64(score)));
  const high = isPlain ? Math.floor(bits / 2 ** 32) : Number(uint64(score) >> 32n);
  const row = gather(high) * 65_536 + gather(bits % 2 ** 32);
  const column = gather(high >>> 1) * 65_536 + gather((bits % 2 ** 32) >>> 1);
  return { longitude: middle(column, LONGITUDE_MAX), latitude: middle(row, LATITUDE_MAX) };
}

function uint64(score: number): bigint {
  if (score >= 2 ** 64) return 0n;
  return score > -(2 ** 63) ? BigInt.asUintN(64, BigInt(Math.trunc(score))) : 2n ** 63n;
}

/** Eleven characters, as geohash.org has them; the last one is always 0. */
export function geohashText({ longitude, latitude }: GeoPoint): string {
  const row = interval(latitude, 90, BITS);
  const column = interval(longitude, LONGITUDE_MAX, BITS);
  let bits = BigInt(join(row % 2 ** BITS, column % 2 ** BITS)) >> 2n;
  let text = '0';
  for (let i = 0; i < 10; i++, bits >>= 5n) text = ALPHABET[Number(bits & 31n)]! + text;
  return text;
}

function northward(latitude: number, other: number): number {
  return EARTH_RADIUS * Math.abs(other * RADIANS - latitude * RADIANS);
}

/** In metres, along the surface of a sphere. */
export function distance(a: GeoPoint, b: GeoPoint): number {
  const v = sine((b.longitude * RADIANS - a.longitude * RADIANS) / 2);
  if (v === 0) return northward(a.latitude, b.latitude);
  const from = a.latitude * RADIANS;
  const to = b.latitude * RADIANS;
  const u = sine((to - from) / 2);
  return 2 * EARTH_RADIUS * arcSine(Math.sqrt(u * u + cosine(from) * cosine(to) * v * v));
}

/** A circle (`height` null, `width` its radius) or a box, in metres. */
export interface Area {
  readonly centre: GeoPoint;
  readonly width: number;
  readonly height: number | null;
}

/** The distance of a place from the centre of an area; null if it is outside. */
export function distanceWithin({ centre, width, height }: Area, place: GeoPoint): number | null {
  if (height === null) {
    const found = distance(centre, place);
    return found > width ? null : found;
  }
  if (northward(place.latitude, centre.latitude) > height / 2) return null;
  const across = distance(place, { longitude: centre.longitude, latitude: place.latitude });
  return across > width / 2 ? null : distance(centre, place);
}

/** A cell of the grid with 2^step rows and columns. */
interface Cell {
  readonly step: number;
  readonly row: number;
  readonly column: number;
}

/** The range of scores in a cell: from the first to before the second. */
export type ScoreRange = readonly [from: number, to: number];

function scoresIn({ step, row, column }: Cell): ScoreRange {
  const unit = 2 ** (BITS - step);
  const from = join(row * unit, column * unit);
  return [from, from + unit * unit];
}

/** The step whose cells are about as large as a radius in metres. */
function stepFor(radius: number, latitude: number): number {
  if (radius === 0) return BITS;
  let step = -1;
  for (let metres = radius; metres < MAP_MAX; metres *= 2) step++;
  if (Math.abs(latitude) > 66) step--;
  if (Math.abs(latitude) > 80) step--;
  return Math.max(1, Math.min(BITS, step));
}

interface Bounds {
  readonly west: number;
  readonly east: number;
  readonly south: number;
  readonly north: number;
}

function boundsOf({ centre, width, height }: Area): Bounds {
  const { longitude, latitude } = centre;
  const [halfWidth, halfHeight] = height === null ? [width, width] : [width / 2, height / 2];
  const up = halfHeight / EARTH_RADIUS / RADIANS;
  // The side that is nearer to a pole is the wider one.
  const edge = latitude < 0 ? latitude - up : latitude + up;
  const across = halfWidth / EARTH_RADIUS / cosine(edge * RADIANS) / RADIANS;
  return {
    west: longitude - across,
    east: longitude + across,
    south: latitude - up,
    north: latitude + up,
  };
}

function edges(at: number, max: number, step: number): readonly [from: number, to: number] {
  const size = 2 ** step;
  return [-max + (at / size) * 2 * max, -max + ((at + 1) / size) * 2 * max];
}

/**
 * North, south, east, west and the four between them, in the order in which Redis looks at them.
 */
const DIRECTIONS = [
  [0, 0] as const,
  [1, 0] as const,
  [-1, 0] as const,
  [0, 1] as const,
  [0, -1] as const,
  [1, 1] as const,
  [1, -1] as const,
  [-1, 1] as const,
  [-1, -1] as const,
];

/** Cells that cover an area: that of its centre and those around it that the area reaches. */
export function rangesFor(area: Area): ScoreRange[] {
  const { centre, width, height } = area;
  const radius = height === null ? width : Math.sqrt((width / 2) ** 2 + (height / 2) ** 2);
  const bounds = boundsOf(area);
  let step = stepFor(radius, centre.latitude);
  if (step > 1 && !reaches(centre, bounds, step)) step--;
  const home = cellAt(centre, step);
  const [south, north] = edges(home.row, LATITUDE_MAX, step);
  const [west, east] = edges(home.column, LONGITUDE_MAX, step);
  const ranges: ScoreRange[] = [];
  for (const [up, right] of DIRECTIONS) {
    const isOutside =
      step >= 2 &&
      ((up < 0 && south < bounds.south) ||
        (up > 0 && north > bounds.north) ||
        (right < 0 && west < bounds.west) ||
        (right > 0 && east > bounds.east));
    if (isOutside) continue;
    const range = scoresIn(neighbour(home, up, right));
    // Of a large area, neighbours can be the same cell.
    if (ranges.length < 2 || ranges.at(-1)![0] !== range[0]) ranges.push(range);
  }
  return ranges;
}

function cellAt({ longitude, latitude }: GeoPoint, step: number): Cell {
  const last = 2 ** step - 1;
  const row = Math.min(last, interval(latitude, LATITUDE_MAX, step));
  return { step, row, column: Math.min(last, interval(longitude, LONGITUDE_MAX, step)) };
}

/** Beyond the edge of the map is the other side. */
function neighbour({ step, row, column }: Cell, up: number, right: number): Cell {
  const size = 2 ** step;
  return { step, row: (row + up + size) % size, column: (column + right + size) % size };
}

/** Whether the cells around that of a place reach as far as the bounds. */
function reaches(place: GeoPoint, { west, east, south, north }: Bounds, step: number): boolean {
  const home = cellAt(place, step);
  const above = neighbour(home, 1, 0);
  const below = neighbour(home, -1, 0);
  const right = neighbour(home, 0, 1);
  const left = neighbour(home, 0, -1);
  return (
    edges(above.row, LATITUDE_MAX, step)[1] >= north &&
    edges(below.row, LATITUDE_MAX, step)[0] <= south &&
    edges(right.column, LONGITUDE_MAX, step)[1] >= east &&
    edges(left.column, LONGITUDE_MAX, step)[0] <= west
  );
}
