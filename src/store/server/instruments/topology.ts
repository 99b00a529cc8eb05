// Who leads, and where clients reach the members. ROLE, INFO replication, HELLO, SENTINEL and
// CLUSTER are printed from it, so that they never contradict each other.

import { type Endpoint, parseEndpoint } from '../../../config/endpoint.js';
import { InvalidValue } from '../../../config/problem.js';
import type { Clock, Timer } from '../../../platform/clock.js';
import type { GroupRequests, GroupView, PeerInfo } from '../../replica/group.js';
import type { Settings } from '../settings/settings.js';
import { type Connected, isLocalhost, reachedBy } from './client-port.js';

/** A member, and where clients reach it. */
export interface TopologyMember extends Endpoint, Pick<PeerInfo, 'id' | 'connected' | 'match'> {
  /** Where the other members reach it. */
  readonly peerPort: number;
  /** Where clients with TLS reach it; 0 for none. */
  readonly tlsPort: number;
  readonly isSelf: boolean;
  /** Its availability zone; empty for none. */
  readonly zone: string;
  /** True if `host` is only a loopback default: see `hostFor`. */
  readonly usesReachedHost: boolean;
}

interface Places {
  readonly leader: TopologyMember;
  readonly members: readonly TopologyMember[];
}

/** Questions to the other members within one election timeout. */
const ROUNDS = 5;
const PERIOD_MS_MAX = 100;

/** `leader` is null once none is known; `before` until one has been known. */
type Listener = (leader: TopologyMember | null, before: TopologyMember | null) => void;

export class Topology {
  readonly #group: GroupRequests & GroupView;
  readonly #clock: Clock;
  readonly #settings: Settings;
  readonly #listeners: Listener[] = [];
  /** The leader that the listeners know of; empty for none. */
  #toldId = '';
  /** Null until a leader was known whose address is known. */
  #lastLeader: TopologyMember | null = null;
  /** Monotonic ms at which a majority still followed this node; counts while it leads. */
  #followedAt = Number.NEGATIVE_INFINITY;
  /** Null while this node does not ask: it does not lead. */
  #timer: Timer | null = null;

  constructor(group: GroupRequests & GroupView, clock: Clock, settings: Settings) {
    this.#group = group;
    this.#clock = clock;
    this.#settings = settings;
  }

  /** To be called at the end of each turn. */
  endTurn(): void {
    const { leaderId, leads } = this.#group;
    if (leads && this.#timer === null) this.#ask();
    if (leaderId === this.#toldId) return;
    const leader = leaderId === '' ? null : this.leader;
    // Its address comes with the connection to it.
    if (leader !== null && leader.id !== leaderId) return;
    this.#toldId = leaderId;
    const before = this.#lastLeader;
    this.#lastLeader = leader ?? before;
    for (const run of this.#listeners) run(leader, before);
  }

  /** `run` is called when there is no leader any more, and when there is one again. */
  onLeader(run: Listener): void {
    this.#listeners.push(run);
  }

  stop(): void {
    this.#timer?.cancel();
  }

  /**
   * This node says that it is the master. At most one member does: no other is elected until an
   * election timeout after a majority has answered this one. A leader that hands over is none.
   */
  get isMaster(): boolean {
    const { role, voters } = this.#group.status();
    if (role !== 'Leader' || this.#group.membership().transferee !== '') return false;
    const age = this.#clock.monotonic() - this.#followedAt;
    const { raftElectionTimeout } = this.#settings.values;
    return voters === 1 || this.#group.canReadNow || age < raftElectionTimeout;
  }

  /**
   * Where Sentinel and Cluster clients send writes. If this node reaches a quorum but not the
   * leader, it stands in: it accepts writes, and they wait for the next leader.
   */
  get primary(): TopologyMember {
    const { leader } = this;
    return !leader.connected && this.reachesQuorum ? this.members[0]! : leader;
  }

  /** The primary and the members, with the addresses that this client can reach. */
  seenBy(client: Connected): Places {
    const seen = (member: TopologyMember): TopologyMember =>
      reachedBy(client, this.#settings, member);
    return { leader: seen(this.primary), members: this.members.map(seen) };
  }

  get reachesQuorum(): boolean {
    return 2 * this.connectedVoters > this.#group.status().voters;
  }

  /** Includes this node if it votes. Read replicas do not count. */
  get connectedVoters(): number {
    const { nodeId, peers } = this.#group.status();
    const reached = new Set(peers.filter(({ connected }) => connected).map(({ id }) => id));
    reached.add(nodeId);
    for (const { id, role } of this.#group.membership().members) {
      if (role !== 'voter') reached.delete(id);
    }
    return reached.size;
  }

  /** This node first, then the others whose address for clients is known. */
  get members(): readonly TopologyMember[] {
    const { nodeId: id, appliedIndex: match, peers } = this.#group.status();
    const {
      advertiseAddr,
      raftAdvertiseAddr,
      tlsPort,
      availabilityZone: zone,
    } = this.#settings.values;
    const peerPort = raftAdvertiseAddr.port;
    const members = [
      { ...advertiseAddr, id, match, peerPort, tlsPort, zone, connected: true, isSelf: true },
      ...peers.flatMap((peer) => {
        const place = parseEndpoint(peer.respAddress, false);
        return place instanceof InvalidValue ? [] : [{ ...place, ...ofPeer(peer) }];
      }),
    ];
    const { infersHost } = this.#settings;
    return members.map((each) => ({
      ...each,
      usesReachedHost: infersHost && isLocalhost(each.host),
    }));
  }

  /** The last one known, or this node, which takes writes too. */
  get leader(): TopologyMember {
    const { members } = this;
    const { leaderId } = this.#group;
    const known = members.find(({ id }) => id === leaderId);
    return known ?? members.find(({ id }) => id === this.#lastLeader?.id) ?? members[0]!;
  }

  /**
   * A linearizable read proves that a majority follows, from when it was asked for. The next one is
   * asked for after a moment, as long as this node leads.
   */
  #ask(): void {
    const { raftElectionTimeout } = this.#settings.values;
    const askedAt = this.#clock.monotonic();
    const pause = Math.min(PERIOD_MS_MAX, raftElectionTimeout / ROUNDS);
    this.#timer = this.#clock.after(pause, () => {
      this.#timer = null;
      if (this.#group.leads) this.#ask();
    });
    this.#group.read({
      onReadable: () => {
        this.#followedAt = Math.max(this.#followedAt, askedAt);
      },
      onFailed: () => {},
    });
  }
}

function ofPeer(peer: PeerInfo): Omit<TopologyMember, keyof Endpoint | 'usesReachedHost'> {
  const { id, connected, match, address, tlsPort, zone = '' } = peer;
  const place = parseEndpoint(address, false);
  const peerPort = place instanceof InvalidValue ? 0 : place.port;
  return { id, connected, match, peerPort, tlsPort: Number(tlsPort), zone, isSelf: false };
}
