// XGROUP and XACK.

import type { Consumer, ConsumerGroup } from '../../keyspace/consumer-group.js';
import { StreamValue } from '../../keyspace/stream.js';
import { ID_MIN } from '../../keyspace/stream-id.js';
import { countEdits } from '../../keyspace/work.js';
import { ErrorReply, OK, type Reply } from '../../resp/reply.js';
import { counter } from '../arguments.js';
import { printable } from '../errors.js';
import { key } from '../key-specifications.js';
import { type Args, type Command, type CommandContext, rowsOf } from '../spec.js';
import { editStream } from '../typed-lookup.js';
import { idOrEdge, streamId, streamIds } from './arguments.js';

const NO_STREAM = new ErrorReply(
  'ERR The XGROUP subcommand requires the key to exist. Note that for CREATE you may want to use ' +
    'the MKSTREAM option to create an empty stream automatically.',
);
const GROUP_EXISTS = new ErrorReply('BUSYGROUP Consumer Group name already exists');
const NEGATIVE_ENTRIES_READ = new ErrorReply('ERR value for ENTRIESREAD must be positive or -1');

export function wrongSubcommand(args: Args): ErrorReply {
  const name = args[0]!.toUpperCase();
  return new ErrorReply(
    `ERR unknown subcommand or wrong number of arguments for '${args[1]}'. Try ${name} HELP.`,
  );
}

/** The consumer with this name, which is created if there is none. */
export function ensureConsumer(
  { db, clock }: CommandContext,
  key: string,
  group: ConsumerGroup,
  name: string,
): Consumer {
  const found = group.consumer(name);
  if (found !== undefined) {
    found.seenAt = clock;
    return found;
  }
  db.notify(key, 'xgroup-createconsumer');
  return group.addConsumer(name, clock);
}

interface GroupOptions {
  /** MKSTREAM: create the stream if it does not exist. */
  readonly createsStream: boolean;
  readonly entriesRead: number | null;
}

function parseGroupOptions(args: Args, isCreate: boolean): GroupOptions {
  let createsStream = false;
  let entriesRead: number | null = null;
  for (let i = 5; i < args.length; i++) {
    const word = args[i]!.toLowerCase();
    if (isCreate && word === 'mkstream') {
      createsStream = true;
    } else if (word === 'entriesread' && i + 1 < args.length) {
      const count = counter(args[++i]!);
      if (count < -1) throw NEGATIVE_ENTRIES_READ;
      entriesRead = count === -1 ? null : count;
    } else {
      throw wrongSubcommand(args);
    }
  }
  return { createsStream, entriesRead };
}

function xgroupCreate(context: CommandContext, args: Args): Reply {
  const { createsStream, entriesRead } = parseGroupOptions(args, true);
  const found = editStream(context, args[2]!);
  if (found === undefined && !createsStream) return NO_STREAM;
  if (args.length > 8) return wrongSubcommand(args);
  const id = args[4] === '$' ? (found?.lastId ?? ID_MIN) : streamId(args[4]!);
  const stream = found ?? new StreamValue(context.keyspace.limits);
  if (stream.group(args[3]!) !== undefined) return GROUP_EXISTS;
  stream.addGroup(args[3]!, id, entriesRead);
  if (found === undefined) context.db.update(args[2]!, stream, 'xgroup-create');
  else context.db.amend(args[2]!, stream, 'xgroup-create');
  return OK;
}

function requireStream(context: CommandContext, args: Args): StreamValue {
  const stream = editStream(context, args[2]!);
  if (stream === undefined) throw NO_STREAM;
  return stream;
}

function requireGroup(stream: StreamValue, args: Args): ConsumerGroup {
  const group = stream.group(args[3]!);
  if (group === undefined) throw noSuchGroup(args);
  return group;
}

/** Expects `args` in the form `command subcommand key group`. */
export function noSuchGroup(args: Args): ErrorReply {
  const key = printable(args[2]!);
  const group = printable(args[3]!);
  return new ErrorReply(`NOGROUP No such consumer group '${group}' for key name '${key}'`);
}

function xgroupSetId(context: CommandContext, args: Args): Reply {
  const { entriesRead } = parseGroupOptions(args, false);
  const stream = requireStream(context, args);
  const group = requireGroup(stream, args);
  if (args.length > 7) return wrongSubcommand(args);
  group.lastId = args[4] === '$' ? stream.lastId : idOrEdge(args[4]!);
  group.entriesRead = entriesRead;
  context.db.amend(args[2]!, stream, 'xgroup-setid');
  return OK;
}

function xgroupDestroy(context: CommandContext, args: Args): Reply {
  const stream = requireStream(context, args);
  const group = stream.group(args[3]!);
  if (group === undefined) return 0;
  stream.deleteGroup(group);
  context.db.amend(args[2]!, stream, 'xgroup-destroy');
  return 1;
}

function xgroupCreateConsumer(context: CommandContext, args: Args): Reply {
  const stream = requireStream(context, args);
  const group = requireGroup(stream, args);
  if (group.consumer(args[4]!) !== undefined) return 0;
  group.addConsumer(args[4]!, context.clock);
  context.db.amend(args[2]!, stream, 'xgroup-createconsumer');
  return 1;
}

function xgroupDelConsumer(context: CommandContext, args: Args): Reply {
  const stream = requireStream(context, args);
  const group = requireGroup(stream, args);
  const consumer = group.consumer(args[4]!);
  if (consumer === undefined) return 0;
  const pending = consumer.pending.size;
  group.deleteConsumer(consumer);
  countEdits(pending);
  context.db.amend(args[2]!, stream, 'xgroup-delconsumer');
  return pending;
}

function xack(context: CommandContext, args: Args): Reply {
  const stream = editStream(context, args[1]!);
  const group = stream?.group(args[2]!);
  if (stream === undefined || group === undefined) return 0;
  let acknowledged = 0;
  for (const id of streamIds(args, 3)) if (group.release(id)) acknowledged++;
  countEdits(acknowledged);
  if (acknowledged > 0) context.db.amend(args[1]!, stream);
  return acknowledged;
}

const row = rowsOf('stream');

export const streamGroupCommands: readonly Command[] = [
  row('xgroup|create', -5, ['write', 'denyoom'], xgroupCreate, {
    allowedOnFeed: true,
    keys: [key(2, 'RW insert')],
    consumes: ({ db, now }, args) => db.has(args[2]!, now),
    docs: ['5.0.0', 'O(1)', 'Creates a consumer group that reads entries after an id.'],
  }),
  row('xgroup|createconsumer', 5, ['write', 'denyoom'], xgroupCreateConsumer, {
    allowedOnFeed: true,
    keys: [key(2, 'RW insert')],
    consumes: ({ db, now }, args) => db.has(args[2]!, now),
    docs: ['6.2.0', 'O(1)', 'Creates a consumer in a group.'],
  }),
  row('xgroup|delconsumer', 5, ['write'], xgroupDelConsumer, {
    allowedOnFeed: true,
    keys: [key(2, 'RW delete')],
    docs: ['5.0.0', 'O(1)', 'Deletes a consumer and returns how many entries were pending.'],
  }),
  row('xgroup|destroy', 4, ['write'], xgroupDestroy, {
    allowedOnFeed: true,
    keys: [key(2, 'RW delete')],
    docs: ['5.0.0', 'O(N) for N consumers', 'Deletes a consumer group.'],
  }),
  row('xgroup|setid', -5, ['write'], xgroupSetId, {
    allowedOnFeed: true,
    keys: [key(2, 'RW update')],
    docs: ['5.0.0', 'O(1)', 'Sets the last id that a group has read.'],
  }),
  row('xack', -4, ['write', 'fast'], xack, {
    allowedOnFeed: true,
    keys: [key(1, 'RW update')],
    docs: ['5.0.0', 'O(1) for each id', 'Acknowledges pending entries.'],
  }),
];
