// GROUPS REBALANCE, PLAN and BALANCER: the commands of the rebalancer (sharding/rebalance/).

import { REBALANCER_LEVEL } from '../../../base/feature-levels.js';
import { SLOTS } from '../../../base/protocol/key-slot.js';
import { SYNTAX } from '../../commands/errors.js';
import type { Args } from '../../commands/spec.js';
import { OK, type Reply } from '../../resp/reply.js';
import type { ServerCommand } from '../command.js';
import { RefusedError } from '../sharding/link.js';
import { resolveShard } from '../sharding/rebalance/find-shard.js';
import { statusOf } from '../sharding/rebalance/status.js';
import type { Shards } from '../sharding/shards.js';
import { ADMIN, rowsOf } from './row.js';
import { forOperators, forShards } from './shards.js';

const row = rowsOf('cluster', 'cluster');

/** Normalizes an argument. Throws RefusedError. */
type ArgumentParser = (shards: Shards, text: string) => string;

function parseOnOff(_shards: Shards, text: string): string {
  if (/^(?:on|off)$/i.test(text)) return text.toLowerCase();
  throw new RefusedError('ERR expected ON or OFF');
}

function parseSlot(_shards: Shards, text: string): string {
  if (/^\d+$/.test(text) && Number(text) < SLOTS) return text;
  throw new RefusedError(`ERR expected a slot from 0 to ${SLOTS - 1}`);
}

const PARSERS_BY_ACTION = new Map<string, readonly ArgumentParser[]>([
  ['start', []],
  ['stop', []],
  ['pause', []],
  ['resume', []],
  ['auto', [parseOnOff]],
  ['drain', [resolveShard]],
  ['mark', [resolveShard]],
  ['undrain', [resolveShard]],
  ['pin', [parseSlot, resolveShard]],
  ['unpin', [parseSlot]],
]);

async function rebalance(shards: Shards, [word = '', ...args]: Args): Promise<Reply> {
  const action = word.toLowerCase();
  const parsers = PARSERS_BY_ACTION.get(action);
  if (parsers?.length !== args.length) return SYNTAX;
  const values = parsers.map((parse, at) => parse(shards, args[at]!));
  await shards.rebalancer.request([action, ...values]);
  return OK;
}

async function plan(shards: Shards, args: Args): Promise<Reply> {
  const [option, name] = args;
  if (option !== undefined && (option.toLowerCase() !== 'drain' || args.length !== 2))
    return SYNTAX;
  const drained = name === undefined ? undefined : resolveShard(shards, name);
  return JSON.stringify(statusOf(await shards.rebalancer.survey(), drained));
}

async function serveShard({ rebalancer, slots }: Shards, step: Args): Promise<Reply> {
  if (step[0] !== 'report') return rebalancer.apply(step);
  const report = await rebalancer.reporter.report();
  if (!slots.isJoined) throw new Error('it has left the cluster');
  return JSON.stringify(report);
}

export const rebalanceCommands: readonly ServerCommand[] = [
  row('groups|rebalance', -3, ADMIN, forOperators(rebalance), {
    level: REBALANCER_LEVEL,
    audited: true,
    docs: ['7.2.0', 'O(N) for N shards', 'Controls background rebalancing.'],
  }),
  row('groups|plan', -2, ADMIN, forOperators(plan), {
    level: REBALANCER_LEVEL,
    docs: ['7.2.0', 'O(N) for N shards', 'Returns the rebalancing status and plan as JSON.'],
  }),
  row('groups|balancer', -3, ['admin', 'noscript', 'no_multi'], forShards(serveShard), {
    level: REBALANCER_LEVEL,
    docs: ['7.2.0', 'O(N) for N slots', 'Serves the rebalancer of another shard.'],
  }),
];
