// Moves leadership to the healthy voter with the highest priority. Elections ignore priorities, so
// a preference can never leave a shard without a leader.
//
// A voter that fails to take over, or loses leadership soon afterwards, must stay healthy twice as
// long before the next attempt. Every node counts these failures, since any voter may lead next.

import { nextBackoffMs } from '../../../base/backoff.js';
import { priorityOf } from '../../raft/placement.js';
import type { GroupContext } from '../group-context.js';
import type { MemberLookup } from './member-facts.js';
import { STEADY_MS } from './member-health.js';

/** A leader that lasts this long has not failed, and its backoff is reset. */
const STABLE_TENURE_MS = 60_000;
const BACKOFF_MS_MAX = 300_000;

interface Backoff {
  readonly waitMs: number;
  /** Time of the last failure, monotonic ms. */
  readonly at: number;
}

export class PreferredLeader {
  readonly #context: GroupContext;
  readonly #backoffs = new Map<string, Backoff>();
  /** The last known leader, and since when it has led. */
  #leader = '';
  #leaderSince = 0;
  /** The target of this node's transfer until the outcome is known; otherwise empty. */
  #transferTarget = '';

  constructor(context: GroupContext) {
    this.#context = context;
  }

  /** Called periodically on every node. */
  observe(): void {
    const { core, clock } = this.#context;
    const { leader } = core;
    if (leader === '') return;
    if (this.#transferTarget !== '' && core.status().transferee === '') {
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

  /** Leader: starts a transfer if one is due. */
  handOver(facts: MemberLookup): void {
    const { core, nodeId, logger } = this.#context;
    const target = this.#votersRankedAbove(nodeId).find((id) => this.#isEligible(id, facts));
    if (target === undefined || !core.membershipSettled || core.status().transferee !== '') return;
    const { roster } = core.membership;
    const waitMs = priorityOf(roster, nodeId) === 0 ? 0 : STEADY_MS;
    const { healthyMs, caughtUp } = facts(target);
    if (!caughtUp || (healthyMs ?? 0) < waitMs || !core.transferLeadership(target)) return;
    this.#transferTarget = target;
    logger.info('Transferring leadership to a voter with a higher priority', {
      member: target,
      priority: priorityOf(roster, target),
    });
  }

  /** The voters with a higher priority than this member, highest first. */
  #votersRankedAbove(member: string): string[] {
    const { voters, roster } = this.#context.core.membership;
    return voters
      .filter((id) => priorityOf(roster, id) > priorityOf(roster, member))
      .sort((a, b) => priorityOf(roster, b) - priorityOf(roster, a));
  }

  #isEligible(id: string, facts: MemberLookup): boolean {
    const { healthyMs = null } = facts(id);
    if (healthyMs === null) return false;
    const backoff = this.#backoffs.get(id);
    if (backoff === undefined) return true;
    return Math.min(healthyMs, this.#context.clock.monotonic() - backoff.at) >= backoff.waitMs;
  }

  #backOff(member: string): void {
    const { core, clock, logger } = this.#context;
    const previousMs = this.#backoffs.get(member)?.waitMs ?? 0;
    const waitMs = nextBackoffMs(previousMs, 2 * STEADY_MS, BACKOFF_MS_MAX);
    this.#backoffs.set(member, { waitMs, at: clock.monotonic() });
    if (core.role !== 'leader') return;
    logger.warn('The preferred leader is unstable; delaying the next transfer', { member, waitMs });
  }
}
