// The conditions of all members (base/protocol/conditions.ts), as this node knows them. Each member
// reports its own conditions to the others, which add what they observe on their links.

import {
  CONDITION,
  type ConditionSet,
  type Fitness,
  fitnessOf,
  hasAny,
  RESIGNS,
  SHORT_OF_SPACE,
} from '../../../base/protocol/conditions.js';
import type { DiskFailure, HealthReport } from '../../peer/health-codec.js';
import { allMembers } from '../../raft/membership.js';
import { majority } from '../../raft/quorum.js';
import type { SupervisionContext } from '../context.js';

/** Reports repeat, because a peer ignores them until its roster lists this node. */
const REPORT_INTERVAL_MS = 2000;
/** During an election, frequent reports prove that the members are in contact. */
const ELECTION_REPORT_INTERVAL_MS = 150;
const ELECTION_REPORT_TTL_MS = 500;
/** Hysteresis, so that clients do not reconnect for a hiccup or follow a flapping member. */
const WITHDRAW_AFTER_MS = 1000;
const RESTORE_AFTER_MS = 2000;
/** A restart has a clear beginning and end, so it needs no hysteresis. */
const RESTARTING = CONDITION.unreachable | CONDITION.loading;

type HealthContext = Pick<SupervisionContext, 'core' | 'links' | 'clock'>;

/** A time in which a member does not serve, in monotonic ms. */
interface Outage {
  readonly since: number;
  readonly until: number;
}

export class GroupHealth {
  /** This node's conditions at the last `refresh`. Requests test this mask. */
  own: ConditionSet = 0;
  /** The conditions that the node's lifecycle has set. */
  #declared = CONDITION.loading;
  readonly #context: HealthContext;
  readonly #sense: () => ConditionSet;
  readonly #reports = new Map<string, HealthReport & { readonly receivedAt: number }>();
  #outages = new Map<string, Outage>();
  #sent: HealthReport = { conditions: 0 };
  #sentAt = 0;

  /** `sense` reads this node's conditions from its components. */
  constructor(context: HealthContext, sense: () => ConditionSet) {
    this.#context = context;
    this.#sense = sense;
  }

  /** Each turn and tick calls this. Call it too if a condition must take effect before then. */
  refresh(): void {
    this.own = this.#declared | this.#sense();
  }

  declare(conditions: ConditionSet, arePresent: boolean): void {
    this.#declared = arePresent ? this.#declared | conditions : this.#declared & ~conditions;
    this.refresh();
  }

  /** `responds`: false if this node leads and gets no replies from the member. */
  fitnessOf(id: string, responds = true): Fitness {
    const { core, links } = this.#context;
    if (id === core.id) return fitnessOf(this.own);
    if (!links.isUp(id)) return fitnessOf(CONDITION.unreachable);
    const reported = this.#reports.get(id)?.conditions ?? 0;
    return fitnessOf(reported | (responds ? 0 : CONDITION.unresponsive));
  }

  flushMsOf(id: string): number | undefined {
    return this.#reports.get(id)?.flushMs;
  }

  /** The voters that could sustain a leader, and have none of the `excluded` conditions. */
  votersWithout(excluded: ConditionSet): string[] {
    return this.#context.core.membership.voters.filter((id) => {
      const { acknowledges, conditions } = this.fitnessOf(id);
      return acknowledges && !hasAny(conditions, RESIGNS | excluded);
    });
  }

  isQuorum(voters: readonly string[]): boolean {
    return voters.length >= majority(this.#context.core.membership.voters.length);
  }

  /**
   * Whether this node's priority may move leadership here. Low disk space does not count unless a
   * quorum has room, because only then would this node hand leadership over again.
   */
  get mayTakeLeadership(): boolean {
    const ignored = this.isQuorum(this.votersWithout(SHORT_OF_SPACE)) ? 0 : CONDITION['disk-low'];
    return fitnessOf(this.own & ~ignored).mayLead;
  }

  /** True while a quorum is known to have no leader, so that the shard commits nothing. */
  get isQuorumElecting(): boolean {
    const { core, clock } = this.#context;
    const since = clock.monotonic() - ELECTION_REPORT_TTL_MS;
    const electing = core.membership.voters
      .filter((id) => id === core.id || (this.#reports.get(id)?.receivedAt ?? since) > since)
      .filter((id) => hasAny(this.fitnessOf(id).conditions, CONDITION.electing));
    return this.isQuorum(electing);
  }

  /** True if clients should not be sent to this member, even if it is connected. */
  isWithdrawn(id: string): boolean {
    if (id === this.#context.core.leader) return false;
    if (hasAny(this.fitnessOf(id).conditions, RESTARTING)) return true;
    const outage = this.#outages.get(id);
    return outage !== undefined && outage.until - outage.since >= WITHDRAW_AFTER_MS;
  }

  /** Times the outages. An election is no member's fault. */
  poll(now: number): void {
    const { membership, peers, leader } = this.#context.core.status();
    const outages = new Map<string, Outage>();
    for (const id of allMembers(membership)) {
      const { conditions } = this.fitnessOf(id, peers.find((peer) => peer.id === id)?.alive);
      if (hasAny(conditions, RESTARTING)) continue;
      const excused = leader === '' ? CONDITION.leaderless : 0;
      const last = this.#outages.get(id);
      if (!fitnessOf(conditions & ~excused).serves) {
        outages.set(id, { since: last?.since ?? now, until: now });
      } else if (last && this.isWithdrawn(id) && now - last.until < RESTORE_AFTER_MS) {
        outages.set(id, last);
      }
    }
    this.#outages = outages;
  }

  /** Sends this node's report if it has changed or is due. The caller flushes the links. */
  publish(flushMs = this.#sent.flushMs ?? 0): void {
    const { clock, links } = this.#context;
    const isElecting = hasAny(this.own, CONDITION.electing);
    const dueAt = this.#sentAt + (isElecting ? ELECTION_REPORT_INTERVAL_MS : REPORT_INTERVAL_MS);
    const isSame = this.own === this.#sent.conditions && flushMs === this.#sent.flushMs;
    if (isSame && clock.monotonic() < dueAt) return;
    this.#sent = { conditions: this.own, flushMs };
    this.#sentAt = clock.monotonic();
    links.broadcastHealth(this.#sent);
  }

  /** Tells the peers why this node is about to exit, so that `doctor` can name the cause. */
  announceFailure(failure: DiskFailure): void {
    const conditions = this.own | CONDITION['disk-stalled'];
    this.#context.links.broadcastHealth({ ...this.#sent, conditions, failure });
  }

  onReport(from: string, report: HealthReport): void {
    this.#reports.set(from, { ...report, receivedAt: this.#context.clock.monotonic() });
  }

  onLinkUp(): void {
    this.#sentAt = Number.NEGATIVE_INFINITY;
    this.publish();
  }

  onLinkDown(from: string): void {
    this.#reports.delete(from);
  }
}
