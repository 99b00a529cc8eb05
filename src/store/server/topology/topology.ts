// The leader and the members' client addresses. ROLE, INFO replication, HELLO, SENTINEL and CLUSTER
// all use this view, and so do redirections, so they never contradict each other.

import {
  CANNOT_SERVE,
  CONDITION,
  hasAny,
  listedFitness,
} from '../../../base/protocol/conditions.js';
import { type Endpoint, parseEndpoint } from '../../../config/endpoint.js';
import { InvalidValue } from '../../../config/problem.js';
import type { Clock } from '../../../platform/time/clock.js';
import type { GroupRequests, GroupView, PeerInfo } from '../../replica/group.js';
import { ErrorReply } from '../../resp/reply.js';
import type { Settings } from '../settings/settings.js';
import { asSeenByClient, type ConnectedClient, hostFor, isLocalhost } from './client-port.js';

/** redis-py 4.3 strips the code, and asks another node only if the rest contains one too. */
export const NO_PRIMARY = new ErrorReply(
  'CLUSTERDOWN This node does not know the primary (MASTERDOWN). Ask another node',
);

/** A member with its client address. */
export interface TopologyMember extends Endpoint, Pick<PeerInfo, 'id' | 'match'> {
  /** The state of the Raft link. It does not say whether the member is usable. */
  readonly hasLink: boolean;
  /** True if clients may be sent to the member. */
  readonly isAdvertised: boolean;
  /** The Raft port. */
  readonly peerPort: number;
  /** The TLS port for clients; 0 for none. */
  readonly tlsPort: number;
  readonly isSelf: boolean;
  /** Its availability zone; empty for none. */
  readonly zone: string;
  /** True if `host` is only a loopback default: see `hostFor`. */
  readonly usesReachedHost: boolean;
}

interface TopologyView {
  readonly primary: TopologyMember | null;
  readonly members: readonly TopologyMember[];
}

const CHECKS_PER_TIMEOUT = 5;
const PERIOD_MS_MAX = 100;
/** In election timeouts: how long a node that cannot serve waits before it sends clients away. */
export const OUT_OF_SERVICE_TIMEOUTS = 2;
/** Turns are more frequent than this. A longer gap is a pause, in which nothing was observed. */
const TURN_GAP_MS_MAX = 500;

/** `leader` is null if the leader was lost. `before` is the previous leader, if any. */
type LeaderListener = (leader: TopologyMember | null, before: TopologyMember | null) => void;

export class Topology {
  readonly #group: GroupRequests & GroupView;
  readonly #clock: Clock;
  readonly #settings: Settings;
  readonly #listeners: LeaderListener[] = [];
  /** The leader last reported to the listeners; empty for none. */
  #notifiedLeaderId = '';
  /** The most recent leader with a known address. */
  #lastLeader: TopologyMember | null = null;
  /** When each member last became the leader, in monotonic ms. */
  readonly #electedAt = new Map<string, number>();
  /** When a quorum last confirmed this node's leadership, in monotonic ms. */
  #confirmedAt = Number.NEGATIVE_INFINITY;
  /** Since when each member has been unfit for clients, in monotonic ms. */
  readonly #downSince = new Map<string, number>();
  #nextCheckAt = Number.NEGATIVE_INFINITY;
  /** Null while this node can serve. `checkedAt` is in monotonic ms. */
  #outage: { readonly ms: number; readonly checkedAt: number } | null = null;

  constructor(group: GroupRequests & GroupView, clock: Clock, settings: Settings) {
    this.#group = group;
    this.#clock = clock;
    this.#settings = settings;
  }

  /** To be called at the end of each turn. */
  endTurn(): void {
    const { leaderId, leads } = this.#group;
    if (leads) this.#confirmLeadership();
    this.#timeOutage();
    if (leaderId === this.#notifiedLeaderId) return;
    const leader = leaderId === '' ? null : this.leader;
    // The leader's address is unknown until its link is up.
    if (leader !== null && leader.id !== leaderId) return;
    this.#notifiedLeaderId = leaderId;
    if (leader !== null) this.#electedAt.set(leaderId, this.#clock.monotonic());
    const before = this.#lastLeader;
    this.#lastLeader = leader ?? before;
    for (const run of this.#listeners) run(leader, before);
  }

  /** A leader has no better node to offer, and an election is no member's fault. */
  #timeOutage(): void {
    const group = this.#group;
    const isCutOff = this.#hearsNoLeader && !group.isQuorumElecting;
    if (group.leads || !(isCutOff || hasAny(group.conditions, CANNOT_SERVE))) {
      this.#outage = null;
      return;
    }
    const now = this.#clock.monotonic();
    const { ms, checkedAt } = this.#outage ?? { ms: 0, checkedAt: now };
    this.#outage = { ms: ms + Math.min(now - checkedAt, TURN_GAP_MS_MAX), checkedAt: now };
  }

  get #hearsNoLeader(): boolean {
    return this.#group.leaderId === '' || hasAny(this.#group.conditions, CONDITION.electing);
  }

  /** True if this node has been unable to serve for longer than an ordinary election takes. */
  get isOutOfService(): boolean {
    if (this.#outage === null) return false;
    return this.#outage.ms > OUT_OF_SERVICE_TIMEOUTS * this.#settings.values.raftElectionTimeout;
  }

  /** The members that have become the leader after `time`, in monotonic ms. */
  electedSince(time: number): string[] {
    return [...this.#electedAt].filter(([, at]) => at > time).map(([id]) => id);
  }

  /** Returns the followers that have gone down or come back since the last call. */
  pollFollowers(leaderId: string): TopologyMember[] {
    this.#downSince.delete(leaderId);
    const changed = this.members.filter(
      ({ id, isAdvertised }) => id !== leaderId && isAdvertised === this.#downSince.has(id),
    );
    for (const { id, isAdvertised } of changed) {
      if (isAdvertised) this.#downSince.delete(id);
      else this.#downSince.set(id, this.#clock.monotonic());
    }
    return changed;
  }

  /** How long a member that is down has been known to be. */
  downMs(id: string): number {
    const now = this.#clock.monotonic();
    return Math.floor(now - (this.#downSince.get(id) ?? now));
  }

  /** Calls `run` whenever the leader is lost or changes. */
  onLeader(run: LeaderListener): void {
    this.#listeners.push(run);
  }

  /**
   * True if this node reports itself as master. At most one member does, because no other leader
   * can be elected within an election timeout of a quorum's confirmation. False during a leadership
   * transfer.
   */
  get isMaster(): boolean {
    const { role, voters } = this.#group.status();
    if (role !== 'Leader' || this.#group.membership().transferee !== '') return false;
    const age = this.#clock.monotonic() - Math.max(this.#confirmedAt, this.#group.confirmedAt);
    const { raftElectionTimeout } = this.#settings.values;
    return voters === 1 || this.#group.canReadNow || age < raftElectionTimeout;
  }

  /** The role that a client sees. Metrics, which have no address, always get the real role. */
  isMasterFor({ local }: ConnectedClient): boolean {
    return (this.#settings.values.reportPrimary && local !== '') || this.isMaster;
  }

  /**
   * Where Sentinel and Cluster clients send writes; null if this node does not know. If it reaches
   * a quorum but no leader, it stands in: it accepts writes, and they wait for the next leader. A
   * node that has just started may only not have heard the leader yet, so it needs its peers' word.
   */
  get primary(): TopologyMember | null {
    const { removed, leaderId, conditions } = this.#group;
    if (removed) return null;
    const { members } = this;
    const leader = members.find(({ id, hasLink }) => id === leaderId && hasLink);
    // Clients have no alternative to the primary, so it counts as advertised.
    if (leader !== undefined && !this.#hearsNoLeader) return { ...leader, isAdvertised: true };
    if (this.#lastLeader === null && !this.#group.isQuorumElecting) return null;
    const serves = !this.isOutOfService && !hasAny(conditions, CANNOT_SERVE);
    return serves && this.reachesQuorum ? { ...members[0]!, isAdvertised: true } : null;
  }

  /** True if this node is the primary, or stands in for one that was lost. */
  get actsAsPrimary(): boolean {
    if (this.#group.leads) return true;
    return this.#hearsNoLeader && this.#lastLeader !== null && this.primary?.isSelf === true;
  }

  /**
   * The member for a client that cannot stay here. Without a primary any other member will do,
   * because each one forwards commands, and the client asks it for the topology.
   */
  get referral(): TopologyMember | null {
    const { primary } = this;
    if (primary !== null) return primary.isSelf ? null : primary;
    const others = this.members.filter(({ isSelf }) => !isSelf);
    const lastLeader = others.find(({ id }) => id === this.#lastLeader?.id);
    return others.find(({ isAdvertised }) => isAdvertised) ?? lastLeader ?? others[0] ?? null;
  }

  /** The primary and the members, with the addresses that this client can reach. */
  seenBy(client: ConnectedClient): TopologyView {
    const seen = (member: TopologyMember): TopologyMember =>
      asSeenByClient(client, this.#settings, member);
    const { primary, members } = this;
    return { primary: primary && seen(primary), members: members.map(seen) };
  }

  /** The master that ROLE and INFO name on a replica. Redis writes `?` for an unknown host. */
  masterFor(client: ConnectedClient): Endpoint {
    const { primary } = this;
    if (primary === null || primary.isSelf) return { host: '?', port: 0 };
    return { host: hostFor(client, primary), port: primary.port };
  }

  get reachesQuorum(): boolean {
    return 2 * this.acknowledgingVoters > this.#group.status().voters;
  }

  /** Includes this node if it votes. Read replicas do not count. */
  get acknowledgingVoters(): number {
    const voters = this.#group.membership().members.filter(({ role }) => role === 'voter');
    return voters.filter((voter) => listedFitness(voter).acknowledges).length;
  }

  /** This node first, then the others whose address for clients is known. */
  get members(): readonly TopologyMember[] {
    const { nodeId: id, appliedIndex: match, peers, withdrawn } = this.#group.status();
    const {
      advertiseAddr,
      raftAdvertiseAddr,
      tlsPort,
      availabilityZone: zone,
    } = this.#settings.values;
    const peerPort = raftAdvertiseAddr.port;
    const members = [
      {
        ...advertiseAddr,
        id,
        match,
        peerPort,
        tlsPort,
        zone,
        hasLink: true,
        isAdvertised: !withdrawn,
        isSelf: true,
      },
      ...peers.flatMap((peer) => {
        const place = parseEndpoint(peer.respAddress, false);
        return place instanceof InvalidValue ? [] : [{ ...place, ...peerFields(peer) }];
      }),
    ];
    const { infersHost } = this.#settings;
    return members.map((each) => ({
      ...each,
      usesReachedHost: infersHost && isLocalhost(each.host),
    }));
  }

  /** The current or last known leader, or else this node. Clients are told `primary` instead. */
  get leader(): TopologyMember {
    const { members } = this;
    const { leaderId } = this.#group;
    const known = members.find(({ id }) => id === leaderId);
    return known ?? members.find(({ id }) => id === this.#lastLeader?.id) ?? members[0]!;
  }

  /**
   * A linearizable read proves that a quorum followed this leader when the read began. It is
   * skipped while heartbeats prove the same.
   */
  #confirmLeadership(): void {
    const askedAt = this.#clock.monotonic();
    if (askedAt < this.#nextCheckAt) return;
    const periodMs = Math.min(
      PERIOD_MS_MAX,
      this.#settings.values.raftElectionTimeout / CHECKS_PER_TIMEOUT,
    );
    this.#nextCheckAt = askedAt + periodMs;
    if (askedAt - this.#group.confirmedAt < 1.5 * periodMs) return;
    this.#group.read({
      isBackground: true,
      onReadable: () => {
        this.#confirmedAt = Math.max(this.#confirmedAt, askedAt);
      },
      onFailed: () => {},
    });
  }
}

function peerFields(peer: PeerInfo): Omit<TopologyMember, keyof Endpoint | 'usesReachedHost'> {
  const { id, connected, match, address, tlsPort, zone = '' } = peer;
  const place = parseEndpoint(address, false);
  const peerPort = place instanceof InvalidValue ? 0 : place.port;
  return {
    id,
    hasLink: connected,
    isAdvertised: connected && !peer.withdrawn,
    match,
    peerPort,
    tlsPort: Number(tlsPort),
    zone,
    isSelf: false,
  };
}
