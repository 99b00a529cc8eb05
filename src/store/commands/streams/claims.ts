// XPENDING, XCLAIM and XAUTOCLAIM: inspecting pending entries and reassigning them.

import type { Consumer, ConsumerGroup } from '../../keyspace/consumer-group.js';
import type { StreamValue } from '../../keyspace/stream.js';
import { formatId, ID_MIN, isBefore, type StreamId } from '../../keyspace/stream-id.js';
import { countEdits, countLookups, countReads } from '../../keyspace/work.js';
import { ErrorReply, NULL_ARRAY, type Reply } from '../../resp/reply.js';
import { newRows } from '../../resp/rows-reply.js';
import { argument, counter, int64, integer } from '../arguments.js';
import { atLeastOne } from '../collection-arguments.js';
import { printable, SYNTAX } from '../errors.js';
import { key } from '../key-specifications.js';
import { type Args, type Command, type CommandContext, rowsOf } from '../spec.js';
import { editStream, readStream } from '../typed-lookup.js';
import { claimedIds, intervalEnd, intervalStart, streamId } from './arguments.js';
import { ensureConsumer } from './consumer-groups.js';
import { xautoclaimEffects, xclaimEffects } from './effects.js';
import { admitPendingRow, BatchRoom, pushEntry, stringRowBytes } from './entry-rows.js';
import { admitConsumer, pendingRoom, TOO_MANY_PENDING } from './group-limits.js';

const BAD_COUNT = new ErrorReply('ERR COUNT must be > 0');

/** XAUTOCLAIM scans at most COUNT times this many entries. */
const SCAN_FACTOR = 10;
const DEFAULT_COUNT = 100;
const COUNT_MAX = 2n ** 59n - 1n;

function noGroupError(args: Args): ErrorReply {
  const key = printable(args[1]!);
  const group = printable(args[2]!);
  return new ErrorReply(`NOGROUP No such key '${key}' or consumer group '${group}'`);
}

interface PendingRange {
  readonly start: StreamId;
  readonly end: StreamId;
  readonly count: number;
  /** Minimum idle time in ms. */
  readonly idle: number;
  readonly consumer: string | undefined;
}

/** `[IDLE ms] start end count [consumer]` */
function parsePendingRange(args: Args): PendingRange {
  if (args.length < 6 || args.length > 9) throw SYNTAX;
  const hasIdle = args[3]!.toLowerCase() === 'idle';
  const idle = hasIdle ? integer(args[4]!) : 0;
  if (hasIdle && args.length < 8) throw SYNTAX;
  const at = hasIdle ? 5 : 3;
  const count = integer(args[at + 2]!);
  const start = intervalStart(args[at]!);
  return { start, end: intervalEnd(args[at + 1]!), count, idle, consumer: args[at + 3] };
}

function xpending(context: CommandContext, args: Args): Reply {
  const range = args.length === 3 ? null : parsePendingRange(args);
  const group = readStream(context, args[1]!)?.group(args[2]!);
  if (group === undefined) return noGroupError(args);
  return range === null ? pendingSummary(group) : listPending(group, range, context);
}

function pendingSummary({ pending, consumers }: ConsumerGroup): Reply {
  if (pending.size === 0) return [0, null, null, NULL_ARRAY];
  const owners = consumers.filter((consumer) => consumer.pending.size > 0);
  countReads(consumers.length);
  return [
    pending.size,
    formatId(pending.idAt(0)),
    formatId(pending.lastId),
    owners.map((consumer) => [consumer.name, String(consumer.pending.size)]),
  ];
}

function listPending(group: ConsumerGroup, range: PendingRange, context: CommandContext): Reply {
  const { clock, inScript } = context;
  const owner = range.consumer === undefined ? null : group.consumer(range.consumer);
  if (owner === undefined) return [];
  const ids = owner?.pending ?? group.pending;
  const found = newRows(inScript);
  let read = 0;
  for (
    let at = ids.seek(range.start);
    at < ids.end && found.length < range.count;
    at = ids.next(at)
  ) {
    const id = ids.idAt(at);
    if (isBefore(range.end, id)) break;
    read++;
    const position = owner === null ? at : group.pending.find(id);
    const idle = clock - group.deliveredAt(position);
    if (range.idle !== 0 && idle < range.idle) continue;
    const { name } = group.ownerAt(position);
    admitPendingRow(context, name);
    found.push([formatId(id), name, Math.max(0, idle), group.deliveriesAt(position)]);
  }
  countLookups(read);
  return found;
}

interface ClaimOptions {
  /** The delivery time to record. */
  deliveredAt: number;
  /** The new number of deliveries; null to add one. */
  deliveries: number | null;
  /** JUSTID: return only ids, and do not increment the delivery count. */
  justId: boolean;
}

/** Assigns a pending entry to a consumer. */
function claim(
  group: ConsumerGroup,
  position: number,
  consumer: Consumer,
  id: StreamId,
  { deliveredAt, deliveries, justId }: ClaimOptions,
): void {
  group.reassign(position, id, consumer);
  const more = justId ? 0 : 1;
  group.setDelivery(position, deliveredAt, deliveries ?? group.deliveriesAt(position) + more);
  consumer.activeAt = consumer.seenAt;
}

interface XclaimOptions extends ClaimOptions {
  readonly ids: readonly StreamId[];
  /** Also claims entries that are not pending. */
  force: boolean;
  /** LASTID: advances the group's last-delivered id to at least this value. */
  lastId: StreamId;
}

/** The ids from args[5] on, and the options that follow them. */
function xclaimOptions(args: Args, now: number): XclaimOptions {
  const ids = claimedIds(args);
  const options: XclaimOptions = {
    ids,
    deliveredAt: now,
    deliveries: null,
    force: false,
    justId: false,
    lastId: ID_MIN,
  };
  for (let at = 5 + ids.length; at < args.length; at++) {
    const word = args[at]!.toLowerCase();
    if (word === 'force') options.force = true;
    else if (word === 'justid') options.justId = true;
    else readXclaimOption(options, args, at++, now);
  }
  return options;
}

/** Reads an option that has an argument. */
function readXclaimOption(options: XclaimOptions, args: Args, at: number, now: number): void {
  const name = args[at]!.toUpperCase();
  const text = args[at + 1];
  const error = new ErrorReply(`ERR Invalid ${name} option argument for XCLAIM`);
  if (name === 'LASTID' && text !== undefined) {
    options.lastId = streamId(text);
  } else if (name === 'RETRYCOUNT' && text !== undefined) {
    const count = counter(text, error);
    options.deliveries = count < 0 ? null : count;
  } else if ((name === 'IDLE' || name === 'TIME') && text !== undefined) {
    const value = integer(text, error);
    const time = name === 'IDLE' ? now - value : value;
    // `now` is 0 while an AOF is imported, so times in the future are kept then.
    options.deliveredAt = time < 0 || (time > now && now > 0) ? now : time;
  } else {
    throw new ErrorReply(`ERR Unrecognized XCLAIM option '${printable(args[at]!)}'`);
  }
}

/** Throws if the entries that FORCE would make pending do not fit. */
function admitForced(
  context: CommandContext,
  stream: StreamValue,
  group: ConsumerGroup,
  ids: readonly StreamId[],
): void {
  const room = pendingRoom(context, group);
  if (ids.length <= room) return;
  const added = ids.filter((id) => group.pending.find(id) < 0 && stream.locate(id) !== undefined);
  if (added.length > room) throw TOO_MANY_PENDING;
}

function xclaim(context: CommandContext, args: Args): Reply {
  const { now } = context;
  const stream = editStream(context, args[1]!);
  const group = stream?.group(args[2]!);
  if (stream === undefined || group === undefined) return noGroupError(args);
  const idle = Math.max(0, integer(args[4]!, badIdleTime('XCLAIM')));
  const options = xclaimOptions(args, now);
  admitConsumer(context, group, args[3]!);
  if (options.force) admitForced(context, stream, group, options.ids);
  if (isBefore(group.lastId, options.lastId)) group.lastId = options.lastId;
  const consumer = ensureConsumer(context, args[1]!, group, args[3]!);
  const claimed = newRows(context.inScript);
  const room = new BatchRoom(context);
  for (const id of options.ids) {
    if (room.isFull) break;
    const location = stream.locate(id);
    let position = group.pending.find(id);
    if (location === undefined) {
      group.release(id);
      continue;
    }
    if (position < 0) {
      if (!options.force) continue;
      position = group.assign(id, consumer);
      group.setDelivery(position, now, 1);
    } else if (idle !== 0 && now - group.deliveredAt(position) < idle) {
      continue;
    }
    claim(group, position, consumer, id, options);
    if (options.justId) claimed.push(formatId(id));
    else room.take(pushEntry(claimed, id, location));
  }
  countEdits(options.ids.length);
  context.db.amend(args[1]!, stream);
  return claimed;
}

function badIdleTime(command: string): ErrorReply {
  return new ErrorReply(`ERR Invalid min-idle-time argument for ${command}`);
}

function xautoclaim(context: CommandContext, args: Args): Reply {
  const { now } = context;
  const idle = Math.max(0, integer(args[4]!, badIdleTime('XAUTOCLAIM')));
  const start = intervalStart(args[5]!);
  const { count, justId } = xautoclaimOptions(args);
  const stream = editStream(context, args[1]!);
  const group = stream?.group(args[2]!);
  if (stream === undefined || group === undefined) return noGroupError(args);
  admitConsumer(context, group, args[3]!);
  const consumer = ensureConsumer(context, args[1]!, group, args[3]!);
  const claimed = newRows(context.inScript);
  const deleted: string[] = [];
  const room = new BatchRoom(context);
  const locate = stream.locateInOrder();
  const { pending } = group;
  let at = pending.seek(start);
  let attempts = 0;
  for (; at < pending.end && attempts < count * SCAN_FACTOR; attempts++) {
    if (claimed.length + deleted.length >= count || room.isFull) break;
    const id = pending.idAt(at);
    const location = locate(id);
    if (location === undefined) {
      group.release(id);
      deleted.push(formatId(id));
      room.take(stringRowBytes());
      at = pending.seek(id);
      continue;
    }
    if (idle === 0 || now - group.deliveredAt(at) >= idle) {
      claim(group, at, consumer, id, { deliveredAt: now, deliveries: null, justId });
      if (justId) claimed.push(formatId(id));
      room.take(justId ? stringRowBytes() : pushEntry(claimed, id, location));
    }
    at = pending.next(at);
  }
  countEdits(attempts);
  const next = at < pending.end ? pending.idAt(at) : ID_MIN;
  context.db.amend(args[1]!, stream);
  return [formatId(next), claimed, deleted];
}

function autoclaimCount(text: string): number {
  if (int64(text, BAD_COUNT) > COUNT_MAX) throw BAD_COUNT;
  return atLeastOne(text, BAD_COUNT);
}

function xautoclaimOptions(args: Args): { count: number; justId: boolean } {
  let count = DEFAULT_COUNT;
  let justId = false;
  for (let i = 6; i < args.length; i++) {
    const word = args[i]!.toLowerCase();
    if (word === 'count') count = autoclaimCount(argument(args, ++i));
    else if (word === 'justid') justId = true;
    else throw SYNTAX;
  }
  return { count, justId };
}

const row = rowsOf('stream');

export const streamClaimCommands: readonly Command[] = [
  row('xpending', -3, ['readonly'], xpending, {
    keys: [key(1, 'RO access')],
    tips: ['nondeterministic_output'],
    docs: ['5.0.0', 'O(N) for N entries', 'Returns what is pending in a consumer group.'],
  }),
  row('xclaim', -6, ['write', 'fast'], xclaim, {
    allowedOnFeed: true,
    keys: [key(1, 'RW update')],
    tips: ['nondeterministic_output'],
    effects: xclaimEffects,
    docs: ['5.0.0', 'O(log N) for N pending entries', 'Gives pending entries to a consumer.'],
  }),
  row('xautoclaim', -6, ['write', 'fast'], xautoclaim, {
    allowedOnFeed: true,
    keys: [key(1, 'RW delete')],
    tips: ['nondeterministic_output'],
    effects: xautoclaimEffects,
    docs: ['6.2.0', 'O(1) if COUNT is small', 'Transfers idle pending entries to a consumer.'],
  }),
];
