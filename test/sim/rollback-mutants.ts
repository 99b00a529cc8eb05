// Mutants of the defences against truncated and rolled-back disks (cluster/lost-writes.ts).

import type { Mutant } from './mutant.js';

export const ROLLBACK_MUTANTS: readonly Mutant[] = [
  {
    name: 'truncated-log-votes',
    file: 'store/storage/log-recovery.ts',
    from: 'index !== lastIndex',
    to: 'false',
    profile: 'rollback',
  },
  {
    name: 'stale-leader-is-followed',
    file: 'store/raft/divergence.ts',
    from: 'theirs === undefined',
    to: 'true',
    profile: 'rollback',
  },
  {
    name: 'second-leader-of-a-term-is-followed',
    file: 'store/raft/divergence.ts',
    from: 'own.seed !== theirs.seed',
    to: 'false',
    profile: 'rollback',
  },
  {
    name: 'logged-commit-index-is-forgotten',
    file: 'store/member/boot/open-member.ts',
    from: 'record.commitIndex ?? 0',
    to: '0',
    profile: 'rollback',
  },
  {
    name: 'shutdown-forgets-commit-index',
    file: 'store/member/boot/open-member.ts',
    from: 'shutdown?.commitIndex ?? 0',
    to: '0',
    profile: 'rollback',
  },
];
