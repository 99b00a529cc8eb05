// Shards and rebalancing. Changes run GROUPS REBALANCE as the caller, so they have the same
// permissions and audit log entries as the command.

import { z } from 'zod';
import type { RebalanceStatus } from '../../base/reports/rebalance-status.js';
import { queueName } from '../../client/jobs/queue-names.js';
import { HttpError } from '../../platform/http/http.js';
import { within } from '../../platform/time/deadline.js';
import { json } from '../../service/response.js';
import { ReplyError } from '../../store/resp/pipeline.js';
import { type Call, type Route, route } from '../route.js';
import { queueDistribution, queueSlot, rebalanceStatus } from '../sharding.js';

const PATH = '/v1/cluster/rebalance';
/** The status must stay readable while the shard that lists the queues is unavailable. */
const NAMES_TIMEOUT_MS = 3000;

const readSpec = { method: 'GET', permission: 'raft.status' } as const;
const writeSpec = { permission: 'groups|rebalance' } as const;
const shardSchema = z
  .string()
  .min(1)
  .describe('A prefix of the shard ID, or the address of a member');

/** Resolves with the status after the change. */
async function runAction(
  { data, server }: Call,
  ...action: readonly string[]
): Promise<RebalanceStatus> {
  try {
    await data.call('GROUPS', 'REBALANCE', ...action);
  } catch (error) {
    if (!(error instanceof ReplyError)) throw error;
    if (error.code === 'TRYAGAIN') throw new HttpError(503, error.message, { 'retry-after': '1' });
    throw error.code === 'ERR' ? new HttpError(409, error.message.replace(/^ERR /, '')) : error;
  }
  return rebalanceStatus(server);
}

export const rebalanceRoutes: readonly Route[] = [
  route(
    {
      ...readSpec,
      path: '/v1/cluster/shards',
      summary: 'All shards with their slots, memory, load and migrations; cached for a second',
    },
    ({ services }) => services.shards.get(),
  ),
  route(
    {
      ...readSpec,
      path: PATH,
      summary: 'The progress and the plan of rebalancing, and the shard of each queue',
    },
    async ({ server, services, caller }) => {
      const [status, names] = await Promise.all([
        rebalanceStatus(server),
        within(server.clock, services.queues.names(caller!), NAMES_TIMEOUT_MS).catch(() => null),
      ]);
      return names === null ? status : { ...status, ...queueDistribution(server, status, names) };
    },
  ),
  route(
    {
      ...writeSpec,
      method: 'POST',
      path: PATH,
      summary: 'Starts or previews a rebalance; `drain` also marks a shard for removal',
      success: 202,
      input: z.object({
        drain: shardSchema.optional(),
        preview: z.boolean().default(false).describe('Returns the plan and changes nothing'),
      }),
    },
    async (call) => {
      const { drain, preview } = call.input;
      if (preview) return rebalanceStatus(call.server, drain);
      const action = drain === undefined ? ['START'] : ['DRAIN', drain];
      return json(202, await runAction(call, ...action));
    },
  ),
  route(
    {
      ...writeSpec,
      method: 'PUT',
      path: PATH,
      summary: 'Turns automatic rebalancing on or off',
      input: z.object({ auto: z.boolean() }),
    },
    (call) => runAction(call, 'AUTO', call.input.auto ? 'ON' : 'OFF'),
  ),
  route(
    { ...writeSpec, method: 'DELETE', path: PATH, summary: 'Stops the running rebalance' },
    (call) => runAction(call, 'STOP'),
  ),
  route(
    { ...writeSpec, method: 'POST', path: `${PATH}/pause`, summary: 'Pauses rebalancing' },
    (call) => runAction(call, 'PAUSE'),
  ),
  route(
    { ...writeSpec, method: 'POST', path: `${PATH}/resume`, summary: 'Resumes rebalancing' },
    (call) => runAction(call, 'RESUME'),
  ),
  route(
    {
      ...writeSpec,
      method: 'POST',
      path: `${PATH}/undrain`,
      summary: 'Lets a shard that is marked for removal receive slots again',
      input: z.object({ shard: shardSchema }),
    },
    (call) => runAction(call, 'UNDRAIN', call.input.shard),
  ),
  route(
    {
      ...writeSpec,
      method: 'PUT',
      path: '/v1/queues/{queue}/shard',
      summary: 'Migrates a queue to a shard in the background and pins it there',
      success: 202,
      input: z.object({ queue: z.string(), shard: shardSchema }),
    },
    async (call) => {
      const slot = queueSlot(queueName(call.input.queue));
      return json(202, await runAction(call, 'PIN', String(slot), call.input.shard));
    },
  ),
  route(
    {
      ...writeSpec,
      method: 'DELETE',
      path: '/v1/queues/{queue}/shard',
      summary: 'Unpins a queue, so that rebalancing may move it',
      input: z.object({ queue: z.string() }),
    },
    (call) => runAction(call, 'UNPIN', String(queueSlot(queueName(call.input.queue)))),
  ),
];
