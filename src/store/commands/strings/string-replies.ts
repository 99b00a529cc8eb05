// String values as replies. Each function throws if the value does not fit into the reply.

import type { RowCell } from '../../keyspace/cell.js';
import { ExternalString } from '../../keyspace/external-string.js';
import { RawString } from '../../keyspace/raw-string.js';
import type { StringValue } from '../../keyspace/value.js';
import { EncodedList, LONG_REPLY_BYTES, type Reply } from '../../resp/reply.js';
import type { CommandContext } from '../spec.js';
import { lengthOf, textOf } from '../typed-lookup.js';
import { admitItem, type ReplyForm } from '../working-memory.js';

/** From this length on, a reply copies a RawString once. As text it would be copied twice. */
const COPIED_BYTES_MIN = 16 * 2 ** 20;

/** Values on disk have a limit of their own (`chargeForRead`). */
export function admitString(context: CommandContext, value: StringValue, form?: ReplyForm): void {
  if (!(value instanceof ExternalString)) admitItem(context, lengthOf(value), form);
}

export function stringReply(context: CommandContext, value: StringValue | undefined): Reply {
  if (value === undefined) return null;
  if (value instanceof RawString) return rawRangeReply(context, value, 0, value.length);
  admitString(context, value);
  return textOf(value);
}

export function rawRangeReply(
  context: CommandContext,
  value: RawString,
  start: number,
  end: number,
): Reply {
  admitItem(context, end - start);
  if (end - start < COPIED_BYTES_MIN || context.inScript) return value.slice(start, end);
  const reply = new EncodedList('bulk');
  reply.addCell({ bytes: value.view(), start, end });
  return reply;
}

/**
 * A long string reply is sent without a copy. A slice would then keep its whole value in memory,
 * uncounted, for as long as the client does not read. An EncodedList is copied.
 */
export function sliceReply(context: CommandContext, slice: string): Reply {
  if (slice.length < LONG_REPLY_BYTES || context.inScript) return slice;
  const reply = new EncodedList('bulk');
  reply.addCell(slice);
  return reply;
}

/** For an EncodedList. */
export function stringCell(context: CommandContext, value: StringValue): RowCell {
  admitString(context, value, 'copied');
  return value instanceof RawString
    ? { bytes: value.view(), start: 0, end: value.length }
    : textOf(value);
}
