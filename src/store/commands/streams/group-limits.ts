// A full store allows XREADGROUP and the claim commands, so that consumers can drain it. These
// limits keep the pending entries and consumers that they create from exhausting memory.

import {
  CONSUMER_BYTES,
  type ConsumerGroup,
  PENDING_BYTES,
} from '../../keyspace/consumer-group.js';
import { ErrorReply } from '../../resp/reply.js';
import type { CommandContext } from '../spec.js';
import { limitsElements } from '../working-memory.js';

export const TOO_MANY_PENDING = new ErrorReply(
  'OOM no memory is left for more pending entries; acknowledge some with XACK first',
);
const TOO_MANY_CONSUMERS = new ErrorReply(
  'OOM no memory is left for another consumer; delete some with XGROUP DELCONSUMER first',
);

/** Once the reserve is spent, a group may still have this many pending entries and consumers. */
const ALLOWANCE = 1000;
/** The allowance covers only consumers with names up to this length. */
const NAME_BYTES_MAX = 256;

/** Many groups together could exhaust memory, so the allowance shrinks after the overdraft. */
function allowance({ memory }: CommandContext): number {
  return memory.isOverdrawn ? 1 : ALLOWANCE;
}

/** How many more entries may become pending in the group. */
export function pendingRoom(context: CommandContext, group: ConsumerGroup): number {
  if (!limitsElements(context)) return Number.POSITIVE_INFINITY;
  const fitting = Math.floor(context.memory.reserveBytesLeft / PENDING_BYTES);
  return Math.max(0, fitting, allowance(context) - group.pending.size);
}

/** Throws if the consumer is new and does not fit. Call it before the command changes anything. */
export function admitConsumer(context: CommandContext, group: ConsumerGroup, name: string): void {
  if (!limitsElements(context) || CONSUMER_BYTES + name.length <= context.memory.reserveBytesLeft) {
    return;
  }
  if (group.consumer(name) !== undefined) return;
  if (group.consumerCount >= allowance(context) || name.length > NAME_BYTES_MAX) {
    throw TOO_MANY_CONSUMERS;
  }
}
