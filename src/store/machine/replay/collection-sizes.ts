// Below COMPACT_SIZES_LEVEL, a collection that is not packed counts as the JavaScript objects that
// it was up to version 0.5.0. These sizes decide which logged writes were refused for memory.

import { type Overhead, ROW_OVERHEADS, rowBytes } from '../../keyspace/memory.js';
import type { PackableValue } from '../../keyspace/value.js';

const OBJECT_OVERHEADS = {
  hash: { base: 264, perRow: 88 },
  set: { base: 168, perRow: 64 },
  zset: { base: 528, perRow: 84 },
  list: { base: 296, perRow: 24 },
} as const satisfies Record<PackableValue['type'], Overhead>;

/** How far the estimate of 0.5.0 exceeds today's. Never negative. */
export function legacySurplus(value: PackableValue): number {
  const { rows, type } = value;
  if (rows === null) return 0;
  const { base, perRow } = OBJECT_OVERHEADS[type];
  const objectBytes = base + rows.size * perRow + rows.textBytes + rows.padding;
  const expiryColumnBytes = value.type === 'hash' ? value.expiryColumnBytes : 0;
  return objectBytes - rowBytes(ROW_OVERHEADS[type], rows) - expiryColumnBytes;
}
