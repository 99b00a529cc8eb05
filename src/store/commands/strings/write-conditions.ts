// Tells when the conditional string commands would change nothing; see ../no-op-writes.ts.

import { VALUE_CONDITIONS_LEVEL } from '../../../base/feature-levels.js';
import type { Database } from '../../keyspace/database.js';
import { ExternalString } from '../../keyspace/external-string.js';
import { isString } from '../../keyspace/value.js';
import { isMissing } from '../no-op-writes.js';
import type { WriteCondition } from '../spec.js';
import { MSETEX_OPTIONS, parseOptions, setOptions } from './set-options.js';
import { conditionHolds, isValueCondition } from './value-conditions.js';

/** `condition` is a lowercase option of SET. Any other word never fails. */
function failsOn(db: Database, key: string, now: number, condition: string, operand = ''): boolean {
  if (condition === 'nx') return db.has(key, now);
  if (condition === 'xx') return isMissing(db, key);
  if (!isValueCondition(condition)) return false;
  if (isMissing(db, key)) return !conditionHolds(condition, operand, undefined);
  const value = db.peek(key, now);
  // A mail body would have to be read from disk.
  if (value === undefined || !isString(value) || value instanceof ExternalString) return false;
  return !conditionHolds(condition, operand, value);
}

export const SET_CONDITION: WriteCondition = {
  option: { from: 3, pattern: /^(?:nx|xx|if)/i },
  fails(args, db, now) {
    const { condition, expected } = parseOptions(setOptions(VALUE_CONDITIONS_LEVEL), args, 3);
    return failsOn(db, args[1]!, now, condition, expected);
  },
};

/** For SETNX and MSETNX. */
export const NEW_KEYS_CONDITION: WriteCondition = {
  fails: (args, db, now) => args.some((key, at) => at % 2 === 1 && db.has(key, now)),
};

export const MSETEX_CONDITION: WriteCondition = {
  fails(args, db, now) {
    const end = 2 + 2 * Number(args[1]);
    if (!Number.isInteger(end) || end < 4 || end >= args.length) return false;
    const { condition } = parseOptions(MSETEX_OPTIONS, args, end);
    return args.slice(2, end).some((key, at) => at % 2 === 0 && failsOn(db, key, now, condition));
  },
};

export const DELIFEQ_CONDITION: WriteCondition = {
  fails: (args, db, now) => failsOn(db, args[1]!, now, 'ifeq', args[2]),
};

export const DELEX_CONDITION: WriteCondition = {
  fails(args, db, now) {
    const condition = args[2]?.toLowerCase() ?? '';
    if (args.length !== 4 || !isValueCondition(condition)) return false;
    return isMissing(db, args[1]!) || failsOn(db, args[1]!, now, condition, args[3]);
  },
};
