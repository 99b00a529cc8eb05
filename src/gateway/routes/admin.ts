// The /admin routes: membership, status, snapshots, configuration and the audit log.

import { z } from 'zod';
import { json } from '../../service/response.js';
import { Viewer } from '../../store/server/inspect/viewer.js';
import { nameOf } from '../access/roles.js';
import { withoutKeyName } from '../key-actions.js';
import { membersOf, shardHealth, stateOf } from '../member-view.js';
import { changeMembers } from '../membership.js';
import { type Route, route } from '../route.js';

const PEERS_PATH = '/admin/cluster/peers';
const nodeIdSchema = z.string().min(1);

const writeRoutes: readonly Route[] = [
  route(
    {
      method: 'POST',
      path: PEERS_PATH,
      permission: 'raft.addpeer',
      success: 201,
      summary: 'Adds a node, which by default becomes a voter when it has caught up',
      input: z.object({
        id: nodeIdSchema,
        address: z.string().min(1).describe('Raft address of the node'),
        role: z
          .enum(['voter', 'replica', 'spare'])
          .optional()
          .describe('Role of the node; voter by default'),
      }),
    },
    async ({ data, input }) => {
      const role = input.role === undefined || input.role === 'voter' ? [] : [input.role];
      const message = await changeMembers(data, 'raft.addpeer', input.id, input.address, ...role);
      return json(201, { message, peer: input });
    },
  ),
  route(
    {
      method: 'DELETE',
      path: PEERS_PATH,
      permission: 'raft.removepeer',
      summary: 'Removes a member',
      input: z.object({ id: nodeIdSchema }),
    },
    async ({ data, input }) => {
      const message = await changeMembers(data, 'raft.removepeer', input.id);
      return { message, peer_id: input.id };
    },
  ),
  route(
    {
      method: 'POST',
      path: '/admin/cluster/transfer',
      permission: 'raft.transfer',
      summary: 'Transfers leadership to a voter, by default the most up to date',
      input: z.object({ id: nodeIdSchema.optional() }),
    },
    async ({ data, input }) => ({
      message: await changeMembers(data, 'raft.transfer', ...(input.id ? [input.id] : [])),
    }),
  ),
  route(
    {
      method: 'POST',
      path: '/admin/cluster/snapshot',
      permission: 'bgsave',
      summary: 'Starts a snapshot on this node; an event reports its completion',
    },
    async ({ data }) => ({ message: await changeMembers(data, 'bgsave') }),
  ),
];

const reloadRoute = route(
  {
    method: 'POST',
    path: '/admin/config/reload',
    permission: 'config|set',
    summary: 'Reloads the configuration of this node, and lists changes that were not applied',
  },
  ({ caller, request, services }) => {
    const who = { user: nameOf(caller!.user), from: request.connection.remote };
    return services.audit.noteReload(who, services.reload);
  },
);

const readRoutes: readonly Route[] = [
  route(
    {
      method: 'GET',
      path: PEERS_PATH,
      permission: 'raft.listpeers',
      summary: 'Lists the members',
    },
    ({ server }) => ({ peers: membersOf(server) }),
  ),
  route(
    {
      method: 'GET',
      path: '/admin/audit',
      permission: 'acl|log',
      summary: "Lists administrative actions on this shard's nodes, newest first",
      input: z.object({
        count: z.coerce.number().int().min(1).max(1000).default(100),
        before: z
          .string()
          .regex(/^\d+-\d+$/)
          .optional()
          .describe('Lists only entries before this ID'),
      }),
    },
    async ({ input: { count, before }, services, server, caller }) => {
      const actions = await services.audit.list(count, before ?? null);
      const { readsAllKeys } = new Viewer(server, caller!.user);
      return { actions: readsAllKeys ? actions : actions.map(withoutKeyName) };
    },
  ),
  route(
    {
      method: 'GET',
      path: '/admin/cluster/status',
      permission: 'raft.status',
      summary: 'This node, the leader, and the replication progress of each member',
    },
    async ({ server }) => {
      const { group, members, clock, stats } = server;
      const listed = await members.list();
      const status = group.status();
      const { snapshotRunning, lastSnapshotAt, lastSnapshotOk, ...disk } = group.persistence();
      const upMs = clock.monotonic() - stats.startedAt;
      const { nodeId: id, leaderId } = status;
      return {
        node: { id, state: status.role, term: status.term, behind: status.behind },
        leader: {
          id: leaderId,
          address: listed.find((member) => member.id === leaderId)?.address ?? '',
          is_leader: leaderId === id,
        },
        indices: {
          last_log: status.lastIndex,
          commit_index: status.commitIndex,
          applied_index: status.appliedIndex,
        },
        // Replication progress comes from the leader, and liveness from this node.
        peers: status.peers.map((peer) => {
          const { match, lag } = listed.find((member) => member.id === peer.id) ?? peer;
          const { address, silentMs } = peer;
          const state = stateOf(peer, upMs);
          return { id: peer.id, address, match_index: match, lag, state, silent_ms: silentMs };
        }),
        latency_us: group.latencies(),
        sessions: { active_count: server.clients.size },
        // Peer connections are always encrypted and mutually authenticated.
        tls: { enabled: true, verify_peer: true },
        uptime: Math.floor(upMs / 1000),
        cluster_health: shardHealth(server, listed),
        snapshot: {
          running: snapshotRunning,
          last_ok: lastSnapshotOk,
          bytes: disk.snapshotBytes,
          last_unix: Math.floor(lastSnapshotAt / 1000),
        },
      };
    },
  ),
];

export const adminRoutes: readonly Route[] = [...readRoutes, ...writeRoutes, reloadRoute];
