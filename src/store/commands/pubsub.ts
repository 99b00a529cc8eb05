// PUBLISH and SPUBLISH. They go through the log like writes and change nothing: each member sends
// the message to its own subscribers when it applies the entry (server/pubsub/pubsub.ts).

import type { Reply } from '../resp/reply.js';
import { asRequest } from './effects.js';
import { shardChannels } from './key-specifications.js';
import { type Command, type CommandContext, rowsOf } from './spec.js';

function publishCommand(toShard: boolean) {
  return (context: CommandContext, [, channel, message]: readonly string[]): Reply => {
    return context.publish(channel!, message!, toShard);
  };
}

const row = rowsOf('pubsub');
const PUBLISH_FLAGS = ['pubsub', 'loading', 'stale', 'fast'] as const;

export const pubsubCommands: readonly Command[] = [
  row('publish', 3, PUBLISH_FLAGS, publishCommand(false), {
    channels: { which: 'first', arePatterns: false },
    logged: true,
    effects: asRequest,
    docs: ['2.0.0', 'O(N), N subscribers of the channel', 'Sends a message to a channel.'],
  }),
  row('spublish', 3, PUBLISH_FLAGS, publishCommand(true), {
    channels: { which: 'first', arePatterns: false },
    keys: [shardChannels(1, 0)],
    logged: true,
    effects: asRequest,
    docs: ['7.0.0', 'O(N), N subscribers of the channel', 'Sends a message to a shard channel.'],
  }),
];
