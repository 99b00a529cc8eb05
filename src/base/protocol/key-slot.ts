// The hash slot in which Redis Cluster keeps a key: CRC-16 (XMODEM) of the key or of its hash tag.

import { rangesEqual } from '../text/latin1.js';

export const SLOTS = 16_384;

const OPEN_BRACE = 0x7b;
const CLOSE_BRACE = 0x7d;

export function keySlot(key: string): number {
  const slot = key.includes('{') ? slotOfKeyRange(key, key) : -1;
  if (slot >= 0) return slot;
  let crc = 0;
  for (let i = 0; i < key.length; i++) crc = updateCrc(crc, key.charCodeAt(i));
  return crc % SLOTS;
}

/**
 * If two keys share a prefix that includes a whole hash tag, every key sorted between them is in
 * the same slot. Returns that slot, or -1.
 */
function slotOfKeyRange(first: string, last: string): number {
  const end = Math.min(first.length, last.length);
  let open = -1;
  let crc = 0;
  for (let i = 0; i < end; i++) {
    const byte = first.charCodeAt(i);
    if (byte !== last.charCodeAt(i)) break;
    if (open < 0) open = byte === OPEN_BRACE ? i : -1;
    else if (byte === CLOSE_BRACE) return i > open + 1 ? crc % SLOTS : -1;
    else crc = updateCrc(crc, byte);
  }
  return -1;
}

/** The lexicographic range that covers a command's keys. */
export class KeySpan {
  #minKey = '~';
  #maxKey = '';

  /** Covers the keys at `positions`. Returns the slot that the whole range shares, or -1. */
  setTo(args: readonly string[], positions: readonly number[]): number {
    let first = args[positions[0]!]!;
    let last = first;
    for (let i = 1; i < positions.length; i++) {
      const key = args[positions[i]!]!;
      if (key < first) first = key;
      else if (key > last) last = key;
    }
    this.#minKey = first;
    this.#maxKey = last;
    return slotOfKeyRange(first, last);
  }

  clear(): void {
    this.#minKey = '~';
    this.#maxKey = '';
  }

  has(key: string): boolean {
    return key >= this.#minKey && key <= this.#maxKey;
  }
}

/** Computes slots directly on request bytes. Caches the last hash tag, which keys often share. */
export class SlotsInBytes {
  readonly #bytes: Buffer;
  /** The previous key's offset, length through its hash tag (0 if untagged), and slot. */
  #cachedKeyStart = 0;
  #cachedPrefixLength = 0;
  #cachedSlot = 0;

  constructor(bytes: Buffer) {
    this.#bytes = bytes;
  }

  slotOf(start: number, end: number): number {
    const bytes = this.#bytes;
    const length = this.#cachedPrefixLength;
    const mayBeAlike = length > 0 && length <= end - start;
    if (mayBeAlike && rangesEqual(bytes, this.#cachedKeyStart, start, length))
      return this.#cachedSlot;
    let open = start;
    while (open < end && bytes[open] !== OPEN_BRACE) open++;
    let close = open + 1;
    while (close < end && bytes[close] !== CLOSE_BRACE) close++;
    const hasTag = close < end && close > open + 1;
    const to = hasTag ? close : end;
    let crc = 0;
    for (let i = hasTag ? open + 1 : start; i < to; i++) crc = updateCrc(crc, bytes[i]!);
    this.#cachedKeyStart = start;
    this.#cachedPrefixLength = hasTag ? close + 1 - start : 0;
    this.#cachedSlot = crc % SLOTS;
    return this.#cachedSlot;
  }
}

/** One CRC step with polynomial 0x1021. A lookup table would cause CPU cache misses. */
function updateCrc(crc: number, byte: number): number {
  let x = ((crc >>> 8) ^ byte) & 0xff;
  x ^= x >>> 4;
  return ((crc << 8) ^ (x << 12) ^ (x << 5) ^ x) & 0xffff;
}

const SLOT_RANGE = /^(\d{1,5})(?:-(\d{1,5}))?$/;

/** Parses a list such as `0-100,200` into sorted, unique slots. Returns null if invalid. */
export function parseSlots(text: string): readonly number[] | null {
  const slots = new Set<number>();
  for (const part of text.split(',')) {
    const [, first, last = first] = SLOT_RANGE.exec(part) ?? [];
    const from = Number(first);
    const to = Number(last);
    if (!(from <= to && to < SLOTS)) return null;
    for (let slot = from; slot <= to; slot++) slots.add(slot);
  }
  return [...slots].sort((a, b) => a - b);
}

/** Groups sorted slots into inclusive `[from, to]` ranges. */
export function toSlotRanges(slots: Iterable<number>): readonly (readonly [number, number])[] {
  const ranges: [number, number][] = [];
  for (const slot of slots) {
    const last = ranges.at(-1);
    if (last !== undefined && last[1] === slot - 1) last[1] = slot;
    else ranges.push([slot, slot]);
  }
  return ranges;
}

/** The inverse of parseSlots. */
export function formatSlots(slots: Iterable<number>): string {
  return toSlotRanges([...slots].sort((a, b) => a - b))
    .map(([from, to]) => (from === to ? String(from) : `${from}-${to}`))
    .join(',');
}
