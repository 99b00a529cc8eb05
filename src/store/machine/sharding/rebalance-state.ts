// The replicated state of the rebalancer. rebalance-changes.ts applies changes to it.
//
// The policy says what operators have asked for. Only the shard that owns slot 0 changes it, and
// every shard keeps the newest version that it has received. No plan is stored: the next migration
// follows from the policy and the slot map, so any leader can continue a rebalance.

import { REBALANCER_LEVEL } from '../../../base/feature-levels.js';
import type { StatePart } from '../parts.js';

export interface RebalancePolicy {
  /** Grows with each change; 0 if the rebalancer has never been used. */
  readonly version: number;
  /** True if a shard that is not in `known` starts a rebalance. */
  readonly auto: boolean;
  /** True from the start of a rebalance until the shards are even or an operator stops it. */
  readonly running: boolean;
  readonly paused: boolean;
  /** The shards that existed when a rebalance was last started or stopped. */
  readonly known: readonly string[];
  /** The shards that are marked for removal, including those that have been removed. */
  readonly draining: readonly string[];
  /** Slots that a rebalance moves only to drain their shard. */
  readonly pinned: readonly number[];
  /** Pinned slots that have yet to reach the requested shard. */
  readonly placements: readonly { readonly slot: number; readonly shard: string }[];
}

/** A shard that had too little memory for a migration from this shard. */
export interface FullTarget {
  readonly shard: string;
  /** The number of slots that did not fit. */
  readonly count: number;
  /** Bytes; 0 if the target ran out of memory during the copy. */
  readonly needed: number;
  /** This shard's cluster time, in ms. */
  readonly at: number;
  /** The slot if this was a queue move, otherwise null. Missing below feature level 5. */
  readonly placement?: number | null;
}

export const DEFAULT_POLICY: RebalancePolicy = {
  version: 0,
  auto: false,
  running: false,
  paused: false,
  known: [],
  draining: [],
  pinned: [],
  placements: [],
};

type RebalanceDump = Pick<RebalanceState, 'policy' | 'fullTargets'>;

export class RebalanceState implements StatePart {
  readonly name = 'rebalance';
  readonly since = REBALANCER_LEVEL;
  policy = DEFAULT_POLICY;
  fullTargets: readonly FullTarget[] = [];

  /** Forgets all shards and slots, when the cluster becomes unsharded. */
  keepOnlyAuto(): void {
    const { version, auto } = this.policy;
    this.load({ policy: { ...DEFAULT_POLICY, version, auto }, fullTargets: [] });
  }

  dump(): RebalanceDump {
    return { policy: this.policy, fullTargets: this.fullTargets };
  }

  load(dump: RebalanceDump | undefined): void {
    this.policy = dump?.policy ?? DEFAULT_POLICY;
    this.fullTargets = dump?.fullTargets ?? [];
  }
}

/** True if a rebalance is running, or is about to start because a shard was added. */
export function wantsBalance(policy: RebalancePolicy, shards: readonly string[]): boolean {
  const isNew = (id: string): boolean =>
    !policy.known.includes(id) && !policy.draining.includes(id);
  const hasNewShard = shards.length > 1 && shards.some(isNew);
  return policy.running || (policy.auto && hasNewShard);
}

export function hasWork(policy: RebalancePolicy, shards: readonly string[]): boolean {
  return wantsBalance(policy, shards) || policy.placements.length > 0;
}
