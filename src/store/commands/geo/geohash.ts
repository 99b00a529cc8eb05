// Encodes locations as sorted set scores. A score interleaves 26 bits each of latitude and
// longitude, so the points in one grid cell are adjacent. Constants and the order of operations
// match Redis, so distances agree in every printed digit.

import { arcSine, cosine, sine } from './trigonometry.js';

export interface GeoPoint {
  readonly longitude: number;
  readonly latitude: number;
}

const LONGITUDE_MAX = 180;
/** The latitude limit of Web Mercator. Geohash strings use 90 instead. */
const LATITUDE_MAX = 85.05112878;
const AXIS_BITS = 26;
const EARTH_RADIUS = 6_372_797.560856;
const RADIANS = Math.PI / 180;
/** Half the side of the map, in metres. */
const MERCATOR_MAX_METRES = 20_037_726.37;
const GEOHASH_ALPHABET = '0123456789bcdefghjkmnpqrstuvwxyz';

export function isOnMap({ longitude, latitude }: GeoPoint): boolean {
  return Math.abs(longitude) <= LONGITUDE_MAX && Math.abs(latitude) <= LATITUDE_MAX;
}

/** Spreads 16 bits over the even bit positions of a 32-bit word. */
function spreadBits(bits: number): number {
  let x = bits;
  x = (x | (x << 8)) & 0x00ff00ff;
  x = (x | (x << 4)) & 0x0f0f0f0f;
  x = (x | (x << 2)) & 0x33333333;
  return (x | (x << 1)) & 0x55555555;
}

/** The inverse of `spreadBits`. */
function gatherBits(bits: number): number {
  let x = bits & 0x55555555;
  x = (x | (x >> 1)) & 0x33333333;
  x = (x | (x >> 2)) & 0x0f0f0f0f;
  x = (x | (x >> 4)) & 0x00ff00ff;
  return (x | (x >> 8)) & 0x0000ffff;
}

/** Interleaves two 26-bit coordinates. At the edge of the map, a coordinate can be 2^26. */
function interleave(row: number, column: number): number {
  const high = spreadBits(row >> 13) + 2 * spreadBits(column >> 13);
  const low = spreadBits(row & 8191) + 2 * spreadBits(column & 8191);
  return high * 2 ** AXIS_BITS + low;
}

/** Divides [-max, max] into 2^bits intervals, and returns the index of the one with `value`. */
function cellIndex(value: number, max: number, bits: number): number {
  return Math.trunc(((value + max) / (max + max)) * 2 ** bits);
}

export function scoreOf({ longitude, latitude }: GeoPoint): number {
  return interleave(
    cellIndex(latitude, LATITUDE_MAX, AXIS_BITS),
    cellIndex(longitude, LONGITUDE_MAX, AXIS_BITS),
  );
}

function cellCentre(at: number, max: number): number {
  const size = 2 ** AXIS_BITS;
  const from = -max + (at / size) * (max + max);
  const to = -max + ((at + 1) / size) * (max + max);
  return Math.max(-max, Math.min(max, (from + to) / 2));
}

/** Decodes a score to the centre of its cell. Out-of-range scores convert as a C cast would. */
export function decodeScore(score: number): GeoPoint {
  const isPlain = score >= 0 && score < 2 ** 53;
  const bits = isPlain ? Math.trunc(score) : Number(BigInt.asUintN(53, castToUint64(score)));
  const high = isPlain ? Math.floor(bits / 2 ** 32) : Number(castToUint64(score) >> 32n);
  const row = gatherBits(high) * 65_536 + gatherBits(bits >>> 0);
  const column = gatherBits(high >>> 1) * 65_536 + gatherBits(bits >>> 1);
  return { longitude: cellCentre(column, LONGITUDE_MAX), latitude: cellCentre(row, LATITUDE_MAX) };
}

function castToUint64(score: number): bigint {
  if (score >= 2 ** 64) return 0n;
  return score > -(2 ** 63) ? BigInt.asUintN(64, BigInt(Math.trunc(score))) : 2n ** 63n;
}

/** Returns the standard 11-character geohash, whose last character is always 0. */
export function geohashText({ longitude, latitude }: GeoPoint): string {
  const row = cellIndex(latitude, 90, AXIS_BITS);
  const column = cellIndex(longitude, LONGITUDE_MAX, AXIS_BITS);
  let bits = BigInt(interleave(row % 2 ** AXIS_BITS, column % 2 ** AXIS_BITS)) >> 2n;
  let text = '0';
  for (let i = 0; i < 10; i++, bits >>= 5n) text = GEOHASH_ALPHABET[Number(bits & 31n)]! + text;
  return text;
}

function latitudeDistance(latitude: number, other: number): number {
  return EARTH_RADIUS * Math.abs(other * RADIANS - latitude * RADIANS);
}

/** Great-circle distance in metres. */
export function distance(a: GeoPoint, b: GeoPoint): number {
  const v = sine((b.longitude * RADIANS - a.longitude * RADIANS) / 2);
  if (v === 0) return latitudeDistance(a.latitude, b.latitude);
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

/** A generous bound for the difference between `estimateDistance` and `distance`. */
export const ESTIMATE_ERROR_METRES = 0.001;

/** Uses Math's functions, which are fast but may round differently on another machine. */
function estimateDistance(a: GeoPoint, b: GeoPoint): number {
  const u = Math.sin(((b.latitude - a.latitude) * RADIANS) / 2);
  const v = Math.sin(((b.longitude - a.longitude) * RADIANS) / 2);
  const haversine = u * u + Math.cos(a.latitude * RADIANS) * Math.cos(b.latitude * RADIANS) * v * v;
  // The arc sine magnifies rounding errors towards the antipode.
  return haversine > 0.5 ? distance(a, b) : 2 * EARTH_RADIUS * Math.asin(Math.sqrt(haversine));
}

/** Whether the exact distance exceeds `limit`. */
function isFarther(a: GeoPoint, b: GeoPoint, estimate: number, limit: number): boolean {
  return (Math.abs(estimate - limit) > ESTIMATE_ERROR_METRES ? estimate : distance(a, b)) > limit;
}

/** Estimates the distance to the centre. Null if the point is outside, which is decided exactly. */
export function estimateWithin({ centre, width, height }: Area, point: GeoPoint): number | null {
  const northward = latitudeDistance(point.latitude, centre.latitude);
  if (height === null) {
    // Only a point near the antipode can have the distance NaN, which counts as inside.
    if (
      northward > width + ESTIMATE_ERROR_METRES &&
      Math.abs(point.longitude - centre.longitude) < 90
    )
      return null;
    const estimate = estimateDistance(centre, point);
    return isFarther(centre, point, estimate, width) ? null : estimate;
  }
  if (northward > height / 2) return null;
  const beside = { longitude: centre.longitude, latitude: point.latitude };
  if (isFarther(point, beside, estimateDistance(point, beside), width / 2)) return null;
  return estimateDistance(centre, point);
}

/** A cell of the grid with 2^step rows and columns. */
interface Cell {
  readonly step: number;
  readonly row: number;
  readonly column: number;
}

/** The half-open range of the scores in a cell. */
export type ScoreRange = readonly [from: number, to: number];

function cellScoreRange({ step, row, column }: Cell): ScoreRange {
  const unit = 2 ** (AXIS_BITS - step);
  const from = interleave(row * unit, column * unit);
  return [from, from + unit * unit];
}

/** Picks the grid precision whose cells are about as large as `radius`, in metres. */
function precisionForRadius(radius: number, latitude: number): number {
  if (radius === 0) return AXIS_BITS;
  let step = -1;
  for (let metres = radius; metres < MERCATOR_MAX_METRES; metres *= 2) step++;
  if (Math.abs(latitude) > 66) step--;
  if (Math.abs(latitude) > 80) step--;
  return Math.max(1, Math.min(AXIS_BITS, step));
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

function cellEdges(at: number, max: number, step: number): readonly [from: number, to: number] {
  const size = 2 ** step;
  return [-max + (at / size) * 2 * max, -max + ((at + 1) / size) * 2 * max];
}

/** Offsets of a cell and its eight neighbours, in the order that Redis searches them. */
const NEIGHBOUR_OFFSETS = [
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

/** Returns the score ranges of the centre cell and of the neighbours that overlap the area. */
export function rangesFor(area: Area): ScoreRange[] {
  const { centre, width, height } = area;
  const radius = height === null ? width : Math.sqrt((width / 2) ** 2 + (height / 2) ** 2);
  const bounds = boundsOf(area);
  let step = precisionForRadius(radius, centre.latitude);
  if (step > 1 && !coversBounds(centre, bounds, step)) step--;
  const home = cellAt(centre, step);
  const [south, north] = cellEdges(home.row, LATITUDE_MAX, step);
  const [west, east] = cellEdges(home.column, LONGITUDE_MAX, step);
  const ranges: ScoreRange[] = [];
  for (const [up, right] of NEIGHBOUR_OFFSETS) {
    const isOutside =
      step >= 2 &&
      ((up < 0 && south < bounds.south) ||
        (up > 0 && north > bounds.north) ||
        (right < 0 && west < bounds.west) ||
        (right > 0 && east > bounds.east));
    if (isOutside) continue;
    const range = cellScoreRange(neighbour(home, up, right));
    // In a very large area, two neighbours can be the same cell.
    if (ranges.length < 2 || ranges.at(-1)![0] !== range[0]) ranges.push(range);
  }
  return ranges;
}

function cellAt({ longitude, latitude }: GeoPoint, step: number): Cell {
  const last = 2 ** step - 1;
  const row = Math.min(last, cellIndex(latitude, LATITUDE_MAX, step));
  return { step, row, column: Math.min(last, cellIndex(longitude, LONGITUDE_MAX, step)) };
}

/** Wraps around at the edges of the map. */
function neighbour({ step, row, column }: Cell, up: number, right: number): Cell {
  const size = 2 ** step;
  return { step, row: (row + up + size) % size, column: (column + right + size) % size };
}

/** Whether the point's cell and its neighbours cover the bounding box. */
function coversBounds(
  point: GeoPoint,
  { west, east, south, north }: Bounds,
  step: number,
): boolean {
  const home = cellAt(point, step);
  const above = neighbour(home, 1, 0);
  const below = neighbour(home, -1, 0);
  const right = neighbour(home, 0, 1);
  const left = neighbour(home, 0, -1);
  return (
    cellEdges(above.row, LATITUDE_MAX, step)[1] >= north &&
    cellEdges(below.row, LATITUDE_MAX, step)[0] <= south &&
    cellEdges(right.column, LONGITUDE_MAX, step)[1] >= east &&
    cellEdges(left.column, LONGITUDE_MAX, step)[0] <= west
  );
}
