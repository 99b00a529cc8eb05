// Routes for the mail nodes (helios-smtp) that use this cluster, and for rate-limit statistics.

import { z } from 'zod';
import {
  forgetNode,
  lookAtCluster,
  type WantedState,
  wantState,
} from '../../client/coordination/cluster.js';
import { policyPrefix, sumRefusals } from '../../client/coordination/refusals.js';
import type { ClusterNode } from '../../client/coordination/view.js';
import { RECENT_MINUTES } from '../../client/jobs/lua.js';
import { type Route, route } from '../../gateway/route.js';
import { HttpError } from '../../platform/http/http.js';
import type { MailNode, Refusals } from '../base/node-types.js';
import { loginField } from '../history/history-api.js';
import { readLoginStats } from '../queue/login-counts.js';
import { limitField } from '../queue/queue-api.js';
import { type MailCall, namespace, refusedLogin } from './fields.js';

async function nodesOf(
  { data, server }: MailCall,
  prefix: string,
): Promise<readonly ClusterNode[]> {
  const command = data.call.bind(data);
  return (await lookAtCluster({ command }, prefix, server.group.now())).nodes;
}

/** Sums the recent refusals of the nodes that are registered under `prefix`. */
async function refusalsBy(of: Refusals['of'], call: MailCall, prefix: string): Promise<Refusals[]> {
  const sums = sumRefusals(await nodesOf(call, prefix));
  return [...sums].map(([name, refused]) => ({ of, name, refused }));
}

/** The mail node sees the request at its next heartbeat, so its HTTP port need not be reachable. */
function maintenanceRoute(verb: 'enter' | 'exit', state: WantedState, summary: string): Route {
  return route(
    {
      method: 'POST',
      path: `/v1/mail/nodes/{node}/maintenance/${verb}`,
      summary,
      audit: ({ node }) => `maintenance ${verb} ${node}`,
      permission: 'evalsha',
      input: z.object({ node: z.string(), namespace }),
    },
    async (call) => {
      const { node, namespace: prefix } = call.input;
      const found = (await nodesOf(call, prefix)).find(({ id }) => id === node);
      if (found === undefined) throw new HttpError(404, `there is no mail node ${node}`);
      await wantState(call.store(), prefix, node, state);
      return { node_id: node, state: found.state, wanted: state };
    },
  );
}

export const nodeRoutes: readonly Route[] = [
  route(
    {
      method: 'GET',
      path: '/v1/mail/nodes',
      permission: 'get',
      summary: 'Lists the mail nodes, including failed nodes',
      input: z.object({ namespace, login: refusedLogin }),
    },
    async (call) => ({
      nodes: (await nodesOf(call, call.input.namespace)).map(
        ({ id, state, isRunning, until, facts }) =>
          ({
            node_id: id,
            state,
            ...(isRunning ? {} : { silent_since: until }),
            ...facts,
          }) satisfies Partial<MailNode>,
      ),
    }),
  ),
  route(
    {
      method: 'DELETE',
      path: '/v1/mail/nodes/{node}',
      permission: 'evalsha',
      summary: 'Removes a permanently failed mail node from the list',
      audit: ({ node }) => `remove mail node ${node}`,
      input: z.object({ node: z.string(), namespace }),
    },
    async (call) => {
      const { node, namespace: prefix } = call.input;
      const outcome = await forgetNode(call.store(), prefix, node);
      if (outcome === 'unknown') throw new HttpError(404, `there is no mail node ${node}`);
      if (outcome === 'runs') throw new HttpError(409, `${node} is running; stop it first`);
      return { success: true };
    },
  ),
  maintenanceRoute('enter', 'maintenance', 'Takes a mail node out of service'),
  maintenanceRoute('exit', 'active', 'Puts a mail node back into service'),
  route(
    {
      method: 'GET',
      path: '/v1/mail/login-stats',
      permission: 'hget',
      summary: "Counts each login's mail and its outcomes for the last 30 days, busiest first",
      input: z.object({ namespace, login: loginField, limit: limitField(100) }),
    },
    (call) => {
      const { namespace: prefix, ...query } = call.input;
      return readLoginStats(call.store(), prefix, query);
    },
  ),
  route(
    {
      method: 'GET',
      path: '/v1/limits',
      permission: 'get',
      input: z.object({ namespace }),
      summary: 'Counts rate-limit refusals over the last ten minutes',
    },
    async (call) => {
      const { queues } = await call.services.queues.stats(call.caller!);
      const jobs = queues.map(([name, { refused }]): Refusals => ({ of: 'jobs', name, refused }));
      const { namespace: prefix } = call.input;
      const all = [
        ...(await refusalsBy('mail', call, prefix)),
        ...(await refusalsBy('postfix', call, policyPrefix(prefix))),
        ...jobs,
      ];
      return {
        minutes: RECENT_MINUTES,
        limits: all
          .filter(({ refused }) => refused > 0)
          .sort((a, b) => b.refused - a.refused || (a.name < b.name ? -1 : 1)),
      };
    },
  ),
];
