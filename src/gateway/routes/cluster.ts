// RivetQ-compatible cluster routes. Any node accepts changes.

import { z } from 'zod';
import { DEFAULT_MAIL_NAMESPACE } from '../../base/protocol/key-declarations.js';
import { HttpError } from '../../platform/http/http.js';
import { eventStream } from '../../service/response.js';
import type { Server } from '../../store/server/server.js';
import { mayRun } from '../access/roles.js';
import { membersOf } from '../member-view.js';
import { changeMembers } from '../membership.js';
import { type Route, route } from '../route.js';
import { shardingOf } from '../sharding.js';

const readSpec = { method: 'GET', permission: 'raft.status' } as const;

/** A removed node reaches no leader, and would report a working cluster as down. */
async function unlessRemoved<View>({ group }: Server, collecting: Promise<View>): Promise<View> {
  const view = await collecting;
  if (!group.removed) return view;
  throw new HttpError(503, `${group.status().nodeId} was removed from the cluster`);
}

const readRoutes: readonly Route[] = [
  route(
    { ...readSpec, path: '/v1/cluster/info', summary: 'Returns the leader and the members' },
    ({ server }) => {
      const members = membersOf(server);
      return {
        local_id: server.group.status().nodeId,
        leader: members.find(({ is_leader }) => is_leader)?.raft_addr ?? '',
        member_count: members.length,
        members,
      };
    },
  ),
  route({ ...readSpec, path: '/v1/cluster/members', summary: 'Lists the members' }, ({ server }) =>
    membersOf(server),
  ),
  route(
    {
      ...readSpec,
      path: '/v1/cluster/sharding',
      summary: 'Lists the nodes of the shard that holds a queue, with the leader first',
      input: z.object({ queue: z.string().optional() }),
    },
    ({ server, services, input: { queue } }) => shardingOf(server, services.shards, queue),
  ),
  route(
    {
      ...readSpec,
      path: '/v1/overview',
      summary: 'All members with their load, memory, disk and latencies; at most a second old',
    },
    ({ server, services }) => unlessRemoved(server, services.overview.get()),
  ),
  route(
    {
      ...readSpec,
      path: '/v1/diagnosis',
      summary: 'The findings of helios-cli doctor and the members of all shards; also needs INFO',
      input: z.object({
        namespace: z
          .string()
          .default(DEFAULT_MAIL_NAMESPACE)
          .describe('store.namespace of the mail nodes'),
      }),
    },
    (call) => {
      const { authorization, doctor } = call.services;
      const { user } = authorization.check(call.caller!, 'info');
      const diagnosis = doctor.diagnose(user, call.store(), call.input.namespace);
      return unlessRemoved(call.server, diagnosis);
    },
  ),
  route(
    {
      ...readSpec,
      path: '/v1/history',
      summary: 'Operations per second and latencies of the last hour, in steps of ten seconds',
    },
    ({ services }) => services.history.get(),
  ),
  route(
    {
      ...readSpec,
      path: '/v1/events',
      summary: 'A stream of events (SSE): leader, member, snapshot, action',
    },
    ({ caller, server, services: { authentication, events, authorization } }) => {
      const begin = events.open(() => {
        const user = authentication.currentUser(caller!);
        return user !== null && mayRun(server, user, 'acl|log');
      });
      const check = (): unknown => authorization.check(caller!, readSpec.permission);
      return eventStream((to) => {
        to.onClose(authorization.watch(check, () => to.end()));
        begin(to);
      });
    },
  ),
];

const writeSpec = { method: 'POST', permission: 'raft.addpeer' } as const;

const writeRoutes: readonly Route[] = [
  route(
    {
      ...writeSpec,
      path: '/v1/cluster/join',
      summary: 'Adds a node; beyond the replication factor it becomes a spare replica',
      input: z.object({
        node_id: z.string().min(1),
        addr: z.string().default('').describe('HTTP address of the node'),
        raft_addr: z
          .string()
          .min(1)
          .describe('Raft address of the node; ":port" uses the host of addr'),
        key: z.string().optional().describe('Expected fingerprint of the node key'),
      }),
    },
    async ({ server, data, input: { node_id, addr, raft_addr, key } }) => {
      const host = raft_addr.startsWith(':') ? addr.replace(/:\d*$/, '') : '';
      const more = key === undefined ? [] : [key];
      // The leader promotes the spare at once if the shard has too few voters.
      if (server.group.membership().replication !== undefined) more.push('SPARE');
      await changeMembers(data, 'raft.addpeer', node_id, host + raft_addr, ...more);
      return { status: 'joined', node_id };
    },
  ),
  route(
    {
      ...writeSpec,
      path: '/v1/cluster/leave',
      summary: 'Removes a member',
      permission: 'raft.removepeer',
      input: z.object({ node_id: z.string().min(1) }),
    },
    async ({ data, input: { node_id } }) => {
      await changeMembers(data, 'raft.removepeer', node_id);
      return { status: 'left', node_id };
    },
  ),
];

export const clusterRoutes: readonly Route[] = [...readRoutes, ...writeRoutes];
