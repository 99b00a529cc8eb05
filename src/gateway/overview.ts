// Collects reports from all members into the cluster overview that the dashboard shows.

import type { MemberReport } from '../store/server/info/report.js';
import type { Server } from '../store/server/server.js';
import type { Overview } from './api-types.js';
import { membersOf, shardHealth } from './member-view.js';
import { shardsOf } from './sharding.js';

export async function clusterOverview(server: Server): Promise<Overview> {
  const { group, clock } = server;
  const reports = new Map<string, MemberReport>();
  const [texts, leaderView] = await Promise.all([
    group.reports.ask(),
    server.members.listPromptly(),
  ]);
  for (const [id, text] of texts) {
    // A member that is still starting sends an empty report.
    if (text !== '') reports.set(id, JSON.parse(text));
  }
  const { nodeId, leaderId, term, commitIndex, voters } = group.status();
  const { clusterId, pending, transferee } = group.membership();
  const lags = reports.get(leaderId)?.lags ?? {};
  const lagSeconds = reports.get(leaderId)?.lag_seconds ?? {};
  return {
    time: clock.now(),
    answered_by: nodeId,
    cluster: {
      id: clusterId,
      health: shardHealth(server, leaderView),
      leader: leaderId,
      term,
      commit_index: commitIndex,
      voters,
      quorum: Math.floor(voters / 2) + 1,
      change: pending,
      transferring_to: transferee,
    },
    members: membersOf(server, leaderView).map((member) => {
      const lag = member.is_leader ? 0 : (lags[member.id] ?? null);
      const seconds = member.is_leader ? 0 : (lagSeconds[member.id] ?? null);
      return { ...member, lag, lag_seconds: seconds, report: reports.get(member.id) ?? null };
    }),
    groups: shardsOf(server),
  };
}
