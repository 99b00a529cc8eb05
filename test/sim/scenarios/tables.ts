// Table files: questions to the pure functions of the core (quorums, membership changes) with their
// answers. The format is that of scenarios; each line is one question.

import {
  isJoint,
  leaveJoint,
  membershipOf,
  sameMembership,
  stepTowards,
} from '../../../src/store/raft/membership.js';
import { jointIndex, jointVote, majority } from '../../../src/store/raft/quorum.js';
import type { Membership } from '../../../src/store/raft/types.js';
import { membershipText } from './describe.js';
import { parseScenario } from './format.js';
import type { Outcome } from './runner.js';

/** The current membership of a table file. */
interface Table {
  membership: Membership;
}

type Question = (table: Table, words: readonly string[]) => string;

const QUESTIONS: Readonly<Record<string, Question>> = {
  /** commit 3 5 - | 4 4: the last entry of each voter; - for a voter without any. */
  commit: (_table, words) => {
    const [incoming, outgoing] = halves(words).map((half) =>
      half.map((word) => (word === '-' ? 0 : Number(word))),
    );
    const index = jointIndex(incoming!, outgoing!);
    return Number.isFinite(index) ? String(index) : 'no limit';
  },
  /** vote y n ? | y y: the vote of each voter; ? if there is none yet. */
  vote: (_table, words) => {
    const votes = new Map<string, boolean>();
    const [incoming, outgoing] = halves(words).map((half, at) =>
      half.map((word, place) => {
        // Letters are different voters in each half; x1=y names a voter that is in both.
        const [id, said] = word.includes('=') ? word.split('=') : [`${at}.${place}`, word];
        if (said !== '?') votes.set(id!, said === 'y');
        return id!;
      }),
    );
    return jointVote(incoming!, outgoing!, votes);
  },
  /** start a b c + d: sets the membership. */
  start: (table, words) => applyMembership(table, parseMembership(words)),
  /** to a b d: takes the next step towards these voters (and + learners). */
  to: (table, words) => {
    if (isJoint(table.membership)) return 'refused: another change is in progress';
    const wanted = parseMembership(words);
    if (wanted.voters.length === 0) return 'refused: no voters would remain';
    if (sameMembership(table.membership, wanted)) return 'refused: nothing to change';
    return applyMembership(table, stepTowards(table.membership, wanted));
  },
  /** leave: the joint membership is committed. */
  leave: (table) => {
    if (!isJoint(table.membership)) return 'not joint';
    return applyMembership(table, leaveJoint(table.membership));
  },
};

export function runTable(file: string, text: string): Outcome {
  const scenario = parseScenario(file, text);
  const table: Table = { membership: membershipOf([], []) };
  const errors: string[] = [];
  const traces = scenario.blocks.map(({ commands }) =>
    commands.map(({ text: command, line }) => {
      const [name = '', ...words] = command.split(/\s+/);
      const question = QUESTIONS[name];
      if (question !== undefined) return question(table, words);
      errors.push(`${file}:${line}: there is no question ${name}`);
      return 'ERROR';
    }),
  );
  return { scenario, traces, errors };
}

/** Takes a step and checks that all quorums before and after it overlap. */
function applyMembership(table: Table, next: Membership): string {
  const apart = table.membership.voters.length > 0 && hasDisjointQuorums(table.membership, next);
  table.membership = next;
  return `${membershipText(next)}${apart ? ' NOT SAFE' : ''}`;
}

/** Whether a quorum of `a` and one of `b` have no common member. Tries all sets of voters. */
function hasDisjointQuorums(a: Membership, b: Membership): boolean {
  const halvesOf = (m: Membership) => [m.voters, m.outgoing].filter((half) => half.length > 0);
  const everyone = [...new Set([...halvesOf(a), ...halvesOf(b)].flat())];
  for (let set = 0; set < 2 ** everyone.length; set++) {
    const inSet = (id: string): boolean => (set & (1 << everyone.indexOf(id))) !== 0;
    const isQuorum = (m: Membership, side: boolean): boolean =>
      halvesOf(m).every(
        (half) => half.filter((id) => inSet(id) === side).length >= majority(half.length),
      );
    if (isQuorum(a, true) && isQuorum(b, false)) return true;
  }
  return false;
}

function parseMembership(words: readonly string[]): Membership {
  const plus = words.indexOf('+');
  const voters = plus < 0 ? words : words.slice(0, plus);
  return membershipOf(voters, plus < 0 ? [] : words.slice(plus + 1));
}

function halves(words: readonly string[]): [string[], string[]] {
  const bar = words.indexOf('|');
  if (bar < 0) return [[...words], []];
  return [words.slice(0, bar), words.slice(bar + 1)];
}
