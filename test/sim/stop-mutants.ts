// Mutants of the rollback of stopped scripts (cluster/stopped-scripts.ts).

import type { Mutant } from './mutant.js';

export const STOP_MUTANTS: readonly Mutant[] = [
  {
    name: 'stopped-script-commits',
    file: 'store/machine/atomic-writes.ts',
    from: 'if (reply instanceof StopReply)',
    to: 'if (false)',
    profile: 'stops',
  },
  {
    name: 'rollback-reorders-free-slots',
    file: 'store/keyspace/undo/old-keys.ts',
    from: 'used.concat(free)',
    to: 'used.concat(free.reverse())',
    profile: 'stops',
  },
  {
    name: 'rollback-skips-edits-in-place',
    file: 'store/keyspace/undo/old-keys.ts',
    from: 'this.#undo.rollBack();',
    to: '',
    profile: 'stops',
  },
  {
    name: 'rollback-announces-events',
    file: 'store/keyspace/undo/savepoint.ts',
    from: 'this.#keys.rollBack();',
    to: 'this.#keys.rollBack(); this.#events.deliver(this.#owner);',
    profile: 'stops',
  },
  {
    name: 'rollback-forgets-a-migration',
    file: 'store/machine/atomic-writes.ts',
    from: 'this.#savepoint.protect(this);',
    to: '',
    profile: 'stops',
  },
];
