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

/** These could abort a watched transaction. test/compat/connections.test.ts has the new replies. */
export const NO_LONGER_ABORT = {
  commands: ['XGROUP', 'XSETID', 'XREADGROUP', 'XCLAIM', 'XAUTOCLAIM'],
  note: '`WATCH` ignores `XSETID` and changes to consumer groups',
};

const MB = 2 ** 20;

function limitMemory(member: LoneMachine, megabytes: number): void {
  member.memoryLimits = { refuseAbove: megabytes * MB, hard: megabytes * MB };
}

function numbered(prefix: string, count: number): string[] {
  return Array.from({ length: count }, (_, i) => `${prefix}${i}`);
}

export const INTENDED_DIFFERENCES: readonly IntendedDifference[] = [
  {
    title: 'a script that keeps exhausting its budget is suspended',
    note: 'exhausts `busy-reply-threshold` twice within two minutes',
    run: (member) => {
      const script = "while ARGV[1] do redis.call('GET', 'large') end; return 'ran'";
      member.write('CONFIG', 'SET', 'busy-reply-threshold', '1000');
      member.write('SET', 'large', 'x'.repeat(MB));
      for (let i = 0; i < 2; i++) member.write('EVAL', script, '0', 'forever');
      return member.write('EVAL', script, '0');
    },
    released: /^\$3\r\nran/,
    current: /^-.*suspended/,
  },
  {
    title: 'a command whose working memory does not fit is refused',
    note: "more than about a third of a node's capacity at once",
    run: (member) => {
      limitMemory(member, 4);
      member.write('SET', 'large', 'x'.repeat(MB));
      const keys = Array<string>(40).fill('large');
      return member.write('EVAL', "return #redis.call('MGET', unpack(ARGV))", '0', ...keys);
    },
    released: /^:40/,
    current: /^-OOM/,
  },
  {
    title: 'a stored result far above the hard limit is refused',
    note: 'a stored result that exceeds the hard limit by over 32 MB',
    run: (member) => {
      limitMemory(member, 48);
      for (const name of numbered('m', 44)) member.write('ZADD', 'z', '0', name.padEnd(MB, 'x'));
      return member.write('ZRANGESTORE', 'copy', 'z', '0', '-1');
    },
    released: /^:44/,
    current: /^-OOM/,
  },
  {
    title: 'the working memory of a transaction no longer adds up',
    note: 'Only replies add up over a transaction',
    run: (member) => {
      limitMemory(member, 4);
      for (const key of ['a', 'b']) member.write('SADD', key, ...numbered(key.repeat(1000), 1000));
      const stores = numbered('result', 60).map((key) => ['SINTERSTORE', key, 'a', 'b']);
      return (member.transaction(stores) as Reply[]).at(-1)!;
    },
    released: /^-OOM/,
    current: /^:0/,
  },
];
