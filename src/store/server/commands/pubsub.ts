// The subscription commands and PUBSUB. PUBLISH is a data command (commands/pubsub.ts).

import { globMatches } from '../../../base/glob.js';
import { keySlot } from '../../../base/key-slot.js';
import { shardChannels } from '../../commands/key-specifications.js';
import type { CommandFlag } from '../../commands/spec.js';
import { type Reply, SeveralReplies } from '../../resp/reply.js';
import type { Client } from '../client.js';
import { DEFERRED, type Serve, type ServerCommand, type ServerResult } from '../command.js';
import { LongWork } from '../long-work.js';
import { reportsSubscribersTo } from '../pubsub/counting-member.js';
import { PubSub, type SubscriptionKind } from '../pubsub/pubsub.js';
import type { Server } from '../server.js';
import { refusal, rowsOf } from './row.js';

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

/** Names with subscribers that match the pattern in args[2]. */
function listNames(kind: SubscriptionKind): Serve {
  return (_client, args, server) => {
    const [, , pattern, extra] = args;
    if (extra !== undefined) {
      const parent = args[0]!.toUpperCase();
      const name = args[1]!;
      return refusal(
        `unknown subcommand or wrong number of arguments for '${name}'. Try ${parent} HELP.`,
      );
    }
    const names = [...PubSub.of(server).namesOf(kind)];
    return pattern === undefined ? names : names.filter((name) => globMatches(pattern, name));
  };
}

function countSubscribers(kind: SubscriptionKind): Serve {
  return (client, args, server) => {
    const pubsub = PubSub.of(server);
    const reports = reportsSubscribersTo(client, server);
    return args.slice(2).flatMap((name) => [name, reports ? pubsub.countOf(kind, name) : 0]);
  };
}

function countPatterns(client: Client, _args: readonly string[], server: Server): Reply {
  return reportsSubscribersTo(client, server) ? PubSub.of(server).namesOf('patterns').size : 0;
}

const row = rowsOf('pubsub');
const FLAGS: readonly CommandFlag[] = ['pubsub', 'noscript', 'loading', 'stale'];
const NOT_IN_SCRIPTS = 'Scripts cannot call it, because subscribers are not replicated.';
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
  row('pubsub|channels', -2, QUERY_FLAGS, listNames('channels'), {
    differs: NOT_IN_SCRIPTS,
    docs: ['2.8.0', 'O(N), N channels', 'Lists the channels with subscribers at any member.'],
  }),
  row('pubsub|numpat', 2, QUERY_FLAGS, countPatterns, {
    differs: NOT_IN_SCRIPTS,
    docs: ['2.8.0', 'O(N), N patterns', 'Counts the patterns with subscribers at any member.'],
  }),
  row('pubsub|numsub', -2, QUERY_FLAGS, countSubscribers('channels'), {
    differs: NOT_IN_SCRIPTS,
    docs: ['2.8.0', 'O(N), N channels', 'Counts the subscribers of channels at all members.'],
  }),
  row('pubsub|shardchannels', -2, QUERY_FLAGS, listNames('shardChannels'), {
    differs: NOT_IN_SCRIPTS,
    docs: ['7.0.0', 'O(N), N channels', 'Lists the shard channels with subscribers.'],
  }),
  row('pubsub|shardnumsub', -2, QUERY_FLAGS, countSubscribers('shardChannels'), {
    differs: NOT_IN_SCRIPTS,
    docs: ['7.0.0', 'O(N), N channels', 'Counts the subscribers of shard channels.'],
  }),
];
