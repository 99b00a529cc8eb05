// Decides which peers may connect. A member is identified by its key, and its data by the UUID of
// its data directory; the address is irrelevant. The check refuses nodes of other clusters, removed
// directories, and keys that differ from the roster unless the node proves that the operator trusts
// it. It also refuses a directory that differs from the roster, except for an admitted member of
// this cluster: the local log may be outdated, so that member's entries are accepted, but its votes
// and acknowledgements are not (isKnown). Each member's last greeting is kept, because the leader
// plans membership changes from it.

import { BoundedMap } from '../../../base/collections/bounded-map.js';
import { REPLY_PHRASES } from '../../../base/protocol/error-replies.js';
import type { AuthenticatedPeer, HandshakeRefusal, Hello } from '../../peer/handshake.js';
import { refusalOf } from '../../peer/handshake.js';
import { allMembers } from '../../raft/membership.js';
import { NO_ROSTER, rosterMember, vouchersFor } from '../../raft/roster.js';
import type { Membership, Roster, RosterMember, Voucher } from '../../raft/types.js';
import { type DeclaredPlacement, declaredPlacement } from './declared-placement.js';
import { levelRefusal, offeredLevel } from './level-offer.js';
import type { TimelineGuard } from './timeline-guard.js';

/** Data from a member's last handshake. */
export interface LastGreeting extends AuthenticatedPeer {
  readonly offeredLevel: number;
  readonly declared: DeclaredPlacement;
  /** When the handshake arrived, in monotonic ms. */
  readonly at: number;
}

export interface PeerCheckDeps {
  readonly nodeId: string;
  /** The latest membership, even if uncommitted. */
  readonly membership: () => Membership;
  readonly committed: () => Membership;
  readonly timelines: Pick<TimelineGuard, 'compare' | 'meet'>;
  /** A cluster secret or a CA is configured; see PeerNet. */
  readonly requiresCredentials: () => boolean;
  /** Monotonic ms. */
  readonly now: () => number;
}

const UNLISTED_PEERS_MAX = 16;

export class PeerCheck {
  /** This node's cluster; empty until it joins one. */
  clusterId = '';
  /** The roster stored on disk, used until the log supplies one. */
  storedRoster: Roster = NO_ROSTER;
  /** Until there is a roster, only these keys and trusted peers may connect. Null allows all. */
  invitedBy: readonly string[] | null = null;
  readonly #deps: PeerCheckDeps;
  readonly #greetings = new Map<string, LastGreeting>();
  /** The latest refusal received from each member that this node dials. */
  readonly refusals = new Map<string, string>();
  /**
   * Raft addresses of accepted peers that the local log does not list as members. The log may be
   * outdated, so they are connected like members (Raft paper, section 6).
   */
  readonly unlisted = new BoundedMap<string>(UNLISTED_PEERS_MAX);
  /** The unlisted peers that are trusted members of a cluster, and so have data. */
  readonly unlistedWithData = new Set<string>();
  /** The client addresses of the stored roster's members, even if their directories were refused. */
  readonly respAddresses = new Map<string, string>();
  /** Incremented whenever a peer reports a new address. */
  changes = 0;

  constructor(deps: PeerCheckDeps) {
    this.#deps = deps;
  }

  /** True once this node knows its cluster, if only from an uncommitted roster. */
  get hasCluster(): boolean {
    return this.clusterId !== '' || this.#rosterOrStored(this.#deps.membership()).clusterId !== '';
  }

  lastGreeting(id: string): LastGreeting | null {
    return this.#greetings.get(id) ?? null;
  }

  /** A member has changed its `max_feature_level` since its handshake. */
  noteOffer(id: string, maxLevel: string): void {
    const greeting = this.#greetings.get(id);
    if (greeting === undefined) return;
    const offered = offeredLevel(greeting.level, { maxLevel });
    this.#greetings.set(id, { ...greeting, offeredLevel: offered });
  }

  /** The vouchers that prove this key to a member that does not know it yet. */
  vouchersFor(key: string): readonly Voucher[] {
    return vouchersFor(this.#rosterOrStored(this.#deps.membership()), key);
  }

  checkHello(hello: Hello): HandshakeRefusal | null {
    const { nodeId } = this.#deps;
    if (hello.to !== nodeId) return refusalOf(`this node is ${nodeId}, not ${hello.to}`);
    if (hello.nodeId === nodeId) return refusalOf(`this node is ${nodeId} itself`);
    const refusal = this.check(hello);
    const isStranger = refusal?.cause === 'stranger' && refusal.code === 'again';
    // The node cannot be added without the cluster secret or a trusted certificate.
    if (isStranger && this.#deps.requiresCredentials() && !hello.trusted) {
      return { ...untrusted(hello, nodeId), cause: 'stranger' };
    }
    return refusal;
  }

  /** Records the handshake. Returns a refusal, or null if the peer is accepted. */
  check(member: AuthenticatedPeer): HandshakeRefusal | null {
    const byRoster = this.#refusalFor(member);
    if (this.#isFullMember(member, byRoster)) {
      // This comes first, because the rosters of two timelines each list the other's as removed.
      const byTimeline = this.#deps.timelines.meet(member);
      if (byTimeline !== null && byTimeline.code !== 'again') return byTimeline;
    }
    const refusal =
      this.#withLevelRefusal(member, byRoster) ?? this.#deps.timelines.compare(member);
    // Do not record a handshake from an unauthenticated peer or a removed data directory.
    if (refusal?.cause === 'key' || refusal?.code === 'removed') return refusal;
    const { nodeId: id, raftAddress: address, standing, level } = member;
    const before = this.#greetings.get(id)?.raftAddress ?? this.unlisted.get(id);
    if (before !== address) this.changes++;
    if (rosterMember(this.storedRoster, id) !== null)
      this.respAddresses.set(id, member.respAddress);
    if (member.trusted) this.unlistedWithData.delete(id);
    if (allMembers(this.#deps.membership()).includes(id)) {
      this.#greetings.set(id, {
        ...member,
        offeredLevel: offeredLevel(level, member),
        declared: declaredPlacement(member),
        at: this.#deps.now(),
      });
    } else if (refusal === null) {
      // Evict the oldest peer: a clusterless node accepts anyone, and the leader may connect last.
      this.unlisted.set(id, address);
      if (member.trusted && standing === 'admitted') this.unlistedWithData.add(id);
    }
    return refusal;
  }

  /** A listed peer that is too old must not be told that the leader will add it. */
  #withLevelRefusal(
    member: AuthenticatedPeer,
    byRoster: HandshakeRefusal | null,
  ): HandshakeRefusal | null {
    const awaitsLeader = byRoster?.code === 'again' && byRoster.cause === 'identity';
    if (byRoster !== null && !awaitsLeader) return byRoster;
    return levelRefusal(member, this.#rosterOrStored(this.#deps.membership()).level) ?? byRoster;
  }

  /** Whether an existing link would still be accepted. Its key was right when it was opened. */
  isAccepted(member: AuthenticatedPeer): boolean {
    const refusal = this.#refusalFor(member);
    return refusal === null || refusal.cause === 'key';
  }

  /**
   * False if the roster has a different UUID for this ID. Non-members pass, because the core
   * ignores their responses anyway.
   */
  isKnown({ nodeId, uuid }: AuthenticatedPeer): boolean {
    const row = rosterMember(this.#deps.membership().roster, nodeId);
    return row === null || row.uuid === uuid;
  }

  /** Whether the roster has this key for this id. */
  hasKey(id: string, key: string): boolean {
    return rosterMember(this.#rosterOrStored(this.#deps.membership()), id)?.key === key;
  }

  #refusalFor(member: AuthenticatedPeer): HandshakeRefusal | null {
    const { nodeId: id, uuid } = member;
    const roster = this.#rosterOrStored(this.#deps.membership());
    const committed = this.#rosterOrStored(this.#deps.committed());
    if (roster.clusterId === '' && !this.#isInvited(member)) return uninvitedRefusal(id);
    if (committed.removed.includes(uuid)) return removed(id);
    const row = rosterMember(roster, id);
    // Until its removal is committed a member is needed: it may be the leader.
    const leaving = row === null ? rosterMember(committed, id) : null;
    if (leaving?.uuid === uuid && this.#holdsMemberKey(member, leaving)) return null;
    // Entries that this node lacks may have made the peer a member, or even the leader.
    if (this.#isFellowMember(member, row, committed)) return null;
    if (row !== null && !member.trusted && !this.#holdsMemberKey(member, row)) {
      if (member.hasExpired) return expiredRefusal(id);
      const seenAt = this.#greetings.get(id)?.raftAddress ?? '';
      return unknownKeyRefusal(member, row, seenAt === member.raftAddress ? '' : seenAt);
    }
    if (roster.removed.includes(uuid)) {
      return refusalOf(`${id} is about to be removed`, 'again', 'identity');
    }
    return this.#checkDirectory(member, row);
  }

  /** True if the peer is an authenticated, admitted member of this cluster, on any timeline. */
  #isFullMember(member: AuthenticatedPeer, byRoster: HandshakeRefusal | null): boolean {
    if (byRoster === null) return member.standing === 'admitted';
    const row = rosterMember(this.#rosterOrStored(this.#deps.membership()), member.nodeId);
    return this.#isFellowMember(member, row, this.#rosterOrStored(this.#deps.committed()));
  }

  #isInvited({ key, trusted }: AuthenticatedPeer): boolean {
    return this.invitedBy === null || trusted || this.invitedBy.includes(key);
  }

  /** Checks the data directory of a node that is already authenticated. */
  #checkDirectory(member: AuthenticatedPeer, row: RosterMember | null): HandshakeRefusal | null {
    const { nodeId: id, uuid } = member;
    const own = this.clusterId;
    if (own !== '' && member.clusterId !== '' && member.clusterId !== own) {
      const reason = `${id} belongs to cluster ${member.clusterId}, this node to ${own}`;
      return refusalOf(reason, '', 'cluster');
    }
    // No leader has seen this member yet: it may be new, or it may have lost its data.
    if (row?.uuid === '') {
      const reason = `${id} was not here before: the leader will add it as a learner`;
      return refusalOf(reason, 'again', 'identity');
    }
    if (row !== null && row.uuid !== uuid) {
      return refusalOf(
        `${id} is known here with another data directory (uuid ${row.uuid}, not ${uuid}): ` +
          'if that one is lost, the leader will add this one as a learner',
        'again',
        'identity',
      );
    }
    if (own === '' && this.#deps.requiresCredentials() && !member.trusted)
      return untrusted(member, this.#deps.nodeId);
    // This node has no cluster yet, and the peer's cluster lists it as a member. Accept the peer
    // even if it is missing from the configured peer list.
    if (own === '' && member.clusterId !== '' && member.standing === 'admitted') return null;
    const members = allMembers(this.#deps.membership());
    // A node that waits to be added to a cluster knows no members.
    if (members.length === 0 || members.includes(id)) return null;
    const at = member.raftAddress;
    const what =
      own === ''
        ? `is not among the peers of ${this.#deps.nodeId}: ${id}:${at} is missing in the list ` +
          '(raft-peers, HELIOS_RAFT_PEERS). If the others are a cluster already, add it'
        : 'is not a member of this cluster. To add it';
    return refusalOf(`${id} ${what}: helios-cli addpeer ${id} ${at}`, 'again');
  }

  #isFellowMember(member: AuthenticatedPeer, row: RosterMember | null, committed: Roster): boolean {
    const { clusterId, standing, trusted } = member;
    if (clusterId === '' || standing !== 'admitted') return false;
    // A joining node that has seen no commit yet knows its cluster only from the start of its log.
    const isJoining = this.clusterId === '';
    const roster = isJoining ? this.#deps.membership().roster : committed;
    if (clusterId !== (isJoining ? roster.clusterId : this.clusterId)) return false;
    if (trusted) return true;
    if (isJoining && this.#deps.requiresCredentials()) return false;
    return (row !== null && this.#holdsMemberKey(member, row)) || isVouchedFor(member, roster);
  }

  /**
   * True if the peer has the member's key, or a key that it signed. Rosters from 0.1.0 have no
   * keys, so the UUID identifies the member until the leader records its key.
   */
  #holdsMemberKey({ key, uuid, vouchedBy }: AuthenticatedPeer, row: RosterMember): boolean {
    if (row.key !== '') return row.key === key || row.key === vouchedBy[0];
    return row.uuid !== '' && row.uuid === uuid && !this.#deps.requiresCredentials();
  }

  #rosterOrStored({ roster }: Membership): Roster {
    return roster.clusterId === '' ? this.storedRoster : roster;
  }
}

/**
 * Whether a chain of vouchers leads from a member of this roster to the key. Keys of former members
 * are excluded.
 */
function isVouchedFor({ key, vouchedBy }: AuthenticatedPeer, roster: Roster): boolean {
  const { members, removedKeys } = roster;
  // The first roster after an import or a restore has one member, and no key yet.
  if (members.length === 1 && members[0]!.key === '') return true;
  for (const each of [key, ...vouchedBy]) {
    if (members.some((member) => member.key === each)) return each !== key;
    if (removedKeys.includes(each)) return false;
  }
  return false;
}

function removed(id: string): HandshakeRefusal {
  return refusalOf(
    `${id} ${REPLY_PHRASES.removedMember}. To bring it back, empty its data directories ` +
      '(or RAFT.RESET there) and add it with RAFT.ADDPEER at a member',
    'removed',
    'identity',
  );
}

function uninvitedRefusal(id: string): HandshakeRefusal {
  const reason = `${id} is not a member of the cluster that this node has asked to join`;
  return refusalOf(reason, '', 'key');
}

/**
 * Refuses an unknown key: an unrelated node at the member's address, the member after losing its
 * disk, or a node with a duplicate id. `seenAt`: another address where the member was seen.
 */
function unknownKeyRefusal(
  { nodeId: id }: AuthenticatedPeer,
  { key }: RosterMember,
  seenAt: string,
): HandshakeRefusal {
  const why = key === '' ? 'has never joined' : 'does not have the key of that member';
  const other = seenAt === '' ? '' : `If ${id} runs at ${seenAt}, this one needs another id. `;
  return refusalOf(
    `a node that claims to be ${id} ${why}. ${other}If its disk is new, RAFT.READMIT ${id} at a ` +
      'member readmits it (helios-cli readmit), or start it with the secret of the cluster',
    'again',
    'key',
  );
}

/** Either node may be the misconfigured one, and both show this message. */
export function untrusted(
  { nodeId: id, hasExpired }: AuthenticatedPeer,
  here: string,
): HandshakeRefusal {
  if (hasExpired) return expiredRefusal(id);
  return refusalOf(
    `${id} and ${here} do not have the same secret: start the new one with the -cluster-secret ` +
      'of the cluster, or with a certificate from the same CA',
    '',
    'key',
  );
}

/** Both nodes show this message. `here` is the node that refuses. */
export function protectedModeRefusal(here: string): HandshakeRefusal {
  return refusalOf(
    `${here} has no cluster secret, so protected mode lets it form or join a cluster only with ` +
      'nodes on loopback. Give all members the same -cluster-secret-file, or start ' +
      `${here} with -protected-mode=no if you trust everybody who can reach its Raft port`,
    '',
    'key',
  );
}

function expiredRefusal(id: string): HandshakeRefusal {
  const reason = `the member certificate of ${id}, or that of its CA, has expired: renew it`;
  return refusalOf(reason, '', 'key');
}
