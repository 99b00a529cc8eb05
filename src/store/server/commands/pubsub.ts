// The subscription commands and PUBSUB. PUBLISH is a data command (commands/pubsub.ts).

import { SCRIPT_SUBSCRIBERS_LEVEL } from '../../../base/feature-levels.js';
import { keySlot } from '../../../base/protocol/key-slot.js';
import { globMatches } from '../../../base/text/glob.js';
import { shardChannels } from '../../commands/key-specifications.js';
import type { CommandFacts, CommandFlag, SubscriberView } from '../../commands/spec.js';
import { countLookups } from '../../keyspace/work.js';
import { type Reply, SeveralReplies } from '../../resp/reply.js';
import type { Client } from '../client.js';
import { DEFERRED, type Serve, type ServerCommand, type ServerResult } from '../command.js';
import { LongWork } from '../long-work.js';
import { reportsSubscribersTo } from '../pubsub/counting-member.js';
import { PubSub, type SubscriptionKind } from '../pubsub/pubsub.js';
import type { Server } from '../server.js';
import { inScripts, refusal, rowsOf } from './row.js';

/** A command with many channels sends its replies in batches of this size. */
const REPLY_BATCH_SIZE = 1000;

function subscribe(kind: SubscriptionKind): Serve {
  return (client, args, server) => {
    const names = args.slice(1);
    const run = (): ServerResult =>
      kind === 'shardChannels'
        ? subscribeInShard(client, server, names)
        : replyInBatches(client, server, PubSub.of(server).subscribe(client, kind, names));
    // A subscribed client has already passed the read barrier.
    if (client.subscribed || client.inExec || server.group.canReadNow) return run();
    afterReadBarrier(client, server, () => {
      const result = run();
      if (result !== DEFERRED) client.resolve(result);
    });
    return DEFERRED;
  };
}

/** Dispatch has checked the slot, but it can migrate while the command waits or runs. */
function subscribeInShard(client: Client, server: Server, names: readonly string[]): ServerResult {
  const { slots } = server.group.machine;
  const redirection = (): Reply => slots.map && slots.guard.refusalOf(keySlot(names[0]!), false);
  function* replies(): Generator<Reply> {
    const pubsub = PubSub.of(server);
    yield* pubsub.subscribe(client, 'shardChannels', names);
    if (redirection() !== null) yield* pubsub.unsubscribe(client, 'shardChannels', names);
  }
  return redirection() ?? replyInBatches(client, server, replies());
}

/** There may be a million replies: they are made and sent in several turns. */
function replyInBatches(client: Client, server: Server, replies: Iterable<Reply>): ServerResult {
  if (client.inExec) return new SeveralReplies([...replies]);
  function* steps(): Generator<void, Reply> {
    let made: Reply[] = [];
    for (const reply of replies) {
      made.push(reply);
      if (made.length === REPLY_BATCH_SIZE) {
        client.push(new SeveralReplies(made));
        made = [];
      }
      yield;
      // Stop after a disconnect, or the remaining subscriptions would leak.
      if (!server.clients.has(client.id)) break;
    }
    return new SeveralReplies(made);
  }
  return LongWork.of(server).answer(client, steps());
}

/**
 * Waits for a read barrier, so that a restarted node does not deliver old messages. On failure it
 * closes the connection instead of replying with an error: clients resubscribe after a reconnect,
 * but an error can crash them (ioredis).
 */
function afterReadBarrier(client: Client, { group, clients }: Server, run: () => void): void {
  group.read({
    onReadable: () => {
      if (!clients.has(client.id)) return;
      if (group.quarantine === null) run();
      else client.close('now');
    },
    onFailed: () => client.close('now'),
  });
}

function unsubscribe(kind: SubscriptionKind): Serve {
  return (client, args, server) => {
    const names = args.length === 1 ? null : args.slice(1);
    return replyInBatches(client, server, PubSub.of(server).unsubscribe(client, kind, names));
  };
}

/** A PUBSUB subcommand, on the live counts or on those of a script. */
type SubscriberQuery = (view: SubscriberView, args: readonly string[]) => Reply;

const NO_SUBSCRIBERS: SubscriberView = {
  countOf: () => 0,
  namesOf: () => new Set(),
};

/** Names with subscribers that match the pattern in args[2]. */
function listNames(kind: SubscriptionKind): SubscriberQuery {
  return (view, args) => {
    const [, , pattern, extra] = args;
    if (extra !== undefined) {
      const parent = args[0]!.toUpperCase();
      const name = args[1]!;
      return refusal(
        `unknown subcommand or wrong number of arguments for '${name}'. Try ${parent} HELP.`,
      );
    }
    const names = [...view.namesOf(kind)];
    countLookups(names.length);
    return pattern === undefined ? names : names.filter((name) => globMatches(pattern, name));
  };
}

function countSubscribers(kind: SubscriptionKind): SubscriberQuery {
  return (view, args) => args.slice(2).flatMap((name) => [name, view.countOf(kind, name)]);
}

function countPatterns(view: SubscriberView): Reply {
  const { size } = view.namesOf('patterns');
  countLookups(size);
  return size;
}

/** `isSummed`: a Cluster client adds up the replies of all members. */
function queryRow(
  name: string,
  arity: number,
  query: SubscriberQuery,
  { isSummed, docs }: { readonly isSummed: boolean; readonly docs: CommandFacts['docs'] },
): ServerCommand {
  const serve: Serve = (client, args, server) => {
    const isSilent = isSummed && !reportsSubscribersTo(client, server);
    return query(isSilent ? NO_SUBSCRIBERS : PubSub.of(server), args);
  };
  const run = inScripts(
    ({ subscribers }, args) => query(subscribers, args),
    SCRIPT_SUBSCRIBERS_LEVEL,
  );
  return row(name, arity, QUERY_FLAGS, serve, { run, docs, scope: 'shard' });
}

const row = rowsOf('pubsub', 'connection');
const FLAGS: readonly CommandFlag[] = ['pubsub', 'noscript', 'loading', 'stale'];
const QUERY_FLAGS: readonly CommandFlag[] = ['pubsub', 'loading', 'stale'];
const WHILE_SUBSCRIBED = { whileSubscribed: true } as const;
const SHARD_CHANNEL_OPTIONS = { ...WHILE_SUBSCRIBED, keys: [shardChannels(1, -1)] };

export const pubsubCommands: readonly ServerCommand[] = [
  row('subscribe', -2, FLAGS, subscribe('channels'), {
    channels: { which: 'all', arePatterns: false },
    ...WHILE_SUBSCRIBED,
    docs: ['2.0.0', 'O(N), N channels', 'Receives the messages of channels.'],
  }),
  row('psubscribe', -2, FLAGS, subscribe('patterns'), {
    channels: { which: 'all', arePatterns: true },
    ...WHILE_SUBSCRIBED,
    docs: ['2.0.0', 'O(N), N patterns', 'Receives the messages of channels that match patterns.'],
  }),
  row('ssubscribe', -2, FLAGS, subscribe('shardChannels'), {
    channels: { which: 'all', arePatterns: false },
    ...SHARD_CHANNEL_OPTIONS,
    docs: ['7.0.0', 'O(N), N channels', 'Receives the messages of shard channels.'],
  }),
  row('unsubscribe', -1, FLAGS, unsubscribe('channels'), {
    ...WHILE_SUBSCRIBED,
    docs: ['2.0.0', 'O(N), N channels', 'Ends subscriptions to some or all channels.'],
  }),
  row('punsubscribe', -1, FLAGS, unsubscribe('patterns'), {
    ...WHILE_SUBSCRIBED,
    docs: ['2.0.0', 'O(N), N patterns', 'Ends subscriptions to some or all patterns.'],
  }),
  row('sunsubscribe', -1, FLAGS, unsubscribe('shardChannels'), {
    ...SHARD_CHANNEL_OPTIONS,
    docs: ['7.0.0', 'O(N), N channels', 'Ends subscriptions to some or all shard channels.'],
  }),
  queryRow('pubsub|channels', -2, listNames('channels'), {
    isSummed: false,
    docs: ['2.8.0', 'O(N), N channels', 'Lists the channels with subscribers at any member.'],
  }),
  queryRow('pubsub|numpat', 2, countPatterns, {
    isSummed: true,
    docs: ['2.8.0', 'O(N), N patterns', 'Counts the patterns with subscribers at any member.'],
  }),
  queryRow('pubsub|numsub', -2, countSubscribers('channels'), {
    isSummed: true,
    docs: ['2.8.0', 'O(N), N channels', 'Counts the subscribers of channels at all members.'],
  }),
  queryRow('pubsub|shardchannels', -2, listNames('shardChannels'), {
    isSummed: false,
    docs: ['7.0.0', 'O(N), N channels', 'Lists the shard channels with subscribers.'],
  }),
  queryRow('pubsub|shardnumsub', -2, countSubscribers('shardChannels'), {
    isSummed: true,
    docs: ['7.0.0', 'O(N), N channels', 'Counts the subscribers of shard channels.'],
  }),
];
