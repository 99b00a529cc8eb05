// The verdict on the members' digests at one checkpoint.

import { describe, expect, it } from 'vitest';
import type { Membership } from '../../../../../src/store/raft/types.js';
import type { DigestVerdict } from '../../../../../src/store/replica/group.js';
import { DigestComparison } from '../../../../../src/store/replica/snapshots/digest-comparison.js';

function membership(voters: string, outgoing = '', learners = ''): Membership {
  return {
    ...({} as Membership),
    voters: [...voters],
    outgoing: [...outgoing],
    learners: [...learners],
  };
}

/** `digests`: member and digest, one letter each. This member is a. */
const VERDICT_CASES: readonly [who: Membership, digests: string, DigestVerdict][] = [
  [membership('a'), 'ax', 'agreed'],
  [membership('a'), '', 'open'],
  [membership('abc'), 'ax', 'open'],
  [membership('abc'), 'ax bx', 'agreed'],
  [membership('abc'), 'ax by', 'open'],
  [membership('abc'), 'ax by cy', 'differs'],
  [membership('abc'), 'ax by cx', 'agreed'],
  [membership('abc'), 'ax by cz', 'split'],
  [membership('abc'), 'bx cx', 'open'],
  [membership('ab'), 'ax by', 'split'],
  [membership('abcde'), 'ax by cy dx', 'open'],
  [membership('abcde'), 'ax by cy dx ey', 'differs'],
  // A learner's digest is compared, but does not count for the majority.
  [membership('bc', '', 'a'), 'ax by cy', 'differs'],
  [membership('bc', '', 'a'), 'ax by cx', 'split'],
  [membership('abc', '', 'de'), 'ax dy ey', 'open'],
  // Joint: both majorities must have the same digest.
  [membership('abc', 'ade'), 'ax bx dx', 'agreed'],
  [membership('abc', 'ade'), 'ax by cy', 'open'],
  [membership('abc', 'ade'), 'ax by cy dy ey', 'differs'],
  [membership('abc', 'ade'), 'ax bx cx dy ey', 'split'],
];

describe('a verdict', () => {
  it.each(VERDICT_CASES)('for membership %o with digests %s is %s', (members, digests, verdict) => {
    const comparison = new DigestComparison('a');
    for (const item of digests.split(' ').filter((text) => text !== '')) {
      comparison.note(item[0]!, 7, item[1]!);
      comparison.note(item[0]!, 6, '?');
    }
    expect(comparison.verdict(7, members)).toBe(verdict);
  });
});

describe('the digest history', () => {
  it("keeps each member's first digest for its last few checkpoints", () => {
    const comparison = new DigestComparison('a');
    for (let index = 1; index <= 100; index++) comparison.note('b', index, `d${index}`);
    comparison.note('b', 100, 'another');
    expect(comparison.digestOf('b', 100)).toBe('d100');
    expect(comparison.digestOf('b', 97)).toBe('d97');
    expect(comparison.digestOf('b', 96)).toBeNull();
    comparison.note('a', 9, 'x');
    expect(comparison.newestOwn).toBe(9);
    comparison.forget((id) => id === 'b');
    expect(comparison.newestOwn).toBe(0);
    expect(comparison.digestOf('b', 100)).toBe('d100');
  });
});
