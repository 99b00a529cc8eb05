// Mutants of zones, priorities and voter replacement (cluster/zones.ts).

import type { Mutant } from './mutant.js';

export const ZONE_MUTANTS: readonly Mutant[] = [
  {
    name: 'replica-votes',
    file: 'store/supervision/membership/membership-plan.ts',
    from: 'promote: !seen?.declared?.isReplica',
    to: 'promote: true',
    profile: 'zones',
  },
  {
    name: 'swap-ignores-zones',
    file: 'store/supervision/membership/voter-plan.ts',
    from: '!concentrates(roster, before, lost, id)',
    to: "id !== ''",
    profile: 'zones',
  },
  {
    name: 'dead-spare-is-promoted',
    file: 'store/supervision/membership/voter-plan.ts',
    from: 'return caughtUp && healthyMs !== null && healthyMs >= healthyMsMin;',
    to: 'return true;',
    profile: 'zones',
  },
  {
    name: 'replaced-voter-votes-again',
    file: 'store/supervision/membership/voter-plan.ts',
    from: "lost)!, 'spare')",
    to: "lost)!, 'voter')",
    profile: 'zones',
  },
  {
    name: 'voter-is-replaced-at-once',
    file: 'store/supervision/membership/leader-changes.ts',
    from: '?? 0) >= afterMs',
    to: '?? 0) > 0',
    profile: 'zones',
  },
  {
    name: 'swap-without-cooldown',
    file: 'store/supervision/membership/leader-changes.ts',
    from: 'if (clock.monotonic() < this.#replaceAt) return;',
    to: '',
    profile: 'zones',
  },
  {
    name: 'dead-voter-stays',
    file: 'store/supervision/membership/leader-changes.ts',
    from: 'this.#replaceLostVoter(facts);',
    to: '',
    profile: 'zones',
  },
  {
    name: 'priority-is-ignored',
    file: 'store/supervision/health/leadership.ts',
    from: 'this.#followPriority();',
    to: 'return;',
    profile: 'zones',
  },
  {
    name: 'handover-without-backoff',
    file: 'store/supervision/health/leadership.ts',
    from: 'if (backoff === undefined) return true;',
    to: 'return true;',
    profile: 'zones',
  },
  {
    name: 'handover-to-a-full-disk',
    file: 'store/supervision/membership/placement-reporter.ts',
    from: 'isFit && ',
    to: '',
    profile: 'zones',
  },
  {
    name: 'zone-is-lost-in-transit',
    file: 'store/raft/membership-json.ts',
    from: '{ zone, priority });',
    to: "{ zone: '', priority });",
    profile: 'zones',
  },
];
