// Mutants of the bounded lifetime of writes (cluster/abandoned-writes.ts).

import type { Mutant } from './mutant.js';

export const ABANDONED_MUTANTS: readonly Mutant[] = [
  {
    name: 'abandoned-write-is-resent',
    file: 'store/replica/writes/proposals.ts',
    from: 'if (noOps === batch.noOps) return;',
    to: 'return;',
    profile: 'abandoned',
  },
  {
    name: 'pipeline-gets-a-hole',
    file: 'store/replica/writes/proposals.ts',
    from: 'if (source !== undefined) sources.add(source);',
    to: '',
    profile: 'abandoned',
  },
  {
    name: 'no-op-answers-a-client',
    file: 'store/replica/writes/proposals.ts',
    from: 'write.onFailed(CANCELLED);',
    to: 'write.onApplied(reply);',
    profile: 'abandoned',
  },
  {
    name: 'late-proposal-is-accepted',
    file: 'store/replica/writes/write-path.ts',
    from: 'this.#deps.time.forEntry() > deadline',
    to: 'false',
    profile: 'abandoned',
  },
  {
    name: 'expired-proposal-is-not-renewed',
    file: 'store/replica/writes/write-path.ts',
    from: 'if (from !== this.#core.leader) return;',
    to: 'return;',
    profile: 'abandoned',
  },
  {
    name: 'writes-of-ended-connections-stay',
    file: 'store/member/assemble.ts',
    from: 'writes.proposals.abandonEnded();',
    to: '',
    profile: 'abandoned',
  },
  {
    name: 'resends-before-reading',
    file: 'store/replica/writes/absence.ts',
    from: 'return this.#reading !== null;',
    to: 'return false;',
    profile: 'abandoned',
  },
  {
    name: 'follower-is-never-absent',
    file: 'store/replica/writes/absence.ts',
    from: 'gapMs > writeTimeoutMs',
    to: 'false',
    profile: 'abandoned',
  },
  {
    name: 'stalled-leader-drops-writes',
    file: 'store/replica/writes/absence.ts',
    from: "core.role !== 'leader' && ",
    to: '',
    profile: 'abandoned',
  },
  {
    name: 'retransmitted-write-runs',
    file: 'store/server/connection/lifecycle/lifecycle.ts',
    from: "if (this.#suspicion?.awaitsEnd) this.handle('abandon');",
    to: '',
    profile: 'abandoned',
  },
  {
    name: 'rest-of-a-pipeline-runs',
    file: 'store/server/connection/lifecycle/lifecycle.ts',
    from: "if (this.hasEnded || isOverdue) this.handle('abandon');",
    to: '',
    profile: 'abandoned',
  },
  {
    name: 'pop-of-a-closed-connection-is-resent',
    file: 'store/server/blocking/pop-write.ts',
    from: "this.#waiter.state === 'ended' || ",
    to: '',
    profile: 'abandoned',
  },
  {
    name: 'overdue-pop-is-resent',
    file: 'store/server/blocking/blocked-clients.ts',
    from: ', { cancelsPop: true }',
    to: '',
    profile: 'abandoned',
  },
];
