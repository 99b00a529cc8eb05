// Mutants of disaster recovery and shard removal (cluster/recovery.ts, cluster/removal.ts).

import type { Mutant } from './mutant.js';

export const RECOVERY_MUTANTS: readonly Mutant[] = [
  {
    name: 'removed-shard-stands-alone',
    file: 'store/machine/sharding/shard-membership.ts',
    from: 'own === 0 && level >= SHARD_REMOVAL_LEVEL',
    to: 'own < 0',
    profile: 'removal',
  },
  {
    name: 'removed-shard-reappears',
    file: 'store/machine/sharding/shard-membership.ts',
    from: 'theirLevel >= SHARD_REMOVAL_LEVEL',
    to: 'theirLevel < 0',
    profile: 'removal',
  },
  {
    name: 'removal-outlasts-a-new-join',
    file: 'store/machine/sharding/slot-state.ts',
    from: 'each[0] === id && each[1] === joinId',
    to: 'each[0] === id',
    profile: 'removal',
  },
  {
    name: 'recovery-drops-a-complete-arrival',
    file: 'store/machine/sharding/slots.ts',
    from: 'arriving?.complete && this.guard.level >= SHARD_RECOVERY_LEVEL',
    to: 'false',
    profile: 'recovery',
  },
  {
    name: 'recovery-claims-missed-slots',
    file: 'store/server/sharding/claim.ts',
    from: 'if (isCurrent) held.push(slot);',
    to: 'if (true) held.push(slot);',
    profile: 'recovery',
  },
  {
    name: 'lost-slots-are-not-reported',
    file: 'store/server/sharding/claim.ts',
    from: 'place.id, formatSlots(lacking))',
    to: "place.id, '')",
    profile: 'recovery',
  },
  {
    name: 'recovered-source-forgets-its-decision',
    file: 'store/machine/sharding/migration-source.ts',
    from: 'if (level >= SHARD_RECOVERY_LEVEL) {',
    to: 'if (false) {',
    profile: 'recovery',
  },
  {
    name: 'recovered-shard-keeps-its-slots',
    file: 'store/machine/sharding/slots.ts',
    from: 'if (this.map === null) return;\n    this.disown();',
    to: 'return;',
    profile: 'recovery',
  },
  {
    name: 'fence-is-forgotten-at-restart',
    file: 'store/supervision/membership/fence.ts',
    from: 'if (fence !== undefined) this.#enforce(',
    to: 'if (false) this.#enforce(',
    profile: 'recovery',
  },
];
