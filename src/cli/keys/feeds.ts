// Subcommands that create, list and delete change feeds.

import { bytesText, countText } from '../../base/text/quantities.js';
import { CliError } from '../frame/errors.js';
import type { CommandWords } from '../frame/node-client.js';
import { fieldsOf } from '../frame/replies.js';
import type { CliSession } from '../frame/session.js';
import type { Answer, CliCall, Flags, Subcommand, SubcommandOption } from '../frame/subcommand.js';
import { table } from '../frame/table.js';
import { atEachShard } from '../shards/each-shard.js';

const DATABASE: SubcommandOption = { flags: '--db <n>', help: 'database (default: 0)' };

export const FEED_SUBCOMMANDS: readonly Subcommand[] = [
  {
    name: 'feeds list',
    help: 'list the change feeds of all databases and shards',
    run: ({ session }) => atEachShard(session, listFeeds, { needsAll: true }),
  },
  {
    name: 'feeds create',
    args: '<stream>',
    help: 'append the changes of keys to a stream',
    options: [
      { flags: '--prefix <prefix>', help: 'prefix of the watched keys', isNeeded: true },
      { flags: '--events <classes>', help: 'as in notify-keyspace-events (default: A)' },
      { flags: '--max-size <size>', help: 'memory reserved for the stream (default: 4mb)' },
      { flags: '--values <size>', help: 'include string values up to this size, such as 1kb' },
      DATABASE,
    ],
    run: createFeed,
  },
  {
    name: 'feeds delete',
    args: '<stream>',
    help: 'delete a change feed and its stream',
    options: [DATABASE],
    run: deleteFeed,
  },
];

async function listFeeds(session: CliSession): Promise<Answer> {
  const feeds = ((await session.ask(['FEED', 'LIST'])) as readonly unknown[][]).map(fieldsOf);
  if (feeds.length === 0) return { lines: ['There are no feeds.'], data: { feeds } };
  const rows = feeds.map((feed) => [
    String(feed.stream),
    String(feed.db),
    JSON.stringify(feed.prefix),
    String(feed.events),
    feed.values === 0 ? '-' : bytesText(Number(feed.values)),
    `${bytesText(Number(feed.size))} of ${bytesText(Number(feed.maxsize))}`,
    countText(Number(feed.length)),
    String(feed.seq),
  ]);
  const heading = ['STREAM', ' DB', 'PREFIX', 'EVENTS', ' VALUES', ' SIZE', ' LENGTH', ' SEQ'];
  return { lines: table(heading, rows), data: { feeds } };
}

async function createFeed({ session, args: [stream = ''], given }: CliCall): Promise<Answer> {
  const options = ['prefix', 'events', 'maxSize', 'values'].flatMap((name) =>
    given[name] === undefined ? [] : [name.toUpperCase(), String(given[name])],
  );
  await askOwner(session, given, ['FEED', 'CREATE', stream, ...options]);
  return {
    lines: [`Feed ${stream} is ready. Read it with XREAD or XREADGROUP.`],
    data: { stream },
  };
}

async function deleteFeed({ session, args: [stream = ''], given }: CliCall): Promise<Answer> {
  if ((await askOwner(session, given, ['FEED', 'DELETE', stream])) === 0) {
    throw new CliError(`database ${given.db ?? 0} has no feed ${stream}`);
  }
  return { lines: [`Deleted feed ${stream}.`], data: { stream } };
}

/** Sends a command to the shard that owns its key. */
function askOwner(session: CliSession, { db }: Flags, words: CommandWords): Promise<unknown> {
  return session.atKeyOwner(async (shard) => {
    if (db === undefined) return shard.ask(words);
    // A failover to another node would lose the selected database.
    const client = await shard.connected();
    await client.ask(['SELECT', String(db)]);
    return client.ask(words);
  });
}
