// The leader and the members' client addresses. ROLE, INFO replication, HELLO, SENTINEL and CLUSTER
// all use this view, so they never contradict each other.

import { listedStanding } from '../../../base/conditions.js';
import { type Endpoint, parseEndpoint } from '../../../config/endpoint.js';
import { InvalidValue } from '../../../config/problem.js';
import type { Clock } from '../../../platform/clock.js';
import type { GroupRequests, GroupView, PeerInfo } from '../../replica/group.js';
import type { Settings } from '../settings/settings.js';
import { asSeenByClient, type ConnectedClient, isLocalhost } from './client-port.js';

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
  readonly leader: TopologyMember;
  readonly members: readonly TopologyMember[];
}

const CHECKS_PER_TIMEOUT = 5;
const PERIOD_MS_MAX = 100;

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
  #nextCheckAt = Number.NEGATIVE_INFINITY;

  constructor(group: GroupRequests & GroupView, clock: Clock, settings: Settings) {
    this.#group = group;
    this.#clock = clock;
    this.#settings = settings;
  }

  /** To be called at the end of each turn. */
  endTurn(): void {
    const { leaderId, leads } = this.#group;
    if (leads) this.#confirmLeadership();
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

  /** The members that have become the leader after `time`, in monotonic ms. */
  electedSince(time: number): string[] {
    return [...this.#electedAt].filter(([, at]) => at > time).map(([id]) => id);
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
   * Where Sentinel and Cluster clients send writes. If this node reaches a quorum but not the
   * leader, it stands in: it accepts writes, and they wait for the next leader.
   */
  get primary(): TopologyMember {
    const { leader } = this;
    const primary = !leader.hasLink && this.reachesQuorum ? this.members[0]! : leader;
    // Clients have no alternative to the primary, so only a lost link marks it as down.
    return { ...primary, isAdvertised: primary.hasLink };
  }

  /** The primary and the members, with the addresses that this client can reach. */
  seenBy(client: ConnectedClient): TopologyView {
    const seen = (member: TopologyMember): TopologyMember =>
      asSeenByClient(client, this.#settings, member);
    return { leader: seen(this.primary), members: this.members.map(seen) };
  }

  get reachesQuorum(): boolean {
    return 2 * this.acknowledgingVoters > this.#group.status().voters;
  }

  /** Includes this node if it votes. Read replicas do not count. */
  get acknowledgingVoters(): number {
    const voters = this.#group.membership().members.filter(({ role }) => role === 'voter');
    return voters.filter((voter) => listedStanding(voter).acknowledges).length;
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

  /** The current or last known leader. Falls back to this node, which also accepts writes. */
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
