// Copies a value for COPY: the same elements, order and encoding.

import { BASE_LEVEL, BULK_WORK_LEVEL } from '../../../base/feature-levels.js';
import { RawString } from '../../keyspace/raw-string.js';
import { StreamValue } from '../../keyspace/stream.js';
import type { StringValue, Value } from '../../keyspace/value.js';
import { countBytes, countCopy } from '../../keyspace/work.js';
import { lengthOf } from '../typed-lookup.js';

/** The feature level determines how much work the copy is charged. */
export function copyOf(value: Value, level = BASE_LEVEL): Value {
  if (typeof value !== 'object' || value instanceof RawString) return copyOfString(value);
  // Copying a stream takes time in proportion to its size.
  if (value instanceof StreamValue && level >= BULK_WORK_LEVEL) countBytes(value.bytes);
  return value.copy();
}

function copyOfString(value: StringValue): StringValue {
  countCopy(2 * lengthOf(value));
  return value instanceof RawString ? new RawString(value.toString()) : value;
}
