// Operations on memberships, and values by log index.

import { describe, expect, it } from 'vitest';
import { LogRuns } from '../../../../src/store/raft/log-runs.js';
import {
  allMembers,
  isJoint,
  isVoter,
  leaveJoint,
  membershipOf,
  stepTowards,
} from '../../../../src/store/raft/membership.js';
import type { Membership } from '../../../../src/store/raft/types.js';

const fromLetters = (voters: string, learners = ''): Membership =>
  membershipOf([...voters], [...learners]);

describe('membership', () => {
  it('is sorted and without duplicates, and a voter is not also a learner', () => {
    expect(fromLetters('cab', 'daad')).toMatchObject({
      voters: ['a', 'b', 'c'],
      outgoing: [],
      learners: ['d'],
    });
  });

  it.each([
    ['abc', 'abcd'],
    ['abc', 'ab'],
    ['abc', 'abc'],
    ['a', 'ab'],
  ])('changes from %s to %s directly, since all majorities overlap', (from, to) => {
    expect(stepTowards(fromLetters(from), fromLetters(to, 'x'))).toEqual(fromLetters(to, 'x'));
  });

  it.each([
    ['abc', 'abd'],
    ['abc', 'abcde'],
    ['abc', 'a'],
    ['abc', 'def'],
  ])('changes from %s to %s through a joint membership', (from, to) => {
    const joint = stepTowards(fromLetters(from), fromLetters(to));
    expect(joint).toMatchObject({ voters: [...to], outgoing: [...from], learners: [] });
    expect(isJoint(joint)).toBe(true);
    expect(leaveJoint(joint)).toEqual(fromLetters(to));
  });

  it('counts a demoted voter until the joint membership ends', () => {
    const joint = stepTowards(fromLetters('abc'), fromLetters('ad', 'bc'));
    expect([isVoter(joint, 'b'), isVoter(leaveJoint(joint), 'b')]).toEqual([true, false]);
    expect(allMembers(joint)).toEqual(['a', 'b', 'c', 'd']);
  });
});

describe('LogRuns', () => {
  it('returns the value of the run that contains an index, and truncates', () => {
    const runs = new LogRuns(0, 'a');
    runs.append(3, 'b');
    runs.append(7, 'c');
    runs.append(8, 'c');
    expect([2, 3, 6, 7, 9].map((index) => runs.at(index))).toEqual(['a', 'b', 'b', 'c', 'c']);
    runs.truncateFrom(8);
    expect([runs.current, runs.currentIndex]).toEqual(['c', 7]);
    runs.truncateFrom(7);
    expect([runs.current, runs.currentIndex]).toEqual(['b', 3]);
  });

  it('keeps the value at its new base when compacted', () => {
    const runs = new LogRuns(0, 'a');
    runs.append(3, 'b');
    runs.append(7, 'c');
    runs.compactTo(5);
    expect([runs.at(5), runs.at(7)]).toEqual(['b', 'c']);
    expect(runs.findLast(6, (value) => value === 'b')).toBe(6);
    expect(runs.findLast(6, (value) => value === 'a')).toBe(4);
  });
});
