// Amounts of memory as redis.conf writes them: k, m and g are powers of 1000, kb, mb and gb powers
// of 1024.

const BYTES_PER_UNIT: Readonly<Record<string, number>> = {
  '': 1,
  b: 1,
  k: 1000,
  kb: 1024,
  m: 1000 ** 2,
  mb: 1024 ** 2,
  g: 1000 ** 3,
  gb: 1024 ** 3,
};

/** Parses a size into bytes, capped at 2^53 - 1. Null if invalid. Units are case-insensitive. */
export function parseSize(text: string): number | null {
  const match = /^([0-9]+)([a-z]*)$/i.exec(text);
  const factor = BYTES_PER_UNIT[match?.[2]?.toLowerCase() ?? 'none'];
  if (match === null || factor === undefined) return null;
  return Math.min(Number(match[1]) * factor, Number.MAX_SAFE_INTEGER);
}
