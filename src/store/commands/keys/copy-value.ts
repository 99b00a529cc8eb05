// Copies a value for COPY: the same elements, order and encoding.

import { BASE_LEVEL, BULK_WORK_LEVEL } from '../../../base/feature-levels.js';
import { RawString } from '../../keyspace/raw-string.js';
import { StreamValue } from '../../keyspace/stream.js';
import type { StringValue, Value } from '../../keyspace/value.js';
import { countBytes, countCopy } from '../../keyspace/work.js';
import { lengthOf } from '../typed-lookup.js';

/** `level`: the feature level, by which the work of a copy is counted. */
export function copyOf(value: Value, level = BASE_LEVEL): Value {
  if (typeof value !== 'object' || value instanceof RawString) return copyOfString(value);
  // The entries are copied as bytes, and the pending ones one by one.
  if (value instanceof StreamValue && level >= BULK_WORK_LEVEL) countBytes(value.bytes);
  return value.copy();
}

function copyOfString(value: StringValue): StringValue {
  countCopy(2 * lengthOf(value));
  return value instanceof RawString ? new RawString(value.toString()) : value;
}
