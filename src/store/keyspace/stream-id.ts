// Ids of stream entries: milliseconds and a sequence number, both unsigned 64-bit integers. A part
// is a number if it is a safe integer, otherwise a bigint. So `===` and `<` compare parts exactly.

import { toNumberIfSafe } from '../../base/text/numbers.js';

export type Uint64 = number | bigint;

export interface StreamId {
  readonly ms: Uint64;
  readonly seq: Uint64;
}

export const UINT64_MAX = 2n ** 64n - 1n;
export const ID_MIN: StreamId = { ms: 0, seq: 0 };
export const ID_MAX: StreamId = { ms: UINT64_MAX, seq: UINT64_MAX };

export function isBefore(a: StreamId, b: StreamId): boolean {
  return a.ms === b.ms ? a.seq < b.seq : a.ms < b.ms;
}

export function isSameId(a: StreamId, b: StreamId): boolean {
  return a.ms === b.ms && a.seq === b.seq;
}

export function formatId({ ms, seq }: StreamId): string {
  return `${ms}-${seq}`;
}

/** Returns the next id, or null for the highest possible id. */
export function idAfter({ ms, seq }: StreamId): StreamId | null {
  if (seq !== UINT64_MAX) return { ms, seq: addUint64(seq, 1) };
  return ms === UINT64_MAX ? null : { ms: addUint64(ms, 1), seq: 0 };
}

/** Returns the previous id, or null for 0-0. */
export function idBefore({ ms, seq }: StreamId): StreamId | null {
  if (seq !== 0) return { ms, seq: addUint64(seq, -1) };
  return ms === 0 ? null : { ms: addUint64(ms, -1), seq: UINT64_MAX };
}

/** The sum modulo 2^64. */
export function addUint64(value: Uint64, difference: number | bigint): Uint64 {
  if (typeof value === 'number' && typeof difference === 'number') {
    const sum = value + difference;
    if (sum >= 0 && sum <= Number.MAX_SAFE_INTEGER) return sum;
  }
  return toNumberIfSafe(BigInt.asUintN(64, BigInt(value) + BigInt(difference)));
}

/** Returns `to - from` as a signed 64-bit integer. */
export function differenceTo(to: Uint64, from: Uint64): number | bigint {
  if (typeof to === 'number' && typeof from === 'number') return to - from;
  return toNumberIfSafe(BigInt.asIntN(64, BigInt(to) - BigInt(from)));
}

/** Combines two 32-bit halves into a 64-bit integer. */
export function joinHalves(high: number, low: number): Uint64 {
  return high < 2 ** 21 ? high * 2 ** 32 + low : (BigInt(high) << 32n) | BigInt(low);
}

export function upperHalf(value: Uint64): number {
  return typeof value === 'number' ? Math.floor(value / 2 ** 32) : Number(value >> 32n);
}

export function lowerHalf(value: Uint64): number {
  return typeof value === 'number' ? value >>> 0 : Number(value & 0xffff_ffffn);
}
