// The hash slot in which Redis Cluster keeps a key: CRC-16 (XMODEM) of the key or of its hash tag.

export const SLOTS = 16_384;

/** The checksum of each byte. */
const CRC = Uint16Array.from({ length: 256 }, (_, byte) => {
  let crc = byte << 8;
  for (let bit = 0; bit < 8; bit++) crc = (crc & 0x8000) === 0 ? crc << 1 : (crc << 1) ^ 0x1021;
  return crc;
});

export function keySlot(key: string): number {
  const open = key.indexOf('{');
  const close = open < 0 ? -1 : key.indexOf('}', open + 1);
  // Of the first pair of braces, unless it is empty.
  return (close > open + 1 ? crc16(key, open + 1, close) : crc16(key, 0, key.length)) % SLOTS;
}

function crc16(text: string, start: number, end: number): number {
  let crc = 0;
  for (let i = start; i < end; i++) {
    crc = ((crc << 8) & 0xffff) ^ CRC[((crc >>> 8) ^ text.charCodeAt(i)) & 0xff]!;
  }
  return crc;
}

const RANGE = /^(\d{1,5})(?:-(\d{1,5}))?$/;

/** Reads `0-100,200`: each slot once, in order. Null if it is no such list. */
export function parseSlots(text: string): readonly number[] | null {
  const slots = new Set<number>();
  for (const part of text.split(',')) {
    const [, first, last = first] = RANGE.exec(part) ?? [];
    const [from, to] = [Number(first), Number(last)];
    if (!(from <= to && to < SLOTS)) return null;
    for (let slot = from; slot <= to; slot++) slots.add(slot);
  }
  return [...slots].sort((a, b) => a - b);
}

/** `[from, to]` of slots that follow each other. `slots`: in order. */
export function rangesOf(slots: Iterable<number>): readonly (readonly [number, number])[] {
  const ranges: [number, number][] = [];
  for (const slot of slots) {
    const last = ranges.at(-1);
    if (last !== undefined && last[1] === slot - 1) last[1] = slot;
    else ranges.push([slot, slot]);
  }
  return ranges;
}

/** The text that parseSlots reads back. */
export function formatSlots(slots: Iterable<number>): string {
  return rangesOf([...slots].sort((a, b) => a - b))
    .map(([from, to]) => (from === to ? String(from) : `${from}-${to}`))
    .join(',');
}
