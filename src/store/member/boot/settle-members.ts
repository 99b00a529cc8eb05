// Determines a node's initial members from its log, its configuration or an invitation, and
// otherwise starts it alone. The result is stored for later starts. If a single-node cluster is
// restarted with peers, cluster-expansion.ts decides who joins whom.

import { formatEndpoint } from '../../../config/endpoint.js';
import type { Logger } from '../../../observe/logger.js';
import type { MemberAddress } from '../../peer/links.js';
import { allMembers } from '../../raft/membership.js';
import { initialRoster } from '../../raft/roster.js';
import type { Config } from '../../settings/load.js';
import { formatRoster } from '../../supervision/membership/member-addresses.js';
import type { Contact, Invitation } from './contact.js';
import { newestMembership, type OpenedMember } from './open-member.js';

export interface SettledMembers {
  readonly members: readonly MemberAddress[];
  /** True if this node is joining an existing cluster, whose log will supply the members. */
  readonly joining: boolean;
  /** Newly configured peers of a single-node cluster. */
  readonly newPeers: readonly MemberAddress[];
}

interface NewNode {
  /** True if the node has lost the data of a cluster that still lists it. */
  readonly wasMember: boolean;
  readonly awaitContact: () => Contact['result'];
}

const NO_NEW_PEERS = { newPeers: [] };

/** Resolves with null if this node stops while it waits for a member to contact it. */
export async function settleMembers(
  opened: OpenedMember,
  config: Config,
  logger: Logger,
  { wasMember, awaitContact }: NewNode,
): Promise<SettledMembers | null> {
  const { stable, admission, uuid } = opened;
  const { raftNodeId: id } = config;
  const { host, port } = config.raftAdvertiseAddr;
  const joining = admission === 'joining';
  const configured = configuredMembers(config);
  // A former member ignores a peer list of only itself, or it would bootstrap again.
  const isAlone = configured.every((peer) => peer.id === id);
  if (configured.length > 0 && !(isAlone && (opened.hasLeft || wasMember))) {
    const newPeers = findNewPeers(configured, opened, id, logger);
    const members = newPeers.length > 0 ? [{ id, host, port }] : configured;
    if (opened.members.length === 0) await stable.saveMembership(formatInitialRoster(members));
    return { members, joining, newPeers };
  }
  if (opened.members.length > 0 || joining) {
    return { members: opened.members, joining, ...NO_NEW_PEERS };
  }
  const isNew = opened.entries.length === 0 && opened.snapshot === null;
  const found = config.raftEnabled && isNew ? await awaitContact() : 'none';
  if (found === 'stopped') return null;
  const alone: Invitation = { members: [{ id, host, port }], clusterId: '' };
  const { members, clusterId } = found === 'none' ? alone : found;
  if (clusterId !== '') await stable.beginRejoin(id, uuid);
  await stable.saveMembership(formatInitialRoster(members));
  return { members, joining: clusterId !== '', ...NO_NEW_PEERS };
}

export function configuredMembers({ raftMembers }: Config): readonly MemberAddress[] {
  return raftMembers.map(({ id, address }) => ({ id, ...address }));
}

function formatInitialRoster(members: readonly MemberAddress[]): string {
  const rows = members.map((member) => ({ id: member.id, address: formatEndpoint(member) }));
  return formatRoster(initialRoster(rows));
}

/** The configured peers, if the log is that of a cluster that never had another member. */
function findNewPeers(
  configured: readonly MemberAddress[],
  opened: OpenedMember,
  self: string,
  logger: Logger,
): readonly MemberAddress[] {
  const newest = newestMembership(opened);
  const others = configured.filter(({ id }) => id !== self);
  if (newest === null || others.length === 0) return [];
  const logged = allMembers(newest);
  // If this node's cluster has or had other members, the log decides.
  const hadOthers = newest.roster.removed.length > 0 || logged.some((id) => id !== self);
  if (!hadOthers) return others;
  const named = others.map(({ id }) => id);
  const differ = named.filter((id) => !logged.includes(id));
  const missing = logged.filter((id) => id !== self && !named.includes(id));
  if (differ.length + missing.length === 0) return [];
  logger.warn('Configured peers differ from the members in the log; the log takes precedence', {
    named: named.join(','),
    members: logged.join(','),
  });
  return [];
}
