// The replies that are meant to differ from those of the last release once a cluster is upgraded.
// Empty the list when you add a release to test/harness/releases.ts.

import type { Reply } from '../../../src/store/resp/reply.js';
import type { LoneMachine } from '../../harness/lone-machine.js';

export interface IntendedDifference {
  readonly title: string;
  /** The words with which the changelog announces the difference. */
  readonly note: string;
  /** Returns the reply that differs. */
  readonly run: (member: LoneMachine) => Reply;
  /** What that reply matches as RESP2, in the last release and in this version. */
  readonly released: RegExp;
  readonly current: RegExp;
}

export const INTENDED_DIFFERENCES: readonly IntendedDifference[] = [
  {
    title: 'a script that fetches a job in a full store',
    note: 'a full store hands out no jobs of BullMQ',
    run(member) {
      member.write('RPUSH', 'wait', 'job');
      member.outOfMemory = true;
      return member.write('EVAL', "return redis.call('RPOPLPUSH', 'wait', 'active')", '0');
    },
    released: /job/,
    current: /^-OOM/,
  },
  {
    title: 'a transaction that meets an import',
    note: 'A transaction or script that meets an import fails as a whole',
    run(member) {
      member.write('IMPORT', 'PART', 'id', 'old:6379', '0', 'jobs:');
      return member.transaction([
        ['SET', 'other', '1'],
        ['SET', 'jobs:1', '1'],
      ]);
    },
    released: /^\*2\r\n\+OK\r\n-READONLY/,
    current: /^-EXECABORT/,
  },
];
