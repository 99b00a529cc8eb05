// Mutants of the rebalancer (cluster/rebalancing.ts).

import type { Mutant } from './mutant.js';

const profile = 'rebalance';
const CHANGES = 'store/machine/sharding/rebalance-changes.ts';

export const REBALANCE_MUTANTS: readonly Mutant[] = [
  {
    name: 'stale-plan-is-executed',
    file: CHANGES,
    from: 'Number(version) !== state.rebalance.policy.version',
    to: 'Number(version) > state.rebalance.policy.version',
    profile,
  },
  {
    name: 'duplicate-order-is-executed',
    file: CHANGES,
    from: 'Number(lastAttempt) !== state.lastAttempt',
    to: 'Number(lastAttempt) > state.lastAttempt',
    profile,
  },
  {
    name: 'migration-outlives-its-policy',
    file: CHANGES,
    from: 'state.leaving?.planned === true',
    to: 'state.leaving === null',
    profile,
  },
  {
    name: 'older-policy-is-adopted',
    file: CHANGES,
    from: 'policy.version > state.rebalance.policy.version',
    to: 'policy.version !== state.rebalance.policy.version',
    profile,
  },
  {
    name: 'policy-changes-during-handover',
    file: CHANGES,
    from: ' && !state.isFrozen(COMMON_SLOT)',
    to: '',
    profile,
  },
  {
    name: 'policy-is-not-handed-over',
    file: 'store/server/sharding/slot-migration.ts',
    from: 'policy.version === 0',
    to: 'policy.version >= 0',
    profile,
  },
  {
    name: 'pins-are-ignored',
    file: 'base/reports/rebalance-plan.ts',
    from: 'new Set(pinned)',
    to: 'new Set(pinned.slice(0, 0))',
    profile,
  },
  {
    name: 'new-shard-is-ignored',
    file: 'store/machine/sharding/rebalance-state.ts',
    from: 'shards.length > 1 &&',
    to: 'shards.length < 1 &&',
    profile,
  },
];
