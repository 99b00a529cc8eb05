// Mutants of log streaming (cluster/streamed-restart.ts).

import type { Mutant } from './mutant.js';

export const RESTART_MUTANTS: readonly Mutant[] = [
  {
    name: 'restart-applies-uncommitted-entries',
    file: 'store/storage/log-tail.ts',
    from: 'Math.min(commitIndex, index - 1)',
    to: 'index - 1',
    profile: 'restart',
  },
  {
    name: 'restart-streams-truncated-entries',
    file: 'store/storage/log-tail.ts',
    from: 'this.#extents = extentsThrough(this.#extents, last);',
    to: '',
    profile: 'restart',
  },
  {
    name: 'restart-forgets-streamed-membership',
    file: 'store/member/boot/replay-log.ts',
    from: 'membership ?? applied!.membership',
    to: 'applied?.membership ?? membership!',
    profile: 'restart',
  },
  {
    name: 'commit-index-is-not-logged',
    file: 'store/replica/writes/write-path.ts',
    from: 'memoryLimits } = this;\n    const { commitIndex } = this.#core;',
    to: 'memoryLimits } = this;\n    const commitIndex = undefined;',
    profile: 'restart',
  },
  {
    name: 'catch-up-without-backpressure',
    file: 'store/replica/writes/apply-backpressure.ts',
    from: 'this.#held.push(message);',
    to: 'this.#links.send(message);',
    profile: 'restart',
  },
];
