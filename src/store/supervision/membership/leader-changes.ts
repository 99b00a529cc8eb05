// Makes the leader's automatic membership changes (membership-plan.ts), and gathers the member
// state that both automatic and manual changes are planned from.

import { assert } from '../../../base/assert.js';
import { formatEndpoint } from '../../../config/endpoint.js';
import { allMembers } from '../../raft/membership.js';
import { withVouchers } from '../../raft/roster.js';
import type { Membership, PeerStatus, Roster, RosterMember } from '../../raft/types.js';
import type { Config } from '../../settings/load.js';
import { STEADY_MS } from '../health/health-history.js';
import type { Capacities } from './capacities.js';
import { declaredPlacement } from './declared-placement.js';
import { levelRefusal, offeredLevel } from './level-offer.js';
import { parseAddress } from './member-addresses.js';
import type { MemberFacts, MemberLookup, PlannedChange } from './member-facts.js';
import type { Members, MembersDeps } from './members.js';
import { firstRoster, planChange } from './membership-plan.js';
import type { LastGreeting } from './peer-check.js';
import { planReplacement, wantedVoters } from './voter-plan.js';

export interface LeaderChangesDeps extends MembersDeps {
  readonly config: Pick<Config, 'raftReplaceAfter'>;
  readonly members: Members;
  readonly capacities: Capacities;
  readonly newUuid: () => string;
}

type GroupCore = LeaderChangesDeps['core'];

/** Refused members retry the handshake twice per second, so an older greeting is stale. */
const GREETING_TTL_MS = 2000;
const LEARNER_CHECK_INTERVAL_MS = 100;

export class LeaderChanges {
  readonly #deps: LeaderChangesDeps;
  /** Learners that have replicated the log as of the previous check. */
  #caughtUpLearners: ReadonlySet<string> = new Set();
  #lastIndexAtCheck = 0;
  #learnersCheckedAt: number;
  #isLeader = false;
  /** Members that have accepted entries from this leader. */
  readonly #replicatingPeers = new Set<string>();
  readonly #loggedTooSmall = new Set<string>();
  /** The last logged reason for not replacing each unreachable voter. */
  readonly #replacementBlockers = new Map<string, string>();
  /** End of the cooldown after a replacement, monotonic ms. */
  #replaceAt = 0;

  constructor(deps: LeaderChangesDeps) {
    this.#deps = deps;
    this.#learnersCheckedAt = deps.clock.monotonic();
  }

  /** Looks up a member's current state. */
  readonly facts: MemberLookup = (id) => this.#memberLookup(this.#deps.core.status().peers)(id);

  /** Builds the roster for the first entry of a new log. */
  firstRoster(initial: Membership): Roster {
    const { newUuid } = this.#deps;
    return firstRoster(initial, (id) => this.#factsOf(id, undefined), newUuid());
  }

  /** Leader: appends the change. This node vouches for the keys that are new in it. */
  propose({ voters, learners, roster }: PlannedChange): ReturnType<GroupCore['proposeMembership']> {
    const { core, net, nodeId } = this.#deps;
    const known = core.membership.roster.members.map(({ key }) => key);
    const vouchers = roster.members.flatMap(({ id, key }) => {
      if (key === '' || known.includes(key)) return [];
      return id === nodeId ? (net.ownVoucher ?? []) : net.vouch(id, key);
    });
    return core.proposeMembership(voters, learners, withVouchers(roster, vouchers));
  }

  /** Makes the next automatic change, if this node is the leader. */
  poll(): void {
    const { core } = this.#deps;
    const led = this.#isLeader;
    this.#isLeader = core.role === 'leader';
    const peers = this.#isLeader ? core.status().peers : [];
    this.#deps.times.observe(peers);
    if (!this.#isLeader) return;
    if (!led) {
      this.#caughtUpLearners = new Set();
      this.#replicatingPeers.clear();
      this.#lastIndexAtCheck = core.lastIndex;
    }
    this.#logReplication(peers);
    this.#checkLearners(peers);
    this.#logTooSmall(peers);
    const facts = this.#memberLookup(peers);
    const change = planChange(core.membership, facts);
    if (change !== null) this.#tryPropose(change);
    this.#replaceLostVoter(facts);
  }

  /** False if the core refuses the change for now. */
  #tryPropose(change: PlannedChange): boolean {
    const { core, logger } = this.#deps;
    assertAutomaticChange(core.membership, change);
    const { what, member } = change;
    const result = this.propose(change);
    if (typeof result === 'string') return false;
    logger.info(what, { member, index: result.index });
    return true;
  }

  /** The cooldown outlasts a failover, because a new leader measures unreachability from zero. */
  #replaceLostVoter(facts: MemberLookup): void {
    const { core, config, clock, logger } = this.#deps;
    const { roster } = core.membership;
    const afterMs = config.raftReplaceAfter;
    if (roster.replication === undefined || afterMs === 0 || !core.membershipSettled) return;
    if (clock.monotonic() < this.#replaceAt) return;
    const lost = wantedVoters(roster).filter((id) => (facts(id).lostMs ?? 0) >= afterMs);
    if (lost.length === 0) this.#replacementBlockers.clear();
    for (const member of lost) {
      const plan = planReplacement(core.membership, facts, member);
      if (typeof plan !== 'string') {
        if (this.#tryPropose(plan)) this.#replaceAt = clock.monotonic() + afterMs;
        return;
      }
      if (this.#replacementBlockers.get(member) === plan) continue;
      this.#replacementBlockers.set(member, plan);
      logger.warn('Cannot replace an unreachable voter', { member, reason: plan });
    }
  }

  /** The documentation quotes this log message, so its wording must not change. */
  #logReplication(peers: readonly PeerStatus[]): void {
    for (const { id, state, match } of peers) {
      if (state !== 'replicate' || this.#replicatingPeers.has(id)) continue;
      this.#replicatingPeers.add(id);
      this.#deps.logger.info('Log replication successful', { peer: id, matchIndex: match });
    }
  }

  #logTooSmall(peers: readonly PeerStatus[]): void {
    const { capacities, logger } = this.#deps;
    for (const { id } of peers) {
      const reason = capacities.refusal(id);
      if (reason === null) {
        this.#loggedTooSmall.delete(id);
      } else if (!this.#loggedTooSmall.has(id)) {
        this.#loggedTooSmall.add(id);
        logger.warn('Member has too little memory for the data', { member: id, reason });
      }
    }
  }

  #checkLearners(peers: readonly PeerStatus[]): void {
    const { core, clock } = this.#deps;
    if (clock.monotonic() - this.#learnersCheckedAt < LEARNER_CHECK_INTERVAL_MS) return;
    // A learner that may not vote yet would be a useless voter: a quorum might depend on it.
    const level = peers.filter(
      ({ state, match, admitted }) =>
        state === 'replicate' && match >= this.#lastIndexAtCheck && admitted,
    );
    this.#caughtUpLearners = new Set(level.map(({ id }) => id));
    this.#lastIndexAtCheck = core.lastIndex;
    this.#learnersCheckedAt = clock.monotonic();
  }

  #memberLookup(peers: readonly PeerStatus[]): MemberLookup {
    const byId = new Map(peers.map((peer) => [peer.id, peer]));
    return (id) => this.#factsOf(id, byId.get(id));
  }

  /** A node whose program is too old counts as absent, so that it is never added to the roster. */
  #usableGreeting(nodeId: string): LastGreeting | null {
    const { core, peerCheck } = this.#deps;
    const greeting = peerCheck.lastGreeting(nodeId);
    if (greeting === null) return null;
    const refusal = levelRefusal(greeting, core.membership.roster.level);
    return refusal === null ? greeting : null;
  }

  #factsOf(id: string, peer: PeerStatus | undefined): MemberFacts {
    const { nodeId, uuid, level, raftAddress, members, links, clock, net } = this.#deps;
    const knownAddress = members.addressOf(id);
    const fitness = this.#deps.health.fitnessOf(id, peer?.alive ?? false);
    if (id === nodeId) {
      const own = { uuid, key: net.key, address: raftAddress };
      const declared = declaredPlacement(this.#deps.profile);
      const offered = offeredLevel(level, this.#deps.profile);
      const seen = { ...own, admitted: true, level: offered, fresh: true, declared };
      return { seen, fitness, caughtUp: true, reachedAt: '', knownAddress };
    }
    const greeting = this.#usableGreeting(id);
    const seen = greeting && {
      uuid: greeting.uuid,
      key: greeting.key,
      trusted: greeting.trusted,
      address:
        parseAddress(id, greeting.raftAddress) === null ? knownAddress : greeting.raftAddress,
      admitted: greeting.standing === 'admitted',
      level: greeting.offeredLevel,
      declared: greeting.declared,
      fresh: clock.monotonic() - greeting.at < GREETING_TTL_MS,
    };
    const endpoint = links.endpointOf(id);
    const reachedAt = endpoint === null ? '' : formatEndpoint(endpoint);
    const tooSmall = this.#deps.capacities.refusal(id);
    const times = this.#deps.times.timesOf(id);
    // Under load, a member behind a long link is always a round trip behind.
    const caughtUp = this.#caughtUpLearners.has(id) || (times.keepsUpMs ?? 0) >= STEADY_MS;
    const healthyMs = tooSmall || members.stopping.has(id) ? null : times.healthyMs;
    // The times are those of the last poll, and the member may have returned since.
    const lostMs = fitness.acknowledges ? null : times.lostMs;
    return {
      ...times,
      lostMs,
      healthyMs,
      seen,
      fitness,
      caughtUp,
      tooSmall,
      reachedAt,
      knownAddress,
    };
  }
}

/** The limits on what a leader may change without an operator. */
function assertAutomaticChange(
  current: Membership,
  { voters, learners, roster }: PlannedChange,
): void {
  const stays = (id: string): boolean => voters.includes(id) || learners.includes(id);
  const wasMember = (id: string): boolean => allMembers(current).includes(id);
  assert(allMembers(current).every(stays), 'only an operator removes a member');
  assert(voters.every(wasMember), 'a new member starts as a learner');
  const promoted = voters.filter((id) => !current.voters.includes(id));
  const demoted = current.voters.filter((id) => !voters.includes(id));
  assert(promoted.length <= 1 && demoted.length <= 1, 'voters are replaced one at a time');
  const hasNewDirectory = ({ id, uuid }: RosterMember): boolean =>
    !current.roster.members.some((row) => row.id === id && row.uuid === uuid);
  const renewed = roster.members.filter(hasNewDirectory);
  assert(!renewed.some(({ id }) => voters.includes(id)), 'a new directory starts as a learner');
  assert(roster.level >= current.roster.level, 'the feature level never decreases');
  assert(roster.clusterId === current.roster.clusterId, 'the cluster id never changes');
}
