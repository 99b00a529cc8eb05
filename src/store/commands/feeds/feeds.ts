// FEED: creates, lists and deletes change feeds. machine/feeds/ appends their events.

import { FEEDS_LEVEL } from '../../../base/feature-levels.js';
import { parseSize } from '../../../base/text/size.js';
import { StreamValue } from '../../keyspace/stream.js';
import { ErrorReply, mapReply, OK, type Reply } from '../../resp/reply.js';
import { asValues } from '../effects.js';
import { key } from '../key-specifications.js';
import { type Args, type Command, type CommandContext, type FeedHost, rowsOf } from '../spec.js';
import { definitionProblem, FEED_DEFAULTS, type FeedDefinition } from './definition.js';

const UNAVAILABLE = new ErrorReply('ERR FEED is not available here');
const NO_PREFIX = new ErrorReply('ERR PREFIX is required; an empty prefix matches every key');
const PREFIX_DENIED = new ErrorReply('NOPERM No permissions to read every key with this prefix');
const OTHER_DEFINITION = new ErrorReply(
  'ERR this feed already exists with other options: see FEED LIST',
);
const NO_ROOM = new ErrorReply('OOM not enough memory to reserve MAXSIZE for the feed');

const OPTIONS: readonly string[] = ['PREFIX', 'EVENTS', 'MAXSIZE', 'VALUES'];

function feedsOf({ feeds }: CommandContext): FeedHost {
  if (feeds === undefined) throw UNAVAILABLE;
  return feeds;
}

function parseOptions(args: Args): ReadonlyMap<string, string> {
  const options = new Map<string, string>();
  for (let at = 3; at < args.length; at += 2) {
    const word = args[at]!.slice(0, 128);
    const name = word.toUpperCase();
    if (!OPTIONS.includes(name)) {
      throw new ErrorReply(`ERR unknown option '${word}'; expected ${OPTIONS.join(', ')}`);
    }
    if (options.has(name)) throw new ErrorReply(`ERR ${name} is given twice`);
    if (at + 1 === args.length) throw new ErrorReply(`ERR ${name} needs a value`);
    options.set(name, args[at + 1]!);
  }
  return options;
}

function parseDefinition(db: number, args: Args): FeedDefinition {
  const options = parseOptions(args);
  const sizeOf = (name: string, fallback: number): number => {
    const bytes = parseSize(options.get(name) ?? String(fallback));
    if (!Number.isInteger(bytes)) throw new ErrorReply(`ERR ${name} must be a size, such as 64kb`);
    return bytes!;
  };
  const prefix = options.get('PREFIX');
  if (prefix === undefined) throw NO_PREFIX;
  const definition = {
    db,
    stream: args[2]!,
    prefix,
    events: options.get('EVENTS') ?? FEED_DEFAULTS.events,
    maxBytes: sizeOf('MAXSIZE', FEED_DEFAULTS.maxBytes),
    valueBytes: sizeOf('VALUES', FEED_DEFAULTS.valueBytes),
  };
  const problem = definitionProblem(definition);
  if (problem !== null) throw new ErrorReply(`ERR ${problem}`);
  return definition;
}

/** Eviction can make room for a reservation, but not if the reservations exceed maxmemory. */
function hasRoomFor(context: CommandContext, bytes: number): boolean {
  const maxmemory = Number(context.settings?.text('maxmemory'));
  const reserved = feedsOf(context).definitions.reduce((sum, { maxBytes }) => sum + maxBytes, 0);
  if (maxmemory > 0 && reserved + bytes >= maxmemory) return false;
  const { limits } = context.memory;
  return limits === null || context.keyspace.bytes + bytes <= limits.refuseAbove;
}

function create(context: CommandContext, args: Args): Reply {
  const feeds = feedsOf(context);
  const definition = parseDefinition(context.db.index, args);
  const { db, stream, prefix, maxBytes } = definition;
  if (context.permissions?.readsAllKeys(args, db, prefix) === false) return PREFIX_DENIED;
  const existing = feeds.definitions.find((each) => each.db === db && each.stream === stream);
  if (existing !== undefined) {
    return JSON.stringify(existing) === JSON.stringify(definition) ? OK : OTHER_DEFINITION;
  }
  return hasRoomFor(context, maxBytes) ? feeds.create(definition) : NO_ROOM;
}

function remove(context: CommandContext, args: Args): Reply {
  return feedsOf(context).delete(context.db.index, args[2]!);
}

function list(context: CommandContext): Reply {
  const { keyspace, now } = context;
  return feedsOf(context).definitions.flatMap((feed) => {
    const stream = keyspace.database(feed.db).peek(feed.stream, now);
    if (!(stream instanceof StreamValue) || keyspace.isElsewhere?.(feed.stream)) return [];
    return mapReply({
      stream: feed.stream,
      db: feed.db,
      prefix: feed.prefix,
      events: feed.events,
      maxsize: feed.maxBytes,
      values: feed.valueBytes,
      size: stream.entryBytes,
      length: stream.size,
      seq: stream.added,
    });
  });
}

const row = rowsOf('server');

export const feedCommands: readonly Command[] = [
  row('feed|create', -5, ['write', 'denyoom', 'admin', 'noscript'], create, {
    keys: [key(2, 'OW insert')],
    categories: ['-write'],
    level: FEEDS_LEVEL,
    audited: true,
    allowedOnFeed: true,
    effects: asValues,
    docs: ['7.2.0', 'O(N) for N feeds', 'Creates a change feed: a stream of key events.'],
  }),
  row('feed|delete', 3, ['write', 'admin', 'noscript'], remove, {
    keys: [key(2, 'RM delete')],
    categories: ['-write'],
    level: FEEDS_LEVEL,
    audited: true,
    allowedOnFeed: true,
    effects: asValues,
    docs: ['7.2.0', 'O(N) for N feeds', 'Deletes a change feed and its stream.'],
  }),
  row('feed|list', 2, ['readonly', 'admin', 'noscript'], list, {
    categories: ['-read'],
    level: FEEDS_LEVEL,
    docs: ['7.2.0', 'O(N) for N feeds', 'Lists the change feeds of all databases on this shard.'],
  }),
];
