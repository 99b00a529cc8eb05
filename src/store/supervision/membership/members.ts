// The members of the group as this node sees them: their addresses and the links to them, and
// whether this node is one. The roster in the core decides who the members are. The list this node
// was started with is used until there is a roster.

import type { SetAsideLog } from '../../../base/reports/set-aside-log.js';
import { formatEndpoint } from '../../../config/endpoint.js';
import type { MemberIdentity, MemberProfile } from '../../peer/handshake.js';
import type { MemberAddress } from '../../peer/links.js';
import { allMembers, membershipOf } from '../../raft/membership.js';
import { rosterMember } from '../../raft/roster.js';
import type { Membership, Roster } from '../../raft/types.js';
import type { MemberInfo, MembershipStatus } from '../../replica/group.js';
import type { SupervisionContext } from '../context.js';
import type { GroupHealth } from '../health/group-health.js';
import type { HealthHistory } from '../health/health-history.js';
import type { Fence } from './fence.js';
import { offeredLevel } from './level-offer.js';
import { formatMembers, parseAddress } from './member-addresses.js';
import { listMembers, pendingChange } from './member-list.js';
import type { PeerCheck } from './peer-check.js';
import type { TimelineGuard } from './timeline-guard.js';

export interface MembersDeps extends SupervisionContext {
  readonly uuid: string;
  /** The highest feature level this node supports. */
  readonly level: number;
  /** Where clients reach this node, `host:port`. */
  readonly respAddress: string;
  readonly profile: MemberProfile;
  /** Where the other members reach it, `host:port`. */
  readonly raftAddress: string;
  /** The configured peers. Their addresses are dialed in addition to those in the roster. */
  readonly known: readonly MemberAddress[];
  readonly setAsideLog: SetAsideLog | undefined;
  readonly peerCheck: PeerCheck;
  readonly health: GroupHealth;
  readonly times: HealthHistory;
  readonly timelines: TimelineGuard;
  readonly fence: Fence;
  /** Called when a roster is committed. */
  readonly onCommitted: (roster: Roster) => void;
}

/** Interval between reconnects that present a rotated key to the leader. */
const KEY_ANNOUNCE_INTERVAL_MS = 2000;
/** Links to removed members stay open for this long: an answer may be on its way. */
const OLD_LINK_GRACE_MS = 1000;

export class Members {
  /** Members that announced a graceful shutdown and have not reconnected. */
  readonly stopping = new Set<string>();
  readonly #deps: MembersDeps;
  /** The membership for which the links were last updated. */
  #membership: Membership | null = null;
  #committed: Membership | null = null;
  /** The value of PeerCheck.changes when the links were last updated. */
  #seenPeerChanges = 0;
  #dialTargets: readonly MemberAddress[] = [];
  #discoveredAddresses: ReadonlyMap<string, string> = new Map();
  /** When the links to removed members are closed, monotonic ms; 0 for never. */
  #closeOldLinksAt = 0;
  #peerReportedRemoval = false;
  /** The value of `removed` at the last poll. */
  #wasRemoved = false;
  #savedMembership: Membership | null = null;
  #keyAnnouncedAt = Number.NEGATIVE_INFINITY;

  constructor(deps: MembersDeps) {
    this.#deps = deps;
  }

  /** The identity that this node sends in a handshake. */
  identity(): MemberIdentity {
    const { nodeId, uuid, level, respAddress, raftAddress, profile } = this.#deps;
    const { core, peerCheck } = this.#deps;
    const { clusterId } = peerCheck;
    const members = formatMembers(this.#addressesOf(core.membership));
    const standing = core.admission;
    return {
      nodeId,
      uuid,
      clusterId,
      timeline: this.#deps.timelines.current,
      standing,
      level,
      respAddress,
      raftAddress,
      members,
      ...profile,
    };
  }

  /** The handshake that invites `newcomer`, which it lists as a member. */
  invitation(newcomer: MemberAddress): MemberIdentity {
    const list = [...this.#addressesOf(this.#deps.core.membership), newcomer];
    return { ...this.identity(), members: formatMembers(list) };
  }

  /** Raft address of a member, `host:port`; empty if it is not known. */
  addressOf(id: string): string {
    const { core, nodeId, raftAddress, peerCheck, known } = this.#deps;
    // The roster's address may be outdated, or missing if this node started alone.
    if (id === nodeId) return raftAddress;
    const address = rosterMember(core.membership.roster, id)?.address ?? '';
    if (address !== '') return address;
    const member = known.find((each) => each.id === id);
    if (member !== undefined) return formatEndpoint(member);
    return peerCheck.lastGreeting(id)?.raftAddress ?? '';
  }

  endpointOf(id: string): MemberAddress | null {
    return parseAddress(id, this.addressOf(id));
  }

  /** The members that refuse this node's connections, with their reasons. */
  get refusedBy(): ReadonlyMap<string, string> {
    return this.#deps.peerCheck.refusals;
  }

  /** This node is removed or fenced: it does not campaign, and refuses clients. */
  get gone(): boolean {
    return this.#wasRemoved || this.#deps.fence.isUp;
  }

  /** Whether this node knows that it has been removed. */
  get removed(): boolean {
    const { core, nodeId, uuid, fence, peerCheck } = this.#deps;
    if (fence.isUp || this.#peerReportedRemoval) return true;
    // After a restart, no leader tells a removed node which of its entries are committed.
    if (peerCheck.storedRoster.removed.includes(uuid)) return true;
    const { committedMembership, admission } = core;
    if (admission !== 'admitted' || committedMembership.roster.clusterId === '') return false;
    // After a restart, this node may not know yet that the entry that added it is committed.
    const known = [committedMembership, core.membership].flatMap(allMembers);
    return !known.includes(nodeId);
  }

  /** A peer reported this node's removal. Removal is permanent: rejoining needs a new UUID. */
  noteRemoved(): void {
    this.#peerReportedRemoval = true;
  }

  list(): MemberInfo[] {
    const { core, peerCheck } = this.#deps;
    return listMembers(this.#deps, this.#formerMembership() ?? core.membership, (id) => ({
      address: this.addressOf(id),
      heardRespAddress: core.leader === '' ? (peerCheck.respAddresses.get(id) ?? '') : '',
      announcedShutdown: this.stopping.has(id),
    }));
  }

  /** For `doctor`, a node that has lost its log and finds no leader lists the members that it knew. */
  #formerMembership(): Membership | null {
    const { core, peerCheck, known, setAsideLog } = this.#deps;
    if (core.admission !== 'joining' || core.lastIndex > 0 || core.leader !== '') return null;
    const roster = peerCheck.storedRoster;
    const idsOf = (votes: boolean): string[] =>
      roster.members.filter(({ promote }) => promote === votes).map(({ id }) => id);
    if (roster.clusterId !== '') return membershipOf(idsOf(true), idsOf(false), roster);
    const configured = known.map(({ id }) => id);
    return setAsideLog === undefined ? null : membershipOf(configured, []);
  }

  get clusterId(): string {
    const { core, peerCheck } = this.#deps;
    return peerCheck.clusterId || core.membership.roster.clusterId;
  }

  hasMemberWithKey(key: string): boolean {
    const { membership } = this.#deps.core;
    return allMembers(membership).some((id) => rosterMember(membership.roster, id)?.key === key);
  }

  peerRuns(): Map<string, string> {
    const { core, links } = this.#deps;
    const isRunning = (id: string): boolean => links.isUp(id) && !this.stopping.has(id);
    const running = allMembers(core.membership).filter(isRunning);
    return new Map(running.map((id) => [id, links.identityOf(id)?.runId ?? '']));
  }

  /** Undefined once this node has data again. */
  get setAsideLog(): SetAsideLog | undefined {
    return this.#deps.core.lastIndex === 0 ? this.#deps.setAsideLog : undefined;
  }

  status(): MembershipStatus {
    const { core, uuid, level, profile, timelines, fence } = this.#deps;
    const { roster } = core.membership;
    return {
      clusterId: this.clusterId,
      uuid,
      timeline: {
        id: timelines.current?.id ?? '',
        ancestors: timelines.current?.ancestors ?? [],
        forkIndex: timelines.current?.fork.lastIndex ?? 0,
        rivals: timelines.rivals,
      },
      fence: fence.cause,
      claimedBy: fence.claimedBy,
      setAsideLog: this.setAsideLog,
      standing: this.removed ? 'removed' : core.admission,
      pending: pendingChange(core.membership, core.committedMembership),
      transferee: core.status().transferee,
      removed: roster.removed.length,
      replication: roster.replication,
      featureLevel: {
        cluster: roster.level,
        offered: offeredLevel(level, profile),
        supported: level,
      },
      members: this.list(),
    };
  }

  /** By member ID: Raft addresses from discovery, which are dialed in addition to the roster's. */
  alsoDial(addresses: ReadonlyMap<string, string>): void {
    this.#discoveredAddresses = addresses;
    this.#membership = null;
    this.#deps.schedule();
  }

  /** Updates the links to match the current membership. Call at the end of a turn. */
  updateLinks(): void {
    const { core, peerCheck, links } = this.#deps;
    const { membership, committedMembership } = core;
    const same = membership === this.#membership && committedMembership === this.#committed;
    if (same && peerCheck.changes === this.#seenPeerChanges) return;
    this.#membership = membership;
    this.#committed = committedMembership;
    const members = allMembers(membership);
    for (const id of members) peerCheck.unlisted.delete(id);
    this.#seenPeerChanges = peerCheck.changes;
    const targets = this.#targetsFor(membership);
    const old = this.#dialTargets.filter(({ id }) => !targets.some((target) => target.id === id));
    links.setMembers([...targets, ...old]);
    this.#dialTargets = targets;
    this.#closeOldLinksAt = this.#deps.clock.monotonic() + OLD_LINK_GRACE_MS;
    links.recheck((member) => peerCheck.isAccepted(member) || !members.includes(member.nodeId));
  }

  /**
   * Called often: closes old links and stores the committed members. Returns true when this node
   * was just found removed.
   */
  poll(): boolean {
    const { core, onCommitted, nodeId, logger } = this.#deps;
    this.#closeOldLinks();
    this.#announceNewKey();
    const committed = core.committedMembership;
    if (committed !== this.#savedMembership && committed.roster.clusterId !== '') {
      this.#savedMembership = committed;
      onCommitted(committed.roster);
    }
    const { removed } = this;
    if (removed === this.#wasRemoved) return false;
    this.#wasRemoved = removed;
    if (removed && this.#deps.fence.cause !== 'diverged') {
      const next = `stop it, or RAFT.RESET ${nodeId} and add it again`;
      logger.error('This node was removed from the cluster and refuses clients', { nodeId, next });
    }
    return removed;
  }

  /** Reconnects after a key rotation, because the leader learns keys from handshakes. */
  #announceNewKey(): void {
    const { core, nodeId, net, links, clock } = this.#deps;
    const { leader, membership } = core;
    const known = rosterMember(membership.roster, nodeId)?.key ?? net.key;
    if (known === net.key || leader === nodeId || !links.isUp(leader)) return;
    if (clock.monotonic() - this.#keyAnnouncedAt < KEY_ANNOUNCE_INTERVAL_MS) return;
    this.#keyAnnouncedAt = clock.monotonic();
    links.reconnect(leader);
  }

  #closeOldLinks(): void {
    if (this.#closeOldLinksAt === 0 || this.#deps.clock.monotonic() < this.#closeOldLinksAt) return;
    this.#closeOldLinksAt = 0;
    const { links, peerCheck } = this.#deps;
    links.setMembers(this.#dialTargets);
    links.recheck((member) => peerCheck.isAccepted(member));
  }

  /** The nodes to dial: members, those whose removal is not committed, and unlisted ones. */
  #targetsFor(membership: Membership): MemberAddress[] {
    const { nodeId, known, peerCheck, core } = this.#deps;
    const targets = new Map<string, MemberAddress>();
    for (const member of this.#addressesOf(membership)) targets.set(member.id, member);
    const leaving = core.committedMembership.roster.members;
    const others = [...leaving.map(({ id, address }) => [id, address]), ...peerCheck.unlisted];
    for (const [id, address] of others) {
      const target = parseAddress(id!, address!);
      if (target !== null && !targets.has(target.id)) targets.set(target.id, target);
    }
    targets.delete(nodeId);
    return [...targets.values()].map((target) => {
      const { id } = target;
      const heard = parseAddress(id, peerCheck.lastGreeting(id)?.raftAddress ?? '');
      const discovered = parseAddress(id, this.#discoveredAddresses.get(id) ?? '');
      const others = [discovered, heard, known.find((member) => member.id === id)];
      const other = others.find((at) => at && (at.host !== target.host || at.port !== target.port));
      return other ? { ...target, alternative: other } : target;
    });
  }

  #addressesOf(membership: Membership): MemberAddress[] {
    const ids = allMembers(membership);
    if (ids.length === 0) return [...this.#deps.known];
    return ids.flatMap((id) => this.endpointOf(id) ?? []);
  }
}
