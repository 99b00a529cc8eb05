// WAIT and WAITAOF. An acknowledged write is already durable on a quorum. WAIT counts the other
// members that have applied it, and WAITAOF those that have it on disk. Both can wait for more.
//
// This node's Redis replicas count too, but only once all connected members do. A client that waits
// for the number of members can therefore rely on all of them.

import type { Timer } from '../../../platform/time/clock.js';
import { integer, milliseconds } from '../../commands/arguments.js';
import { NOT_INTEGER, NOT_POSITIVE } from '../../commands/errors.js';
import { ErrorReply, type Reply } from '../../resp/reply.js';
import type { Client } from '../client.js';
import { DEFERRED, type ServerCommand, type ServerResult } from '../command.js';
import type { ReplicaStage } from '../replication/redis-replica.js';
import { RedisReplicas } from '../replication/redis-replicas.js';
import type { Server } from '../server.js';
import { inScripts, refusal, rowsOf } from './row.js';

interface WaitCondition {
  readonly timeout: number;
  /** If true, a member counts only once its local reads see the write. */
  readonly needsApply: boolean;
  readonly replicaStage: ReplicaStage;
  isEnough(holders: number): boolean;
  /** `holders`: other members and Redis replicas that have the last write of the connection. */
  reply(holders: number): Reply;
}

const UNBLOCKED = new ErrorReply('UNBLOCKED client unblocked via CLIENT UNBLOCK');

/**
 * Members report what they have applied only when asked. Even `WAIT 0`, or a WAIT with a shorter
 * timeout, gives them this long to answer.
 */
const ANSWER_MS = 250;

/** Replies once enough members have the write, or on timeout. Inside MULTI it does not wait. */
function awaitReplicas(client: Client, server: Server, condition: WaitCondition): ServerResult {
  const { members, clock, clients, group } = server;
  const index = client.activity.lastWriteIndex;
  // A transaction cannot wait for answers, so it counts the members that have stored the write.
  if (client.inMulti) return condition.reply(members.holders(index));
  const { needsApply, timeout } = condition;
  let memberCount = needsApply ? members.applied.count(index) : members.holders(index);
  let replicaCount = 0;
  const holders = (): number =>
    memberCount + (replicaCount > 0 && memberCount >= members.applied.connected ? replicaCount : 0);
  // WAIT 0 only asks for the count.
  const isCount = needsApply && condition.isEnough(0);
  let isDue = isCount;
  const isDone = (): boolean =>
    (!isCount && condition.isEnough(holders())) || (isDue && holders() >= possibleHolders(server));
  // Only the leader knows which members have stored an entry.
  if ((needsApply || group.leads) && isDone()) return condition.reply(holders());
  const timers: Timer[] = [];
  let isOver = false;
  const end = (reply?: Reply): void => {
    if (isOver) return;
    isOver = true;
    for (const timer of timers) timer.cancel();
    stopFollowingReplicas();
    if (reply !== undefined) client.resolve(reply);
  };
  const giveUp = (): void => end(condition.reply(holders()));
  if (isCount || (needsApply && timeout > 0 && timeout < ANSWER_MS)) {
    const becomeDue = (): void => {
      isDue = true;
      if (isDone()) giveUp();
    };
    timers.push(clock.after(timeout, becomeDue), clock.after(ANSWER_MS, giveUp));
  } else if (timeout > 0) timers.push(clock.after(timeout, giveUp));
  client.allowUnblock((how) => end(how === 'error' ? UNBLOCKED : condition.reply(holders())));
  const onReplicaCount = (count: number): void => {
    replicaCount = count;
    if (isDone()) giveUp();
  };
  const onMemberCount = (count: number): boolean => {
    memberCount = count;
    if (!isOver && isDone()) giveUp();
    if (!clients.has(client.id)) end();
    return isOver;
  };
  const stopFollowingReplicas = RedisReplicas.of(server).followAcknowledgements(
    condition.replicaStage,
    onReplicaCount,
  );
  if (needsApply) members.applied.follow(index, onMemberCount);
  else members.followHolders(index, onMemberCount);
  return DEFERRED;
}

function possibleHolders({ members, replication }: Server): number {
  const online = replication?.replicas.filter(({ state }) => state === 'online') ?? [];
  return members.applied.connected + online.length;
}

function wait(client: Client, args: readonly string[], server: Server): ServerResult {
  const wanted = integer(args[1]!, NOT_INTEGER);
  return awaitReplicas(client, server, {
    timeout: milliseconds(args[2]!),
    needsApply: true,
    replicaStage: 'applied',
    isEnough: (holders) => holders >= wanted,
    reply: (holders) => holders,
  });
}

const NUMLOCAL_OUT_OF_RANGE = refusal('value is out of range, value must between 0 and 1');

function waitAof(client: Client, args: readonly string[], server: Server): ServerResult {
  const wantedLocal = integer(args[1]!, NUMLOCAL_OUT_OF_RANGE);
  if (wantedLocal < 0 || wantedLocal > 1) return NUMLOCAL_OUT_OF_RANGE;
  const wanted = integer(args[2]!, NOT_POSITIVE);
  if (wanted < 0) return NOT_POSITIVE;
  const index = client.activity.lastWriteIndex;
  const local = (): number => (index < server.group.persistence().unsyncedFrom ? 1 : 0);
  return awaitReplicas(client, server, {
    timeout: milliseconds(args[3]!),
    needsApply: false,
    replicaStage: 'synced',
    isEnough: (holders) => local() >= wantedLocal && holders >= wanted,
    reply: (holders) => [local(), holders],
  });
}

/** WAIT returns 0 in a script, because the script's writes are not complete yet. */
const ACKS_IN_SCRIPT = 0;

const row = rowsOf('generic', 'shard');

export const waitCommands: readonly ServerCommand[] = [
  row('wait', 3, [], wait, {
    run: inScripts(() => ACKS_IN_SCRIPT),
    categories: ['+connection', '-keyspace'],
    tips: ['request_policy:all_shards', 'response_policy:agg_min'],
    differs:
      'Every acknowledged write is already on a quorum; this waits until members have applied it.',
    docs: ['3.0.0', 'O(1)', 'Waits until more members have the writes of this connection.'],
  }),
  row('waitaof', 4, ['noscript'], waitAof, {
    categories: ['+connection', '-keyspace'],
    tips: ['request_policy:all_shards', 'response_policy:agg_min'],
    differs: 'Another member counts before its fsync unless its `aof_fsync` is `every`.',
    docs: ['7.2.0', 'O(1)', 'Waits until the writes of this connection are on disk.'],
  }),
];
