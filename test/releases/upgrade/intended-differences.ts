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

export const INTENDED_DIFFERENCES: readonly IntendedDifference[] = [];
