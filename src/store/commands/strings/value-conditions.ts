// Compare-and-set and compare-and-delete: the conditions that SET and DELEX put on a string.

import { RawString } from '../../keyspace/raw-string.js';
import type { StringValue } from '../../keyspace/value.js';
import { countBytes } from '../../keyspace/work.js';
import { ErrorReply } from '../../resp/reply.js';
import { lengthOf, textOf } from '../typed-lookup.js';
import { xxh3 } from './xxh3.js';

export const VALUE_CONDITIONS = ['ifeq', 'ifne', 'ifdeq', 'ifdne'] as const;
export type ValueCondition = (typeof VALUE_CONDITIONS)[number];

const DIGEST_LENGTH = 16;
const BAD_DIGEST = new ErrorReply(`ERR must be exactly ${DIGEST_LENGTH} hexadecimal characters`);
/** The cost of hashing a byte, relative to reading it. */
const HASH_COST = 3;

export function isValueCondition(word: string): word is ValueCondition {
  return (VALUE_CONDITIONS as readonly string[]).includes(word);
}

export function stringDigest(value: StringValue): string {
  countBytes(HASH_COST * lengthOf(value));
  if (value instanceof RawString) return xxh3(value.view());
  return xxh3(Buffer.from(textOf(value), 'latin1'));
}

/** `value` is undefined for a missing key, which differs from every string and every digest. */
export function conditionHolds(
  condition: ValueCondition,
  operand: string,
  value: StringValue | undefined,
): boolean {
  const wantsEqual = condition === 'ifeq' || condition === 'ifdeq';
  if (value === undefined) return !wantsEqual;
  if (condition === 'ifeq' || condition === 'ifne')
    return (lengthOf(value) === operand.length && textOf(value) === operand) === wantsEqual;
  if (operand.length !== DIGEST_LENGTH) throw BAD_DIGEST;
  return (stringDigest(value) === operand.toLowerCase()) === wantsEqual;
}
