// The replies that are meant to differ from those of the last release once a cluster is upgraded.
// Empty the list when you add a release to test/harness/releases.ts.

import type { Reply } from '../../../src/store/resp/reply.js';
import type { LoneMachine } from '../../harness/lone-machine.js';

export interface IntendedDifference {
  readonly title: string;
  /** The words with which docs/operate/upgrade.md announces the difference. */
  readonly note: string;
  /** Returns the reply that differs. */
  readonly run: (member: LoneMachine) => Reply;
  /** What that reply matches as RESP2, in the last release and in this version. */
  readonly released: RegExp;
  readonly current: RegExp;
}

function callAsUser(member: LoneMachine, rules: string, call: string): Reply {
  member.write('RPUSH', 'list', '1');
  member.write('ACL', 'SETUSER', 'default', ...rules.split(' '));
  return member.write(...call.split(' '));
}

export const INTENDED_DIFFERENCES: readonly IntendedDifference[] = [
  {
    title: 'SORT needs access to its last destination',
    note: 'the last `STORE` of `SORT`',
    run: (member) => callAsUser(member, 'resetkeys ~list ~by', 'SORT list STORE by STORE other'),
    released: /^:1/,
    current: /^-NOPERM/,
  },
  {
    title: 'COPY needs access to its last database',
    note: 'the last `DB` of `COPY`',
    run: (member) => callAsUser(member, 'db=0', 'COPY list other DB 0 DB 1'),
    released: /^:1/,
    current: /^-NOPERM/,
  },
];
