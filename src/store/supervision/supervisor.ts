// Supervises one member: its conditions, the group's members, and where leadership goes. The
// supervisor acts on the data path through ReplicaNode, and hears from it as its ReplicaObserver.

import { CONDITION, type ConditionSet } from '../../base/protocol/conditions.js';
import { nodeIdOf, originName } from '../machine/origins.js';
import { rosterMember } from '../raft/roster.js';
import type { ReplicaObserver } from '../replica/observer.js';
import type { Config } from '../settings/load.js';
import { DiskMonitor, type DiskMonitorDeps } from './health/disk-monitor.js';
import { FlushLatency } from './health/flush-latency.js';
import { GroupHealth } from './health/group-health.js';
import { HealthHistory } from './health/health-history.js';
import { Leadership } from './health/leadership.js';
import { Administration, type AdministrationDeps } from './membership/administration.js';
import { Applicants } from './membership/applicants.js';
import { Capacities } from './membership/capacities.js';
import { ClusterExpansion, type ClusterExpansionDeps } from './membership/cluster-expansion.js';
import { Formation } from './membership/formation.js';
import { LeaderChanges } from './membership/leader-changes.js';
import { Members, type MembersDeps } from './membership/members.js';

export interface MemberSupervisorDeps
  extends Omit<MembersDeps, 'core' | 'schedule' | 'health' | 'times'>,
    Pick<AdministrationDeps, 'reset' | 'replaceKey' | 'newUuid' | 'onAwaitApplied'>,
    Pick<ClusterExpansionDeps, 'settled'>,
    Pick<DiskMonitorDeps, 'space' | 'stallTicks'> {
  readonly config: Config;
  /** Duration of one Raft tick. */
  readonly tickMs: number;
}

/** Caps the ticks that one sleep adds to the disk-stall timer: a long script may have run. */
const DISK_TICKS_MAX = 15;

export class MemberSupervisor implements ReplicaObserver {
  readonly health: GroupHealth;
  readonly diskMonitor: DiskMonitor;
  readonly leadership: Leadership;
  readonly members: Members;
  readonly capacities: Capacities;
  readonly changes: LeaderChanges;
  readonly administration: Administration;
  readonly applicants: Applicants;
  readonly expansion: ClusterExpansion;
  readonly formation: Formation;
  readonly #deps: MemberSupervisorDeps;

  constructor(deps: MemberSupervisorDeps) {
    const { replica, config } = deps;
    this.#deps = deps;
    const context = { ...deps, core: replica.core, schedule: replica.schedule };
    const health = new GroupHealth(context, () => this.#senseConditions());
    const shared = { ...context, health, times: new HealthHistory(context, health) };
    const members = new Members(shared);
    const capacities = new Capacities(context, deps.peerCheck, deps.profile);
    const changes = new LeaderChanges({ ...shared, members, capacities });
    const latency = new FlushLatency(replica.flushCounters, deps.tickMs);
    const disks = new DiskMonitor({ ...shared, latency });
    const electionMs = config.raftElectionTimeout;
    const leadership = new Leadership({ ...shared, disks, facts: changes.facts, electionMs });
    const administration = new Administration({
      ...shared,
      members,
      capacities,
      changes,
      leadership,
    });
    this.health = health;
    this.diskMonitor = disks;
    this.leadership = leadership;
    this.members = members;
    this.capacities = capacities;
    this.changes = changes;
    this.administration = administration;
    this.applicants = new Applicants({ ...context, administration, members });
    this.expansion = new ClusterExpansion({ ...context, administration });
    this.formation = new Formation({ ...context, without: config.raftFormWithout });
  }

  get isGone(): boolean {
    return this.members.gone;
  }

  get hasDiverged(): boolean {
    return this.#deps.fence.cause === 'diverged';
  }

  afterSend(): void {
    this.members.updateLinks();
  }

  onApplied(): void {
    this.administration.appliedQueries.applied();
  }

  onConditions(): void {
    this.health.refresh();
  }

  beforeSleep(): void {
    this.diskMonitor.timeFlush(0);
  }

  beforeTicks(): void {
    this.formation.poll();
  }

  afterTicks(ticks: number, wasAsleep: boolean): void {
    const diskTicks = wasAsleep ? Math.min(ticks, DISK_TICKS_MAX) : ticks;
    this.diskMonitor.tick(diskTicks);
    this.leadership.tick(diskTicks * this.#deps.tickMs);
  }

  onDiverged(fault: string): void {
    this.#deps.fence.raise('diverged', fault);
  }

  /**
   * True if an origin can no longer settle its pops (machine/pops/): its data directory has left
   * the cluster, or has acknowledged nothing for the write timeout. That time restarts with each
   * election and each stall of this node. A restarted node returns the pops of its earlier
   * incarnations itself, with its first settlement.
   */
  hasOriginFailed(origin: string): boolean {
    const { replica } = this.#deps;
    const id = nodeIdOf(origin);
    const member = rosterMember(replica.core.committedMembership.roster, id);
    if (member === null) return true;
    const isReplaced = member.uuid !== '' && originName(id, member.uuid) !== origin;
    return isReplaced || (this.changes.facts(id).lostMs ?? 0) >= replica.requestTimeoutMs;
  }

  #senseConditions(): ConditionSet {
    const { replica, fence } = this.#deps;
    let found = replica.conditions | this.diskMonitor.conditions;
    if (this.hasDiverged) found |= CONDITION.diverged;
    if (this.capacities.outgrown) found |= CONDITION.outgrown;
    if (this.expansion.awaitsPeers) found |= CONDITION['awaiting-peers'];
    if (this.isGone) found |= fence.isUp ? CONDITION.fenced : CONDITION.removed;
    return found;
  }
}
