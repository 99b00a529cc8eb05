// Polls the members of this node's shard. A node has no password for their client ports, so it
// requests their INFO over the Raft links.

import { reasonOf } from '../../base/errors.js';
import { infoOf, type MemberView, peerFields } from '../../diagnostics/cluster-view.js';
import { listedMember, withInfo } from '../../diagnostics/member-views.js';
import { REPLY_TIMEOUT_MS } from '../../diagnostics/survey.js';
import { INFO_REPORT } from '../../store/server/info/sections.js';
import type { Server } from '../../store/server/server.js';
import { RefusedError } from '../../store/server/sharding/link.js';
import { Shards } from '../../store/server/sharding/shards.js';

/** `peers` is the reply to RAFT.LISTPEERS. */
export async function pollOwnMembers(
  server: Server,
  peers: readonly string[],
): Promise<MemberView[]> {
  const { group, clock } = server;
  const sentAt = clock.now();
  const reports = await group.reports.ask(INFO_REPORT, REPLY_TIMEOUT_MS);
  const receivedAt = clock.now();
  const members = peers.map((line) => listedMember(peerFields(line)));
  return Promise.all(
    members.map((member) => {
      const text = reports.get(member.id);
      return text
        ? withInfo(member, infoOf(text), sentAt, receivedAt)
        : probeClientPort(server, member);
    }),
  );
}

/** Tells a partitioned member from a crashed one. Even NOAUTH shows that the member is running. */
async function probeClientPort(server: Server, member: MemberView): Promise<MemberView> {
  const shards = Shards.of(server);
  const location = shards?.place.members.find(({ id }) => id === member.id);
  if (!shards || !location) return { ...member, problem: 'its client address is unknown' };
  const link = shards.connectWithLogin(shards.endpointOf(location), [], REPLY_TIMEOUT_MS);
  const sentAt = server.clock.now();
  try {
    return withInfo(member, infoOf(await link.ask('INFO')), sentAt, server.clock.now());
  } catch (error) {
    if (!(error instanceof RefusedError)) return { ...member, problem: reasonOf(error) };
    if (member.isConnected) return { ...member, problem: 'no answer on the Raft link' };
    return withVersionOnly(server, member);
  } finally {
    link.close();
  }
}

function withVersionOnly({ group }: Server, member: MemberView): MemberView {
  const info = new Map<string, string>();
  const version = group.membership().members.find(({ id }) => id === member.id)?.program;
  if (version) info.set('helios_version', version);
  return { ...member, info, clockError: Number.POSITIVE_INFINITY };
}
