// Decides where leadership moves: away from a disk that is worse than a quorum's, to the healthy
// voter with the highest priority, and on request. Elections ignore priorities, so a preference can
// never leave a shard without a leader.
//
// A preferred voter that fails to take over, or loses leadership soon afterwards, must stay healthy
// twice as long before the next attempt. Every node counts these failures, since any may lead next.

import { nextBackoffMs } from '../../../base/async/backoff.js';
import {
  CONDITION,
  conditionNames,
  hasAny,
  RESIGNS,
  SHORT_OF_SPACE,
} from '../../../base/protocol/conditions.js';
import { priorityOf } from '../../raft/placement.js';
import type { ReplicaNode } from '../../replica/node.js';
import type { SupervisionContext } from '../context.js';
import type { MemberLookup } from '../membership/member-facts.js';
import type { DiskMonitor } from './disk-monitor.js';
import type { GroupHealth } from './group-health.js';
import { STEADY_MS } from './health-history.js';

export interface LeadershipDeps
  extends Pick<SupervisionContext, 'core' | 'clock' | 'logger' | 'schedule'> {
  readonly health: GroupHealth;
  readonly disks: Pick<DiskMonitor, 'fasterVoters'>;
  readonly facts: MemberLookup;
  readonly electionMs: number;
  readonly replica: Pick<ReplicaNode, 'proposeProbe'>;
}

/** Keeps local clients from having a command in progress when they learn of a new leader. */
export interface ClientHold {
  /** `transfer` must begin the transfer synchronously. It may run after this node was deposed. */
  around<T>(transfer: () => Promise<T>, options?: { isRemoval: boolean }): Promise<T>;
}

const NO_SUCCESSOR = 'no other voter can be reached';
/** In election timeouts: how long a flush must hang beside working voters, with and without proof. */
const PROVEN_STALL_TIMEOUTS = 0.5;
const LASTING_STALL_TIMEOUTS = 3;
/** The other members get this long to report that their disks are slow or short of space too. */
const GRACE_MS = 2000;
/** The delay between attempts. Leading may be what slows a disk, so leadership could circulate. */
const COOL_DOWN_MS = { slow: 60_000, 'short of space': 10_000 };
/** A leader that lasts this long has not failed, and its backoff is reset. */
const STABLE_TENURE_MS = 60_000;
const BACKOFF_MS_MAX = 300_000;

interface Backoff {
  readonly waitMs: number;
  /** Time of the last failure, monotonic ms. */
  readonly at: number;
}

export class Leadership {
  /** Set by the server. */
  clientHold: ClientHold = { around: (transfer) => transfer() };
  readonly #deps: LeadershipDeps;
  readonly #backoffs = new Map<string, Backoff>();
  /** The last known leader, and since when it has led. */
  #leader = '';
  #leaderSince = 0;
  /** The target of this node's transfer until the outcome is known; otherwise empty. */
  #transferTarget = '';
  /** True while an automatic transfer waits for `clientHold`. */
  #isTransferPending = false;
  /** Set while this leader's flush hangs and a quorum of the others reports no such problem. */
  #loneStall: { readonly probeIndex: number; ms: number } | null = null;
  /** Monotonic ms. */
  #worseDiskSince = Number.POSITIVE_INFINITY;
  #diskTransferAt = Number.NEGATIVE_INFINITY;

  constructor(deps: LeadershipDeps) {
    this.#deps = deps;
  }

  /** Resigns if this leader cannot store entries, and the other voters can. */
  tick(elapsedMs: number): void {
    const { core, health, logger } = this.#deps;
    const faults = core.role === 'leader' ? health.own & RESIGNS : 0;
    if (faults === 0 || !health.isQuorum(health.votersWithout(0))) {
      this.#loneStall = null;
      return;
    }
    if (faults === CONDITION['disk-stalled'] && !this.#stallsAlone(elapsedMs)) return;
    if (core.resign(this.#successors()[0])) logger.warn('Leadership given up: the disk is stalled');
  }

  /** Called periodically on every node. */
  poll(now: number): void {
    this.#trackTenure();
    this.#leaveWorseDisk(now);
    if (this.#deps.core.role === 'leader') this.#followPriority();
  }

  /** Starts a transfer to `to`, or to the best voter if that is null. Returns a refusal, or null. */
  async transfer(to: string | null): Promise<string | null> {
    return this.#transferRefusal(to) ?? this.clientHold.around(async () => this.#beginTransfer(to));
  }

  #beginTransfer(to: string | null): string | null {
    const { core, health, schedule } = this.#deps;
    if (core.role !== 'leader') {
      return to === null || to === core.leader ? null : 'the leader has just changed; retry';
    }
    const refusal = this.#transferRefusal(to);
    if (refusal !== null) return refusal;
    const successors = this.#successors();
    const target = to ?? successors.find((id) => health.fitnessOf(id).mayLead) ?? successors[0];
    const hasBegun = target !== undefined && core.transferLeadership(target);
    schedule();
    return hasBegun ? null : NO_SUCCESSOR;
  }

  #transferRefusal(to: string | null): string | null {
    const { core, facts } = this.#deps;
    const { voters, learners } = core.membership;
    if (to === null) {
      if (voters.every((id) => id === core.id)) return 'there is no other voter';
      return this.#successors().length > 0 ? null : NO_SUCCESSOR;
    }
    if (to === core.id) return `${to} is the leader already`;
    if (learners.includes(to)) return `${to} is a learner, which cannot lead`;
    if (!voters.includes(to)) return `${to} is not a member; the voters are ${voters.join(', ')}`;
    if (core.status().transferee !== '') return 'leadership is being transferred already';
    const { reachable, conditions } = facts(to).fitness;
    if (!reachable) return `${to} cannot be reached`;
    const works = this.#deps.health.votersWithout(0).includes(to);
    return works ? null : `${to} cannot lead: ${conditionNames(conditions).join(', ')}`;
  }

  /** The other working voters, longest log first. */
  #successors(): string[] {
    const { core, health } = this.#deps;
    const working = health.votersWithout(0);
    const peers = core.status().peers.filter(({ id, alive }) => alive && working.includes(id));
    return peers.sort((a, b) => b.match - a.match).map(({ id }) => id);
  }

  /**
   * Shared storage pauses on all members, but they notice it at different times. The others
   * therefore prove that their disks are faster, by syncing an entry from after the stall began.
   */
  #stallsAlone(elapsedMs: number): boolean {
    const { core, health, disks, electionMs, replica } = this.#deps;
    if (this.#loneStall === null) this.#loneStall = { probeIndex: replica.proposeProbe(), ms: 0 };
    else this.#loneStall.ms += elapsedMs;
    const { probeIndex, ms } = this.#loneStall;
    if (ms >= LASTING_STALL_TIMEOUTS * electionMs) return true;
    if (ms < PROVEN_STALL_TIMEOUTS * electionMs || probeIndex === 0) return false;
    const synced = core.status().peers.filter(({ match }) => match >= probeIndex);
    const faster = disks.fasterVoters(electionMs + ms);
    return health.isQuorum(faster.filter((id) => synced.some((peer) => peer.id === id)));
  }

  #leaveWorseDisk(now: number): void {
    const { health, disks, facts, logger } = this.#deps;
    const roomy = hasAny(health.own, SHORT_OF_SPACE) ? health.votersWithout(SHORT_OF_SPACE) : [];
    const disk = health.isQuorum(roomy) ? 'short of space' : 'slow';
    if (disk === 'slow' && !hasAny(health.own, CONDITION['disk-slow'])) {
      this.#worseDiskSince = Number.POSITIVE_INFINITY;
      return;
    }
    this.#worseDiskSince = Math.min(this.#worseDiskSince, now);
    if (now - this.#worseDiskSince < GRACE_MS) return;
    if (now - this.#diskTransferAt < COOL_DOWN_MS[disk]) return;
    const better = disk === 'slow' ? disks.fasterVoters() : roomy;
    const live = this.#byPriority(better).filter((id) => facts(id).fitness.reachable);
    const member = live.find((id) => facts(id).caughtUp && facts(id).fitness.inSync);
    if (member === undefined || !health.isQuorum(live) || !this.#tryTransfer(member)) return;
    this.#diskTransferAt = now;
    logger.warn('Transferring leadership to a voter with a healthier disk', { member, disk });
  }

  #tryTransfer(to: string): boolean {
    const { core, schedule } = this.#deps;
    const mayBegin = (): boolean =>
      core.role === 'leader' && core.membershipSettled && core.status().transferee === '';
    if (this.#isTransferPending || !mayBegin()) return false;
    this.#isTransferPending = true;
    void this.clientHold.around(async () => {
      this.#isTransferPending = false;
      if (mayBegin() && core.transferLeadership(to)) schedule();
    });
    return true;
  }

  #trackTenure(): void {
    const { core, clock } = this.#deps;
    const { leader } = core;
    if (leader === '') return;
    if (
      this.#transferTarget !== '' &&
      !this.#isTransferPending &&
      core.status().transferee === ''
    ) {
      if (leader !== this.#transferTarget) this.#backOff(this.#transferTarget);
      this.#transferTarget = '';
    }
    if (leader === this.#leader) return;
    const now = clock.monotonic();
    const previous = this.#leader;
    if (now - this.#leaderSince >= STABLE_TENURE_MS) this.#backoffs.delete(previous);
    else if (this.#votersRankedAbove(leader).includes(previous)) this.#backOff(previous);
    this.#leader = leader;
    this.#leaderSince = now;
  }

  #followPriority(): void {
    const { core, facts, logger } = this.#deps;
    const target = this.#votersRankedAbove(core.id).find((id) => this.#isEligible(id));
    if (target === undefined) return;
    const { roster } = core.membership;
    const waitMs = priorityOf(roster, core.id) === 0 ? 0 : STEADY_MS;
    const { healthyMs, caughtUp } = facts(target);
    if (!caughtUp || (healthyMs ?? 0) < waitMs || !this.#tryTransfer(target)) return;
    this.#transferTarget = target;
    logger.info('Transferring leadership to a voter with a higher priority', {
      member: target,
      priority: priorityOf(roster, target),
    });
  }

  /** The voters with a higher priority than this member, highest first. */
  #votersRankedAbove(member: string): string[] {
    const { voters, roster } = this.#deps.core.membership;
    return this.#byPriority(
      voters.filter((id) => priorityOf(roster, id) > priorityOf(roster, member)),
    );
  }

  #byPriority(voters: readonly string[]): string[] {
    const { roster } = this.#deps.core.membership;
    return voters.toSorted((a, b) => priorityOf(roster, b) - priorityOf(roster, a));
  }

  #isEligible(id: string): boolean {
    const { healthyMs = null } = this.#deps.facts(id);
    if (healthyMs === null) return false;
    const backoff = this.#backoffs.get(id);
    if (backoff === undefined) return true;
    return Math.min(healthyMs, this.#deps.clock.monotonic() - backoff.at) >= backoff.waitMs;
  }

  #backOff(member: string): void {
    const { core, clock, logger } = this.#deps;
    const previousMs = this.#backoffs.get(member)?.waitMs ?? 0;
    const waitMs = nextBackoffMs(previousMs, 2 * STEADY_MS, BACKOFF_MS_MAX);
    this.#backoffs.set(member, { waitMs, at: clock.monotonic() });
    if (core.role !== 'leader') return;
    logger.warn('The preferred leader is unstable; delaying the next transfer', { member, waitMs });
  }
}
