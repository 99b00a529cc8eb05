// A member's own part in placement. It has the leader record its zone and priority, reports its
// health while it is a candidate for leadership or promotion, and warns about settings that the
// cluster does not follow.

import type { LogFields } from '../../../observe/logger.js';
import type { MemberProfile } from '../../peer/handshake.js';
import { priorityOf, wantedRole, zoneOf } from '../../raft/placement.js';
import { rosterMember } from '../../raft/roster.js';
import type { SupervisionContext } from '../context.js';
import type { GroupHealth } from '../health/group-health.js';
import { type DeclaredPlacement, declaredPlacement } from './declared-placement.js';

/** `health yes|no` has no response. `place ID ZONE PRIORITY` is a membership change. */
export const HEALTH_REQUEST = 'health';
export const PLACEMENT_REQUEST = 'place';

const HEALTH_REPORT_INTERVAL_MS = 250;
const ROSTER_CHECK_INTERVAL_MS = 500;

export interface PlacementReporterDeps extends SupervisionContext {
  readonly profile: MemberProfile;
  readonly health: GroupHealth;
  readonly askLeader: (words: readonly string[]) => Promise<unknown>;
  readonly notify: (to: string, words: readonly string[]) => void;
}

export class PlacementReporter {
  readonly #deps: PlacementReporterDeps;
  readonly #loggedWarnings = new Set<string>();
  #wasHealthy = false;
  #nextReportAt = 0;
  #nextRosterCheckAt = 0;
  #isRequestPending = false;

  constructor(deps: PlacementReporterDeps) {
    this.#deps = deps;
  }

  poll(): void {
    const { core, clock, nodeId, profile } = this.#deps;
    const { roster } = core.membership;
    if (core.leader === '' || rosterMember(roster, nodeId) === null) return;
    const now = clock.monotonic();
    this.#reportHealth(now);
    // A node that is catching up has an outdated roster.
    if (now < this.#nextRosterCheckAt || !this.#deps.health.fitnessOf(nodeId).inSync) return;
    this.#nextRosterCheckAt = now + ROSTER_CHECK_INTERVAL_MS;
    const declared = declaredPlacement(profile);
    if (!core.isAlone) this.#warnIfIgnored(declared);
    void this.#requestPlacement(declared);
  }

  #reportHealth(now: number): void {
    const { core, nodeId, links, health, notify } = this.#deps;
    const { roster, voters } = core.membership;
    const isCandidate = voters.includes(nodeId)
      ? priorityOf(roster, nodeId) > priorityOf(roster, core.leader)
      : rosterMember(roster, nodeId)?.spare;
    if (!isCandidate || !links.isUp(core.leader)) return;
    const { dependable, inSync } = health.fitnessOf(nodeId);
    const isFit = inSync && (voters.includes(nodeId) ? health.mayTakeLeadership : dependable);
    const isHealthy = isFit && health.isQuorum(health.votersWithout(0));
    if (isHealthy === this.#wasHealthy && now < this.#nextReportAt) return;
    this.#wasHealthy = isHealthy;
    this.#nextReportAt = now + HEALTH_REPORT_INTERVAL_MS;
    notify(core.leader, [HEALTH_REQUEST, isHealthy ? 'yes' : 'no']);
  }

  async #requestPlacement({ zone, priority }: DeclaredPlacement): Promise<void> {
    const { core, nodeId, askLeader } = this.#deps;
    const { roster } = core.membership;
    const isRecorded = zoneOf(roster, nodeId) === zone && priorityOf(roster, nodeId) === priority;
    if (isRecorded || this.#isRequestPending) return;
    this.#isRequestPending = true;
    await askLeader([PLACEMENT_REQUEST, nodeId, zone, String(priority)]);
    this.#isRequestPending = false;
  }

  #warnIfIgnored({ isReplica, replication }: DeclaredPlacement): void {
    const { core, nodeId } = this.#deps;
    const { roster } = core.membership;
    const role = wantedRole(rosterMember(roster, nodeId)!);
    if (isReplica && role !== 'replica') {
      this.#warnOnce('Ignoring raft.role: the cluster has recorded another role for this node', {
        role,
        next: `helios-cli demote ${nodeId}, or remove the setting`,
      });
    }
    if (replication !== 0 && replication !== roster.replication) {
      this.#warnOnce('Ignoring raft.replication: it applies only to a new cluster', {
        cluster: roster.replication ?? 'unset',
        next: `helios-cli replication ${replication}, or remove the setting`,
      });
    }
  }

  #warnOnce(message: string, fields: LogFields): void {
    if (this.#loggedWarnings.has(message)) return;
    this.#loggedWarnings.add(message);
    this.#deps.logger.warn(message, fields);
  }
}
