// How version 0.6.0 limits the memory that a request reads. It counts the sources of a command
// unless they are packed, and releases nothing until the transaction ends.

import { COMPACT_SIZES_LEVEL, WORKING_MEMORY_LEVEL } from '../../../base/feature-levels.js';
import type { LegacyAccounting } from '../../commands/spec.js';
import { legacySurplus } from './collection-sizes.js';

const LEVEL_6_ACCOUNTING: LegacyAccounting = {
  admitBytes(context, bytes) {
    context.memory.countLegacyRead(bytes, context.inScript);
  },

  admitElements(context, value, count = Number.POSITIVE_INFINITY) {
    if (value === undefined || count <= 1) return;
    const size = value.rows?.size ?? 0;
    if (size === 0) return;
    const bytes = (value.bytes + legacySurplus(value)) * Math.min(1, count / size);
    this.admitBytes(context, Math.floor(bytes));
  },
};

/** Null at the earlier levels, which limit no read, and at those that count working memory. */
export function legacyAccountingAt(level: number): LegacyAccounting | null {
  return level >= COMPACT_SIZES_LEVEL && level < WORKING_MEMORY_LEVEL ? LEVEL_6_ACCOUNTING : null;
}
